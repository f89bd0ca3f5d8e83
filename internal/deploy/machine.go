package deploy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/setup"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// The names that setup gives to a host's own secrets.
const (
	tlsFile   = "tls.pem"
	tokenFile = "admin-token"
	joinFile  = "join-token"
)

// unreadable stands for the digest or fingerprint of a file that is a link, or cannot be read.
const unreadable = "unreadable"

// keptWhenGone are the files whose content a running node keeps in force after their removal.
var keptWhenGone = []string{config.UsersFile, config.PermissionsFile, config.TokensFile}

// Machine is a host, as the program that runs on it sees it.
type Machine struct {
	Dir     string // the service's configuration directory
	Scratch string // a directory in memory that only root may change, for the files to check
	Service Service
	Data    Data
	Network Network // nil: it takes no part in probes

	// Installer is nil unless the host's side serves an upgrade. Whoever may only deploy must not
	// install programs, since root runs these.
	Installer Installer
}

// Service runs a host's node.
type Service interface {
	// Open comes first. It returns the service's user.
	Open(ctx context.Context) (Owner, error)

	// Check runs foxmq check as the service would read the directory, and returns the warnings.
	Check(ctx context.Context, dir string) ([]string, error)

	// Restart also starts a stopped node. It returns when the node listens.
	Restart(ctx context.Context) error
	Reload(ctx context.Context) error

	// Stop returns when the node has ended.
	Stop(ctx context.Context) error

	// Node asks the node, which may demand its admin token.
	Node(ctx context.Context, token string) Node

	// Spare asks the node whether the cluster can do without it.
	Spare(ctx context.Context, token string) (inspect.Spare, error)
}

// Node is the state of a host's node.
type Node struct {
	Running bool
	Silent  bool // it has no admin listener, so nothing below is known
	Ready   bool
	Reason  string // why it is not ready, or does not run

	Orders  bool  // it reaches a quorum
	Votes   bool  // it does its part in that quorum
	Number  int   // valid if there are Members
	Members []int // the present list
	Peers   []int // the members that it sees taking part

	Unread  map[string]string // the files that are not in force, with the cause
	Unasked string            // why Unread and Awaits are not known
	Awaits  []string          // the settings and removed files that await a restart

	Histories []string // the files that show with which keys it has run; also of a node that is stopped or silent
}

// usesItsFiles reports whether the node is known to work with the files that are on its disk.
func (n *Node) usesItsFiles() bool {
	return n.Ready && n.Unasked == "" && len(n.Unread) == 0 && len(n.Awaits) == 0
}

// session is the host's side of one run.
type session struct {
	*Machine
	dir    directory
	lock   *os.File
	record record
	change *change  // set once it has passed the check
	backup *os.File // as far as a restore has sent it

	upgrade upgradeState
}

func (s *session) close() {
	s.stopListening()
	s.endUpgrade()
	if s.backup != nil {
		_ = s.backup.Close()
	}
	if s.lock != nil {
		_ = s.lock.Close()
	}
	if s.dir.Root != nil {
		_ = s.dir.Close()
	}
}

// stopListening frees the cluster port for the node.
func (s *session) stopListening() {
	if s.Network != nil {
		s.Network.Close()
	}
}

func (s *session) answer(ctx context.Context, req request) (r reply) {
	ctx, cancel := context.WithTimeout(ctx, req.timeout())
	defer cancel()

	if req.Op != opProbe {
		s.stopListening()
	}
	if err := s.handle(ctx, req, &r); err != nil {
		r.Error = err.Error()
		r.Hint = hint.Of(err)
	}
	return r
}

func (s *session) handle(ctx context.Context, req request, r *reply) (err error) {
	switch {
	case req.Op == opLook && s.dir.Root == nil:
		if s.dir.owner, err = s.Service.Open(ctx); err != nil {
			r.NoService = true
			return err
		}
		if err := s.open(ctx, req.Site); err != nil {
			return err
		}
		r.Node = s.node(ctx)
		if r.Node.usesItsFiles() {
			s.record.settle()
		}
		r.Files, err = s.look(req.Names)
		return err
	case s.lock == nil:
	case req.Op == opNode:
		r.Node = s.node(ctx)
		return nil
	case req.Op == opSpare:
		answer, err := s.Service.Spare(ctx, s.token())
		r.Obstacles = answer.Obstacles
		return err
	case req.Op == opOutline && len(req.Names) == 1:
		r.Outline, err = s.outline(req.Names[0])
		return err
	case req.Op == opUpgrade && req.Upgrade != nil && s.Installer != nil:
		return s.handleUpgrade(ctx, req.Upgrade, &r.Upgrade)
	case req.Op == opRestore && req.Restore != nil && s.Data != nil:
		return s.handleRestore(ctx, req.Restore, &r.Restore)
	case req.Op == opPropose && req.Change != nil:
		return s.propose(ctx, req.Change, r)
	case req.Op == opProbe && s.Network != nil:
		r.Targets, err = s.Network.Probe(ctx, req.Targets)
		return err
	case s.change == nil:
	case req.Op == opListen && s.Network != nil:
		return s.Network.Listen(ctx, s.newSettings())
	case req.Op == opReload, req.Op == opRestart:
		return s.apply(ctx, req.Op == opRestart)
	case req.Op == opFinish:
		return s.finish()
	case req.Op == opUndo:
		return s.undo(ctx, r)
	}
	return fmt.Errorf("unexpected request %.40q", req.Op)
}

