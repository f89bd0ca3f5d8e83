// Package removed remembers the users of users.toml, so that removing one gives nobody more rights. A
// certificate, a trusted network or a source can still admit the name. The user's last rules and limits
// then remain as a ceiling (docs/internals/decisions/0029-removed-users.md).
//
// A node keeps a mark for each user, from the moment at which the user appears in its files. Members
// also submit their marks to the replicated state. All marks of a removed user apply together, so
// nobody has to decide which is newest.
//
// # Concurrency
//
// All methods may be called from any goroutine. Those that logins and the applier call never wait for
// the disk or the network.
package removed

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/marks"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// maxRemoved limits the removed users among a node's own marks.
const maxRemoved = 1 << 20

// Config is what Open needs. It calls none of the functions.
type Config struct {
	DataDir string
	Saves   *files.Retrier
	Log     *zap.Logger

	Self    func() int // this node's number
	Members func() *membership.List
	MayMark func() bool // the machine level and trust.toml let this node submit marks
	Order   func(context.Context, command.Command) ([]effect.Outcome, error)
}

// Users has a node's own marks, and a copy of those in the replicated state.
type Users struct {
	config Config

	changing sync.Mutex // held to replace and save own
	own      atomic.Pointer[ownMarks]
	state    sync.Map      // the encoded marks.List of each name
	version  atomic.Uint64 // rises after each change that may alter a ceiling
	due      pace.Signal   // Run has to review the marks
	report   atomic.Pointer[Report]

	informed context.Context // inform ends it; see Await
	inform   func()
}

// ownMarks are a node's marks under a version of its files. They are immutable.
type ownMarks struct {
	files   users.Listing
	byName  map[string]*mark
	removed []string // sorted
}

// Open reads a node's marks, and brings them up to date with its files.
func Open(c Config, files users.Listing) (*Users, error) {
	stored, err := read(c.DataDir)
	if err != nil {
		return nil, err
	}

	u := &Users{config: c, due: pace.NewSignal()}
	u.informed, u.inform = context.WithCancel(context.Background())
	if stored != nil {
		u.inform()
	}
	u.report.Store(&Report{})
	u.follow(stored, files)
	return u, nil
}

// Follow brings the marks up to date with new files. It refuses new users while too many are removed,
// since dropping a mark instead would widen rights.
func (u *Users) Follow(files users.Listing) error {
	u.changing.Lock()
	defer u.changing.Unlock()

	own := u.own.Load()
	isNew := func(name string) bool { return !own.files.Has(name) && own.byName[name] == nil }
	if len(own.removed) > maxRemoved && slices.ContainsFunc(files.Users(), isNew) {
		return errors.New("over a million users were removed from users.toml; run foxmq user forget before you add any")
	}

	u.follow(own.byName, files)
	return nil
}

// amend lets a function edit a copy of the own marks, and puts that in force.
func (u *Users) amend(edit func(map[string]*mark, users.Listing)) {
	u.changing.Lock()
	defer u.changing.Unlock()

	own := u.own.Load()
	edited := maps.Clone(own.byName)
	edit(edited, own.files)
	u.follow(edited, own.files)
}

// follow puts in force what becomes of some marks under a version of the files, and saves it.
func (u *Users) follow(last map[string]*mark, files users.Listing) {
	own := &ownMarks{files: files, byName: map[string]*mark{}}
	for _, name := range sortedNames(last, files.Users()) {
		m := next(last[name], name, files)
		if m == nil {
			continue
		}

		own.byName[name] = m
		if m.Removed {
			own.removed = append(own.removed, name)
		}
	}
	u.own.Store(own)
	u.version.Add(1)
	u.Wake()

	err := u.config.Saves.Save(File, func() error { return write(u.config.DataDir, own.byName) })
	if err != nil {
		u.config.Log.Error("rules of users cannot be saved; a removed user may gain rights at the next start",
			zap.Error(err), zap.String("hint", "free some disk space before you stop the node; it keeps trying"))
	}
}

// sortedNames returns the names of some marks and some more names, each once.
func sortedNames(byName map[string]*mark, more []string) []string {
	names := slices.AppendSeq(slices.Clone(more), maps.Keys(byName))
	slices.Sort(names)
	return slices.Compact(names)
}

// Marked takes the marks on a name from the replicated state. It reports whether a ceiling may have changed.
func (u *Users) Marked(e *effect.KeyValue) bool {
	if len(e.Value) == 0 {
		u.state.Delete(e.Key)
	} else {
		u.state.Store(e.Key, e.Value)
	}
	u.Wake()

	if u.own.Load().files.Has(e.Key) {
		return false
	}
	u.version.Add(1)
	return true
}

// namesInState returns the names that have marks in the replicated state.
func (u *Users) namesInState() (names []string) {
	for name := range u.state.Range {
		names = append(names, name.(string))
	}
	return names
}

// inState returns the marks on a name that the replicated state has.
func (u *Users) inState(name string) marks.List {
	value, _ := u.state.Load(name)
	encoded, _ := value.([]byte)
	return marks.Decode(encoded)
}
