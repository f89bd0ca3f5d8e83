package users

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// A certificate, a trusted network or a source can admit the name of a user who was removed from
// users.toml. The user's rules and limits then remain as a ceiling. Since the files can be edited
// while the node is stopped, it keeps a copy of what restricts each user.

// RosterFile is the file in the data directory that has the Roster.
const RosterFile = "user-rules.json"

// maxRemoved limits the removed users of a Roster.
const maxRemoved = 1 << 20

// Roster has the present and removed users of users.toml whom rules or limits restrict. It outlasts
// a Store and its data directory. The zero value is empty.
type Roster struct {
	users     atomic.Pointer[rosterUsers]
	complete  chan struct{} // made by Read; open while Store.CompleteRoster has work to do
	storedGap atomic.Int32  // a rosterGap
}

// rosterUsers is immutable.
type rosterUsers struct {
	byName  map[string]*restriction // by normalized name
	removed []string                // sorted
}

// restriction is what last applied to a user of users.toml.
type restriction struct {
	Limits
	Entry   *Rules `json:"entry,omitzero"` // nil: permissions.toml had no entry of its own
	Removed bool   `json:"removed,omitzero"`
	Forgets int    `json:"forgets,omitzero"` // how many [[forget]] tables named it before its removal

	// Missed is a second entry, if nodes differ because the files changed while some were stopped.
	// Nothing tells which of the two is newer, so both apply.
	Missed *Rules `json:"missed,omitzero"`

	disputed bool // the members' claims differed, so a liar may have shaped it
}

// addEntry makes an entry apply too, unless it is nil. If it is the third one, the restriction allows
// nothing, since dropping any of them could widen rights.
func (r *restriction) addEntry(entry *Rules) {
	switch {
	case entry == nil || sameRules(entry, r.Entry):
	case r.Missed == nil:
		r.Missed = entry
	case !sameRules(entry, r.Missed) && !sameRules(r.Missed, &Rules{}):
		r.Missed = &Rules{}
	}
}

func sameRules(a, b *Rules) bool {
	first, _ := json.Marshal(a) // rules cannot fail
	second, _ := json.Marshal(b)
	return bytes.Equal(first, second)
}

func (r *Roster) all() map[string]*restriction {
	if all := r.users.Load(); all != nil {
		return all.byName
	}
	return nil
}

func (r *Roster) set(byName map[string]*restriction) {
	all := &rosterUsers{byName: byName}
	for name, one := range byName {
		if one != nil && one.Removed {
			all.removed = append(all.removed, name)
		}
	}

	slices.Sort(all.removed)
	r.users.Store(all)
}

// Read fills the roster from its file, if there is one. It does nothing after its first success.
func (r *Roster) Read(path string) error {
	if r.users.Load() != nil {
		return nil
	}

	var stored map[string]*restriction
	data, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(data, &stored)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return hint.With(fmt.Errorf("read the rules of removed users in %s: %w", path, err),
			"delete the file; the node then fetches the rules from the other members, or alone forgets them")
	}

	complete := err == nil && !files.Exists(path+partialSuffix)
	r.complete = make(chan struct{})
	if complete {
		close(r.complete)
	}
	r.set(stored)
	r.setGap(r.readGap(path, complete))
	return nil
}

// HasRemoved reports whether the roster has a removed user. Read must have succeeded.
func (r *Roster) HasRemoved() bool { return len(r.users.Load().removed) > 0 }

// CopyRoster gives a new data directory the roster of an old one, if that has any.
func CopyRoster(from, to string) error {
	data, err := os.ReadFile(filepath.Join(from, RosterFile))
	if err != nil {
		return files.UnlessMissing(err)
	}
	return files.Write(files.File{Path: filepath.Join(to, RosterFile), Data: data, Mode: 0o600})
}

// RestoreRoster adds the users of a backup's roster to that of a data directory. What the directory
// knows of a user comes first, since it is newer.
func RestoreRoster(dataDir string, saved []byte) error {
	path := filepath.Join(dataDir, RosterFile)
	if err := setMark(path+wipedSuffix, false); err != nil || len(saved) == 0 {
		return err
	}

	merged := map[string]*restriction{}
	if err := json.Unmarshal(saved, &merged); err != nil || merged == nil {
		return errors.New("the backup's rules of removed users are damaged")
	}

	var own Roster
	if err := own.Read(path); err != nil {
		return err
	}
	maps.Copy(merged, own.all())

	// The other members may know users that are newer than the backup.
	return writeRoster(path, merged, pace.Closed(own.complete))
}

// KeepRoster makes the store keep the ceilings of removed users, in a roster and in a file. Call it
// before any other method.
func (s *Store) KeepRoster(r *Roster, path string) error {
	if err := r.Read(path); err != nil {
		return err
	}

	s.roster = r
	s.rosterFile = path
	s.use(s.accounts.Load(), s.permissions.Load())
	s.saveRoster()
	s.logRemoved()
	return nil
}

// use puts contents of the files in force. The roster comes first, so that no name is without rules.
func (s *Store) use(a *accounts, p *permissions) {
	s.changing.Lock()
	defer s.changing.Unlock()

	s.roster.set(nextRoster(s.roster.all(), a, p))
	s.accounts.Store(a)
	s.permissions.Store(p)
}

