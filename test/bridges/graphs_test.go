package bridges_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

// embedded is a cluster of one node in the test's process.
type embedded struct {
	*foxmqtest.Cluster
	t *testing.T
}

const embeddedToken = "a-token-for-these-tests"

func embed(t *testing.T) embedded {
	return embedded{foxmqtest.Start(t, 1, func(o *foxmq.Options) {
		o.AdminAddr, o.AdminToken, o.NodeTimeout = "127.0.0.1:0", embeddedToken, kit.Patience
	}), t}
}

// call makes a request of the API, again while the node cannot serve it.
func (e embedded) call(method, path string, body any) (answer []byte) {
	e.t.Helper()
	text, _ := json.Marshal(body)
	kit.Await(e.t, path, func() bool {
		request, _ := http.NewRequestWithContext(e.t.Context(), method,
			"http://"+e.Server(0).Addr("admin").String()+path, bytes.NewReader(text))
		request.Header = http.Header{"Authorization": {"Bearer " + embeddedToken}, "Content-Type": {"application/json"}}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			e.t.Fatal(err)
		}
		defer response.Body.Close()
		if answer, _ = io.ReadAll(response.Body); response.StatusCode == http.StatusBadRequest {
			e.t.Fatal(string(answer))
		}
		return response.StatusCode == http.StatusOK
	})
	return answer
}

func (e embedded) apply(format string, args ...any) {
	e.t.Helper()
	e.call(http.MethodPut, "/v1/bridges/config", map[string]string{"toml": fmt.Sprintf(format, args...)})
}

// watcher records what a subscriber gets, as "TOPIC=PAYLOAD".
type watcher struct {
	*client.Client
	t     *testing.T
	mu    sync.Mutex
	got   map[string]int
	props map[string][]byte
}

func watch(t *testing.T, addr, filter string) *watcher {
	w := &watcher{t: t, got: map[string]int{}, props: map[string][]byte{}}
	w.Client = kit.Dial(t, addr, client.Options{OnMessage: func(p *mqtt.Publish) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.got[p.Topic+"="+string(p.Payload)]++
		w.props[p.Topic] = bytes.Clone(p.Forward)
	}})
	kit.Subscribe(t, w.Client, filter, 1)
	return w
}

func (w *watcher) counts() map[string]int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.got)
}

func (w *watcher) properties(topic string) []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.props[topic]
}

func (w *watcher) await(messages ...string) {
	w.t.Helper()
	if !kit.Comes(kit.Patience, func() bool {
		got := w.counts()
		return !slices.ContainsFunc(messages, func(m string) bool { return got[m] == 0 })
	}) {
		w.t.Fatalf("waited for %q, and got %v", messages, w.counts())
	}
}

// once fails the test unless each message has come, and none has come twice.
func (w *watcher) once(messages ...string) {
	w.t.Helper()
	w.await(messages...)
	got := w.counts()
	if len(got) != len(messages) || slices.Max(slices.Collect(maps.Values(got))) > 1 {
		w.t.Fatalf("got %v, want once each of %q", got, messages)
	}
}

// retain publishes retained messages at QoS 1.
func retain(t *testing.T, c *client.Client, messages ...string) {
	t.Helper()
	for _, m := range messages {
		topic, payload, _ := strings.Cut(m, "=")
		kit.Publish(t, c, topic, payload, 1, true)
	}
}

// link is a bridge of the location owner. Each direction carries t/#, and puts its text after the
// t/.
type link struct {
	owner, peer int
	in, out     *string
}

// graph is some clusters, and perhaps a Mosquitto as the last location.
type graph struct {
	clusters, locations int
	links               []link
}

func randomGraph(seed uint64) graph {
	r := rand.New(rand.NewPCG(seed, 0))
	g := graph{clusters: 2 + int(seed%3)}
	g.locations = g.clusters + int(seed%2)
	for i := range g.clusters + 1 + r.IntN(3) {
		l := link{owner: i % g.clusters}
		l.peer = (l.owner + 1 + r.IntN(g.locations-1)) % g.locations
		renames := []string{"", "", fmt.Sprint(i, "/")}
		ways := 1 + r.IntN(3)
		if ways&1 != 0 {
			l.in = &renames[r.IntN(3)]
		}
		if ways&2 != 0 {
			l.out = &renames[r.IntN(3)]
		}
		g.links = append(g.links, l)
	}
	return g
}

