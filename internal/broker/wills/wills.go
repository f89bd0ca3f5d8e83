// Package wills reviews the wills in the replicated state, and drops those that new rules deny.
//
// A will's own node may be dead or cut off when the rules change, and a delayed will has no
// connection at all. So the node that changes a cluster user reviews that user's wills in the state.
// Changes of a node's own files are reviewed in files.go. The broker itself checks the wills of its
// connected clients.
package wills

import (
	"context"
	"errors"
	"iter"
	"strings"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/broker/rights"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// State is the replicated state; broker.State describes the methods.
type State interface {
	Do(f func(*replica.Machine)) error
	Stalled() bool
}

// Rules has the rules by which wills are judged; broker.Logins describes the methods.
type Rules interface {
	ClusterRules(user string) *users.Rules
	RuleFiles() RuleFiles
}

// Config configures a Reviewer. All functions except CaughtUp are required.
type Config struct {
	State    State
	Rules    Rules
	Settings rights.Settings

	// Node returns this node's number.
	Node func() int
	// CaughtUp returns a channel that is closed once the node has caught up since its start.
	CaughtUp func() <-chan struct{}
	// MayDrop reports whether trust.toml lets this node drop a will.
	MayDrop func(replica.CheckedWill) bool
	// Submit adds a command to the stream. It fails only if the node stops.
	Submit func(context.Context, command.Command) error
	// Order submits commands, and waits until they are applied.
	Order func(context.Context, []command.Command) error
}

// Reviewer gathers changes of rules, and reviews the wills that they concern.
type Reviewer struct {
	config Config

	due    pace.Signal
	users  map[string]bool             // nil if no review is due; the apply goroutine owns it
	latest atomic.Pointer[pace.Signal] // closed when all changes so far are reviewed

	fileChanged pace.Signal
	files       atomic.Uint32 // the latest result of RuleFiles.Checksum
}

// New returns a Reviewer. FollowUsers and FollowFiles do its work.
func New(config Config) *Reviewer {
	r := &Reviewer{config: config, due: pace.NewSignal(), fileChanged: pace.NewSignal()}
	if files := config.Rules.RuleFiles(); files != nil {
		r.files.Store(files.Checksum())
	}
	return r
}

// EntryChanged requests a review if the key is that of a cluster user. Call it on the apply
// goroutine, when a command of this node has changed the entry.
func (r *Reviewer) EntryChanged(key string) {
	name, isUser := strings.CutPrefix(key, command.UserSpace)
	if !isUser {
		return
	}

	if r.users == nil {
		r.users = map[string]bool{}
		r.latest.Store(new(pace.NewSignal()))
		r.due.Raise()
	}
	r.users[name] = true
}

// Await waits until the wills that this node's changes deny are gone, or ctx or quit ends.
func (r *Reviewer) Await(ctx, quit context.Context) error {
	done := r.latest.Load()
	if done == nil || pace.Closed(*done) {
		return nil
	}

	select {
	case <-*done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-quit.Done():
		return quit.Err()
	}
}

// FollowUsers runs the requested reviews until ctx ends, or the node stops.
func (r *Reviewer) FollowUsers(ctx context.Context) {
	for pace.Await(ctx, r.due) {
		var drops []command.Command
		var done pace.Signal
		err := r.config.State.Do(func(m *replica.Machine) {
			drops = r.dropsOfUsers(m, r.users)
			done = *r.latest.Load()
			r.users = nil
		})
		if err != nil {
			return
		}

		// A node that has just been deposed must go on, since it may become an administrator again.
		err = r.config.Order(ctx, drops)
		if err != nil && !errors.Is(err, replica.ErrNotAdministrator) {
			return // the node stops
		}
		close(done)
	}
}

// dropsOfUsers is Drops for the wills of some users.
func (r *Reviewer) dropsOfUsers(m *replica.Machine, changed map[string]bool) (drops []command.Command) {
	if changed[users.Everyone] {
		return r.Drops(m.CheckedWills)
	}

	drops = r.Drops(m.RespelledWills)
	for user := range changed {
		drops = append(drops, r.Drops(m.CheckedWillsOfUser(user))...)
	}
	return drops
}

// Drops returns a DropWill for each will that its user's rules deny, and that this node may drop.
func (r *Reviewer) Drops(wills iter.Seq[replica.CheckedWill]) (drops []command.Command) {
	for w := range wills {
		if r.Denies(w) && r.config.MayDrop(w) {
			drops = append(drops, new(w.Drop))
		}
	}
	return drops
}

// Denies reports whether the cluster's present rules for its user deny a will.
func (r *Reviewer) Denies(w replica.CheckedWill) bool {
	rules := r.config.Rules.ClusterRules(w.User)
	return rules != nil && !w.Check.NotCluster && r.deniesBy(rules, w)
}

// deniesBy judges a will as it would be judged at CONNECT.
func (r *Reviewer) deniesBy(rules *users.Rules, w replica.CheckedWill) bool {
	owner := rights.Client{User: w.User, ID: w.ClientID, Rules: rules, Settings: r.config.Settings}
	return !owner.MayPublish(w.Topic, w.QoS, w.Retain, false)
}
