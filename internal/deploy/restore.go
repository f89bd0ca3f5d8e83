package deploy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/node/backup"
	"github.com/foxmq/foxmq/internal/setup"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// partSize is how much of a backup one request has.
const partSize = 4 << 20

// Backup is a backup that the caller has read and verified.
type Backup struct {
	*backup.File
	Content *io.SectionReader
}

// RestoreConfig says what a restore may do.
type RestoreConfig struct {
	Config
	RestoreOptions

	// CheckRights fails if the backup's own cluster would give members rights that they have lost.
	CheckRights func() error

	// Confirm fails unless the operator agrees to lose the data of these hosts.
	Confirm func(hosts string) error
}

// Remaining is what is left to do once the members have the backup.
type Remaining struct {
	Site      *setup.Deliveries // nil unless the members were started; it has their used keys marked
	Followers []string          // the next deploy starts them
	Uninvited []string          // those of them that first need an invitation
	LeftOut   []string          // the other followers
}

// ErrNoRules means that a backup has rules of trust, and the site has none.
var ErrNoRules = errors.New("the backup has rules of trust, but the site has no " + config.TrustFile)

// restore is the operator's side of a restore. It plans in restore_plan.go and restore_choice.go, and acts
// here. The host's side is in restore_host.go.
type restore struct {
	*run
	RestoreOptions
	restoration *setup.Restoration
	backup      *Backup

	surveys   map[*host]survey
	book      *addressbook.Book // of the backup's own cluster; nil if a new one begins
	remaining Remaining
}

// Restore replaces the data of all members of a site with a backup, and starts them. It stops nothing
// unless every member has the backup and can use it, and starts nothing unless all have restored it.
func Restore(ctx context.Context, cfg RestoreConfig, site *setup.Restoration, b *Backup) (Remaining, error) {
	r := &restore{run: &run{Config: cfg.Config}, RestoreOptions: cfg.RestoreOptions, restoration: site, backup: b}
	defer r.hangUp()

	if err := r.prepare(ctx, cfg); err != nil {
		r.Say("no host was changed")
		return Remaining{}, err
	}
	if err := r.replaceData(); err != nil {
		return Remaining{}, r.incomplete(err)
	}

	err := r.start(ctx)
	return r.remaining, err
}

func (r *restore) incomplete(cause error) error {
	r.Warn("the restore is not complete, and deploy refuses the site until it is")
	return hint.With(cause, "mend the cause, and run this command again")
}

func (r *restore) prepare(ctx context.Context, cfg RestoreConfig) error {
	if err := r.survey(ctx); err != nil {
		return err
	}
	if err := r.checkOrigin(); err != nil {
		return err
	}
	if err := r.planSite(ctx); err != nil {
		return err
	}
	if r.book != nil && !r.OldRights {
		if err := cfg.CheckRights(); err != nil {
			return err
		}
	}
	if err := r.planMembers(); err != nil {
		return err
	}

	if losing := r.where(func(h *host) bool { return h.leftOut == nil && r.surveys[h].HasData }); len(losing) > 0 {
		if err := cfg.Confirm(namesOf(losing)); err != nil {
			return err
		}
	}

	r.Say("sending the backup to " + namesOf(r.members()))
	if err := r.eachMember(r.send); err != nil {
		return err
	}
	return r.restoration.Begin(r.backup.Founding.ClusterID())
}

func (r *restore) eachMember(f func(*host) error) error { return r.each(r.members(), len(r.hosts), f) }

// step takes one step of a restore on a host.
func (h *host) step(req restoreRequest) (restoreReply, error) {
	answer, err := h.conn.call(request{Op: opRestore, Restore: &req})
	if err != nil && strings.HasPrefix(err.Error(), "unexpected request") {
		err = hint.With(errors.New("its foxmq is too old to restore a site"),
			"install the package of this release there, which restores the backups of all earlier ones")
	}
	return answer.Restore, err
}

// send gives a member the backup, which it verifies.
func (r *restore) send(h *host) error {
	size := r.backup.Content.Size()
	part := make([]byte, min(size, partSize))
	told := time.Now()
	for sent := int64(0); sent < size; sent += partSize {
		part = part[:min(size-sent, partSize)]
		if _, err := r.backup.Content.ReadAt(part, sent); err != nil {
			return fmt.Errorf("read the backup: %w", err)
		}
		if _, err := h.step(restoreRequest{Step: stepReceive, Part: part}); err != nil {
			return err
		}

		if time.Since(told) >= patience/2 {
			told = time.Now()
			r.Say(fmt.Sprintf("%s: has %d %% of the backup", h.Name, 100*(sent+int64(len(part)))/size))
		}
	}

	_, err := h.step(restoreRequest{Step: stepVerify})
	return err
}

// replaceData stops all nodes first. A member that still ran would give its data to the others.
func (r *restore) replaceData() error {
	r.Say("stopping " + namesOf(r.included()))
	err := r.each(r.included(), len(r.hosts), func(h *host) error {
		_, err := h.step(restoreRequest{Step: stepStop})
		if err == nil && !h.Member {
			_, err = h.step(restoreRequest{Step: stepClear, Rejoin: slices.Contains(r.remaining.Uninvited, h.Name)})
		}
		return err
	})
	if err != nil {
		return err
	}

	r.Say("restoring on " + namesOf(r.members()))
	for _, h := range r.hosts {
		h.warnings = nil // those of the plan
	}
	options := RestoreOptions{NewCluster: r.book == nil, OldRights: r.OldRights}
	err = r.eachMember(func(h *host) error {
		answer, err := h.step(restoreRequest{Step: stepReplace, Options: options})
		h.warnings = adviceIn(answer.Said)
		return err
	})
	r.warnOnce()
	return err
}

// adviceIn picks from the output of foxmq restore what also holds on the host of a site.
func adviceIn(said string) []string {
	advice := warningsIn(said)
	for line := range strings.Lines(said) {
		line = strings.TrimSpace(line)
		switch {
		case strings.HasPrefix(line, "what was there before is in "):
			advice = append(advice, "the earlier data takes disk space until you remove it; foxmq status names it")
		case strings.HasPrefix(line, "left out: the configuration"):
		case strings.HasPrefix(line, "left out: "), strings.HasPrefix(line, "kept "),
			strings.Contains(line, " has no "+config.PermissionsFile):
			advice = append(advice, line)
		}
	}
	return container.Map(advice, harmless)
}

// start keeps the new files on a member that does not return, since the earlier ones may not fit its data.
func (r *restore) start(ctx context.Context) error {
	members := r.members()
	r.Say("starting " + namesOf(members))
	if err := r.eachMember((*host).apply); err != nil {
		return r.incomplete(err)
	}
	if err := r.eachMember((*host).finish); err != nil {
		return r.incomplete(err)
	}
	if err := r.restoration.End(); err != nil {
		return err
	}

	r.Say("all members have the backup; if this run ends now, continue with foxmq deploy")
	r.await(ctx, members, r.Timeout)
	r.markUsedKeys()
	r.remaining.Site = r.site
	if err := r.each(members, 1, r.troubleOf); err != nil {
		return hint.With(err, "they wait until all reach each other over UDP; journalctl -u foxmq has a host's log; "+
			"mend the cause, and run foxmq deploy; only after setup's --rename or --remove, restore again")
	}
	r.Say("ready: " + namesOf(members))
	return nil
}