// open locks the directory itself, so that a dry run creates nothing in it.
func (s *session) open(ctx context.Context, site string) (err error) {
	if s.dir.Root, err = os.OpenRoot(s.Dir); err != nil {
		return hint.With(err, "create that directory, or install the package again")
	}
	f, err := s.dir.Open(".")
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	for !tryLock(f) {
		if !pace.Sleep(ctx, time.Second/4) {
			_ = f.Close()
			return hint.With(errors.New("another foxmq deploy, upgrade or restore is at work there"),
				"wait for it to end, and try again")
		}
	}
	if err := s.readRecord(site); err != nil {
		_ = f.Close() // without the lock, further requests are refused
		return err
	}
	s.lock = f
	return nil
}

// token returns the node's admin token, or "". Without it, the node says less.
func (s *session) token() string {
	data, _ := s.dir.read(tokenFile)
	text, _ := files.Text(tokenFile, data)
	return strings.TrimSpace(string(text))
}

func (s *session) node(ctx context.Context) Node {
	n := s.Service.Node(ctx, s.token())
	n.Histories, _ = fs.Glob(s.dir.FS(), setup.HistoryFile("*")) // the pattern is valid
	return n
}

func (s *session) look(names []string) (*hostFiles, error) {
	found := &hostFiles{Digests: map[string]string{}, Written: map[string]time.Time{}, Delivered: s.record.Delivered}
	if p := s.record.Pending; p != nil {
		found.Unfinished = true
		found.RestartOwed = p.RestartOwed
		found.Restarted = p.Restarted
	}

	for _, name := range slices.AppendSeq(names, maps.Keys(s.record.Delivered)) {
		digest, err := s.dir.digest(name)
		if err != nil && !setup.IsNodesOwn(name) {
			return nil, err
		}
		if err != nil {
			digest = unreadable // the operator may keep a key elsewhere, and link to it
		}
		if digest != "" {
			found.Digests[name] = digest
		}
		if info, err := s.dir.Lstat(name); err == nil {
			found.Written[name] = info.ModTime().UTC()
		}
	}

	// The check reports mistakes in these files.
	keys, _ := fs.Glob(s.dir.FS(), "key_*.pem")
	found.HasKey = len(keys) > 0
	found.HasData = s.Data != nil && hasData(s.Data.DataDir())
	text, _ := s.dir.read(config.AddressBookFile)
	if book, err := addressbook.Parse(config.AddressBookFile, text); err == nil {
		for _, m := range book.Members {
			found.BookKeys = append(found.BookKeys, addressbook.Fingerprint(m.Key))
		}
	}
	text, _ = s.dir.read(tlsFile)
	found.Certificate = firstCertificate(text)
	return found, nil
}

func firstCertificate(text []byte) []byte {
	for _, block := range files.ParseBlocks(tlsFile, text) {
		if block.Type == "CERTIFICATE" {
			return block.Bytes
		}
	}
	return nil
}

// outline returns nil for a file whose outline might not fit into a reply.
func (s *session) outline(name string) (outline, error) {
	text, err := s.dir.read(name)
	if err != nil || len(text) > maxReply/8 {
		return nil, err
	}
	return outlineOf(name, text), nil
}

// contents returns the new content of each file other than the keys, and nil for those to remove.
func (c *change) contents() map[string][]byte {
	all := map[string][]byte{}
	for name, data := range c.Write {
		all[name] = append([]byte{}, data...)
	}
	for _, name := range c.Remove {
		all[name] = nil
	}
	return all
}

func (s *session) propose(ctx context.Context, c *change, r *reply) (err error) {
	for name := range c.contents() {
		if !mayDeliver(name) {
			return fmt.Errorf("deploy does not change %q", name)
		}
	}

	if !c.hasPast() {
		c.addPast(s.record.Delivered, nil)
	}

	if text, changes := c.contents()[config.SettingsFile]; changes {
		before, _ := s.dir.read(config.SettingsFile) // look has read it
		r.Settings = changedSettings(before, text)
	}
	if !c.Idle {
		r.Warnings, err = s.check(ctx, c)
	}
	if err == nil {
		s.change = c
	}
	return err
}

