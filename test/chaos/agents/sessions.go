package agents

import (
	"fmt"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

const (
	sessionExpiry = 1<<32 - 1 // never, since clocks can jump by days
	taskTurns     = 2         // turns until there is a new task
)

// startSessions starts the agents that rely on their persistent sessions.
func (g *Group) startSessions() {
	for _, role := range []func(*agent){(*agent).bidForTasks, (*agent).bidForTasks, (*agent).watch} {
		a := g.newAgent()
		a.sessionExpiry = sessionExpiry
		a.start(role)
	}
}

// bidForTasks is the role of a bidder. Each bid gets an answer, so a task's history is linearizable
// only if exactly one bidder is told that it has won.
func (a *agent) bidForTasks() {
	for last := -1; a.awaitTurnAt(level.ResentBids); {
		task := int((a.now()-a.firstTurn())/a.Every) / taskTurns
		if task != last {
			a.bid(fmt.Sprint("task-", task))
		}
		last = task
	}
}

// bid publishes as an ordinary library does: without foxmq-once, and again with DUP on each new
// connection until it is answered.
func (a *agent) bid(key string) {
	// All bids have the same payload and packet identifier, so only the session tells them apart.
	op := a.begin(Op{Kind: write, Key: key, If: absent, Value: "mine"})
	p := &mqtt.Publish{Topic: a.Root + "/" + key, Payload: []byte(op.Value), QoS: 1, PacketID: 1, Retain: true}
	if a.rng.IntN(2) == 0 {
		p.Topic = "$foxmq/first/" + p.Topic
	} else {
		f := mqtt.Forwarded{UserProperties: mqtt.UserProperties{}.Add("foxmq-if", absent)}
		p.Forward = f.Append(nil)
	}

	for won := false; a.connect(); p.Dup = true {
		ack, ok := a.ask(p, pick(a, 0, answerWithin, answerWithin, answerWithin)).(*mqtt.Puback)
		if won && ok {
			a.count(resentWins)
		}
		if ok && ordered(ack.Code) && a.rng.IntN(3) > 0 { // some answers are ignored
			op.Failed = ack.Code.Failed()
			op.Version = version(ack.UserProperties)
			op.Return = a.now()
			return
		}

		won = won || ok && !ack.Code.Failed()
		a.drop()
	}
}

// watch is the role of an agent that subscribes to a name's holder only once. On each later
// connection it claims the name, and must see itself become the holder.
func (a *agent) watch() {
	const name = "watched"
	a.resumeKey = usualKey

	for stored := false; a.awaitTurnAt(level.KeptNotices); a.drop() {
		if !stored {
			a.subscribe(&mqtt.Subscribe{Subscriptions: []mqtt.Subscription{{Filter: topic.HolderPrefix + name}}})
		}
		granted := a.acquire(name)
		a.read(name) // the marker follows the holder's notice
		if a.conn == nil {
			continue
		}

		if a.announced != granted.Token {
			a.faultf("a watch has missed its holder (in a resumed session: %v): %+v", stored, *granted)
		}
		if stored {
			a.count(keptWatches)
		}
		stored = true
	}
}
