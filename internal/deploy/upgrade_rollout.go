package deploy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// rollOut keeps the way back on all hosts until the last one is well, since a program may fail some
// time after it was ready.
func (u *upgrade) rollOut(ctx context.Context) error {
	u.upgraded = u.where(func(h *host) bool { return !h.isDue() && (h.node.Ready || u.found[h].Interrupted) })

	for h := u.next(); h != nil; h = u.next() {
		// Without a quorum, the earlier hosts may become ready only once this one works.
		othersWaitForIt := h.Member && (!h.node.Running || u.found[h].Interrupted) && !hasQuorum(u.members())
		if !othersWaitForIt {
			if err := u.prepareStop(ctx, h); err != nil {
				return err
			}
		}
		if err := u.install(ctx, h); err != nil {
			return err
		}
	}
	if err := u.confirm(ctx); err != nil {
		return err
	}

	for _, h := range u.hosts {
		u.end(h)
	}
	return nil
}

// next returns the host whose turn it is, or nil. It begins with the members on which the quorum does not
// rest. Followers precede the other members, since the machine level does not wait for them.
func (u *upgrade) next() *host {
	due := u.where((*host).isDue)
	if len(due) == 0 {
		return nil
	}

	u.refresh(u.hosts)
	const stopped, interrupted, notVoting, follower, voting = 0, 1, 2, 3, 4
	turn := func(h *host) int {
		switch {
		case !h.Member:
			return follower
		case !h.node.Running:
			return stopped
		case !h.node.Votes && u.found[h].Interrupted:
			return interrupted
		case !h.node.Votes && hasQuorum(u.members()):
			return notVoting
		}
		return voting
	}
	return slices.MinFunc(due, func(a, b *host) int { return turn(a) - turn(b) })
}

// prepareStop returns when the hosts before one are well, and its node may stop.
func (u *upgrade) prepareStop(ctx context.Context, h *host) error {
	if err := u.confirm(ctx); err != nil {
		return err
	}
	if err := u.awaitManager(ctx, h); err != nil {
		return err
	}
	u.refresh([]*host{h})
	if !h.node.Running {
		return nil
	}

	if err := u.awaitSpare(ctx, h); err != nil {
		return err
	}
	if err := u.awaitQuorum(ctx, h); err != nil {
		return hintOnOutage(err)
	}
	if h.node.Ready && len(u.site.Hosts) > 1 {
		u.drain(ctx, h)
	}

	// A node may have failed during these waits.
	if err := u.confirm(ctx); err != nil {
		return err
	}
	if err := u.awaitQuorum(ctx, h); err != nil {
		return hintOnOutage(err)
	}
	return nil
}

// awaitManager waits while a host's package manager does other work, such as unattended upgrades.
func (u *upgrade) awaitManager(ctx context.Context, h *host) error {
	told := false
	isFree := u.poll(ctx, nil, u.Timeout, func() bool {
		answer, _ := h.upgrade(stepStatus) // refresh finds a lost host
		if answer.Busy && !told {
			told = true
			u.Say(h.Name + ": waiting; its package manager is busy")
		}
		return !answer.Busy
	})
	if !isFree {
		return hint.With(fmt.Errorf("stopped at %s: its package manager is busy", h.Name),
			"upgrade again when it has ended")
	}
	return nil
}

// drain only warns if it fails, since stopping the node moves its clients too, if less gently.
func (u *upgrade) drain(ctx context.Context, h *host) {
	u.Say(h.Name + ": draining")

	var err error
	told := time.Now()
	ended := u.poll(ctx, nil, u.Timeout, func() bool {
		var answer upgradeReply
		answer, err = h.upgrade(stepDrain)
		left := answer.Drain.Clients
		if left != nil && *left > 0 && time.Since(told) >= patience/2 {
			told = time.Now()
			u.Say(fmt.Sprintf("%s: clients left: %d", h.Name, *left))
		}
		return err != nil || !answer.Drain.Draining || left != nil && *left == 0
	})

	switch {
	case err != nil:
		u.Warn(fmt.Sprintf("%s cannot be drained: %v", h.Name, err))
	case !ended:
		u.Warn(h.Name + " still has clients after --timeout; it disconnects them at once")
	}
}

func (u *upgrade) install(ctx context.Context, h *host) error {
	u.Say(h.Name + ": installing")
	h.begun = true
	if _, err := h.upgrade(stepInstall); err != nil {
		return u.giveUp(ctx, h, err)
	}

	u.found[h].Crashes = 0
	u.upgraded = append(u.upgraded, h)
	return nil
}

