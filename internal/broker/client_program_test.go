package broker_test

import (
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// programConn is the connection of a program that holds the broker.
type programConn struct {
	net.Conn
	mu   sync.Mutex
	told []string // guarded by mu
}

func (*programConn) Program() string { return "pricing" }

func (c *programConn) Ordered(code mqtt.ReasonCode, index uint64, _ uint32, at time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if at.IsZero() {
		c.told = append(c.told, fmt.Sprintf("%02x %d", byte(code), index))
		return
	}
	c.told = append(c.told, fmt.Sprintf("%02x %d %s", byte(code), index, at.Format(time.TimeOnly)))
}

// hears checks what the program was told since the last time, when nothing moves any more.
func (c *programConn) hears(k *kit, want ...string) {
	k.t.Helper()
	k.settle()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Equal(c.told, want) {
		k.t.Errorf("the program was told %q, want %q", c.told, want)
	}
	c.told = nil
}

// embed connects a program's client.
func (k *kit) embed(id string, options ...func(*mqtt.Connect)) (*peer, *programConn) {
	k.t.Helper()
	conn := &programConn{}
	p := k.attach(id, mqtt.V5, func(c net.Conn) net.Conn { conn.Conn = c; return conn })
	p.connect(options...)
	return p, conn
}

// strict lets nobody do anything.
func strict() broker.Config {
	town := newTown()
	config := town.config()
	town.denied = []string{"a", "b", "#"}
	config.MaxConnections, config.MaxPublishRate, config.MaxKeepAlive = 1, 1, 10*time.Second
	return config
}

func TestAProgramMayDoEverything(t *testing.T) {
	play(t, strict(), func(k *kit) {
		sub, _ := k.embed("$foxmq/sub", func(c *mqtt.Connect) { c.KeepAlive = 0 })
		sub.gets("CONNACK 00")
		sub.subscribe("#")
		pub, conn := k.embed("$foxmq/pub")
		pub.gets("CONNACK 00")
		for range 20 {
			pub.publish("a", "", 0, 0)
		}
		if got := sub.take(); len(got) != 20 {
			t.Errorf("of 20 messages came %d", len(got))
		}
		if conn.mu.Lock(); len(conn.told) != 20 {
			t.Errorf("the program was told of %d", len(conn.told))
		}
		conn.mu.Unlock()
		time.Sleep(time.Hour)
		sub.gets()
	})
}

func TestClientIDsOfPrograms(t *testing.T) {
	play(t, usual, func(k *kit) {
		for _, v := range versions {
			p := k.dial("$foxmq/other", v)
			p.connect()
			p.gets("CONNACK 85", "closed")
		}
		p, _ := k.embed("plain")
		p.gets("CONNACK 85", "closed")
		p, _ = k.embed("")
		p.gets("CONNACK 00 assigned id")
		k.join("$foxmq", mqtt.V5)
	})
}

func TestAProgramIsToldOfEachPublishInOrder(t *testing.T) {
	config := usual
	config.MaxTopicLevels = 2
	play(t, config, func(k *kit) {
		p, conn := k.embed("$foxmq/p")
		p.gets("CONNACK 00")
		p.publish("a", "", 0, 0)
		p.publish("a", "", 1, 1)
		p.publish("a", "", 2, 2)
		conn.hears(k, "00 2 00:00:00", "00 3 00:00:00", "00 4 00:00:00")
		p.publish("a", "", 2, 2) // again
		p.publish("a/b/c", "", 1, 3)
		conn.hears(k, "00 0", "90 0")

		k.stream.stall()
		time.Sleep(time.Second)
		p.publish("a", "", 0, 0)
		p.publish("a/b/c", "", 1, 4)
		p.publish("$SYS/a", "", 0, 0)
		p.publish("a", "", 1, 5)
		conn.hears(k)
		k.stream.resume()
		conn.hears(k, "00 5 00:00:01", "90 0", "87 0", "00 6 00:00:01")
		p.publish("a/b/c", "", 0, 0)
		conn.hears(k, "90 0")
	})
}

// What finds no place in the stream is told of behind what has found one.
func TestAProgramIsToldWhatWasGivenUp(t *testing.T) {
	play(t, usual, func(k *kit) {
		p, conn := k.embed("$foxmq/p")
		k.settle()
		k.stream.stall()
		k.stream.limit(1)
		p.publish("a", "", 1, 1)
		p.publish("a", "", 1, 2)
		p.publish("a", "", 1, 3)
		time.Sleep(11 * time.Second)
		conn.hears(k)
		k.stream.limit(10)
		k.stream.resume()
		conn.hears(k, "00 2 00:00:11", "97 0", "97 0")
	})
}

func TestAProgramIsToldWhenItsConnectionHasEnded(t *testing.T) {
	play(t, usual, func(k *kit) {
		p, conn := k.embed("$foxmq/p")
		k.settle()
		k.stream.freeze()
		p.publish("a", "", 0, 0)
		k.settle()
		p.hangUp()
		conn.hears(k)
		k.stream.resume()
		conn.hears(k, "00 2 00:00:00")
	})
}

func TestAProgramIsToldWhatATakeoverLost(t *testing.T) {
	play(t, usual, func(k *kit) {
		p, conn := k.embed("$foxmq/p")
		k.settle()
		k.stream.freeze()
		p.publish("a", "", 0, 0)
		p.publish("a", "", 1, 1)
		k.settle()
		k.stream.elsewhere(0, &command.Connect{Connection: 1, ClientID: "$foxmq/p", Clean: true})
		k.stream.resume()
		conn.hears(k, "8e 0", "8e 0")
		p.gets("CONNACK 00", "DISCONNECT 8e", "closed")
	})
}

// TestTopicsOfPrograms: only programs publish below $foxmq/, where they settle among themselves who
// is served.
func TestTopicsOfPrograms(t *testing.T) {
	play(t, broker.Config{Logins: &fakeLogins{allowsAnonymous: func() bool { return true }}}, func(k *kit) {
		program, conn := k.embed("$foxmq/pub")
		program.gets("CONNACK 00")
		program.publish("$foxmq/durable/x", "", 1, 1)
		conn.hears(k, "00 2 00:00:00")
		other := k.dial("other", mqtt.V5)
		other.connect()
		other.gets("CONNACK 00")
		other.publish("$foxmq/durable/x", "", 1, 1)
		other.gets("PUBACK #1 87")
	})
}
