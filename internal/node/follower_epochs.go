package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/node/relay"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// ListError ends Run if the members were restored to a time before Config.Expected. The caller must
// start the follower again, and expect List.
type ListError struct{ List *membership.List }

func (e *ListError) Error() string {
	return fmt.Sprintf("the cluster has gone back to list %d of its members", e.List.Number)
}

// wentBackAfter is how long members must serve in an earlier epoch until a follower believes that
// they are not about to leave it.
const wentBackAfter = 15 * time.Second

// watchEpochs follows the epochs in the members' reports.
func (n *followerRole) watchEpochs(ctx context.Context) error {
	var backSince time.Time
	for {
		reports := n.relay.Reports()
		asked := n.askForTransitions(reports)

		back := n.wentBack(reports)
		switch {
		case back == nil:
			backSince = time.Time{}
		case backSince.IsZero():
			backSince = time.Now()
		case time.Since(backSince) >= wentBackAfter:
			return back
		}

		if asked || back != nil { // look again, since an idle member reports nothing more
			pace.Sleep(ctx, askSoonest)
			n.relayNews.Raise()
		}
		if !pace.Await(ctx, n.relayNews) {
			return nil
		}
	}
}

// askForTransitions asks the members that report a later epoch, and reports whether there are any.
func (n *followerRole) askForTransitions(reports map[int]relay.Report) (asked bool) {
	for slot, m := range n.list.Members {
		if reports[m.Number].Epoch > n.epoch {
			asked = true
			n.transitions.asks[slot].Raise()
		}
	}
	return asked
}

// wentBack returns an error for Run if a correct member serves in an epoch that this follower knows
// to have ended. Only members of the latest list count, since former members' keys may be stolen.
func (n *followerRole) wentBack(reports map[int]relay.Report) error {
	servesBefore := func(epoch uint64, latest *membership.List) bool {
		return latest.Size().Faulty() < container.Count(n.list.Members, func(m membership.Member) bool {
			r := reports[m.Number]
			return r.Serves && r.Epoch < epoch && latest.Find(m.Key) >= 0
		})
	}

	switch {
	case servesBefore(n.epoch, n.list):
		return errAhead
	case n.listIsOld() && servesBefore(n.epoch+1, n.cfg.Expected):
		return &ListError{n.list}
	}
	return nil
}

// transitionsPause is long, because the members report their epochs.
func (*followerRole) transitionsPause() time.Duration { return 24 * time.Hour }

func (n *followerRole) leaveEpoch(transitions []epoch.Link) error {
	// A recovery ignores followers, so this one may have applied what the members have lost.
	recovered := slices.ContainsFunc(transitions, func(l epoch.Link) bool { return l.Change == nil })
	if recovered && !n.hasNothing() {
		n.fail(ErrPast)
		return nil
	}

	notes := epoch.Notes{Links: slices.Concat(n.notes.Links, transitions), Behind: true}
	if err := n.writeNotes(&notes); err != nil {
		return err
	}
	n.fail(ErrEpoch)
	return nil
}
