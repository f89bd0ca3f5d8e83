package agents

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	owners       = 3
	sharedValues = 2 // topics that all owners write
	shortExpiry  = 4 // seconds

	// ownedPrefix begins the owners' topics of all groups, so that a witness also finds the values
	// of an earlier group, for example after a restore.
	ownedPrefix = "owned/"
	willsKey    = "wills"
)

func (g *Group) startOwners() {
	witnessed := make(chan struct{})
	finished := make(chan struct{}, owners)

	w := g.newAgent()
	w.sessionExpiry = sessionExpiry
	w.node = w.rng.IntN(1 << 16)
	w.start(func(a *agent) { a.witness(witnessed, finished) })

	for range owners {
		g.newAgent().start(func(a *agent) {
			select {
			case <-witnessed:
				a.own()
			case <-a.working.Done():
			}
			finished <- struct{}{}
		})
	}
}

func (g *Group) ownedTopic(key string) string { return ownedPrefix + g.Root + "/" + key }

// own is the role of an owner. It is one client after another, each with a new client ID.
func (a *agent) own() {
	for client := 0; a.working.Err() == nil; client++ {
		a.clientID = fmt.Sprint(a.Root, a.number, "-", client)
		a.sessionExpiry = pick[uint32](a, 0, shortExpiry, shortExpiry, sessionExpiry)
		a.willTopic = a.ownedTopic(willsKey)
		a.node = a.rng.IntN(1 << 16)

		a.writeValues()
		a.leave()
		if a.sessionExpiry == shortExpiry && a.rng.IntN(4) == 0 {
			a.clearSession()
		}
	}
}

// writeValues writes for a few turns, on one connection or several. Each connection has a topic of
// its own, on which no other's value can hide that a deletion is missing.
func (a *agent) writeValues() {
	for again := true; again && a.awaitTurnAt(level.OwnedValues); again = a.rng.IntN(3) > 0 {
		own := a.sendValue(fmt.Sprint(a.number, "-", a.dials), 1)
		shared := a.sendValue(fmt.Sprint("shared-", a.rng.IntN(sharedValues)), 2)
		a.awaitAcks(own, shared)

		if a.sessionExpiry != 0 && a.rng.IntN(3) == 0 {
			pick(a, a.leave, a.abandon)() // the next connection takes over an abandoned one
		}
	}
}

// sendValue publishes a retained message, once. The witness learns the outcome.
func (a *agent) sendValue(key string, packetID uint16) *Value {
	v := &Value{ClientID: a.clientID, Connection: a.connectionName(), Expiry: a.sessionExpiry}
	v.Until = pick(a, unowned, untilConnection, untilConnection, untilTime, untilTime)
	if a.sessionExpiry != sessionExpiry && a.rng.IntN(5) < 2 { // only in a session that ends by itself
		v.Until = untilSession
	}

	var f mqtt.Forwarded
	switch v.Until {
	case untilTime:
		v.Duration = (a.Every/2 + time.Duration(a.rng.Int64N(int64(3*a.Every/2)))).Round(time.Millisecond)
		f.UserProperties = f.UserProperties.Add("foxmq-until", v.Duration.String())
	case untilConnection, untilSession:
		f.UserProperties = f.UserProperties.Add("foxmq-until", v.Until)
	}

	payload := fmt.Sprintf("%s %x", v.Until, a.rng.Uint64())
	a.mu.Lock()
	a.history.Owned.Values[payload] = v
	a.mu.Unlock()

	a.send(&mqtt.Publish{
		Topic:    a.ownedTopic(key),
		Payload:  []byte(payload),
		QoS:      1,
		PacketID: packetID,
		Retain:   true,
		Forward:  f.Append(nil),
	})
	return v
}

// awaitAcks waits for the answers to values that were sent with the packet identifiers from 1 on.
func (a *agent) awaitAcks(values ...*Value) {
	for range values {
		ack, ok := a.awaitAnswer(answerWithin).(*mqtt.Puback)
		if !ok {
			return
		}

		v := values[ack.PacketID-1]
		v.Acknowledged = !ack.Code.Failed()
		if ack.Code == mqtt.ImplementationSpecificError {
			a.faultf("a valid value is refused: %s: %+v", ack.ReasonString, *v)
		}
	}
}

// leave ends the connection in one of the ways that need no fault of a node.
func (a *agent) leave() {
	switch lot := a.rng.IntN(8); {
	case a.conn == nil || a.working.Err() != nil:
	case lot < 2:
		a.send(&mqtt.Disconnect{})
	case lot < 4:
		a.abandon() // a takeover or the keep alive ends it
	case lot == 4:
		a.Dismiss(a.clientID, a.node)
	}
	a.drop()
}

// clearSession ends the session before it expires.
func (a *agent) clearSession() {
	a.mu.Lock()
	a.history.Owned.Cleared[a.clientID] = a.now()
	a.mu.Unlock()

	a.sessionExpiry = 0
	a.connect()
	a.drop()
}

// witness is the role of an agent that gets all messages of the owners in a persistent session. It
// closes witnessed once it has subscribed. When all owners have finished, it waits until no owned
// value is left.
func (a *agent) witness(witnessed chan<- struct{}, finished chan struct{}) {
	for a.connect() && (a.level < level.OwnedValues || !a.readOwned()) {
		a.drop() // only a CONNACK tells the level
		if !pace.Sleep(a.working, a.Every) {
			return
		}
	}
	close(witnessed)

	for len(finished) < owners && a.connect() {
		a.listen(a.now() + a.Every/4)
	}

	log := &a.history.Owned // only the witness uses these fields
	for !log.Complete && a.connect() {
		if !a.readOwned() {
			continue
		}

		log.Left = a.ownedValues()
		log.Complete = len(log.Left) == 0
		for until := a.now() + answerWithin; a.conn != nil && a.now() < until && len(a.ownedValues()) > 0; {
			a.listen(a.now() + a.Every/4)
		}
	}
}

// readOwned takes a snapshot of the values, and reports whether it has come.
func (a *agent) readOwned() bool {
	filter := ownedPrefix + "#"
	if a.SkipEarlier {
		filter = a.ownedTopic("#")
	}

	clear(a.latest)
	withSenders := mqtt.UserProperties{}.Add("foxmq-sender", "1")
	return a.snapshot(mqtt.Subscription{Filter: filter, QoS: 1, RetainAsPublished: true}, withSenders)
}

// ownedValues returns the topics whose latest message on this connection is an owned value.
func (a *agent) ownedValues() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(a.latest)), func(topic string) bool {
		payload := a.latest[topic].Value
		return payload == "" || strings.HasPrefix(payload, unowned)
	})
}

// receiveOwned takes a message of the witness's subscription.
func (a *agent) receiveOwned(p *mqtt.Publish) {
	if p.Retain {
		a.latest[p.Topic] = Op{Value: string(p.Payload)}
	}
	if key, ours := strings.CutPrefix(p.Topic, a.ownedTopic("")); ours {
		f, _ := mqtt.ParseForward(p.Forward) // the packet decoder has checked the properties
		a.history.Owned.Log = append(a.history.Owned.Log, Change{
			Position: position(f.UserProperties),
			Key:      key,
			Payload:  string(p.Payload),
			Sender:   f.UserProperties.Get("foxmq-sender-client"),
			Seen:     a.now(),
		})
	}
	if p.QoS > 0 {
		a.send(&mqtt.Puback{PacketID: p.PacketID})
	}
}
