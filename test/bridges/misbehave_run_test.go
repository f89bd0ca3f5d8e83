package bridges_test

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

// rowRun runs one row of TestMisbehavingSides with one kind of side, on a node and a server of
// its own.
//
// The bridge "both" sends and receives, and "fetch" only receives. Each reads the source that has
// its name. A payload is the name of its sequence and a number.
type rowRun struct {
	*location
	otherSide
	row      misbehaviour
	bridges  []string
	client   *client.Client
	received payloadList
	aside    payloadList
	sent     map[string][]string // by sequence
	probes   int
}

const (
	anyMessage = "sent-"    // is in the payload of all that go out
	oneMessage = "sent-odd" // the payload of the message that a side objects to
	oneSource  = "shut"
)

// payloadList is safe for concurrent use.
type payloadList struct {
	mu       sync.Mutex
	payloads []string
}

func (l *payloadList) add(payload string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.payloads = append(l.payloads, payload)
}

func (l *payloadList) all() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.payloads)
}

func runRow(t *testing.T, kind string, row misbehaviour) {
	r := &rowRun{location: start(t, 1, row.flags...), row: row, sent: map[string][]string{}}
	r.otherSide = otherSides[kind](r)
	r.client = kit.Dial(t, r.Nodes[0].MQTT, client.Options{KeepAlive: 600, OnMessage: func(p *mqtt.Publish) {
		if strings.HasPrefix(p.Topic, "in/") {
			r.received.add(string(p.Payload))
		} else {
			r.aside.add(string(p.Payload))
		}
	}})
	kit.Subscribe(t, r.client, "in/#", 1)
	kit.Subscribe(t, r.client, "$foxmq/refused/#", 1)
	r.write("secrets/password", oldPassword)
	row.hits(r)
}

// configure applies the bridges. The sources come before the bridge's own.
func (r *rowRun) configure(bridges []string, sources ...string) {
	var file strings.Builder
	for _, name := range bridges {
		fmt.Fprintf(&file, "[[bridge]]\nname = %q\nretry-min = \"50ms\"\nretry-max = \"200ms\"\n%s\n",
			name, strings.ReplaceAll(r.settings, "NAME", name))
		if name == "both" {
			fmt.Fprintf(&file, `out = [{ filter = "out/#", to = "out" }, { filter = "odd", to = %q }]`+"\n",
				cmp.Or(r.row.target, "odd"))
		}
		if r.put != nil && !r.replies {
			for _, source := range append(sources, name) {
				fmt.Fprintf(&file, "[[bridge.in]]\nfrom = %q\nto = \"in/%[1]s\"\n", source)
			}
		}
	}
	r.bridges = bridges
	r.apply("%s", file.String())
	r.probe(bridges...)
	r.round()
	r.arrive()
}

// hitsAll expects the bridges to wait and to say why, and to lose nothing.
func hitsAll(r *rowRun) {
	bridges := []string{"both"}
	if r.put != nil && !r.replies {
		bridges = append(bridges, "fetch")
	}
	r.configure(bridges)
	end := r.row.fault(r)
	r.round()
	r.told(bridges...)
	r.round()
	end()
	r.finish()
}

// hitsAllSent is hitsAll for a fault that only sending meets. It lasts long enough for a bridge to
// blame a message by mistake.
func hitsAllSent(r *rowRun) {
	r.configure([]string{"both"})
	end := r.row.fault(r)
	r.round()
	r.told("both")
	time.Sleep(3 * time.Second)
	r.round()
	r.told("both")
	end()
	r.finish()
}

// hitsSession expects the bridge to go on by itself. What a broker gets before the bridge has
// subscribed again is not the bridge's.
func hitsSession(r *rowRun) {
	r.configure([]string{"both"})
	r.row.fault(r)()
	r.probe("both")
	r.finish()
	r.run(r.row.cause, "list")
}

// hitsOne expects all other messages to pass while the fault lasts. The one is set aside, or
// arrives when the fault has ended.
func hitsOne(r *rowRun) {
	r.configure([]string{"both"})
	end := r.row.fault(r)
	r.round()
	odd := oneMessage + strings.Repeat(" ", r.row.padding)
	r.send("odd", odd)
	r.round()
	r.arrive()
	r.told("both")
	r.round()
	r.arrive()
	end()
	r.until("the one message to arrive or be set aside", func() bool {
		return slices.Contains(append(r.arrived(), r.aside.all()...), odd)
	})
	if r.row.target != remotes.Refused {
		r.next("sent-after", func(payload string) { r.send("odd", payload) })
	}
	r.finish(odd)
}

