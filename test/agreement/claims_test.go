package agreement_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

func claimPacket(name string) *mqtt.Subscribe {
	return &mqtt.Subscribe{
		PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "$foxmq/claim/" + name}},
		UserProperties: mqtt.UserProperties(nil).Add("foxmq-lease", "200ms"),
	}
}

// awaitClaim reads packets until a claim has the state, and returns its token.
func awaitClaim(p *kit.Peer, state string) (uint64, error) {
	for {
		packet, err := p.Next()
		if err != nil {
			return 0, err
		}
		var notice broker.ClaimNotice
		if m, ok := packet.(*mqtt.Publish); ok && json.Unmarshal(m.Payload, &notice) == nil && notice.State == state {
			return notice.Token, nil
		}
	}
}

func mustClaim(t *testing.T, addr, id, state string) (*kit.Raw, uint64) {
	t.Helper()
	c := kit.Connect(t, addr, mqtt.Connect{Version: mqtt.V5, ClientID: id, CleanStart: true})
	c.MustSend(claimPacket("x"))
	token, err := awaitClaim(c.Peer, state)
	if err != nil {
		t.Fatalf("%s is never %s: %v", id, state, err)
	}
	return c, token
}

func TestALockPassesBetweenClientsOfAllNodes(t *testing.T) {
	cluster := foxmqtest.Start(t, 4)
	var inside, last atomic.Uint64
	var all sync.WaitGroup
	for i := range 8 {
		c := kit.Connect(t, cluster.Addr(i%4), mqtt.Connect{
			Version: []mqtt.Version{mqtt.V311, mqtt.V5}[i/4], ClientID: fmt.Sprint(i), KeepAlive: 600,
		})
		all.Go(func() {
			for range 10 {
				_ = c.Send(claimPacket("x")) // the read shows an error
				token, err := awaitClaim(c.Peer, "held")
				if err != nil || inside.Add(1) != 1 || last.Swap(token) >= token {
					t.Errorf("client %d has token %d, and is not alone or not the newest: %v", i, token, err)
					return
				}
				_ = c.Send(&mqtt.Pingreq{}) // stays inside for a round trip
				_, _ = c.Next()
				inside.Add(^uint64(0))
				_ = c.Send(&mqtt.Unsubscribe{PacketID: 2, Filters: []string{"$foxmq/claim/x"}})
			}
		})
	}
	all.Wait()
}

func TestAHolderIsClosedWithoutAQuorumAndItsTokenIsFenced(t *testing.T) {
	cluster := foxmqtest.Start(t, 4)
	holder, old := mustClaim(t, cluster.Addr(0), "holder", "held")
	next, _ := mustClaim(t, cluster.Addr(1), "next", "waiting")
	watcher := kit.Connect(t, cluster.Addr(1), mqtt.Connect{Version: mqtt.V311, ClientID: "watcher", CleanStart: true})
	watcher.Subscribe("$foxmq/presence/holder", 0)
	watcher.Expect("PUBLISH")
	cluster.Stop(2)
	cluster.Stop(3)
	if last, ok := holder.MustNext().(*mqtt.Disconnect); !ok || last.Code != mqtt.ServerBusy {
		t.Fatalf("the holder gets %+v", last)
	}
	cluster.Restart(2)
	cluster.Restart(3)
	cluster.Restart(0)
	token, err := awaitClaim(next.Peer, "held")
	if gone := watcher.Expect("PUBLISH").(*mqtt.Publish); err != nil || token <= old || len(gone.Payload) > 0 {
		t.Fatalf("token %d follows %d, and the presence is %q: %v", token, old, gone.Payload, err)
	}
	for fence, want := range map[uint64]bool{old: true, token: false} {
		ack, err := writeIf(next.Peer, "state", "v", fmt.Sprint("claim ", fence, " x"), fmt.Sprint(fence))
		if err != nil || ack.Code.Failed() != want {
			t.Errorf("a write with token %d gets %+v, %v", fence, ack, err)
		}
	}
	late := kit.Connect(t, cluster.Addr(0), mqtt.Connect{Version: mqtt.V5, ClientID: "late", CleanStart: true})
	late.Subscribe("$foxmq/holder/+", 0)
	m := late.Expect("PUBLISH").(*mqtt.Publish)
	if !strings.Contains(string(m.Payload), fmt.Sprint(token)) || !m.Retain {
		t.Errorf("the restarted node shows the holder %s", m.Payload)
	}
}

func TestOneHundredThousandClaims(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	const connections, each = 10, 10_000
	cluster := foxmqtest.Start(t, 1)
	watcher := kit.Connect(t, cluster.Addr(0), mqtt.Connect{Version: mqtt.V5, ClientID: "watcher", CleanStart: true})
	var holders []*kit.Raw
	for i := range connections {
		c := kit.Connect(t, cluster.Addr(0), mqtt.Connect{Version: mqtt.V5, ClientID: fmt.Sprint(i), KeepAlive: 600})
		p := &mqtt.Subscribe{PacketID: 1}
		for n := range each {
			p.Subscriptions = append(p.Subscriptions, mqtt.Subscription{Filter: fmt.Sprint("$foxmq/claim/", n, "/", i)})
		}
		c.MustSend(p)
		for range each {
			if _, err := awaitClaim(c.Peer, "held"); err != nil {
				t.Fatal(err)
			}
		}
		holders = append(holders, c)
	}
	watcher.Subscribe("$foxmq/holder/#", 0)
	for range connections * each {
		watcher.Expect("PUBLISH")
	}
	for _, c := range holders {
		c.Close()
	}
	for range connections * each {
		if m := watcher.Expect("PUBLISH").(*mqtt.Publish); len(m.Payload) > 0 {
			t.Fatalf("%s is still held", m.Topic)
		}
	}
}