// confirm waits until all upgraded hosts are well. Otherwise it takes those back that have failed. It
// begins with the nodes that are down, since the others may be waiting for them.
func (u *upgrade) confirm(ctx context.Context) error {
	var errs []error
	failed := u.awaitUpgraded(ctx)
	for failed != nil && !failed.node.Running {
		errs = append(errs, u.giveUp(ctx, failed, failed.trouble()))
		failed = u.awaitUpgraded(ctx)
	}
	if failed != nil {
		errs = append(errs, u.giveUp(ctx, failed, failed.trouble()))
	}
	if err := errors.Join(errors.Join(errs...), u.giveUpCrashed(ctx)); err != nil {
		return err
	}

	for _, h := range u.upgraded {
		if h.begun && !h.finished && h.node.Ready {
			u.Say(h.Name + ": ready")
		}
		h.finished = h.begun
	}
	return nil
}

// awaitUpgraded returns nil once all upgraded hosts are ready. Otherwise it returns one that has stopped,
// or else the latest that is not ready, for which the others may be waiting.
func (u *upgrade) awaitUpgraded(ctx context.Context) (failed *host) {
	told := time.Now()
	u.poll(ctx, u.upgraded, u.Timeout, func() bool {
		if failed = container.Find(u.upgraded, func(h *host) bool { return !h.node.Running }); failed != nil {
			return true
		}

		for _, h := range u.upgraded {
			if h.trouble() != nil {
				failed = h
			}
		}
		if failed != nil && time.Since(told) >= patience/2 {
			told = time.Now()
			u.Say(fmt.Sprintf("%s: waiting; %v", failed.Name, failed.trouble()))
		}
		return failed == nil
	})
	return failed
}

// giveUpCrashed takes back the nodes that run again after a crash, unless the quorum rests on them.
func (u *upgrade) giveUpCrashed(ctx context.Context) error {
	crashed := errors.New("it has crashed with the new program")

	var errs []error
	for _, h := range slices.Clone(u.upgraded) {
		if answer, _ := h.upgrade(stepStatus); answer.Crashes <= u.found[h].Crashes { // refresh finds a lost host
			continue
		}

		if u.awaitQuorum(ctx, h) == nil {
			errs = append(errs, u.giveUp(ctx, h, crashed))
		} else {
			u.Warn(h.Name + " keeps the new program, since going back would cost the quorum")
			errs = append(errs, u.failure(h, crashed))
		}
	}
	return errors.Join(errs...)
}

// giveUp puts a host's old program back, and returns the error that ends the run.
func (u *upgrade) giveUp(ctx context.Context, h *host, cause error) error {
	u.upgraded = slices.DeleteFunc(u.upgraded, func(other *host) bool { return other == h })
	h.action = restart // it may have been up to date
	h.begun = true
	h.finished = false

	u.Say(h.Name + ": going back to the old program")
	switch _, err := h.upgrade(stepGoBack); {
	case isLost(err):
		u.Warn(h.Name + " cannot be reached, and may have the new program")
	case err != nil:
		u.Warn(fmt.Sprintf("%s cannot go back: %v", h.Name, err))
	case !u.await(ctx, []*host{h}, u.Timeout):
		u.Warn(fmt.Sprintf("%s is not back with its old program either: %v", h.Name, h.trouble()))
	default:
		u.Say(h.Name + ": ready with its old program")
		if u.found[h].IsPackage {
			u.Warn(h.Name + ": its package manager may list the new version until the next upgrade")
		}
		if !h.Member && u.membersAreUpgraded() {
			u.Warn(h.Name + " closes its clients when the machine level rises, unless it is upgraded by then")
		}
		u.end(h)
	}
	return u.failure(h, cause)
}

func (u *upgrade) membersAreUpgraded() bool {
	return container.Count(u.upgraded, func(h *host) bool { return h.Member }) == u.clusterSize()
}

// failure returns the error that ends the run.
func (u *upgrade) failure(h *host, cause error) error {
	remedy := "journalctl -u foxmq on that host has its log; mend the cause, or raise --timeout, and upgrade again"
	if others := u.where((*host).isDue); !h.wasReady && len(others) > 0 {
		remedy += "; it was not ready before either, so you may name only the others: " + asArguments(others)
	}
	return hint.With(fmt.Errorf("stopped at %s: %w", h.Name, cause), "%s", remedy)
}

// end removes a host's way back.
func (u *upgrade) end(h *host) {
	if _, err := h.upgrade(stepEnd); err != nil {
		u.Warn(fmt.Sprintf("%s keeps a copy of its old program until the next upgrade: %v", h.Name, err))
	}
}