// spread calls arrive for each copy of a message: it takes every route that enters no cluster twice
// and does not turn round in a bridge.
func (g graph) spread(location int, rest string, passed []int, by int, arrive func(location int, topic string)) {
	if slices.Contains(passed, location) {
		return
	}
	if arrive(location, "t/"+rest); location < g.clusters {
		passed = append(slices.Clip(passed), location)
	}
	for i, l := range g.links {
		if i != by && l.owner == location && l.out != nil {
			g.spread(l.peer, *l.out+rest, passed, i, arrive)
		}
		if i != by && l.peer == location && l.in != nil {
			g.spread(l.owner, *l.in+rest, passed, i, arrive)
		}
	}
}

// start runs the graph, and returns the addresses of its locations when all bridges have
// subscribed.
func (g graph) start(t *testing.T) (addrs []string) {
	var clusters []embedded
	for range g.clusters {
		clusters = append(clusters, embed(t))
		addrs = append(addrs, clusters[len(addrs)].Addr(0))
	}
	if g.locations > g.clusters {
		addrs = append(addrs, remotes.Mosquitto(t).Direct)
	}
	configs, ready := make([]string, g.clusters), make([][]string, g.clusters)
	for i, l := range g.links {
		configs[l.owner] += fmt.Sprintf("[[bridge]]\nname = 'b%d'\nmqtt.url = 'mqtt://%s'\n", i, addrs[l.peer])
		if l.out != nil {
			configs[l.owner] += fmt.Sprintf("out = [{ filter = 't/#', to = 't/%s{#}' }]\n", *l.out)
		}
		if l.in != nil {
			configs[l.owner] += fmt.Sprintf(
				"in = [{ from = 't/#', to = 't/%s{#}' }, { from = 'hello', to = 'ready/%d' }]\n",
				*l.in, i,
			)
			ready[l.owner] = append(ready[l.owner], fmt.Sprintf("ready/%d=1", i))
		}
	}
	for _, addr := range addrs {
		retain(t, kit.Dial(t, addr, client.Options{}), "hello=1")
	}
	for i, c := range clusters {
		t.Logf("location %d at %s:\n%s", i, addrs[i], configs[i])
		c.apply("%s", configs[i])
	}
	for i := range clusters {
		watch(t, addrs[i], "ready/#").await(ready[i]...)
	}
	return addrs
}

// Every location publishes a message, a retained one, a deletion, a will, and a last message.
// Whatever circled would come too often while the later ones travel.
func TestRandomGraphs(t *testing.T) {
	t.Parallel()
	for seed := range uint64(sized(6, 300)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			g := randomGraph(seed)
			addrs := g.start(t)
			var watchers []*watcher
			var most []map[string]int
			for _, addr := range addrs {
				watchers, most = append(watchers, watch(t, addr, "t/#")), append(most, map[string]int{})
			}
			for _, kind := range []string{"plain", "retained", "", "will", "last"} {
				for from, w := range watchers {
					name := fmt.Sprint("from", from)
					g.spread(from, name, nil, -1, func(location int, topic string) { most[location][topic+"="+kind]++ })
					if kind == "will" {
						will := &mqtt.Will{Topic: "t/" + name, Payload: []byte(kind), QoS: 1}
						kit.Dial(t, addrs[from],
							client.Options{Prepare: func(p *mqtt.Connect) { p.Will = will }}).Close()
					} else {
						kit.Publish(t, w.Client, "t/"+name, kind, 1, kind == "retained" || kind == "")
					}
				}
				for location, w := range watchers {
					awaitCopies(w, most[location])
				}
			}
			for location, w := range watchers {
				for message, n := range w.counts() {
					if n > most[location][message] {
						t.Errorf("location %d got %s %d times, want %d", location, message, n, most[location][message])
					}
				}
			}
		})
	}
}

// awaitCopies waits for all copies. Of a retained message any one will do: a bridge that has just
// subscribed leaves out equal ones.
func awaitCopies(w *watcher, want map[string]int) {
	w.t.Helper()
	origin := func(message string) string { return message[strings.LastIndex(message, "/"):] }
	if !kit.Comes(kit.Patience, func() bool {
		got, origins := w.counts(), map[string]bool{}
		for message := range got {
			origins[origin(message)] = true
		}
		for message, n := range want {
			if !origins[origin(message)] || got[message] < n && !strings.HasSuffix(message, "=retained") {
				return false
			}
		}
		return true
	}) {
		w.t.Fatalf("got %v, want %v", w.counts(), want)
	}
}
