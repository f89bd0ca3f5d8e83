package cluster

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"strings"
)

// Token returns the admin token that the running node generated. The node names the token's file
// when it refuses a request without one.
func (n *Node) Token() string {
	n.t.Helper()
	var refusal struct {
		File string `json:"token_file"`
	}
	_, answer := n.Request("", http.MethodGet, "/v1/whoami", nil)
	_ = json.Unmarshal(answer, &refusal) // on an error, reading the file fails below
	token, err := os.ReadFile(refusal.File)
	if err != nil {
		n.t.Fatalf("the node says %s: %v", answer, err)
	}
	return strings.TrimSpace(string(token))
}

// Request sends a request to the node's admin API. An empty token or a nil body is left out; any
// other body is sent as JSON.
func (n *Node) Request(token, method, path string, body any) (code int, answer []byte) {
	n.t.Helper()
	check := func(err error) {
		n.t.Helper()
		if err != nil {
			n.t.Fatalf("%s %.200s: %v", method, path, err)
		}
	}
	var encoded bytes.Buffer
	if body != nil {
		check(json.NewEncoder(&encoded).Encode(body))
	}
	req, err := http.NewRequest(method, "http://"+n.Admin+path, &encoded)
	check(err)
	req.Close = true // do not reuse the connection: the node may be restarted before the next request
	req.Header.Set("Content-Type", "application/json")
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := http.DefaultClient.Do(req)
	check(err)
	defer resp.Body.Close()
	answer, err = io.ReadAll(resp.Body)
	check(err)
	return resp.StatusCode, answer
}
