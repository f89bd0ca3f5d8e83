// Package setup keeps a site: the directory on an operator's computer that has a cluster's certificate
// authority, and a configuration directory for each host. docs/reference/setup.md describes its files.
//
// A run first plans all changes in memory, so an error in its input changes nothing. It then writes
// them through a journal, so the next run completes one that was interrupted.
package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// The names in a site. Paths within a site have forward slashes on all systems.
const (
	CAFile   = "ca.crt"
	EnvFile  = "env"
	HostsDir = "hosts"

	authorityFile = "authority.pem"
	recordFile    = "setup.toml"
	journalFile   = ".journal"
	lockFile      = ".lock"
	scratchDir    = ".check"
	commonDir     = "common"
	tokensDir     = "tokens"
	deliveredDir  = "delivered"
	removedDir    = "removed"
	publicKeysDir = "public-keys"
)

// The files that each host has of its own.
const (
	tlsFile   = "tls.pem"
	tokenFile = "admin-token"
	joinFile  = "join-token"
)

// Config has the surroundings of a run.
type Config struct {
	Dir      string
	Now      time.Time
	Timeout  time.Duration         // how long the cluster may take for an invitation
	Settings func() *pflag.FlagSet // returns a node's settings, with their defaults
	Check    Check
	Connect  Connect

	isLocked bool     // Run has the lock of the site
	usedKeys []string // the fingerprints of the keys with which deploy knows their hosts to have run
	founds   bool     // deploy knows that the cluster was never founded
	renewal  Renewal
}

// Report says what a run has done, and what is left to the operator.
type Report struct {
	Created  bool      // the site is new
	Changed  []string  // the hosts whose directories must be copied
	Expires  time.Time // when the first certificate expires; zero if setup has issued none
	Notes    []string
	Warnings []string
	Steps    []Step // what to do before copying

	Comparison
}

// Step is an instruction, followed by commands or settings.
type Step struct {
	Text  string
	Lines []string
}

// site is the state of one run.
type site struct {
	Config
	draft     *draft
	record    record
	authority *tlsutil.Authority
	secrets   map[string]string // for each token and TLS key, the file that has it
	trust     *trustText        // nil without a common trust.toml
	surveyed  *cluster
	report    Report

	lastWritten map[string]string // record.Written before this run
}

var errLocked = errors.New("another foxmq setup is running")

// Run creates or updates a site.
func Run(ctx context.Context, cfg Config, request *Request) (*Report, error) {
	if fresh, err := isFresh(cfg.Dir); err != nil {
		return nil, err
	} else if fresh {
		// Try the request first, so that a mistake leaves neither a directory nor a lock behind.
		if _, err := plan(ctx, cfg, request, true); err != nil {
			return nil, err
		}
	}

	if err := os.MkdirAll(cfg.Dir, dirMode); err != nil {
		return nil, err
	}
	unlock, err := lock(filepath.Join(cfg.Dir, lockFile))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", cfg.Dir, err)
	}
	defer unlock()
	cfg.isLocked = true

	resumed, err := resume(cfg.Dir)
	if err != nil {
		return nil, err
	}
	fresh, err := isFresh(cfg.Dir)
	if err != nil {
		return nil, err
	}
	s, err := plan(ctx, cfg, request, fresh)
	if err != nil {
		return nil, err
	}

	if len(resumed) > 0 {
		s.notef("completed an interrupted run")
	}

	// With --existing, no file is written there, but the operator's trust.toml needs the directory.
	if err := os.MkdirAll(s.path(commonDir), dirMode); err != nil {
		return nil, err
	}
	if err := s.draft.commit(); err != nil {
		return nil, err
	}

	s.compare(ctx)
	s.listChanged(slices.Concat(resumed, s.draft.Changes))
	return &s.report, nil
}

