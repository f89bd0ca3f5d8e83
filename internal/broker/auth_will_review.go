package broker

import (
	"context"
	"errors"
	"iter"
	"strings"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/broker/rights"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// A will's own node may be dead or cut off when new rules deny it, and a delayed will has no
// connection at all. So the node that changes a cluster user reviews that user's wills in the state.

// willReviews gathers changes for the next review.
type willReviews struct {
	due    pace.Signal
	users  map[string]bool             // nil if no review is due; the apply goroutine owns it
	latest atomic.Pointer[pace.Signal] // closed when all changes so far are reviewed

	known atomic.Pointer[command.RulesVersion] // see rulesVersion

	fileChanged pace.Signal
	files       atomic.Uint32 // the latest result of RuleFiles.Checksum
}

// requestWillReview is called when a command of this node has changed an entry.
func (d *dispatcher) requestWillReview(e *effect.KeyValue) {
	name, isUser := strings.CutPrefix(e.Key, command.UserSpace)
	if !isUser {
		return
	}

	r := &d.reviews
	if r.users == nil {
		r.users = map[string]bool{}
		r.latest.Store(new(pace.NewSignal()))
		r.due.Raise()
	}
	r.users[name] = true
}

// awaitWillReview waits until the wills that this node's changes deny are gone, or ctx ends.
func (b *Broker) awaitWillReview(ctx context.Context) error {
	done := b.reviews.latest.Load()
	if done == nil || pace.Closed(*done) {
		return nil
	}

	select {
	case <-*done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-b.quit.Done():
		return b.quit.Err()
	}
}

// reviewWills runs the requested reviews until ctx ends, or the node stops.
func (b *Broker) reviewWills(ctx context.Context) {
	r := &b.reviews
	for pace.Await(ctx, r.due) {
		var drops []command.Command
		var done pace.Signal
		err := b.config.State.Do(func(m *replica.Machine) {
			drops = b.deniedWillsOf(m, r.users)
			done = *r.latest.Load()
			r.users = nil
		})
		if err != nil {
			return
		}

		// A node that has just been deposed must go on, since it may become an administrator again.
		_, err = b.Order(ctx, fair.Key{}, drops...)
		if err != nil && !errors.Is(err, replica.ErrNotAdministrator) {
			return // the node stops
		}
		close(done)
	}
}

// deniedWillsOf is deniedWills for the wills of some users.
func (b *Broker) deniedWillsOf(m *replica.Machine, changed map[string]bool) (drops []command.Command) {
	if changed[users.Everyone] {
		return b.deniedWills(m.CheckedWills)
	}

	drops = b.deniedWills(m.RespelledWills)
	for user := range changed {
		drops = append(drops, b.deniedWills(m.CheckedWillsOfUser(user))...)
	}
	return drops
}

// deniedWills returns a DropWill for each will that its user's rules deny.
func (b *Broker) deniedWills(wills iter.Seq[replica.CheckedWill]) (drops []command.Command) {
	for w := range wills {
		if b.deniesWill(w) && b.mayDropWill(w) {
			drops = append(drops, new(w.Drop))
		}
	}
	return drops
}

// deniesWill reports whether the cluster's present rules for its user deny a will.
func (b *Broker) deniesWill(w replica.CheckedWill) bool {
	rules := b.config.Logins.ClusterRules(w.User)
	return rules != nil && !w.Check.NotCluster && b.deniesWillBy(rules, w)
}

// deniesWillBy judges a will as it would be judged at CONNECT.
func (b *Broker) deniesWillBy(rules *users.Rules, w replica.CheckedWill) bool {
	owner := rights.Client{User: w.User, ID: w.ClientID, Rules: rules, Settings: b.rightsSettings()}
	return !owner.MayPublish(w.Topic, w.QoS, w.Retain, false)
}
