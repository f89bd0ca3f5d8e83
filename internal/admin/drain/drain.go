// Package drain sends a node's clients to other nodes: all of them while an operator drains it, and
// some while it is near its limits (docs/reference/members.md, "Draining and offloading") or when
// an operator rebalances it (rebalance.go). The file targets.go chooses the other nodes.
//
// # Concurrency
//
// All methods may be called from any goroutine. Only one Run of each value runs at a time.
package drain

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Reason is what a node that is being drained gives as its reason for not being ready.
const Reason = "draining"

// confirmTimeout is how long one step of a drain waits for the cluster.
const confirmTimeout = 5 * time.Second

// Offloader decides which clients must leave this node. Its zero value sends none away. It is kept
// when the node restarts within its process, so that a drain continues.
type Offloader struct {
	mu       sync.Mutex
	rate     int       // clients to send away each second; 0: no drain; mu guards all fields
	from     time.Time // when the first clients are sent away
	stay     *int      // how many clients were still connected after the drain's last step; nil before the first step
	problem  string    // why the cluster has not yet ordered the disconnections, or ""
	targets  targets   // the nodes that clients are sent to; empty unless this node drains or is near a limit
	fallback string    // the MQTT Server Reference for drained clients if no other node can take them
	behind   []Load    // the nodes to which fallback may lead
	heard    []Load    // the last answers of other nodes that included a reference
}

// Drain starts a drain: after the given wait, clients are sent away at the given rate per second. A
// call during a drain changes the rate, and can shorten the wait.
func (o *Offloader) Drain(rate int, wait time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if from := time.Now().Add(wait); o.rate == 0 || from.Before(o.from) {
		o.from = from
	}
	o.rate = rate
}

// Cancel ends a drain.
func (o *Offloader) Cancel() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.rate = 0
	o.stay = nil
	o.problem = ""
	o.targets.nodes = nil
}

// Progress describes a drain.
type Progress struct {
	Draining bool   `json:"draining"`
	Rate     int    `json:"rate,omitzero" jsonschema:"how many clients are sent away each second"`
	Clients  *int   `json:"clients,omitzero" jsonschema:"how many clients are still connected; absent until the initial wait is over"`
	Problem  string `json:"problem,omitzero" jsonschema:"why the cluster has not yet recorded the disconnections; until it has, messages assigned to these clients are not given to others"`
}

// Progress returns the state of the drain.
func (o *Offloader) Progress() Progress {
	o.mu.Lock()
	defer o.mu.Unlock()
	return Progress{o.rate > 0, o.rate, o.stay, o.problem}
}

// Redirect reports whether a client must leave, and returns the server to send it to. It
// implements broker.Redirect.
func (o *Offloader) Redirect(c broker.Candidate) (reference string, leave bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.rate > 0 && time.Now().Before(o.from) {
		return "", false
	}
	if c.V5 {
		if reference, ok := o.targets.next(c); ok {
			return reference, true
		}
	}

	// The fallback does not lead to a table's listener.
	if o.targets.routeName(c) != flagListeners {
		return "", o.rate > 0
	}

	// A load balancer may pass the client to any member.
	if slices.ContainsFunc(o.behind, func(l Load) bool { return !c.Serves(l.node) }) {
		return "", o.rate > 0
	}
	return o.fallback, o.rate > 0
}

// Node holds the parts of a node that an Offloader and a Rebalancer work on.
type Node struct {
	Load    func() Load
	Ready   func() (ready bool, reason string)
	NewPass func(all bool) (Pass, error)
	Shed    func(most int, redirect broker.Redirect) (stay int)
	// Confirm returns nil once the cluster has ordered all commands that this node has submitted,
	// such as its clients' disconnections.
	Confirm func(context.Context) error
	// Others returns the loads of the other nodes. One that does not answer is silent and not ready.
	Others func(context.Context) []Load
	Log    *zap.Logger

	// NoOffloading keeps the clients of a node that is near a limit. Followers set it: many of them
	// would fill the few members at once.
	NoOffloading bool
}