// newSettings returns the settings that the host has after the change.
func (s *session) newSettings() []byte {
	text, changes := s.change.contents()[config.SettingsFile]
	if !changes {
		text, _ = s.dir.read(config.SettingsFile) // look has read it
	}
	return text
}

func mayDeliver(name string) bool {
	isDeploys := name == recordFile || isPast(name) || filepath.Base(name) == temporaryFile
	return fs.ValidPath(name) && !setup.IsNodesOwn(name) && !isDeploys
}

// apply may be repeated, for a restart that only a reload has shown to be needed.
func (s *session) apply(ctx context.Context, restart bool) error {
	if err := s.begin(restart); err != nil {
		return err
	}
	if err := s.writeAll(s.change.Keys); err != nil {
		return err
	}
	if err := s.writeAll(s.change.contents()); err != nil {
		return err
	}
	if !restart {
		return s.Service.Reload(ctx)
	}

	if err := s.Service.Restart(ctx); err != nil {
		return err
	}
	s.record.Pending.RestartOwed = false
	s.record.Pending.Restarted = true
	return s.writeRecord()
}

// begin records the change, and the way back. After an interruption, that still leads to the files
// with which the node last worked.
func (s *session) begin(restart bool) error {
	p := s.record.Pending
	if p == nil {
		settings, _ := s.dir.digest(config.SettingsFile)
		p = &pending{First: settings == "", Earlier: map[string][]byte{}, Delivered: maps.Clone(s.record.Delivered)}
	}

	for name := range s.change.contents() {
		data, err := s.dir.read(name)
		if err != nil {
			return err
		}
		if now := setup.Digest(data); data != nil && now != s.change.Before[name] && now != s.change.Wanted[name] {
			return fmt.Errorf("%s was edited a moment ago", filepath.Join(s.Dir, name))
		}
		if _, saved := p.Earlier[name]; !saved {
			p.Earlier[name] = data
		}
	}

	for name, digest := range s.change.Wanted {
		if known := s.record.Delivered[name]; !slices.Contains(known, digest) {
			s.record.Delivered[name] = append(slices.Clip(known), digest)
		}
	}
	p.RestartOwed = p.RestartOwed || restart

	before := s.record.Pending
	s.record.Pending = p
	err := s.writeRecord()
	if err != nil {
		s.record.Pending = before // no file was changed, so this adds nothing to undo
	}
	return err
}

// writeAll writes the files that name others after those, and removes files last. A node may read
// them at any moment.
func (s *session) writeAll(contents map[string][]byte) error {
	turn := func(name string) int {
		switch {
		case contents[name] == nil:
			return 2
		case name == config.SettingsFile, name == config.AddressBookFile:
			return 1
		}
		return 0
	}

	names := slices.Sorted(maps.Keys(contents))
	slices.SortStableFunc(names, func(a, b string) int { return turn(a) - turn(b) })
	for _, name := range names {
		if err := s.dir.write(name, contents[name]); err != nil {
			return err
		}
	}
	return nil
}

func (s *session) finish() error {
	s.record = record{Site: s.record.Site, Delivered: map[string][]string{}}
	for name, digest := range s.change.Wanted {
		s.record.Delivered[name] = []string{digest}
	}
	return s.writeRecord()
}

// undo leaves the change pending if there is nothing to go back to. It answers a reload with a reload,
// since nobody has asked whether the quorum allows a restart.
func (s *session) undo(ctx context.Context, r *reply) error {
	p := s.record.Pending
	if p == nil || p.First || len(p.Earlier) == 0 {
		return nil
	}

	p.RestartOwed = p.RestartOwed || p.Restarted
	changed := maps.Clone(p.Earlier)
	for _, name := range slices.Sorted(maps.Keys(p.Earlier)) {
		now, _ := s.dir.read(name) // writing it reports any trouble
		if now != nil && p.Earlier[name] != nil && bytes.Equal(now, p.Earlier[name]) {
			delete(changed, name) // the disk may have no room to write it again
		}
		r.PutBack = append(r.PutBack, name)
		r.Revived = append(r.Revived, revived(name, p.Earlier[name], now)...)
	}
	_ = s.writeRecord() // a full disk must not stand in the way back
	if err := s.writeAll(changed); err != nil {
		return err
	}

	activate := s.Service.Reload
	if p.RestartOwed {
		activate = s.Service.Restart
	}
	if err := activate(ctx); err != nil {
		return err
	}
	s.record = record{Site: s.record.Site, Delivered: p.Delivered}
	return s.writeRecord()
}
