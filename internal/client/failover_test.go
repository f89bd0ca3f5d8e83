package client_test

import (
	"context"
	"crypto/rand"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// fakeNode is a scripted server that can be cut off. It then answers only CONNECT and PINGREQ.
type fakeNode struct {
	level  string
	delay  time.Duration // of each dial
	cutOff atomic.Bool
	taken  atomic.Bool // claimants have to wait
	slow   atomic.Bool // a connection gets no answer from its first PUBLISH on

	mu         sync.Mutex
	published  int
	subscribes []mqtt.UserProperties
	released   int
	reply      func(mqtt.Packet) // to the connection that has subscribed last
}

func (n *fakeNode) dial(ctx context.Context) (net.Conn, error) {
	if n.delay > 0 && !pace.Sleep(ctx, n.delay) {
		return nil, ctx.Err()
	}

	stuck := false
	return scripted(mqtt.UserProperties(nil).Add("foxmq-level", n.level), func(p mqtt.Packet, reply func(mqtt.Packet)) {
		n.mu.Lock()
		defer n.mu.Unlock()
		ordered := func(p mqtt.Packet) {
			if !n.cutOff.Load() && !stuck {
				reply(p)
			}
		}

		switch p := p.(type) {
		case *mqtt.Pingreq:
			reply(&mqtt.Pingresp{})
		case *mqtt.Publish:
			n.published++
			stuck = n.slow.Load()
			ordered(&mqtt.Puback{PacketID: p.PacketID})
		case *mqtt.Unsubscribe:
			n.released++
			ordered(&mqtt.Unsuback{PacketID: p.PacketID, Codes: []mqtt.ReasonCode{0}})
		case *mqtt.Subscribe:
			n.subscribes = append(n.subscribes, slices.Clone(p.UserProperties))
			n.reply = reply
			ordered(&mqtt.Suback{PacketID: p.PacketID, Codes: []mqtt.ReasonCode{0}})
			if n.taken.Load() {
				ordered(notice(`{"state":"waiting"}`))
			} else {
				ordered(notice(`{"state":"held","token":7}`))
			}
		}
	}).Dial(ctx)
}

func notice(text string) *mqtt.Publish {
	return &mqtt.Publish{Topic: "$foxmq/claim/a", Payload: []byte(text)}
}

// pair is two fake nodes and a DialConfig to both. Read its fields after settle.
type pair struct {
	first, second *fakeNode
	config        client.DialConfig
	moves         int
	ids           []string // of the client's own connections
}

func newPair(level string) *pair {
	p := &pair{first: &fakeNode{level: level}, second: &fakeNode{level: level}}
	servers := []client.Dialer{p.first.dial, p.second.dial}
	p.config = client.DialConfig{
		Dial:    func(ctx context.Context) (net.Conn, error) { return servers[0](ctx) },
		Servers: func() []client.Dialer { return slices.Clone(servers) },
		NewID:   rand.Text,
		Retry: func(_ error, reached bool) bool {
			slices.Reverse(servers)
			p.moves++
			return reached || p.moves < 2
		},
		Options: client.Options{ClientID: "id", KeepAlive: client.ClaimKeepAlive, Prepare: func(c *mqtt.Connect) {
			if c.ClientID != "" {
				p.ids = append(p.ids, c.ClientID)
			}
		}},
	}
	return p
}

func settle() {
	synctest.Sleep(time.Minute)
}

func TestAStandbyLeavesACutOffNode(t *testing.T) {
	for _, given := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair("8")
			if given {
				p.config.NewID = nil
			}
			p.first.taken.Store(true)
			time.AfterFunc(30*time.Second, func() { p.first.cutOff.Store(true) })

			var waits atomic.Int32
			claim, err := client.Acquire(within(t), p.config, "a", nil, func() { waits.Add(1) })
			if err != nil {
				t.Fatal(err)
			}
			claim.Release()
			claim.HandOver()
			if waits.Load() != 1 || len(p.ids) != 2 || p.ids[0] != p.ids[1] {
				t.Errorf("given id: %v; told to wait %d times; connected as %q", given, waits.Load(), p.ids)
			}
		})
	}
}

func TestAStandbyOutlastsALostQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair("8")
		p.first.cutOff.Store(true)
		p.second.cutOff.Store(true)
		time.AfterFunc(30*time.Second, func() { p.first.cutOff.Store(false) })

		claim, err := client.Acquire(within(t), p.config, "a", nil, func() {})
		if err != nil {
			t.Fatal(err)
		}
		claim.Release()
		if last := len(p.ids) - 1; slices.Contains(p.ids[:last], p.ids[last]) {
			t.Errorf("a late CONNECT would disconnect the holder: connected as %q", p.ids)
		}
	})
}

// Under a new id, it would wait behind its first connection, which the cluster still has in line.
func TestAStandbyKeepsItsIDIfTheNextNodeIsCutOffToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair("9")
		p.first.taken.Store(true)
		p.second.cutOff.Store(true)
		time.AfterFunc(time.Second, func() { p.first.cutOff.Store(true) })
		time.AfterFunc(30*time.Second, func() { p.second.cutOff.Store(false) })

		claim, err := client.Acquire(within(t), p.config, "a", nil, func() {})
		if err != nil {
			t.Fatal(err)
		}
		claim.Release()
		if ids := slices.Compact(p.ids); len(ids) != 1 {
			t.Errorf("connected as %q", ids)
		}
	})
}