// hitsOneReceived expects a message that cannot be published to be set aside.
func hitsOneReceived(r *rowRun) {
	r.configure([]string{"both"})
	large := strings.Repeat("x", 100_000)
	r.until("the large message to be set aside", func() bool { // a channel may lose it
		r.put("both", large)
		r.round()
		return kit.Comes(kit.Patience/4, func() bool { return len(r.aside.all()) > 0 })
	})
	r.told("both")
	r.finish(large[:64<<10])
}

// hitsSource expects all else to pass while one source cannot be read, and that source to be read
// once it can.
func hitsSource(r *rowRun) {
	end := r.row.fault(r)
	r.configure([]string{"both"}, oneSource)
	r.told("both")
	r.round()
	r.arrive()
	end()
	r.probe(oneSource)
	r.finish()
}

func (r *rowRun) send(topic, payload string) {
	request := mqtt.Forwarded{ResponseTopic: "in/both"} // workers get nothing else
	done := make(chan error, 1)
	r.check(r.client.Send(&mqtt.Publish{Topic: topic, Payload: []byte(payload), QoS: 1, Forward: request.Append(nil)},
		func(err error) { done <- err }))
	r.check(<-done)
}

func (r *rowRun) next(sequence string, send func(payload string)) {
	payload := fmt.Sprint(sequence, " ", len(r.sent[sequence]))
	r.sent[sequence] = append(r.sent[sequence], payload)
	send(payload)
}

// round sends a few messages under two keys, and from each bridge's source.
func (r *rowRun) round() {
	for range 2 {
		for _, key := range []string{"a", "b"} {
			r.next(anyMessage+key, func(payload string) { r.send("out/"+key, payload) })
		}
		for _, source := range r.bridges {
			if r.put != nil && !r.lossy {
				r.next(source, func(payload string) { r.put(source, payload) })
			}
		}
	}
}

// probe puts messages into each source until one comes in.
func (r *rowRun) probe(sources ...string) {
	r.t.Helper()
	for _, source := range sources {
		r.probes++
		payload := fmt.Sprint("probe ", r.probes)
		r.until("a message from "+source, func() bool {
			if r.put != nil {
				r.put(source, payload)
			}
			return r.put == nil ||
				kit.Comes(200*time.Millisecond, func() bool { return slices.Contains(r.received.all(), payload) })
		})
	}
}

// arrive waits for all sequences, and checks their order.
func (r *rowRun) arrive() {
	r.t.Helper()
	for sequence, want := range r.sent {
		at := r.received.all
		if strings.HasPrefix(sequence, anyMessage) {
			at = r.arrived
		}
		var all, first []string
		r.until("all of "+sequence, func() bool {
			all = slices.DeleteFunc(at(), func(payload string) bool { return !slices.Contains(want, payload) })
			first = nil
			for _, payload := range all {
				if !slices.Contains(first, payload) {
					first = append(first, payload)
				}
			}
			wrong := slices.DeleteFunc(r.aside.all(), func(payload string) bool {
				return !slices.Contains(want, payload)
			})
			if len(wrong) > 0 {
				r.t.Fatalf("%q were set aside\n%s", wrong, r.run("", "list"))
			}
			return len(first) == len(want)
		})
		if !slices.Equal(first, want) || r.exact && len(all) > len(want) {
			r.t.Fatalf("got %q, want %q", all, want)
		}
	}
}

// told waits until `foxmq bridge list` has the row's cause for each of the bridges.
func (r *rowRun) told(bridges ...string) {
	r.t.Helper()
	for _, name := range bridges {
		cause := regexp.MustCompile("(?im)^" + name + ": .*(" + r.row.cause + ")")
		r.until("the list to match "+cause.String(), func() bool {
			time.Sleep(100 * time.Millisecond)

			// The API costs less than the command.
			b := r.await(name, "the bridge", func(*bridge.Bridge) bool { return true })
			return cause.MatchString(name+": "+b.Problem+b.LastRefusal) && cause.MatchString(r.run("", "list"))
		})
	}
}

// finish expects the bridges to work again, and to have set nothing aside but these payloads.
func (r *rowRun) finish(mayBeAside ...string) {
	r.t.Helper()
	r.round()
	r.arrive()
	r.probe(r.bridges...)
	for _, name := range r.bridges {
		r.await(name, "the bridge to work again, and to count what is set aside", func(b *bridge.Bridge) bool {
			return idle(b) && b.Refused == len(r.aside.all()) && len(b.Skipped) == 0
		})
	}
	for _, payload := range r.aside.all() {
		if !slices.Contains(mayBeAside, payload) {
			r.t.Errorf("%.40q was set aside", payload)
		}
	}
}

func (r *rowRun) until(what string, holds func() bool) {
	r.t.Helper()
	// Many rows share the machine, and some wait for a dozen timeouts.
	if !kit.Comes(2*kit.Patience, func() bool { time.Sleep(50 * time.Millisecond); return holds() }) {
		r.t.Fatalf("waited for %s\n%s", what, r.run("", "list"))
	}
}
