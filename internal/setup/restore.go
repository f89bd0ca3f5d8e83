package setup

import (
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// restoringFile exists while only some members may have the data of a backup, and names its cluster.
// Starting the nodes then would undo the restore, or found an empty cluster.
const restoringFile = ".restoring"

// Renewal is what a restore changes in a site.
type Renewal struct {
	// Founders has each member's address if all get new keys, and the address book of a new cluster.
	Founders map[string]string

	Uninvited []string // the followers whose invitations the restored cluster does not accept
}

// Restoration is a site whose cluster is being restored. It has the site's lock until Close.
type Restoration struct {
	Interrupted string // the cluster whose backup an earlier run has begun to restore, or ""

	cfg     Config
	unlock  func()
	planned *site
}

// IsSite reports whether setup has written a directory.
func IsSite(dir string) bool {
	return files.Exists(filepath.Join(dir, recordFile)) || files.Exists(filepath.Join(dir, journalFile))
}

// OpenForRestore locks a site, and completes an interrupted run of setup.
func OpenForRestore(cfg Config) (*Restoration, error) {
	unlock, err := lock(filepath.Join(cfg.Dir, lockFile))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", cfg.Dir, err)
	}
	cfg.isLocked = true
	if _, err := resume(cfg.Dir); err != nil {
		unlock()
		return nil, err
	}

	cluster, _ := readRegular(filepath.Join(cfg.Dir, restoringFile)) // Begin reports an unreadable one
	return &Restoration{Interrupted: strings.TrimSpace(string(cluster)), cfg: cfg, unlock: unlock}, nil
}

// Close frees the site.
func (r *Restoration) Close() { r.unlock() }

// Plan returns the hosts' files as they will be after Begin. It writes nothing, and replaces an
// earlier plan.
func (r *Restoration) Plan(ctx context.Context, renewal Renewal) (*Deliveries, error) {
	cfg := r.cfg
	cfg.renewal = renewal
	s, err := plan(ctx, cfg, &Request{}, false)
	if err != nil {
		return nil, err
	}

	// The cluster would wait for such a member, which must get neither data nor a key.
	members := s.record.members()
	if i := slices.IndexFunc(members, s.isShutOut); i >= 0 {
		return nil, hint.With(fmt.Errorf("the member %s is shut out", members[i].Name),
			"first take it out: foxmq setup with --remove %s", members[i].Name)
	}

	r.planned = s
	all := s.deliveries()
	return all, s.draft.err
}

// Address returns the address that a member has in the site's address book.
func (r *Restoration) Address(name string) string {
	id, _ := canonicalName(name) // the record was checked
	return r.planned.record.find(id).clusterAddr()
}

// Begin carries out the last plan. From then until End, Prepare refuses the site.
func (r *Restoration) Begin(cluster string) error {
	r.planned.draft.write(restoringFile, []byte(cluster+"\n"), publicMode)
	return r.planned.draft.commit()
}

// End says that all members have the backup's data and their files.
func (r *Restoration) End() error { return os.Remove(filepath.Join(r.cfg.Dir, restoringFile)) }

func checkNotRestoring(dir string) error {
	marker := filepath.Join(dir, restoringFile)
	if !files.Exists(marker) {
		return nil
	}
	return hint.With(fmt.Errorf("%s: a restore has not finished, so the members may have different data or none", dir),
		"run foxmq restore again; to go on without the backup, remove %s", marker)
}

// dropInvitations sets aside the tokens that a restore makes useless, so that --follower makes others.
func (s *site) dropInvitations() {
	for _, h := range s.record.Hosts {
		if slices.Contains(s.renewal.Uninvited, h.Name) {
			s.draft.move(h.file(joinFile), path.Join(removedDir, h.Name, joinFile))
		}
	}
}

// foundAgain drafts a new cluster of the site's members. Their earlier keys stay in deliveredDir, and
// each new one has a file name of its own, since the hosts may still have the earlier ones too.
func (s *site) foundAgain() error {
	members := s.record.members()
	for _, h := range members {
		s.deliver(h)
		h.MovedFrom = ""
	}
	return s.found(&selection{hosts: members}, func(_ int, fingerprint string) string { return KeyFile(fingerprint) })
}
