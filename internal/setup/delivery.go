package setup

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// Deliveries is what a site has for its hosts.
type Deliveries struct {
	Report
	Authority *x509.Certificate
	Hosts     []*Delivery // without those that are shut out

	config Config
}

// Delivery is what a site has for one host. Names are relative to its configuration directory.
type Delivery struct {
	Name     string
	Member   bool
	Existing bool                 // the site has only some of its files
	Files    map[string][]byte    // without address book and key
	Unsent   []string             // the files that the site has, but that cannot be read
	Dropped  []string             // the files that the site has had until this run
	Earlier  map[string][]string  // the versions that the site has had under each name, oldest first
	Since    map[string]time.Time // when the files were written that this run leaves alone
	Keys     Keys
}

// Keys is what makes a host a certain member.
type Keys struct {
	Fingerprint string // of its key; "" if that is not known
	Book        []byte // nil if the site has none
	KeyFile     string // "" if the site has no private key
	Key         []byte

	// FoundingBook takes the place of Book if the cluster was never founded. It is nil if the site shows
	// that the cluster exists.
	FoundingBook []byte

	Delivered bool // the host has run with them
	Joining   bool // they are for a change of members
	Replace   bool // the host has had another key before

	Used bool // deploy sets this once it knows that the host has run with them
}

// IsCalled reports whether a name is one of the spellings of the host's name.
func (d *Delivery) IsCalled(name string) bool {
	typed, err := parseHost(name, roleMember)
	own, _ := canonicalName(d.Name) // the record was checked
	return err == nil && typed.id == own
}

// Prepare updates a site as a run without a request does, and returns the hosts' files. With dryRun it
// writes nothing, and returns the files as they would be.
func Prepare(ctx context.Context, cfg Config, dryRun bool) (*Deliveries, error) {
	interrupted := files.Exists(filepath.Join(cfg.Dir, journalFile))
	switch {
	case !interrupted && !files.Exists(filepath.Join(cfg.Dir, recordFile)):
		return nil, hint.With(fmt.Errorf("%s is no site: it has no %s", cfg.Dir, recordFile),
			"name the directory that foxmq setup has written")
	case interrupted && dryRun:
		return nil, hint.With(fmt.Errorf("%s: a run was interrupted", cfg.Dir), "foxmq setup completes it")
	case !dryRun:
		unlock, err := lock(filepath.Join(cfg.Dir, lockFile))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", cfg.Dir, err)
		}
		defer unlock()
		cfg.isLocked = true
		if _, err := resume(cfg.Dir); err != nil {
			return nil, err
		}
	}

	if err := checkNotRestoring(cfg.Dir); err != nil {
		return nil, err
	}

	s, err := plan(ctx, cfg, &Request{}, false)
	if err != nil {
		return nil, err
	}
	all := s.deliveries()
	if dryRun {
		return all, cmp.Or(s.draft.err, s.checkPortsAreKnown())
	}
	return all, cmp.Or(s.draft.commit(), s.checkPortsAreKnown())
}

// SetKeysAside notes in the site which members have run with their keys by now. Otherwise the next
// deploy would give these to a wiped host unasked.
func (all *Deliveries) SetKeysAside(ctx context.Context, cfg Config) error {
	anyNew := false
	for _, d := range all.Hosts {
		anyNew = anyNew || d.Member && !d.Keys.Delivered
		if d.Keys.Used {
			cfg.usedKeys = append(cfg.usedKeys, d.Keys.Fingerprint)
		}
	}
	if !anyNew {
		return nil
	}

	_, err := Prepare(ctx, cfg, false)
	return err
}

// isLeftToDeploy finds the advice on what deploy does or finds out itself.
var isLeftToDeploy = regexp.MustCompile(
	" does not answer|restart the members first| does not run with its new key yet|" + unlessDelivered)

func (s *site) deliveries() *Deliveries {
	all := &Deliveries{Authority: s.authority.Certificate, config: s.Config}
	foundingBooks := s.foundingBooks()
	byName := map[string]*Delivery{}
	for _, h := range s.record.Hosts {
		if s.isShutOut(h) {
			continue // setup has warned of it
		}

		contents, unreadable := s.contentsOf(h)
		d := &Delivery{Name: h.Name, Member: h.isMember(), Existing: h.Existing, Earlier: map[string][]string{}}
		d.Dropped = h.dropped
		d.Unsent = slices.Sorted(maps.Keys(unreadable))
		for _, name := range d.Unsent {
			s.warnf("%v; it is not sent", unreadable[name])
		}
		if d.Member {
			d.Keys = s.keysOf(h, contents)
			d.Keys.FoundingBook = foundingBooks[h]
		}
		maps.DeleteFunc(contents, func(name string, _ []byte) bool { return IsNodesOwn(name) })
		d.Files = contents
		d.Since = s.unchangedSince(d)

		all.Hosts = append(all.Hosts, d)
		byName[h.Name] = d
	}

	for name, digests := range s.readEarlier() {
		if d := byName[hostOfPath(name)]; d != nil {
			d.Earlier[strings.TrimPrefix(name, path.Join(HostsDir, d.Name)+"/")] = digests
		}
	}

	s.report.Notes = slices.DeleteFunc(s.report.Notes, isLeftToDeploy.MatchString)
	s.report.Warnings = slices.DeleteFunc(s.report.Warnings, isLeftToDeploy.MatchString)
	all.Report = s.report
	return all
}

// IsNodesOwn reports whether a file of a configuration directory is one that a node changes itself.
func IsNodesOwn(name string) bool {
	top, _, _ := strings.Cut(name, "/")
	return isKeyFile(top) || matchesAny(top, "data", "history_*.toml", config.AddressBookFile)
}

// contentsOf returns the files of a host's directory as they will be after this run.
func (s *site) contentsOf(h *host) (contents map[string][]byte, unreadable map[string]error) {
	unreadable = map[string]error{}
	contents = map[string][]byte{}
	for _, name := range slices.DeleteFunc(s.draft.list(h.dir()), isLeftover) {
		data, err := readRegular(s.path(h.file(name)))
		if err != nil {
			unreadable[name] = err // it may be a link that only works on the host
			continue
		}
		contents[name] = data
	}

	for _, c := range s.draft.Changes {
		switch name, own := strings.CutPrefix(c.Path, h.dir()+"/"); {
		case own && c.After == "":
			delete(contents, name)
		case own:
			contents[name] = s.draft.Contents[c.After]
		}
	}
	return contents, unreadable
}

// keysOf returns a member's book and key, from the contents of its directory or from where it was delivered.
func (s *site) keysOf(h *host, contents map[string][]byte) Keys {
	k := Keys{Fingerprint: h.Key, Book: contents[config.AddressBookFile]}
	dir := path.Join(deliveredDir, h.Name)
	earlier := s.draft.list(dir)
	if h.Stage != "" {
		k.KeyFile = h.KeyFile
		k.Key = contents[h.KeyFile]
		k.Joining = h.Stage == stageJoining
		k.Replace = k.Joining && len(earlier) > 0
		return k
	}

	k.Delivered = true
	if k.Book == nil {
		k.Book, _ = s.draft.read(path.Join(dir, config.AddressBookFile))
	}
	for _, name := range earlier {
		key, err := addressbook.LoadKey(s.path(path.Join(dir, name)))
		if err == nil && isKeyFile(name) && addressbook.Fingerprint(&key.PublicKey) == h.Key {
			k.KeyFile = name
			k.Key, _ = s.draft.read(path.Join(dir, name))
		}
	}
	return k
}