// ShareLoad lets other nodes query this node's load. It returns the function for Node.Others.
func ShareLoad(members *rpc.Members, load func() Load) func(context.Context) []Load {
	question := rpc.Define(members, "load", func(context.Context, *struct{}) (Load, error) { return load(), nil })
	question.ForFollowers() // one that is drained refers its clients to members

	return func(ctx context.Context) (others []Load) {
		answers, silent := question.All(ctx, &struct{}{})
		for range silent {
			others = append(others, Load{silent: true})
		}
		for _, a := range answers {
			if a.Node != members.Self() {
				a.Value.node = a.Node
				others = append(others, a.Value)
			}
		}
		return others
	}
}

// Run sends clients away, some each second, until ctx ends.
func (o *Offloader) Run(ctx context.Context, n Node) {
	wasCrowded := false

	// Each wait begins before the work, or a peer that hangs would halve the rate.
	for next := time.After(pace.Next(time.Second)); pace.Await(ctx, next); {
		next = time.After(pace.Next(time.Second))

		own := n.Load()
		isCrowded := !n.NoOffloading && own.use() >= crowded && len(own.referring()) > 0
		var others []Load
		if isCrowded || o.Progress().Draining {
			others = o.askOthers(ctx, n)
		}
		if isCrowded && !wasCrowded {
			n.Log.Warn("near a limit; sending MQTT 5 clients to nodes with more room",
				zap.Int("nodes", len(targetsOf(&own, others, false).nodes)))
		}
		if most := o.plan(&own, isCrowded, others); most > 0 {
			o.shed(ctx, n, most)
		}
		wasCrowded = isCrowded
	}
}

// askOthers returns the loads of the other nodes. If all that have a reference for a listener are
// late, a drain uses their last answers: its clients must go somewhere, and not back to this node.
func (o *Offloader) askOthers(ctx context.Context, n Node) []Load {
	within, cancel := context.WithTimeout(ctx, time.Second) // a node that hangs must not slow the drain
	defer cancel()
	others := n.Others(within)

	o.mu.Lock()
	defer o.mu.Unlock()
	referring := referringListeners(others)
	if within.Err() != nil && o.rate > 0 {
		for name := range referringListeners(o.heard) {
			if !referring[name] {
				return o.heard
			}
		}
	}

	if len(referring) > 0 {
		o.heard = others
	}
	return others
}

func isSilent(l Load) bool { return l.silent }

// referringListeners returns the names of the listeners that have a reference on any of the nodes.
func referringListeners(loads []Load) map[string]bool {
	names := map[string]bool{}
	for _, l := range loads {
		for _, name := range l.referring() {
			names[name] = true
		}
	}
	return names
}

// plan chooses the targets for the next second, and returns how many connected clients to
// send away.
func (o *Offloader) plan(own *Load, isCrowded bool, others []Load) (most int) {
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	o.mu.Lock()
	defer o.mu.Unlock()
	o.targets = targets{tables: own.Tables}
	o.fallback = ""
	o.behind = nil
	if isCrowded || o.rate > 0 {
		o.targets = targetsOf(own, others, o.rate > 0)
	}
	if o.rate > 0 && !referringListeners(others)[flagListeners] && !slices.ContainsFunc(others, isSilent) {
		// No other node advertises an address, so this node's is taken to be a load balancer or
		// another cluster. That is unknown while a node is silent.
		o.fallback = own.Reference
		o.behind = others
	}
	switch {
	case o.rate > 0 && !time.Now().Before(o.from):
		return o.rate
	case o.rate == 0 && len(o.targets.nodes) > 0:
		return own.excess()
	}
	return 0
}

// shed sends away at most the given number of clients, and records the progress of a drain. After
// the last client it waits until the cluster has ordered the disconnections.
func (o *Offloader) shed(ctx context.Context, n Node, most int) {
	stay, problem := n.Shed(most, o.Redirect), ""
	if p := o.Progress(); p.Draining && stay == 0 && (p.Clients == nil || *p.Clients > 0 || p.Problem != "") {
		within, cancel := context.WithTimeout(ctx, confirmTimeout)
		defer cancel()
		if err := n.Confirm(within); err != nil {
			problem = err.Error()
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.rate > 0 {
		o.stay, o.problem = &stay, problem
	}
}
