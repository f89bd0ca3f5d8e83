package lives

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/foxmq/foxmq/test/kit/cluster"
)

const adminToken = "the-token-of-all-lives"

// request calls a route of a node's API, such as "GET /status", and returns the body of the answer.
func (h *host) request(route string, body any) ([]byte, error) {
	ctx, cancel := context.WithTimeout(h.life.ctx, 20*time.Second)
	defer cancel()
	var in bytes.Buffer
	if body != nil {
		h.life.check(json.NewEncoder(&in).Encode(body))
	}
	method, path, _ := strings.Cut(route, " ")
	r, err := http.NewRequestWithContext(ctx, method, "http://"+h.addr(adminPort)+path, &in)
	h.life.check(err)
	r.Header.Set("Authorization", "Bearer "+adminToken)
	r.Header.Set("Content-Type", "application/json")
	answer, err := h.life.operator.Do(r)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", h, err)
	}
	defer answer.Body.Close()
	out, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode >= 300 {
		err = fmt.Errorf("%s: %s: %s", h, route, bytes.TrimSpace(out))
	}
	return out, err
}

func (h *host) ready() error {
	_, err := h.request("GET /readyz", nil)
	return err
}

func (h *host) status() (s cluster.Status, err error) {
	out, err := h.request("GET /status", nil)
	if err == nil {
		err = json.Unmarshal(out, &s)
	}
	return s, err
}