func TestHandOver(t *testing.T) {
	drained := &mqtt.Disconnect{Code: mqtt.UseAnotherServer}
	for name, c := range map[string]struct {
		level   string
		loss    mqtt.Packet
		givenID bool
		work    time.Duration
		lease   string
		resumes bool
	}{
		"after a drain":                 {"8", drained, false, time.Minute, "", true},
		"after the notice ended":        {"8", notice(`{"state":"ended"}`), false, 0, "", true},
		"with a given id":               {"8", drained, true, time.Second, "", true},
		"not when a twin could hold":    {"8", drained, true, time.Minute, "", false},
		"not when a twin has connected": {"8", &mqtt.Disconnect{Code: mqtt.SessionTakenOver}, true, 0, "", false},
		"not after a short lease":       {"8", drained, true, time.Second, "500ms", false},
		"not at level 7":                {"7", drained, false, 0, "", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair(c.level)
			if c.givenID {
				p.config.NewID = nil
			}
			var properties mqtt.UserProperties
			if c.lease != "" {
				properties = properties.Add("foxmq-lease", c.lease)
			}
			claim, err := client.Acquire(within(t), p.config, "a", properties, func() {})
			if err != nil {
				t.Fatal(err)
			}

			p.first.reply(c.loss)
			<-claim.Context.Done()
			time.Sleep(c.work)
			if len(p.ids) != 1 {
				t.Errorf("%s: the client has connected while its work went on", name)
			}

			claim.Release()
			claim.HandOver()
			if resumes := len(p.ids) > 1; resumes != c.resumes {
				t.Fatalf("%s: connected as %q", name, p.ids)
			}
			if !c.resumes {
				return
			}

			key, again := p.first.subscribes[0].Get("foxmq-resume"), p.second.subscribes[0].Get("foxmq-resume")
			if len(key) < 16 || again != key || p.ids[1] != p.ids[0] || p.second.released != 1 {
				t.Errorf("%s: keys %q and %q, ids %q, %d releases", name, key, again, p.ids, p.second.released)
			}
		})
	}
}

func TestHandOverEndsWithoutAQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair("8")
		claim, err := client.Acquire(within(t), p.config, "a", nil, func() {})
		if err != nil {
			t.Fatal(err)
		}

		p.first.cutOff.Store(true)
		p.second.cutOff.Store(true)
		claim.Release()
		claim.HandOver()
		if len(p.ids) != 3 {
			t.Errorf("connected as %q, want one more attempt on each server", p.ids)
		}
	})
}

func TestAPublisherSendsNothingToANodeThatIsCutOffAlready(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair("8")
		p.first.cutOff.Store(true)

		_, err := result(t, send(t, publisher(t, p.config), "x", 1))
		if err != nil || p.first.published != 0 || p.ids[0] == p.ids[1] {
			t.Errorf("%v; the first node got %d messages; connected as %q", err, p.first.published, p.ids)
		}
	})
}

func TestAPublisherLeavesOnlyForABetterNode(t *testing.T) {
	for name, c := range map[string]struct {
		firstCutOff, secondCutOff, slow bool
		delay                           time.Duration
		moves                           int
	}{
		"healthy":                 {},
		"cut off":                 {firstCutOff: true, moves: 1},
		"no quorum anywhere":      {firstCutOff: true, secondCutOff: true},
		"its own message is slow": {slow: true},
		"on a slow link":          {slow: true, delay: 4 * time.Second},
		"cut off on a slow link":  {firstCutOff: true, delay: 4 * time.Second, moves: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair("8")
			p.first.delay = c.delay
			p.second.delay = c.delay / 4
			pub := publisher(t, p.config)
			settle()

			p.first.cutOff.Store(c.firstCutOff)
			p.second.cutOff.Store(c.secondCutOff)
			p.first.slow.Store(c.slow)
			send(t, pub, "x", 1)
			settle()
			if p.moves != c.moves || p.second.published != c.moves || p.ids[len(p.ids)-1] != "id" {
				t.Errorf("%s: %d moves as %q, %d messages sent again", name, p.moves, p.ids, p.second.published)
			}
		})
	}
}

func TestAnUnansweredPublishHastensTheMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair("8")
		servers, unreachable := p.config.Servers, &fakeNode{delay: time.Hour}
		p.config.Servers = func() []client.Dialer { return append(servers(), unreachable.dial) }
		pub := publisher(t, p.config)
		settle()

		p.first.cutOff.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), 7*time.Second)
		defer cancel()
		if _, err := send(t, pub, "x", 1).Wait(ctx); err != nil {
			t.Error(err)
		}
	})
}

func TestASubscriberSurvivesItsOwnLateConnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair("8")
		p.config.NewID = nil
		p.first.cutOff.Store(true)
		s := subscriber(t, p.config, to("a", 0))

		p.first.cutOff.Store(false)
		p.second.reply(&mqtt.Disconnect{Code: mqtt.SessionTakenOver})
		settle()
		if s.Err() != nil {
			t.Fatal(s.Err())
		}

		p.first.reply(&mqtt.Disconnect{Code: mqtt.SessionTakenOver})
		settle()
		if s.Err() == nil {
			t.Error("the subscriber fights a twin for its client id")
		}
	})
}
