package speed

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client/bench"
	"github.com/foxmq/foxmq/internal/trace"
)

// legs are the rows of the table of elapsed time. Each ends with a step of a trace.
var legs = [...]struct {
	title string
	end   trace.Kind
}{
	{"read: checks", trace.Pooled},
	{"pool: waiting for an event", trace.Packed},
	{"sign, log", trace.Sent},
	{"send, receive, verify", trace.Arrived},
	{"insert, decide: waiting for the rounds", trace.Decided},
	{"apply: waiting for the applier", trace.Applied},
	{"apply: machine and subscriptions", trace.Queued},
	{"write", trace.Written},
}

// way has the time from reading a message to the end of each leg.
type way [len(legs)]time.Duration

// traceWays traces messages of the load's first publisher, once for each round.
func traceWays(t *testing.T, b broker) (ways []way) {
	node := b.cluster.Nodes[0]
	token := node.Token()
	request := func(method, path string, body any) []byte {
		code, answer := node.Request(token, method, "/v1/traces"+path, body)
		if code >= http.StatusBadRequest {
			t.Fatalf("%s /v1/traces%s: %d %s", method, path, code, answer)
		}
		return answer
	}
	for range *rounds {
		request(http.MethodPost, "", trace.Spec{
			Name: "ways", Type: "topic", Topic: "foxmq-bench/+/0", MaxMessages: 500,
		})
		time.Sleep(time.Second)
		var log trace.Log
		check(t, json.Unmarshal(request(http.MethodGet, "/ways", nil), &log))
		request(http.MethodDelete, "/ways", nil)
		for _, m := range log.Messages {
			if w, whole := wayOf(m); whole {
				ways = append(ways, w)
			}
		}
		time.Sleep(*warmup) // reading a trace has held up the load
	}
	if len(ways) == 0 {
		t.Fatal("no traced message has all steps")
	}
	return ways
}

// wayOf follows a message from the publisher's node to the subscriber's. It is not whole if the
// trace began or ended meanwhile.
func wayOf(m trace.Message) (w way, whole bool) {
	written := slices.IndexFunc(m.Steps, func(s trace.Step) bool { return s.Kind == trace.Written })
	if written < 0 {
		return w, false
	}

	// The nodes share a clock, so the trace's estimate of the difference is only an error.
	ahead := map[int]time.Duration{}
	for _, c := range m.Clocks {
		ahead[c.Node] = c.Ahead
	}
	at := map[trace.Kind]time.Duration{}
	for _, s := range m.Steps {
		if _, seen := at[s.Kind]; !seen || s.Node == m.Steps[written].Node {
			at[s.Kind] = s.At + ahead[s.Node]
		}
	}
	if stored, alone := at[trace.Stored]; alone {
		at[trace.Sent], at[trace.Arrived] = stored, stored
	}
	start, whole := at[trace.Received]
	for i, leg := range legs {
		end, seen := at[leg.end]
		w[i], whole = end-start, whole && seen
	}
	return w, whole
}

// legCells averages the ways without the fastest and the slowest quarter. Unlike medians, these
// times add up.
func legCells(ways []way) (cells []cell) {
	slices.SortFunc(ways, func(a, b way) int { return cmp.Compare(a[len(a)-1], b[len(b)-1]) })
	ways = ways[len(ways)/4 : len(ways)-len(ways)/4]
	var begin time.Duration
	for i, leg := range legs {
		var end time.Duration
		for _, w := range ways {
			end += w[i]
		}
		end /= time.Duration(len(ways))
		cells, begin = append(cells, cell{leg.title, bench.ShortTime(end - begin)}), end
	}
	return append(cells, cell{"**all**", bench.ShortTime(begin)})
}
