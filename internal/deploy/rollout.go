package deploy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	pollEvery = 500 * time.Millisecond

	// patience bounds the waits for what may never come, such as a quorum that was lost before.
	patience = 20 * time.Second
)

// rollOut changes the members first, since a follower may refuse clients while it differs from them.
func (r *run) rollOut(ctx context.Context) error {
	if err := r.keepNewBook(ctx); err != nil {
		return err
	}

	members := r.where(func(h *host) bool { return h.Member && h.isDue() })
	followers := r.where(func(h *host) bool { return !h.Member && h.isDue() })
	err := r.change(ctx, members)
	if err != nil {
		if slices.ContainsFunc(members, func(h *host) bool { return h.action != start && !h.finished }) {
			return err
		}

		// Only members that were stopped have failed. That must not hold up a revoked right.
		followers = slices.DeleteFunc(followers, func(h *host) bool { return !h.onlyReloads() })
	}
	if err := errors.Join(err, r.change(ctx, followers)); err != nil {
		return err
	}

	// A host that was copied by hand gets its record.
	idle := r.where(func(h *host) bool { return h.leftOut == nil && h.action == nothing })
	if err := r.each(idle, len(idle), (*host).finish); err != nil {
		return err
	}

	r.refresh(r.included())
	for _, h := range r.included() {
		if !h.node.Ready {
			r.Warn(h.Name + " has its files, but is not known to be ready: " + h.node.Reason)
		}
	}
	if done := r.included(); len(done) > 0 {
		r.Say("in the site's state: " + namesOf(done))
	}
	return nil
}

// nextTurn begins with the reloads, which a broken host must not hold up. It then groups the stopped
// hosts, and takes the others singly. Those that are not ready come first, since the quorum does not
// rest on them.
func nextTurn(due []*host) []*host {
	if i := slices.IndexFunc(due, (*host).onlyReloads); i >= 0 {
		return []*host{due[i]}
	}
	stopped := slices.DeleteFunc(slices.Clone(due), func(h *host) bool { return h.action != start })
	if len(stopped) > 0 {
		return stopped
	}
	unready := slices.IndexFunc(due, func(h *host) bool { return !h.node.Ready })
	return []*host{due[max(0, unready)]}
}

// followNode corrects the action for a node that has stopped or started since the plan.
func (h *host) followNode() {
	if !h.node.Running {
		h.action = start
	} else if h.action == start && !h.founds {
		h.action = restart
	}
}

func (r *run) change(ctx context.Context, hosts []*host) error {
	var waiting []*host
	for due := slices.Clone(hosts); len(due) > 0; {
		hadQuorum := true
		if due[0].Member {
			r.refresh(r.members())
			hadQuorum = hasQuorum(r.members())
			for _, h := range due {
				h.followNode()
			}
		}

		turn := nextTurn(due)
		due = slices.DeleteFunc(due, func(h *host) bool { return slices.Contains(turn, h) })
		if err := r.act(ctx, turn); err != nil {
			return err
		}
		waiting = append(waiting, turn...)

		// Without a quorum, a member may become ready only once the next ones have their files.
		if !hadQuorum && len(due) > 0 && !r.await(ctx, waiting, min(patience, r.Timeout)) {
			continue
		}
		if err := r.confirm(ctx, waiting); err != nil {
			return err
		}
		waiting = nil
	}
	return nil
}

// act writes the files of several stopped hosts, or of one running host, and puts them in force.
func (r *run) act(ctx context.Context, turn []*host) error {
	first := turn[0]
	if first.action == restart {
		if err := r.awaitSpare(ctx, first); err != nil {
			return err
		}

		// This comes last, since a member may have failed during that wait.
		if err := r.awaitQuorum(ctx, first); err != nil {
			return err
		}
	}
	r.Say(fmt.Sprintf("%s: %sing", namesOf(turn), first.action))

	failures := make([]error, len(turn))
	pace.Parallel(turn, func(i int, h *host) { failures[i] = h.apply() })
	var errs []error
	for i, h := range turn {
		if failures[i] != nil {
			errs = append(errs, r.giveUp(ctx, h, failures[i]))
		}
	}
	if len(errs) > 0 || first.action != reload {
		return errors.Join(errs...)
	}

	// A node that could not read what was copied by hand only now learns that it needs a restart.
	r.poll(ctx, turn, min(patience, r.Timeout), func() bool { return first.node.Unasked == "" && first.unread() == "" })
	if len(first.node.Awaits) == 0 {
		return nil
	}
	first.action = restart
	return r.act(ctx, turn)
}

func (h *host) apply() error {
	h.begun = true
	h.wasReady = h.node.Ready
	h.mustBeReady = !h.lacksFounders && (h.action != reload || h.wasReady || h.files.Restarted)

	op := opRestart
	if h.action == reload {
		op = opReload
	}
	_, err := h.conn.call(request{Op: op})
	return err
}

func (h *host) finish() error {
	_, err := h.conn.call(request{Op: opFinish})
	h.finished = err == nil
	return err
}

