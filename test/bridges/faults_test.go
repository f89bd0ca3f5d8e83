//go:build unix

package bridges_test

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

// kind is a server, and how a bridge reaches it.
type kind struct {
	remotes.Server
	table string
	to    string
	put   func(name string, payloads ...string) // nil: the bridge only sends
	ready func() bool                           // nil, or whether what is put now reaches the bridge
	exact bool                                  // nothing is repeated
	// late is how many old messages a woken owner may still write: it can be frozen between looking
	// at its lease and the write.
	late int
}

var kinds = map[string]func(*testing.T) kind{
	"kafka": func(t *testing.T) kind {
		s := remotes.Kafka(t)
		return kind{Server: s, table: fmt.Sprintf("kafka.brokers = [%q]", s.Addr), to: "out", put: s.Put, exact: true}
	},
	"redis": func(t *testing.T) kind {
		s := remotes.Redis(t)
		return kind{Server: s, table: fmt.Sprintf("redis.server = %q", s.Addr), to: "out", put: s.Put, exact: true}
	},
	"mqtt": func(t *testing.T) kind {
		s := remotes.Mosquitto(t)
		ready := func() bool { return s.Subscribes("inbound") > 0 }
		return kind{
			Server: s,
			table:  fmt.Sprintf(`mqtt.url = "mqtt://%s"`, s.Addr),
			to:     "{topic}",
			put:    s.Put,
			ready:  ready,
		}
	},
	"webhook": func(t *testing.T) kind {
		s := remotes.Webhook(t)
		return kind{Server: s, table: fmt.Sprintf(`webhook.url = "http://%s"`, s.Addr), to: "{topic}", late: 2}
	},
}

// The second bridge shows what the first one has brought in. The IDs tell its own repetitions from
// those in the stream.
const faultsConfig = `
[[bridge]]
name = "tested"
retry-max = "500ms"
out = [{ filter = "out/#", to = %q }, { filter = "bad", to = "refused" }]
in = [%s]
%s

[[bridge]]
name = "witness"
out = [{ filter = "in" }]
webhook = { url = "http://%s", batch = true }
`

const (
	keys   = 10
	phases = 10
)

// trial sends numbered messages both ways, a tenth of them in each phase.
type trial struct {
	*location
	kind
	witness       remotes.Server
	sent, refused int
}

// TestFaults kills and freezes a bridge's owner while the other side is slow, away, and refuses
// some messages.
func TestFaults(t *testing.T) {
	t.Parallel()
	for name, open := range kinds {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newTrial(t, open(t))
			r.phase()
			r.killOwner()
			r.stopSide()
			r.freezeOwner()
			r.killAll()
			r.settle()
			r.await("tested", "the refused messages", func(b *bridge.Bridge) bool {
				return b.Refused == r.refused && len(b.Skipped) == 0
			})
		})
	}
}

func newTrial(t *testing.T, k kind) *trial {
	witness, in := remotes.Webhook(t), ""
	r := &trial{location: start(t, 4, "--node-timeout", sized("3s", "10s")), kind: k, witness: witness}
	if k.put != nil {
		in = `{ from = "inbound", to = "in" }`
	}
	r.apply(faultsConfig, k.to, in, k.table, witness.Addr)
	kit.Await(t, "the bridge to subscribe", func() bool { return k.ready == nil || k.ready() })
	return r
}

// phase sends the next messages both ways, and some that are refused between them.
func (tr *trial) phase() {
	const perRefused = 100
	count := sized(1000, 100_000) / phases
	var topics, payloads, inbound []string
	for n := tr.sent; n < tr.sent+count; n++ {
		if n%perRefused == perRefused/2 {
			topics, payloads, tr.refused = append(topics, "bad"), append(payloads, "bad"), tr.refused+1
		}
		topics = append(topics, fmt.Sprint("out/", n%keys))
		payloads = append(payloads, strconv.Itoa(n))
		inbound = append(inbound, strconv.Itoa(n))
	}
	tr.publish(0, len(topics), func(i int) (string, string) { return topics[i], payloads[i] })
	if tr.sent += count; tr.put != nil {
		tr.put("inbound", inbound...)
	}
}

