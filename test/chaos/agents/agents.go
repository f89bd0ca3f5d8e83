// Package agents tests conditions, snapshots, claims and timers under faults. Sixteen agents use
// them through plain MQTT 5 and record their operations, and History.Check judges these. A key is a
// retained topic and a claim of the same name. All payloads differ.
//
// With Group.Reconnects, further agents test what outlasts a connection: leaders.go resumes claims,
// sessions.go resends bids and keeps a watch, and workers.go fails jobs.
//
// With Group.SetQuota, tellers.go makes transfers by atomic publishes, which bank.go judges. With
// Group.Owners, owners.go writes owned values, and ownership.go judges their deletions.
package agents

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/test/kit"
)

const (
	size, claimants = 16, 6 // only some agents claim names; if all did, they would spend their time in line
	keys            = 2     // keys in use at a time

	// Turns until new keys are used, since Porcupine's memory grows with the square of a
	// key's operations.
	keyTurns = 200
)

// Group is a set of agents that work on the same keys. Set the exported fields, and call Start.
type Group struct {
	Root  string // the prefix of topics and client IDs, but not of claims
	Seed  uint64
	Every time.Duration // the time between two turns, which all agents take at the same moments
	Dial  func(ctx context.Context, lot int) (net.Conn, error)

	// Reconnects adds leaders, bidders, a watcher and workers. It needs Dismiss, which asks an
	// operator to disconnect a client and may fail.
	Reconnects bool
	Dismiss    func(clientID string, lot int)

	// SetQuota, if not nil, adds tellers. It asks an operator to limit a user's retained messages.
	// The nodes must let in the user Teller with TellerPassword, which may be empty.
	SetQuota       func(user string, retained, lot int) error
	TellerPassword string

	// Owners adds owners of values, and their witness. It needs Dismiss.
	Owners bool

	// SkipEarlier keeps the witness from reading the values of earlier groups, which pile up.
	SkipEarlier bool

	began        time.Time
	firstTurn    func() time.Duration // the time of the first CONNACK
	ctx, working context.Context      // ctx ends at Stop, working also at Finish
	stop, finish context.CancelFunc
	running      sync.WaitGroup
	mu           sync.Mutex
	history      History  // guarded by mu; each operation belongs to its agent until Stop
	agents       int      // how many there are
	jobsDone     sync.Map // has the payloads of the jobs that a worker has accepted
}

// Start starts the agents. The caller must call Stop or Finish.
func (g *Group) Start() {
	g.began, g.firstTurn, g.history = time.Now(), sync.OnceValue(g.now), History{
		Ops:    map[string][]*Op{},
		Seen:   map[string]Op{},
		Counts: map[string]int{},
		Owned:  Ownership{Values: map[string]*Value{}, Cleared: map[string]time.Duration{}},
	}
	g.ctx, g.stop = context.WithCancel(context.Background())
	g.working, g.finish = context.WithCancel(g.ctx)
	for range size {
		g.newAgent().start((*agent).run)
	}
	if g.Reconnects {
		g.startLeaders()
		g.startSessions()
		g.startWorkers()
	}
	if g.SetQuota != nil {
		g.startTellers()
	}
	if g.Owners {
		g.startOwners()
	}
}

func (g *Group) newAgent() *agent {
	number := g.agents
	g.agents++
	return &agent{
		Group:    g,
		number:   number,
		node:     number,
		clientID: fmt.Sprint(g.Root, number),
		rng:      rand.New(rand.NewPCG(g.Seed, uint64(number))),
	}
}

func (a *agent) start(role func(*agent)) {
	a.running.Go(func() {
		defer a.drop()
		role(a)
	})
}

// Finish is for the time after the faults. It waits until all operations have ended and each name
// has been claimed once more.
func (g *Group) Finish() *History {
	g.finish()
	overdue := time.AfterFunc(kit.Patience, g.stop)
	g.running.Wait()
	if !overdue.Stop() {
		g.history.Faults = append(g.history.Faults,
			"stuck: a line does not move, a timer does not fire, or an agent gets no answer")
	}
	return g.Stop()
}

// Stop stops the agents at once.
func (g *Group) Stop() *History {
	g.stop()
	g.running.Wait()
	return &g.history
}

func (g *Group) now() time.Duration { return time.Since(g.began) }
func (g *Group) firstKey() int      { return int(g.now()/g.Every) / keyTurns * keys }

// faultf records a broken promise.
func (g *Group) faultf(format string, args ...any) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.history.faultf(format, args...)
}

// count records that a promise was put to the test.
func (g *Group) count(what string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.history.Counts[what]++
}

// run is the role of the sixteen ordinary agents.
func (a *agent) run() {
	for a.connect() && a.awaitTurn() {
		switch key, lot := fmt.Sprint(a.firstKey()+a.rng.IntN(keys)), a.rng.IntN(100); { // some turns are skipped
		case lot < 20 && a.number < claimants:
			a.hold(key)
		case lot < 25:
			a.read(key)
		case lot < 55:
			a.publish(Op{Kind: write, Key: key, If: cmp.Or(a.latest[key].Version, absent)})
		case lot == 55:
			key = fmt.Sprintf("timer-%x", a.rng.Uint64())
			a.read(key)
			set := a.publish(Op{Kind: timer, Key: key, Delay: time.Duration(a.rng.IntN(4000)) * time.Millisecond})
			for set.Return != never && a.latest[key].Value == "" && a.connect() {
				a.listen(a.now() + a.Every)
				a.read(key)
			}
		}
	}
	for key := size - 1 - a.number; key < a.firstKey()+keys && a.connect(); {
		if a.hold(fmt.Sprint(key)) {
			key += size
		}
	}
}