// isFresh reports whether a directory is yet to become a site. It fails if the directory has other
// content than an authority to begin with, since that may be somebody's keys.
func isFresh(dir string) (bool, error) {
	entries, err := os.ReadDir(dir)
	if files.UnlessMissing(err) != nil {
		return false, err
	}

	foreign := ""
	for _, e := range entries {
		switch name := e.Name(); name {
		case recordFile, journalFile:
			return false, nil
		case CAFile:
			if !files.Exists(filepath.Join(dir, authorityFile)) {
				foreign = name
			}
		case authorityFile, commonDir, lockFile, scratchDir, ".git", identity.GitIgnoreFile, ".DS_Store", "lost+found":
		default:
			if !isTemporary(name, journalFile) {
				foreign = name
			}
		}
	}
	if foreign != "" {
		return false, hint.With(fmt.Errorf("%s is not empty: it has %q, but no %s", dir, foreign, recordFile),
			"name a new directory; if this was a site, restore %s from a backup", recordFile)
	}
	return true, nil
}

// plan drafts all changes. It writes no file.
func plan(ctx context.Context, cfg Config, request *Request, fresh bool) (*site, error) {
	s := &site{Config: cfg, draft: newDraft(cfg.Dir), secrets: map[string]string{}}
	s.report.Created = fresh

	open := s.open
	if fresh {
		open = s.create
	}
	if err := open(request.Authority); err != nil {
		return nil, err
	}
	if err := s.readTrust(); err != nil {
		return nil, err
	}

	cluster := s.survey(ctx)
	s.warnOfLeftovers(ctx, cluster)
	named, err := s.enter(request)
	if err != nil {
		return nil, err
	}
	s.dropInvitations()
	s.explainRevocations(ctx, named.removed, cluster)
	s.decideRequireTrust(cluster)
	if err := s.renameInTrust(named.renamed); err != nil {
		return nil, err
	}
	if err := s.planHosts(); err != nil {
		return nil, err
	}
	if err := s.planAddresses(cluster); err != nil {
		return nil, err
	}
	if err := s.planMembers(named, cluster); err != nil {
		return nil, err
	}
	s.planFounding()
	s.explainFounding(named, cluster)
	if err := s.planNames(named, cluster); err != nil {
		return nil, err
	}
	s.warnOfSharedSecrets()
	s.explainRestore(request)
	s.explainSharedNames(named.removed)
	if err := errors.Join(s.planEnv(), s.listOwnFiles(), s.draft.err); err != nil {
		return nil, err
	}
	if err := s.checkHosts(ctx); err != nil {
		return nil, err
	}

	// Invitations come last, since they change the cluster.
	if err := s.planFollowers(ctx, named.followers, cluster); err != nil {
		return nil, err
	}
	s.spreadTrust()
	return s, errors.Join(s.planEarlier(named.renamed), s.planRecord())
}

// planHosts drafts the files that both members and followers have.
func (s *site) planHosts() error {
	common, err := s.readCommon()
	if err != nil {
		return err
	}

	var errs []error
	for _, h := range s.record.Hosts {
		errs = append(errs, s.planToken(h), s.planCertificate(h))
	}
	s.spread(common)
	s.explainRestarts()
	return errors.Join(errs...)
}

// listChanged reports the hosts that get new files. It leaves out those that are shut out: a thief
// must get neither new secrets nor a renewed certificate.
func (s *site) listChanged(changes []change) {
	changed := map[string]bool{}
	for _, c := range changes {
		if c.After != "" && c.After != c.Before {
			changed[hostOfPath(c.Path)] = true
		}
	}

	for _, h := range s.record.Hosts {
		if (changed[h.Name] || h.changed) && !s.isShutOut(h) {
			s.report.Changed = append(s.report.Changed, h.Name)
		}
	}
}

// path returns the path by which the operator and the system know a file of the site.
func (s *site) path(name string) string { return s.draft.path(name) }

func (s *site) notef(format string, args ...any) {
	s.report.Notes = append(s.report.Notes, fmt.Sprintf(format, args...))
}

func (s *site) warnf(format string, args ...any) {
	s.report.Warnings = append(s.report.Warnings, fmt.Sprintf(format, args...))
}

func (s *site) step(text string, lines ...string) {
	s.report.Steps = append(s.report.Steps, Step{text, lines})
}
