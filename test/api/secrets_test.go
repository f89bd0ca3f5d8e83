package api

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

func TestGeneratedSecrets(t *testing.T) {
	t.Parallel()
	c, nodes := start(t, cluster.Config{Nodes: 1})
	n := nodes[0]
	generate := func(method, path string, body map[string]any) string {
		body["generate-secret"] = true
		var answer struct{ Secret string }
		code, text := n.Request(n.Token(), method, path, body)
		if code != 200 || json.Unmarshal(text, &answer) != nil || answer.Secret == "" {
			t.Fatalf("%s %s: %d %s", method, path, code, text)
		}
		return answer.Secret
	}
	n.expect("POST /v1/users", `{"name": "door", "generate-secret": true, "password": "mine"}`,
		400, "takes the place of a password")
	n.expect("POST /v1/users", `{"name": "door", "secret": "mine"}`, 400, "cannot be chosen")
	old := generate("POST", "/v1/users", map[string]any{"name": "door"})
	kit.Dial(t, n.MQTT, client.Options{Username: "door", Password: old}).Close()
	logins := [][]string{{"door", generate("PATCH", "/v1/users/door", map[string]any{})}}
	n.expect("PATCH /v1/users/door", `{"is_superuser": true}`, 200, "door") // keeps the secret
	if _, err := client.Dial(kit.Context(t), n.MQTT, client.Options{Username: "door", Password: old}); err == nil {
		t.Error("a replaced secret is accepted")
	}

	const devices = 100
	var names strings.Builder
	for i := range devices {
		fmt.Fprintln(&names, "device", i)
	}
	add := exec.Command(cluster.Binary(t), "user", "add", "--cluster", "--names-file",
		"-", "--admin-addr", n.Admin, "--admin-token", n.Token())
	add.Stdin = strings.NewReader(names.String())
	out, err := add.Output()
	printed, _ := csv.NewReader(strings.NewReader(string(out))).ReadAll()
	if err != nil || len(printed) != devices {
		t.Fatalf("%d secrets were printed: %v", len(printed), err)
	}
	logins = append(logins, printed...)
	for _, login := range logins {
		kit.Dial(t, n.MQTT, client.Options{Username: login[0], Password: login[1]}).Close()
	}
	_, list := n.Request(n.Token(), "GET", "/v1/users", nil)
	shown := string(list) + strings.Join(c.Log(0), "\n")
	for _, login := range append(logins, []string{"door", old}) {
		if strings.Contains(shown, login[1]) {
			t.Errorf("the list or the log shows the secret of %s", login[0])
		}
	}
}