// awaitTurn waits for the next turn. It returns false if the group is finishing.
func (a *agent) awaitTurn() bool {
	if first := a.firstTurn(); a.working.Err() == nil {
		a.listen(a.now() + a.Every - (a.now()-first)%a.Every)
	}
	return a.working.Err() == nil
}

// awaitTurnAt waits for a turn on a connection with this machine level. It returns false if the
// group is finishing.
func (a *agent) awaitTurnAt(level uint64) bool {
	for a.connect() && a.awaitTurn() {
		if a.level >= level {
			return true
		}
		a.drop() // only a CONNACK tells the level
	}
	return false
}

// begin records an operation that is called now.
func (a *agent) begin(op Op) *Op {
	a.mu.Lock()
	defer a.mu.Unlock()
	op.Agent, op.Call, op.Return, a.history.Ops[op.Key] = a.number, a.now(), never, append(a.history.Ops[op.Key], &op)
	return &op
}

// read takes a snapshot. The subscription stays, so the agent also sees later messages.
func (a *agent) read(key string) {
	op := a.begin(Op{Kind: read, Key: key})
	delete(a.latest, key)
	if a.snapshot(mqtt.Subscription{Filter: a.Root + "/" + key}, nil) {
		op.Value, op.Version, op.Return = a.latest[key].Value, cmp.Or(a.latest[key].Version, absent), a.now()
	}
}

// snapshot subscribes, and reports whether the marker has come.
func (a *agent) snapshot(s mqtt.Subscription, properties mqtt.UserProperties) bool {
	return a.ask(&mqtt.Subscribe{
		PacketID:       1,
		Subscriptions:  []mqtt.Subscription{s},
		UserProperties: properties.Add("foxmq-snapshot", "1"),
	}, answerWithin) != nil
}

// publish publishes a retained message. After a lost connection it usually sends the message again,
// for at most a minute.
func (a *agent) publish(draft Op) *Op {
	draft.Late = draft.Token != 0 && (a.believed == nil || a.believed.Token != draft.Token)
	op := a.begin(draft)
	name := "foxmq-if"
	value := cmp.Or(draft.If, fmt.Sprint("claim ", draft.Token, " ", draft.Key))
	op.Value = fmt.Sprintf("%x", a.rng.Uint64())
	if op.Kind == timer {
		name, value = "foxmq-delay", op.Delay.String()
	}
	f := mqtt.Forwarded{UserProperties: mqtt.UserProperties{}.Add("foxmq-once", op.Value).Add(name, value)}
	p := &mqtt.Publish{
		Topic:    a.Root + "/" + op.Key,
		Payload:  []byte(op.Value),
		QoS:      1,
		PacketID: 1,
		Retain:   true,
		Forward:  f.Append(nil),
	}
	for again := true; again; again = a.rng.IntN(4) > 0 && a.connect() && a.now()-op.Call < time.Minute {
		ack, ok := a.ask(p, answerWithin).(*mqtt.Puback)
		if ok && a.rng.IntN(40) > 0 && ordered(ack.Code) { // some answers are ignored
			op.Failed = ack.Code.Failed()
			op.Version = version(ack.UserProperties)
			op.Return = a.now()
			break
		}
		a.drop()
	}
	return op
}

// hold waits in line for a claim, publishes with its token, and releases it. It reports whether the
// agent got the claim.
func (a *agent) hold(key string) bool {
	granted := a.acquire(key)
	if granted == nil {
		return false
	}

	fenced := Op{Kind: write, Key: key, Token: granted.Token}
	for again := true; again && a.awaitTurn(); again = a.believed != nil && a.rng.IntN(2) == 0 {
		a.publish(fenced)
	}
	switch lot := a.rng.IntN(8); {
	case !a.stopBelieving():
	case lot == 0: // the agent freezes, and afterwards acts as if it still held the claim
		pace.Sleep(a.working, time.Duration(a.rng.Int64N(int64(3*a.lease()))))
		a.drop()
		if a.connect() {
			a.publish(fenced)
		}
	case lot == 1:
		a.drop()
	default:
		a.unclaim(key)
	}
	return true
}

// acquire waits in line for a claim. It returns the grant, or nil if the connection is lost.
func (a *agent) acquire(key string) *Op {
	if a.conn == nil {
		return nil
	}

	granted := a.begin(Op{Kind: grant, Key: key, ClientID: a.clientID, ResumeKey: a.resumeKey})
	p := &mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: topic.ClaimPrefix + key}}}
	a.wanted = granted
	if a.resumeKey == "" {
		a.send(p)
	} else {
		granted.Resumable = a.level >= level.ResumedClaims && !a.dismissable
		p.UserProperties = p.UserProperties.Add("foxmq-resume", a.resumeKey)
		a.subscribe(p) // gives up a node that is cut off, which may order the request much later
	}
	if a.awaitAnswer(never) == nil {
		return nil
	}

	granted.Token = a.token
	granted.Return = a.now()
	a.wanted = nil
	a.believed = granted

	a.release = a.begin(Op{Kind: release, Key: key, Token: granted.Token})
	a.release.Call = granted.Call // the cluster may have ended the claim before the agent learned of it
	return granted
}

// unclaim releases a claim in which the agent has just stopped believing.
func (a *agent) unclaim(key string) {
	called := a.now()
	if a.ask(&mqtt.Unsubscribe{PacketID: 1, Filters: []string{topic.ClaimPrefix + key}}, answerWithin) != nil {
		a.release.Call = called
		a.release.Return = a.now()
		a.release = nil
	}
}