// nextRoster returns what becomes of the known users under new contents of the files.
func nextRoster(known map[string]*restriction, a *accounts, p *permissions) map[string]*restriction {
	next := map[string]*restriction{}
	for _, name := range a.names {
		if a.limits[name] != (Limits{}) || !p.others.unconfigured {
			next[name] = &restriction{Limits: a.limits[name], Entry: p.users[name], Forgets: a.forgets[name]}
		}
	}

	for name, last := range known {
		if last == nil || a.hashes[name] != nil || a.forgets[name] > last.Forgets {
			continue
		}
		entry := cmp.Or(p.users[name], last.Entry)
		next[name] = &restriction{Limits: last.Limits, Entry: entry, Removed: true, Forgets: a.forgets[name]}
		if p.users[name] == nil {
			next[name].Missed = last.Missed
		}
	}
	return next
}

// checkRoom refuses new users while the roster is full. Dropping a ceiling instead would widen rights.
func (s *Store) checkRoom(a *accounts) error {
	known := s.roster.all()
	isNew := func(name string) bool { return known[name] == nil }
	if len(known) > maxRemoved+len(a.names) && slices.ContainsFunc(a.names, isNew) {
		return fmt.Errorf("%s: the rules of over %d removed users are kept; run foxmq user forget before you add users",
			s.config.UsersFile, maxRemoved)
	}
	return nil
}

// saveRoster writes the roster to its file, if that differs.
func (s *Store) saveRoster() {
	s.changing.Lock()
	defer s.changing.Unlock()

	if s.rosterFile == "" {
		return
	}

	fetched := pace.Closed(s.roster.complete) // first, since the fetch sets the gap before it ends
	gap := s.roster.gap()
	err := writeRoster(s.rosterFile, s.roster.all(), fetched && gap != gapPresent)
	if err == nil {
		err = writeGap(s.rosterFile, gap)
	}

	failedBefore := s.unsaved.Swap(err != nil)
	if err != nil && !failedBefore {
		s.log.Error("rules of users cannot be saved; a removed user may gain rights at the next start",
			zap.Error(err), zap.String("hint", "free some disk space before you stop the node; it keeps trying"))
	}
}

// saveRosterAgain repeats a save that has failed.
func (s *Store) saveRosterAgain() {
	if s.unsaved.Load() {
		s.saveRoster()
	}
}

// writeRoster writes a RosterFile, if that differs. Unless it is complete, the next start asks the members.
func writeRoster(path string, all map[string]*restriction, complete bool) error {
	old, _ := os.ReadFile(path) // a file that cannot be read is replaced
	if len(all) == 0 && len(old) == 0 {
		return nil
	}

	partial := path + partialSuffix
	data, err := json.Marshal(all)
	if err == nil && !complete {
		err = setMark(partial, true)
	}
	if err == nil && !bytes.Equal(data, old) {
		err = files.Write(files.File{Path: path, Data: data, Mode: 0o600})
	}
	if err == nil && complete {
		err = setMark(partial, false)
	}
	return err
}

// setMark creates or removes an empty file.
func setMark(path string, present bool) error {
	if present {
		return files.Write(files.File{Path: path, Mode: 0o600})
	}
	return files.UnlessMissing(os.Remove(path))
}

func (s *Store) logRemoved() {
	names := s.roster.users.Load().removed
	if len(names) > 0 {
		s.log.Info("rules of removed users still limit logins under their names",
			zap.String("file", s.config.UsersFile), zap.Int("count", len(names)),
			zap.Strings("users", names[:min(len(names), maxNamed)]),
			zap.String("hint", "foxmq user forget NAME drops them"))
	}
}

// removed returns what is kept of a removed user, or nil.
func (s *Store) removed(normalized string) *restriction {
	if r := s.roster.all()[normalized]; r != nil && r.Removed {
		return r
	}
	return nil
}

// RemovedLimits returns the limits of a removed user, or zero.
func (s *Store) RemovedLimits(user string) Limits {
	return cmp.Or(s.removed(Normal(user)), &restriction{}).Limits
}

// Ceiling returns the rules that limit a login now, or nil.
type Ceiling func() *Rules

// Cap returns what both the rights and the ceiling allow.
func (c Ceiling) Cap(rights Rights) Rights {
	return Capped(func() (Rights, *Rules) { return rights, c() })
}

// Ceilings returns the ceilings of each name that is, was or may have been in users.toml.
func (s *Store) Ceilings(names ...string) (all []Ceiling) {
	overdue := s.roster.gap() != noGap // first, since the fetch adds its users before it ends the gap

	for _, spelled := range slices.Compact(names) {
		name := Normal(spelled)
		if overdue || s.Knows(name) || s.roster.all()[name] != nil {
			all = append(all, func() *Rules { return s.ceiling(name) })
		}
		if overdue || s.missed(name) != nil {
			all = append(all, func() *Rules { return s.missed(name) })
		}
	}
	return all
}

// ceiling also has rules for a present user, so that adding a user again frees no open login.
func (s *Store) ceiling(normalized string) *Rules {
	r := s.roster.all()[normalized]
	if r == nil {
		return nil
	}
	return cmp.Or(r.Entry, s.permissions.Load().others)
}

// missed returns a removed user's second ceiling, or nil; see restriction.Missed.
func (s *Store) missed(normalized string) *Rules {
	if r := s.removed(normalized); r != nil {
		return r.Missed
	}
	return nil
}

// ExplainCeiling corrects the answer to a question, if the rules of a removed user deny the action.
func (s *Store) ExplainCeiling(q *Question, may bool, why string) (bool, string) {
	name := Normal(q.User)
	denies := func(ceiling *Rules) bool { return ceiling != nil && !q.predict(ceiling).May }
	if may && (denies(s.ceiling(name)) || denies(s.missed(name))) {
		return false, "the rules of the user that was removed from users.toml do not allow it; see `foxmq user forget`"
	}
	return may, why
}
