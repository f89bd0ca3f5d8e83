package agreement_test

// These tests use many timers, claims and clients, and log how long another client waits meanwhile.
// With FOXMQ_LONG they use as many as docs/reference/agreement.md names.

import (
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/broker/netio"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
	"github.com/foxmq/foxmq/test/kit/singlenode"
)

var long = os.Getenv("FOXMQ_LONG") != ""

func TestMain(m *testing.M) {
	if addr := os.Getenv(bystanderVariable); addr != "" {
		if err := standBy(addr); err != nil {
			log.Fatal(err)
		}
		return
	}
	defer cluster.Cleanup()
	m.Run()
}

// startDaemon returns the address of a node in its own process. Clients in the node's process would
// wait for its garbage collector too.
func startDaemon(t *testing.T) string {
	node := cluster.Start(t, 1, "--level-delay", "1s").Nodes[0]
	node.AwaitList(1)
	return node.MQTT
}

func newClient(t *testing.T, addr string) *kit.Raw {
	return kit.Connect(t, addr, mqtt.Connect{CleanStart: true})
}

// reads returns a job that reads until messages have come on so many different topics with the
// prefix. All must be empty, or none.
func reads(r *kit.Raw, prefix string, count int, empty bool) func() error {
	return func() error {
		for seen := map[string]bool{}; len(seen) < count; {
			p, err := r.Next()
			if err != nil {
				return fmt.Errorf("after %d of %d topics: %w", len(seen), count, err)
			}
			if m, ok := p.(*mqtt.Publish); ok && strings.HasPrefix(m.Topic, prefix) {
				if seen[m.Topic] || (len(m.Payload) == 0) != empty {
					return fmt.Errorf("unexpected message %q on %s", m.Payload, m.Topic)
				}
				seen[m.Topic] = true
			}
		}
		return nil
	}
}

// subscribes returns a job that sends a SUBSCRIBE, and does not read the answer.
func subscribes(r *kit.Raw, filter string) func() error {
	return func() error {
		return r.Send(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: filter}}})
	}
}

func TestManyTimersFallDueTogether(t *testing.T) {
	timers, lead := 5000, 2*time.Second
	if long {
		timers, lead = 1_000_000, 40*time.Second
	}
	n := startDaemon(t)
	setter, reader := newClient(t, n), newClient(t, n)
	reader.Subscribe("t", 0)
	other, due := newBystander(t, n), time.Now().Add(lead)
	m := &mqtt.Publish{
		Topic:   "t",
		Payload: []byte("x"),
		Forward: mqtt.UserProperties(nil).Add("foxmq-at", due.Format(time.RFC3339Nano)),
	}
	batch := append(slices.Repeat([]mqtt.Packet{m}, 1000), &mqtt.Publish{Topic: "sync", QoS: 1, PacketID: 1})
	other.during("setting", func() (err error) {
		for i := 0; i < timers/1000 && err == nil; i++ {
			if err = setter.Send(batch...); err == nil {
				_, err = setter.Next()
			}
		}
		return err
	})
	time.Sleep(time.Until(due))
	other.during("publishing", func() (err error) {
		for i := 0; i < timers && err == nil; i++ {
			_, err = reader.Next()
		}
		return err
	})
	reader.Expect("PINGRESP", &mqtt.Pingreq{}) // no timer has come twice
}

func TestManyClaims(t *testing.T) {
	clients, each := 10, 100
	if long {
		clients, each = 1000, 100
	}
	const holders = topic.HolderPrefix
	n := startDaemon(t)
	other, early, late := newBystander(t, n), newClient(t, n), newClient(t, n)
	early.Subscribe(holders+"#", 0)
	all := make(crowd, clients)
	other.during("claiming", reads(early, holders, clients*each, false),
		all.connect("crowd-", dialer(n), func(number int, p *kit.Peer) error {
			for i := range each {
				if err := p.Send(claimPacket(fmt.Sprint(number, "/", i))); err != nil {
					return err
				}
				if _, err := awaitClaim(p, "held"); err != nil {
					return err
				}
			}
			return nil
		}))
	other.during("listing", subscribes(late, holders+"#"), reads(late, holders, clients*each, false))
	other.during("leaving", all.leave, reads(early, holders, clients*each, true),
		reads(late, holders, clients*each, true))
}

// These clients connect as programs do, since others count against the limit on open files.
func TestPresenceOfManyClients(t *testing.T) {
	clients := 500
	if long {
		clients = 100_000
	}
	n := singlenode.StartRisen(t)
	make(crowd, clients).comeAndGo(t, n.Addr,
		"$foxmq/crowd-", func() (net.Conn, error) { return n.Dial(t.Context(), "crowd") }, 0)
}

// With FOXMQ_LONG this needs 20,000 open files in each process, and is repeated with connections
// that rest.
func TestPresenceOfManySockets(t *testing.T) {
	clients, silences := 300, []time.Duration{0}
	if long {
		clients, silences = 17_000, append(silences, netio.RestAfter+2*time.Second)
	}
	for _, silence := range silences {
		t.Run(fmt.Sprint("silent for ", silence), func(t *testing.T) {
			n := startDaemon(t)
			make(crowd, clients).comeAndGo(t, n, "crowd-", dialer(n), silence)
		})
	}
}

func dialer(addr string) func() (net.Conn, error) {
	return func() (net.Conn, error) { return net.Dial("tcp", addr) }
}

// crowd is many clients.
type crowd []*kit.Peer

// comeAndGo watches the presence of the clients while they connect, are silent, and leave.
func (c crowd) comeAndGo(t *testing.T, addr, idPrefix string, dial func() (net.Conn, error), silence time.Duration) {
	present := topic.Presence(idPrefix)
	other, early, late := newBystander(t, addr), newClient(t, addr), newClient(t, addr)
	early.Subscribe(topic.PresencePrefix+"#", 0)
	other.during("connecting", reads(early, present, len(c), false),
		c.connect(idPrefix, dial, func(int, *kit.Peer) error { return nil }))
	other.during("listing", subscribes(late, topic.PresencePrefix+"#"), reads(late, present, len(c), false))
	time.Sleep(silence)
	other.during("leaving", c.leave, reads(early, present, len(c), true), reads(late, present, len(c), true))
}

// connect returns a job that connects all clients, some at a time, and calls then for each.
func (c crowd) connect(
	idPrefix string, dial func() (net.Conn, error), then func(number int, p *kit.Peer) error,
) func() error {
	return func() error {
		var connecting errgroup.Group
		connecting.SetLimit(64)
		for i := range c {
			connecting.Go(func() error {
				conn, err := dial()
				if err != nil {
					return err
				}
				p, ack, err := kit.EnterThrough(conn, &mqtt.Connect{
					Version: mqtt.V5, ClientID: fmt.Sprint(idPrefix, i), CleanStart: true,
				})
				if err != nil || ack.Code.Failed() {
					return errors.Join(err, fmt.Errorf("client %d gets %+v", i, ack))
				}
				c[i] = p
				return then(i, p)
			})
		}
		return connecting.Wait()
	}
}

// leave closes all connections at once.
func (c crowd) leave() error {
	for _, p := range c {
		p.Close()
	}
	return nil
}