// killOwner kills the owner in the middle of its work.
func (tr *trial) killOwner() {
	owner := tr.avoidOwner("tested")
	tr.Slow(20 * time.Millisecond)
	tr.phase()
	tr.Kill(owner)
	tr.phase()
	tr.Slow(0)
	if *full { // else its restart frees the bridge, which is quicker
		tr.settle()
	}
	tr.Restart(owner)
	tr.WaitReady(owner)
}

func (tr *trial) stopSide() {
	tr.phase()
	tr.Server.Stop()
	tr.phase()
	tr.await("tested", "the bridge to fail", func(b *bridge.Bridge) bool {
		return b.State == "failing" && b.LagMessages > 0 && b.LagSeconds > 0
	})
	time.Sleep(sized(0, time.Minute))
	tr.Start()
	tr.settle()
}

// freezeOwner wakes an owner with a backlog after another node has sent that and more.
func (tr *trial) freezeOwner() {
	owner := tr.avoidOwner("tested")
	terms := func() int { return strings.Count(tr.Nodes[owner].Said(), "no longer runs the bridge") }
	tr.Slow(500 * time.Millisecond)
	tr.phase()
	tr.Pause(owner)
	wake, ended := time.After(sized(0, 30*time.Second)), terms()
	tr.Slow(0)
	tr.phase()
	tr.settle()
	tr.await("tested", "the new owner to finish", idle)
	<-wake
	before, old := len(tr.Read()), tr.sent
	tr.Resume(owner)
	tr.Nodes[owner].Await("the old owner to give up", func() bool { return terms() > ended })
	tr.phase()
	tr.settle()
	late := 0
	for _, got := range tr.Read()[before:] {
		if n, _ := strconv.Atoi(got.Payload); n < old && strings.HasPrefix(got.Topic, "out/") {
			late++
		}
	}
	if tr.t.Logf("%d old messages came after the owner woke", late); late > tr.late {
		tr.t.Fail()
	}
}

// killAll has the backlog come from the nodes' disks.
func (tr *trial) killAll() {
	tr.Server.Stop()
	tr.phase()
	tr.Kill(tr.Present()...)
	tr.Start()
	for i := range tr.Nodes {
		tr.Restart(i)
	}
	tr.WaitReady(tr.at)
	tr.phase()
}

// settle waits until everything has arrived both ways, and checks it.
func (tr *trial) settle() {
	tr.t.Helper()
	var out, in verdict
	if !kit.Comes(sized(2*kit.Patience, 10*kit.Patience), func() bool {
		time.Sleep(sized(50*time.Millisecond, 2*time.Second))
		out, in = judge(tr.t, tr.Read(), "out/", keys), judge(tr.t, tr.witness.Read(), "in", 1)
		return out.distinct == tr.sent && (tr.put == nil || in.distinct == tr.sent)
	}) {
		tr.t.Fatalf("of %d messages, out %+v, in %+v\n%s", tr.sent, out, in, tr.run("", "list"))
	}
	tr.t.Logf("%d messages; repeated on the way out: %d, in: %d", tr.sent, out.repeated, in.repeated)
	if out.doubled+in.doubled > 0 || tr.exact && out.repeated > 0 {
		tr.t.Fatalf("out %+v, in %+v", out, in)
	}
}

// verdict counts arrivals: the first ones, those that came again with a known ID, and those that
// came again with another.
type verdict struct{ distinct, repeated, doubled int }

// judge fails the test if the first arrivals of a key are not in order.
func judge(t *testing.T, all []remotes.Got, prefix string, keys int) (v verdict) {
	t.Helper()
	payloads, next := map[string]string{}, make([]int, keys)
	for _, got := range all {
		if !strings.HasPrefix(got.Topic, prefix) {
			continue
		}
		n, err := strconv.Atoi(got.Payload)
		got.ID = cmp.Or(got.Origin, got.ID)
		switch first, known := payloads[got.ID]; {
		case err != nil || known && first != got.Payload || n/keys > next[n%keys]:
			t.Fatalf("%+v arrived when the keys had %v messages; its ID was that of %q", got, next, first)
		case known:
			v.repeated++
		case n/keys < next[n%keys]:
			v.doubled++
		default:
			v.distinct++
			next[n%keys]++
		}
		payloads[got.ID] = got.Payload
	}
	return v
}
