package agents

import (
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// A leader claims one name with foxmq-resume, loses its connection, and returns on any node. Each
// name has two leaders, and is called after what they are to each other.
const (
	strangers = "strangers" // two client IDs, one key
	twins     = "twins"     // one client ID; the second has another key, or none
	clones    = "clones"    // one client ID and one key, against the rules

	usualKey = "the key of most leaders"
	otherKey = "the key of the second twin"
)

var leaderNames = []string{strangers, twins, clones}

func (g *Group) startLeaders() {
	for _, name := range leaderNames {
		first, second := g.newLeader(), g.newLeader()
		switch name {
		case strangers:
			second.dismissable = true
		case twins:
			second.clientID = first.clientID
			second.resumeKey = pick(second, otherKey, otherKey, "")
		case clones:
			second.clientID = first.clientID
		}

		first.start(func(a *agent) { a.lead(name) })
		second.start(func(a *agent) {
			if a.pause() {
				a.lead(name)
			}
		})
	}
	g.newAgent().start((*agent).rival)
}

func (g *Group) newLeader() *agent {
	a := g.newAgent()
	a.resumeKey = usualKey
	a.sessionExpiry = pick[uint32](a, 0, sessionExpiry)
	return a
}

// rival is the role of an agent that waits for the leaders' names without a key.
func (a *agent) rival() {
	for a.connect() && a.awaitTurn() {
		a.hold(pick(a, leaderNames...))
	}
}

// lead is the role of a leader. It tries to resume even if the group finishes at once.
func (a *agent) lead(name string) {
	for again := true; again; again = a.pause() {
		a.reign(name)
		a.drop()
	}
}

// pause skips a few turns. Otherwise twins would only take over each other's connections. It
// returns false if the group is finishing.
func (a *agent) pause() bool { return pace.Sleep(a.working, time.Duration(1+a.rng.IntN(4))*a.Every) }

// reign holds a name over several connections, until the agent releases it or waits in vain.
func (a *agent) reign(name string) {
	var tokens []uint64
	for a.connect() {
		granted := a.acquire(name)
		if granted == nil {
			return
		}

		tokens = append(tokens, granted.Token)
		for a.awaitTurn() && a.believed != nil && a.rng.IntN(2) == 0 {
			a.publish(Op{Kind: write, Key: name, Token: pick(a, granted.Token, pick(a, tokens...))})
		}

		switch {
		case a.believed == nil:
			// A fault or the twin has ended the connection. Without a pause, clones would take the
			// name from each other thousands of times, which no search can check.
			if !pace.Sleep(a.working, time.Duration(1+a.rng.IntN(4))*a.Every/8) {
				return
			}
		case len(tokens) > 1 && (a.working.Err() != nil || a.rng.IntN(5) == 0):
			a.stopBelieving()
			a.unclaim(name)
			return
		default:
			a.provokeLoss()
		}
	}
}

// provokeLoss ends the connection in one of the ways that need no fault of a node.
func (a *agent) provokeLoss() {
	switch lot := a.rng.IntN(8); {
	case lot < 2:
		a.drop() // the end of this connection races with the next one
	case lot == 2:
		a.ask(&mqtt.Connect{Version: mqtt.V5, ReceiveMaximum: 1}, answerWithin) // a protocol error
	case lot == 3:
		pace.Sleep(a.working, 2*keepAlive*time.Second-time.Second) // sends no pings
		a.listen(a.now() + time.Millisecond)
	case lot < 6 && a.dismissable:
		a.Dismiss(a.clientID, a.node)
		a.listen(a.now() + a.Every)
	}
	a.abandon()
}

func pick[T any](a *agent, choices ...T) T { return choices[a.rng.IntN(len(choices))] }
