// Package deploy brings the hosts of a site to the site's state. docs/reference/setup.md has its promises.
//
// The operator's side decides everything: it plans for all hosts (plan.go, quorum.go), and then acts
// (rollout.go). Over ssh, it talks to the host's own foxmq (protocol.go). That side (machine.go) has the
// lock and the record, checks and writes the files, and commands the service (systemd.go).
//
// The plan also guards against an older copy of the site (copies.go, past.go), and prepares first starts
// (founding.go, reach.go, probe.go). An upgrade (upgrade.go) and a restore (restore.go) are other runs over the
// same connections.
//
// A run asks several hosts at once, with one goroutine for each (run.each), and waits for all of them. A
// connection's reader and its pulse end when it is closed.
package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/setup"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// AllHosts stands for all hosts in Config.Overwrite.
const AllHosts = "*"

// Config says what a run may do.
type Config struct {
	Only      []string // the hosts to deploy; none: all
	Overwrite []string // the hosts on which edits, and the work of other copies of the site, are discarded
	SendKey   []string // the hosts that may get a delivered or replacing key

	DryRun      bool
	AllowOutage bool
	Timeout     time.Duration // for a node to become ready

	Dial       Dial
	DialAtOnce int // how many hosts may be logging in at a time

	// These get the plan and progress, and the warnings. Texts may quote a host.
	Say, Warn func(text string)
}

// run is the operator's side of one run.
type run struct {
	Config
	site  *setup.Deliveries
	hosts []*host

	hasNewBook bool // the founders' address book is not the site's, or moves were pending
}

// Run deploys a site. It changes nothing unless the plan is sound for all hosts that it reaches. It goes
// on without the others, and names them in its error. It marks the keys that hosts have used.
func Run(ctx context.Context, cfg Config, site *setup.Deliveries) error {
	r := &run{Config: cfg, site: site}
	if err := r.choose(); err != nil {
		return err
	}
	defer r.hangUp()

	err := r.plan(ctx)
	r.warnOfDropped()
	switch {
	case err != nil:
		r.Say("no host was changed")
	case r.DryRun:
		r.Say("this was a dry run; nothing was changed")
	default:
		err = r.rollOut(ctx)
		if err != nil { // members may have started since they were last asked
			r.refresh(r.where(func(h *host) bool { return h.Member && h.begun && !h.Keys.Delivered }))
		}
		if rest := r.where((*host).isDue); len(rest) > 0 {
			r.Warn("not deployed to: " + namesOf(rest) + "; their earlier tokens and rights stay in force")
		}
		if done := r.where(func(h *host) bool { return h.begun && h.finished }); err != nil && len(done) > 0 {
			r.Say("these keep the new files: " + namesOf(done))
		}
	}

	r.markUsedKeys()
	var errs []error
	for _, h := range r.hosts {
		if h.leftOut != nil {
			errs = append(errs, fmt.Errorf("%s was left out: %w", h.Name, h.leftOut))
		}
	}
	return errors.Join(append(errs, err)...)
}

func (r *run) hangUp() {
	pace.Parallel(r.hosts, func(_ int, h *host) {
		if h.conn != nil {
			h.conn.close()
		}
	})
}

func (r *run) markUsedKeys() {
	for _, h := range r.hosts {
		h.Keys.Used = slices.Contains(h.node.Histories, setup.HistoryFile(h.Keys.Fingerprint))
	}
}

func (r *run) choose() error {
	overwritten := slices.DeleteFunc(slices.Clone(r.Overwrite), func(name string) bool { return name == AllHosts })
	for _, name := range slices.Concat(r.Only, overwritten, r.SendKey) {
		if !slices.ContainsFunc(r.site.Hosts, func(d *setup.Delivery) bool { return d.IsCalled(name) }) {
			return hint.With(fmt.Errorf("the site has no host %q, or it is shut out", name), "foxmq setup adds hosts")
		}
	}

	for _, d := range r.site.Hosts {
		if len(r.Only) == 0 || slices.ContainsFunc(r.Only, d.IsCalled) {
			r.hosts = append(r.hosts, &host{
				Delivery:  d,
				overwrite: slices.Contains(r.Overwrite, AllHosts) || slices.ContainsFunc(overwritten, d.IsCalled),
				sendKey:   slices.ContainsFunc(r.SendKey, d.IsCalled),
			})
		}
	}
	return nil
}

// each calls f for up to limit hosts at a time, and returns all errors with the hosts' names.
func (r *run) each(hosts []*host, limit int, f func(*host) error) error {
	errs := make([]error, len(hosts))
	var group errgroup.Group
	group.SetLimit(max(1, limit))
	for i, h := range hosts {
		group.Go(func() error {
			if err := f(h); err != nil {
				errs[i] = fmt.Errorf("%s: %w", h.Name, err)
			}
			return nil
		})
	}
	_ = group.Wait() // the errors are in errs
	return errors.Join(errs...)
}

