package client_test

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/listener/inproc"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// sessionNode is a scripted server with one persistent session. It answers every packet, except
// that it ends the connection at a PUBLISH while it is failing.
type sessionNode struct {
	failing atomic.Bool
	expired atomic.Bool // it has lost the session
	down    atomic.Bool // it cannot be dialled
	flaky   atomic.Bool // it ends the connection at the next UNSUBSCRIBE

	mu   sync.Mutex
	conn net.Conn
	got  []mqtt.Type
	left []string // the filters that it has unsubscribed

	held    map[uint16]bool // packet ids that wait for PUBREL since a backup
	dropped int             // how many messages came with such an id
}

func (n *sessionNode) config() client.DialConfig {
	return client.DialConfig{Options: client.Options{ClientID: "id", SessionExpiry: 60}, Dial: n.dial}
}

func (n *sessionNode) dial(context.Context) (net.Conn, error) {
	if n.down.Load() {
		return nil, errors.New("down")
	}

	ours, theirs := inproc.New("")
	go func() {
		defer theirs.Close()
		for peer := kit.NewPeer(theirs, mqtt.V5); ; {
			p, err := peer.ReadPacket()
			if err != nil {
				return
			}
			answer := n.answer(theirs, p)
			if answer == nil || peer.Send(answer) != nil {
				return
			}
		}
	}()
	return struct{ net.Conn }{ours}, nil
}

// answer returns nil to end the connection.
func (n *sessionNode) answer(conn net.Conn, p mqtt.Packet) mqtt.Packet {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.conn = conn
	n.got = append(n.got, p.Type())

	granted := []mqtt.ReasonCode{0}
	switch p := p.(type) {
	case *mqtt.Connect:
		return &mqtt.Connack{
			SessionPresent: !p.CleanStart && !n.expired.Load(),
			ReceiveMaximum: 10,
			MaximumQoS:     2,
			UserProperties: mqtt.UserProperties(nil).Add("foxmq-level", "8"),
		}
	case *mqtt.Publish:
		if n.held[p.PacketID] {
			n.dropped++
		}
		if !n.failing.Load() {
			return &mqtt.Pubrec{PacketID: p.PacketID}
		}
	case *mqtt.Pubrel:
		delete(n.held, p.PacketID)
		return &mqtt.Pubcomp{PacketID: p.PacketID}
	case *mqtt.Subscribe:
		return &mqtt.Suback{PacketID: p.PacketID, Codes: granted}
	case *mqtt.Unsubscribe:
		if !n.flaky.Swap(false) {
			n.left = append(n.left, p.Filters...)
			return &mqtt.Unsuback{PacketID: p.PacketID, Codes: granted}
		}
	case *mqtt.Pingreq:
		return &mqtt.Pingresp{}
	}
	return nil
}

func (n *sessionNode) received(t mqtt.Type) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Contains(n.got, t)
}

// cut sends the packets on the latest connection, and ends it.
func (n *sessionNode) cut(last ...mqtt.Packet) {
	n.mu.Lock()
	conn := n.conn
	n.mu.Unlock()

	kit.NewPeer(conn, mqtt.V5).Send(last...)
	synctest.Wait()
	conn.Close()
	settle()
}

// Otherwise the session would drop a later message with the same packet id.
func TestAMessageThatIsGivenUpReleasesItsPacketID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n sessionNode
		n.failing.Store(true)

		_, err := result(t, send(t, publisher(t, n.config()), "x", 2))
		if !errors.Is(err, client.ErrUncertain) || !n.received(mqtt.TypePubrel) {
			t.Errorf("%v; the server has got %v", err, n.got)
		}
	})
}

func TestARestoredSessionDropsNoNewMessageAtQoS2(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n sessionNode
		p := publisher(t, n.config())
		publish := func(count int) {
			for range count {
				_, err := result(t, send(t, p, "x", 2))
				kit.Must(t, err)
			}
		}
		publish(3)
		n.cut() // the backup may be older than the last connection

		n.mu.Lock()
		n.held = map[uint16]bool{1: true, 3: true}
		n.mu.Unlock()
		n.cut()

		publish(20)
		if n.dropped > 0 {
			t.Errorf("%d acknowledged messages are dropped", n.dropped)
		}
	})
}

func TestOnlyAMessageWithAnIDOutlivesItsSession(t *testing.T) {
	for id, want := range map[string]error{"": client.ErrUncertain, "id": nil} {
		synctest.Test(t, func(t *testing.T) {
			var n sessionNode
			n.failing.Store(true)
			n.expired.Store(true)

			packet := mqtt.Publish{Topic: "a", QoS: 2}
			kit.Must(t, (&client.Instructions{Once: id}).AddTo(&packet))
			sent, err := publisher(t, n.config()).Send(within(t), packet)
			kit.Must(t, err)
			synctest.Wait()
			n.failing.Store(false)

			if _, err := result(t, sent); !errors.Is(err, want) {
				t.Errorf("with the ID %q: %v, want %v", id, err, want)
			}
		})
	}
}

func TestAGapIsNotDroppedWithItsMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n sessionNode
		s := subscriber(t, n.config(), to("a", 1))
		n.expired.Store(true)
		n.cut()

		// The first message of the new session is not taken before the next connection brings it
		// again.
		n.expired.Store(false)
		message := &mqtt.Publish{Topic: "a", QoS: 1, PacketID: 1, SubscriptionIDs: []uint32{1}}
		n.cut(message)
		n.down.Store(true)
		n.cut(message)

		if !next(t, s).Gap {
			t.Error("the lost session is not reported")
		}
	})
}

func TestASessionLosesAFilterThatWasClosedWhileDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n sessionNode
		s, err := publisher(t, n.config()).Subscribe(within(t), to("a", 1))
		kit.Must(t, err)

		n.down.Store(true)
		n.cut()
		s.Close()

		// The first attempt to unsubscribe is lost with its connection.
		n.flaky.Store(true)
		n.down.Store(false)
		settle()

		n.mu.Lock()
		defer n.mu.Unlock()
		if !slices.Equal(n.left, []string{"a"}) {
			t.Errorf("the server has got %v, and has unsubscribed %q", n.got, n.left)
		}
	})
}

func TestARandomIDIsTakenOverOnlyByItsOwnClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair("8")
		s := subscriber(t, p.config, to("a", 0))

		p.first.reply(&mqtt.Disconnect{Code: mqtt.SessionTakenOver})
		settle()
		if s.Err() != nil {
			t.Error(s.Err())
		}
	})
}

func TestFetchPausesBetweenAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n sessionNode
		n.down.Store(true)
		config, attempts := n.config(), 0
		config.Retry = func(error, bool) bool {
			attempts++
			return attempts < 100
		}

		_, err := client.Fetch(within(t), config, "a")
		if !errors.Is(err, context.DeadlineExceeded) || attempts < 2 {
			t.Errorf("%v after %d attempts", err, attempts)
		}
	})
}

func TestAClaimFromBeforeAnUpgradeIsHandedOver(t *testing.T) {
	for level, resumes := range map[string]bool{"7": false, "8": true} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair("7")
			p.second.level = level
			p.config.SideID = func() string { return "" }
			claim, err := client.Acquire(within(t), p.config, "a", nil, func() {})
			kit.Must(t, err)

			p.first.reply(&mqtt.Disconnect{Code: mqtt.UseAnotherServer})
			<-claim.Context.Done()
			time.Sleep(time.Second)
			claim.Release()
			claim.HandOver()
			if resumed := len(p.second.subscribes) > 0; resumed != resumes {
				t.Errorf("at level %s, resumed: %v", level, resumed)
			}
		})
	}
}