// awaitQuorum waits until the other members can do without a host.
func (r *run) awaitQuorum(ctx context.Context, h *host) (err error) {
	if r.AllowOutage || !h.Member {
		return nil
	}
	r.poll(ctx, r.members(), min(patience, r.Timeout), func() bool {
		err = r.checkQuorum(h, false)
		return err == nil
	})
	if err != nil {
		return fmt.Errorf("stopped at %s: %w", h.Name, err)
	}
	return nil
}

// refresh asks the nodes. One that cannot be asked counts as stopped.
func (r *run) refresh(hosts []*host) {
	pace.Parallel(hosts, func(_ int, h *host) {
		answer, err := h.conn.call(request{Op: opNode})
		h.node = answer.Node
		if err != nil {
			h.node = Node{Reason: err.Error()}
		}
	})
}

// poll asks the nodes until a condition holds, and reports whether it does.
func (r *run) poll(ctx context.Context, hosts []*host, limit time.Duration, holds func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		r.refresh(hosts)
		if holds() {
			return true
		}
		if !pace.Sleep(ctx, pollEvery) {
			return false
		}
	}
}

// unread names a file of the change that the node does not run with, or returns "".
func (h *host) unread() string {
	for _, name := range slices.Sorted(maps.Keys(h.node.Unread)) {
		if _, written := h.change.Write[name]; written {
			return name + ": " + harmless(h.node.Unread[name])
		}
	}
	return ""
}

// trouble returns why a node is not back after its action, or nil.
func (h *host) trouble() error {
	switch n := &h.node; {
	case !n.Running:
		return errors.New(n.Reason)
	case h.mustBeReady && !n.Ready && !n.Silent:
		return errors.New("it is not ready: " + n.Reason)
	case h.unread() != "":
		return errors.New("it does not use " + h.unread())
	}
	return nil
}

// await reports whether the nodes are back. It does not wait for one that has stopped again, and
// not long for one that cannot reach the members.
func (r *run) await(ctx context.Context, hosts []*host, limit time.Duration) bool {
	var awaited []*host
	began := time.Now()
	told := began
	r.poll(ctx, hosts, limit, func() bool {
		awaited = slices.DeleteFunc(slices.Clone(hosts), func(h *host) bool { return h.trouble() == nil })
		running := slices.IndexFunc(awaited, func(h *host) bool {
			return h.node.Running && (time.Since(began) < meetingTime || !r.waitsInVain(h))
		})
		if running >= 0 && time.Since(told) >= patience/2 {
			told = time.Now()
			r.Say(fmt.Sprintf("%s: waiting; %v", awaited[running].Name, r.troubleOf(awaited[running])))
		}
		return running < 0
	})
	return len(awaited) == 0
}

// confirm keeps the change on the hosts that come back, and undoes it on the others.
func (r *run) confirm(ctx context.Context, hosts []*host) error {
	r.await(ctx, hosts, r.Timeout)

	var errs []error
	for _, h := range hosts {
		if err := r.troubleOf(h); err != nil {
			errs = append(errs, r.giveUp(ctx, h, err))
			continue
		}
		if err := h.finish(); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", h.Name, err))
			continue
		}

		for _, name := range slices.Sorted(maps.Keys(h.node.Unread)) {
			r.Warn(fmt.Sprintf("%s does not use %s: %s", h.Name, name, h.node.Unread[name]))
		}
		if h.node.Unasked != "" {
			r.Warn(h.Name + " does not tell which files it runs with: " + h.node.Unasked)
		}
		if h.node.Ready {
			r.Say(h.Name + ": ready")
		}
	}
	return errors.Join(errs...)
}

// giveUp puts a host's earlier files back, and returns the error that ends the run.
func (r *run) giveUp(ctx context.Context, h *host, cause error) error {
	failure := fmt.Errorf("stopped at %s: %w", h.Name, cause)
	if hint.Of(cause) == "" || isLost(cause) {
		failure = hint.With(failure,
			"journalctl -u foxmq on that host has its log; mend the cause, or raise --timeout, and deploy again")
	}

	if h.founds && h.node.awaitsFounders() {
		return failure // its files are not at fault, and it has never worked with others
	}

	undone, err := h.conn.call(request{Op: opUndo})
	if len(undone.PutBack) > 0 {
		r.Say(h.Name + ": putting back " + strings.Join(undone.PutBack, ", "))
	}
	for _, text := range undone.Revived {
		r.Warn(h.Name + ": " + text)
	}

	switch {
	case isLost(err):
		r.Warn(h.Name + " cannot be reached, and may have the new files")
	case err != nil:
		r.Warn(fmt.Sprintf("%s: going back has failed too: %v", h.Name, err))
	case len(undone.PutBack) == 0:
		r.Say(h.Name + ": there are no earlier files to put back")
	case h.wasReady && r.await(ctx, []*host{h}, r.Timeout):
		r.Say(h.Name + ": ready with its earlier files")
		if len(h.node.Awaits) > 0 {
			r.Warn(h.Name + " keeps these in force until it restarts: " + strings.Join(h.node.Awaits, ", "))
		}
	case h.wasReady:
		r.Warn(fmt.Sprintf("%s is not back with its earlier files either: %v", h.Name, h.trouble()))
	}
	return failure
}
