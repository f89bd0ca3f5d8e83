package clients

import (
	"encoding/json"
	"net/http"
	"strconv"

	"github.com/foxmq/foxmq/test/kit"
)

// callNode makes the calls of the handle "node", which use the admin API.
func (r *run) callNode(st step) values {
	args := r.parse(st.args)
	switch st.call {
	case "keepalive":
		return r.keepAlive(args.word(0))
	case "quota":
		r.setQuota(args)
	case "expire":
		ask(r.t, r.stage.node, http.MethodPost, "/v1/sessions/remove?username="+r.name, nil, nil)
	case "drained":
		kit.Await(r.t, "the queue to be empty", func() bool { return r.queue().jobs() == 0 })
		return words(strconv.Itoa(r.queue().Dead))
	default:
		r.t.Fatalf("%s:%d: the node has no call %q", scenarioFile, st.line, st.call)
	}
	return values{}
}

// keepAlive asks the node for a client's keep alive.
func (r *run) keepAlive(clientID string) values {
	node := r.stage.node
	var found struct{ KeepAlive int }
	kit.Await(r.t, "the client to be connected", func() bool {
		_, body := node.Request(node.Token(), http.MethodGet, "/v1/clients/"+clientID, nil)
		return json.Unmarshal(body, &found) == nil && found.KeepAlive > 0
	})
	return words(strconv.Itoa(found.KeepAlive))
}

func (r *run) setQuota(args values) {
	quota := map[string]int{}
	for pool := range args.Fields {
		limit, err := strconv.Atoi(args.field(pool))
		kit.Must(r.t, err)
		quota[pool] = limit
	}
	ask(r.t, r.stage.node, http.MethodPut, "/v1/quotas", map[string]any{"user": r.name, "quota": quota}, nil)
}

// connections returns how many connections the run's own user has.
func (r *run) connections() int {
	var answer struct{ Data []struct{} }
	ask(r.t, r.stage.node, http.MethodGet, "/v1/clients?conn_state=connected&username="+r.name, nil, &answer)
	return len(answer.Data)
}

func (r *run) queue() queueRow { return queueOn(r.t, r.stage.node, r.name) }
