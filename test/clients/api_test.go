package clients

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// ask sends a request to a node's admin API, which must succeed. The body and the answer may be nil.
func ask(t *testing.T, node *cluster.Node, method, path string, body, answer any) {
	t.Helper()
	code, text := node.Request(node.Token(), method, path, body)
	if code >= http.StatusMultipleChoices {
		t.Fatalf("%s %s: %d %s", method, path, code, text)
	}
	if answer != nil {
		kit.Must(t, json.Unmarshal(text, answer))
	}
}

type queueRow struct {
	Name                   string
	Members, Waiting, Dead int
	InFlight               int `json:"in_flight"`
}

func (q queueRow) jobs() int { return q.Waiting + q.InFlight }

// queueOn returns a queue, or the zero value if it does not exist.
func queueOn(t *testing.T, node *cluster.Node, name string) queueRow {
	var answer struct{ Queues []queueRow }
	ask(t, node, http.MethodGet, "/v1/queues", nil, &answer)
	for _, queue := range answer.Queues {
		if queue.Name == name {
			return queue
		}
	}
	return queueRow{}
}