// where returns the hosts that were reached and have a property.
func (r *run) where(has func(*host) bool) []*host {
	return slices.DeleteFunc(slices.Clone(r.hosts), func(h *host) bool { return h.files == nil || !has(h) })
}

func (r *run) members() []*host { return r.where(func(h *host) bool { return h.Member }) }

func (r *run) included() []*host { return r.where(func(h *host) bool { return h.leftOut == nil }) }

func (r *run) plan(ctx context.Context) error {
	r.Say("asking " + namesOf(r.hosts))
	if err := r.lookAtAll(ctx); err != nil {
		return err
	}
	r.planFounding()

	// No secret leaves before all hosts are known to be unedited, and this copy to be the newest.
	err := r.each(r.included(), 1, r.compare)
	if err := errors.Join(err, r.checkCopy()); err != nil {
		return err
	}
	err = r.each(r.included(), len(r.hosts), (*host).propose)
	if err == nil {
		r.probe()
	}
	r.warnOnce()
	if err != nil {
		return err
	}
	r.noteMissingFounders()

	for _, h := range r.included() {
		r.Say(h.Name + ": " + h.describePlan())
	}
	for _, h := range r.included() {
		if h.action == restart && !r.AllowOutage {
			if err := r.checkQuorum(h, true); err != nil {
				return fmt.Errorf("%s: %w", h.Name, err)
			}
		}
	}
	return nil
}

// lookAtAll names a host that is left out at once, since the run may take minutes.
func (r *run) lookAtAll(ctx context.Context) error {
	var warning sync.Mutex
	return r.each(r.hosts, r.DialAtOnce, func(h *host) error {
		err := r.look(ctx, h)
		if h.leftOut != nil {
			warning.Lock()
			defer warning.Unlock()
			r.Warn(fmt.Sprintf("going on without %s: %v", h.Name, h.leftOut))
		}
		return err
	})
}

// look leaves out a host that it cannot reach, or that has no service to command.
func (r *run) look(ctx context.Context, h *host) error {
	stream, err := r.Dial(ctx, h.Name)
	if err == nil {
		h.conn, err = greet(ctx, stream)
	}
	if err != nil {
		h.leftOut = err
		return nil
	}

	site := setup.Digest(r.site.Authority.RawSubjectPublicKeyInfo)
	found, err := h.conn.call(request{Op: opLook, Site: site, Names: h.names()})
	switch {
	case isLost(err), err != nil && found.NoService:
		h.leftOut = err
		return nil
	case err == nil && found.Files == nil:
		return errors.New("its answer lacks the files")
	}
	h.files = found.Files
	h.node = found.Node
	return err
}

func (r *run) compare(h *host) error {
	if h.Existing && !h.node.Running && !h.has(config.SettingsFile) {
		h.leftOut = errNoSettings()
		return nil
	}

	switch err := h.planKeys(); {
	case err != nil && (h.sendKey || !h.Keys.Replace || !h.node.Running):
		h.leftOut = err
		return nil
	case err != nil: // it goes on with its present key, and must not miss a revoked right
		h.warnings = append(h.warnings, fmt.Sprintf("keeps its key: %v; %s", err, hint.Of(err)))
	default:
		h.correctBook()
	}
	return h.planFiles(r.site.Authority)
}

func errNoSettings() error {
	return hint.With(errors.New("the site has no settings for it, and neither has "+packagedDir),
		"put its configuration there, or copy its files by hand")
}

// propose has the host check the change, and learns from it whether that needs a restart.
func (h *host) propose() error {
	h.planAction(nil)
	h.change.Idle = h.action == nothing

	checked, err := h.conn.call(request{Op: opPropose, Change: &h.change})
	h.warnings = append(h.warnings, checked.Warnings...)
	h.planAction(checked.Settings)

	// A restore may leave a follower so. The members must be ready before they can invite it.
	isUninvited := !h.Member && !h.Existing && !h.node.Running && h.Files[joinFile] == nil
	if err != nil && !isLost(err) && isUninvited {
		h.leftOut = hint.With(err, "it has no invitation; foxmq setup with --follower %s makes one", h.Name)
		return nil
	}
	return err
}

// warnOfDropped names the files that have left the site, but that were or may have been copied by hand.
func (r *run) warnOfDropped() {
	for _, d := range r.site.Hosts {
		h := cmp.Or(r.hostOf(d), &host{})
		for _, name := range d.Dropped {
			if h.remains(name) {
				r.Warn(fmt.Sprintf("%s: %s has left the site; if it was copied by hand, remove it there", d.Name, name))
			}
		}
	}
}

// warnOnce prints each warning once, with all hosts that have it.
func (r *run) warnOnce() {
	said := map[string]bool{}
	for _, h := range r.hosts {
		for _, text := range h.warnings {
			if !said[text] {
				said[text] = true
				r.Warn(namesOf(r.where(func(h *host) bool { return slices.Contains(h.warnings, text) })) + ": " + text)
			}
		}
	}
}

func namesOf(hosts []*host) string {
	var names []string
	for _, h := range hosts {
		names = append(names, h.Name)
	}
	return strings.Join(names, ", ")
}
