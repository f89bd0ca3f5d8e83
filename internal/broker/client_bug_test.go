package broker_test

import (
	"fmt"
	"net"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/panics"
)

// admitsAllBut returns a Config.Admit that has a bug for one topic.
func admitsAllBut(topic string) func(*command.Message) (mqtt.ReasonCode, bool) {
	return func(m *command.Message) (mqtt.ReasonCode, bool) {
		if m.Topic == topic {
			panic("a bug")
		}
		return mqtt.Success, true
	}
}

// buggyConn panics when it is to carry the text "odd".
type buggyConn struct{ net.Conn }

func (c buggyConn) Write(p []byte) (int, error) {
	if strings.Contains(string(p), "odd") {
		panic("a bug")
	}
	return c.Conn.Write(p)
}

func (c buggyConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if strings.Contains(string(p[:n]), "odd") {
		panic("a bug")
	}
	return n, err
}

// playBug runs a script in which the work for the client "victim" panics once. The report must have
// the topic, and another client must still be served.
func playBug(t *testing.T, config broker.Config, topic string, script func(k *kit, other *peer)) {
	core, logs := observer.New(zap.ErrorLevel)
	config.Log = zap.New(core)

	play(t, config, func(k *kit) {
		other := k.join("other", mqtt.V5)
		other.subscribe("a")
		script(k, other)

		other.publish("a", "x", 0, 0)
		other.gets(`PUBLISH a "x"`)
		if s := k.broker.Stats(); s.Bugs != 1 || s.Clients != 1 || s.QueuedBytes != 0 {
			k.t.Errorf("got %d bugs, %d clients and %d queued bytes", s.Bugs, s.Clients, s.QueuedBytes)
		}
	})

	lines := logs.FilterMessageSnippet("client disconnected").FilterField(zap.String("topic", topic)).All()
	if len(lines) != 1 || !strings.Contains(fmt.Sprint(lines[0].ContextMap()["stack"]), "internal/broker.") {
		t.Errorf("want one line with the topic %q and a stack, got %v", topic, logs.All())
	}
}

func TestABugInTheReaderEndsOnlyItsClient(t *testing.T) {
	playBug(t, broker.Config{Admit: admitsAllBut("odd")}, "odd", func(k *kit, _ *peer) {
		victim := k.join("victim", mqtt.V5)
		victim.publish("odd", "x", 1, 1)
		victim.gets("DISCONNECT 83", "closed")
		if last := k.broker.Stats().LastBug; !strings.HasPrefix(last, `client "victim", at client_bug_test.go:`) {
			k.t.Errorf("the last bug is %s", last)
		}
	})
}

func TestABugInTheHandshakeEndsOnlyItsClient(t *testing.T) {
	playBug(t, broker.Config{}, "", func(k *kit, _ *peer) {
		victim := k.attach("odd", mqtt.V5, func(c net.Conn) net.Conn { return buggyConn{c} })
		victim.connect()
		victim.gets("closed")
	})
}

func TestABugWhileReadingAheadEndsOnlyItsClient(t *testing.T) {
	playBug(t, broker.Config{MaxPublishRate: 1}, "", func(k *kit, _ *peer) {
		victim := k.attach("victim", mqtt.V5, func(c net.Conn) net.Conn { return buggyConn{c} })
		victim.connect()
		victim.take()
		for range 20 {
			victim.publish("b", "x", 0, 0)
		}
		time.Sleep(time.Second / 2) // the reader is now paused

		victim.publish("b", "odd", 0, 0)
		victim.gets("DISCONNECT 83", "closed")
	})
}

func TestABugInAWriteEndsOnlyItsClient(t *testing.T) {
	playBug(t, broker.Config{}, "b/odd", func(k *kit, other *peer) {
		victim := k.attach("victim", mqtt.V5, func(c net.Conn) net.Conn { return buggyConn{c} })
		victim.connect()
		victim.take()
		victim.subscribe("b/#")

		other.publish("b/odd", "x", 0, 0)
		victim.gets("closed") // a packet may be half sent, so no DISCONNECT follows
	})
}

// apply gives the broker effects that no state machine would make, and returns its panic or nil.
func (k *kit) apply(effects ...effect.Effect) (bug *panics.Error) {
	_ = k.stream.Do(func(*replica.Machine) {
		bug = panics.Catch(func() { k.broker.Applied([]effect.Result{{Effects: effects}}) })
	})
	return bug
}

// The encoder asks for the level if a direct message names a sender.
func TestABugInEncodingLetsEarlierPacketsThrough(t *testing.T) {
	forged := mqtt.UserProperties{}.Add("foxmq-sender-user", "eve")
	odd := &command.Message{Topic: "b/odd", Direct: true, Properties: forged}
	config := broker.Config{Level: func() uint64 {
		if strings.Contains(string(debug.Stack()), "withSender") {
			panic("a bug")
		}
		return level.First
	}}

	playBug(t, config, "b/odd", func(k *kit, _ *peer) {
		victim := k.join("victim", mqtt.V5)
		victim.subscribe("b/#")

		k.apply(
			effect.Effect{Kind: effect.Deliver, Message: &command.Message{Topic: "b/fine"}},
			effect.Effect{Kind: effect.Deliver, Message: odd},
		)
		victim.gets(`PUBLISH b/fine ""`, "DISCONNECT 83", "closed")
	})
}

func TestABugOnTheApplyGoroutineNamesTheClient(t *testing.T) {
	core, logs := observer.New(zap.ErrorLevel)
	play(t, broker.Config{Log: zap.New(core)}, func(k *kit) {
		k.join("victim", mqtt.V5)
		bug := k.apply(effect.Effect{Kind: effect.Deliver, ClientID: "victim"}) // it lacks its message
		if bug == nil || !strings.Contains(bug.Cause, `client "victim"`) {
			k.t.Errorf("got the panic %v", bug)
		}
	})

	if logs.FilterMessageSnippet("exiting").FilterField(zap.String("client_id", "victim")).Len() != 1 {
		t.Errorf("the log does not name the client once: %v", logs.All())
	}
}
