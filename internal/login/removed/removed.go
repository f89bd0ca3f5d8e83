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
// Run reviews and submits the marks, and owns the goroutines that ask the members. Any goroutine may
// call the other methods. Lookups and Marked never wait.
package removed

import (
	"context"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/marks"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Config is what Open needs. It calls none of the functions.
type Config struct {
	DataDir string
	Log     *zap.Logger
	Changed func() // makes the broker apply new ceilings to connected clients

	Self     func() int // this node's number
	Level    func() uint64
	Members  func() []int
	Speakers func() []int // the members whose marks trust.toml accepts
	Order    func(context.Context, command.Command) ([]effect.Outcome, error)
}

// Users has a node's own marks, and a copy of those in the replicated state.
type Users struct {
	// Ask asks a member for a page. Set it before Run.
	Ask func(ctx context.Context, member int, r *Request) (Page, error)

	config Config

	changing sync.Mutex // held to replace or save own
	own      atomic.Pointer[ownMarks]
	saved    *ownMarks     // guarded by changing
	state    sync.Map      // the encoded marks.List of each name
	version  atomic.Uint64 // rises after each change that may alter a ceiling
	due      pace.Signal   // Run has to review the marks
	report   atomic.Pointer[Report]

	stopOrders atomic.Pointer[context.CancelFunc] // ends the latest review's wait for its orders
	stopAsking atomic.Pointer[context.CancelFunc] // makes keepAsking begin anew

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
	if _, err := os.Stat(path(c.DataDir) + partial); stored != nil && err != nil {
		u.inform()
	}
	context.AfterFunc(u.informed, u.Wake) // Run then notes that on disk
	u.report.Store(&Report{})
	u.follow(stored, files)
	u.Save()
	return u, nil
}

// Follow brings the marks up to date with new files. Call Save once these are in force.
func (u *Users) Follow(files users.Listing) {
	u.changing.Lock()
	defer u.changing.Unlock()

	last := u.own.Load()
	u.follow(last.byName, files)
	if stop := u.stopAsking.Load(); stop != nil && !files.ForgetsLike(last.files) {
		(*stop)()
	}

	// The next review must wait neither for a quorum nor for the marks of thousands of present users.
	if stop := u.stopOrders.Load(); stop != nil {
		(*stop)()
		u.Wake() // the stopped review may already have been the next one
	}
}

// learn merges marks of removed users into the own ones. A shared mark replaces its original.
func (u *Users) learn(learnt map[string]*mark) {
	u.changing.Lock()
	defer u.changing.Unlock()

	own := u.own.Load()
	all := maps.Clone(own.byName)
	for name, m := range learnt {
		if m.Shared && all[name] != nil && m.decidesLike(all[name]) {
			all[name] = m
		} else if !m.Shared && !own.files.Has(name) && m.Forgets >= own.files.Forgets(name) {
			all[name] = merge(all[name], m)
		}
	}
	u.follow(all, own.files)
}

// follow puts in force what becomes of some marks under a version of the files.
func (u *Users) follow(last map[string]*mark, files users.Listing) {
	own := &ownMarks{files: files, byName: map[string]*mark{}}
	for _, name := range sortedNames(last, files.Users()) {
		if m := next(last[name], name, files); m != nil {
			own.byName[name] = m
			if m.Removed {
				own.removed = append(own.removed, name)
			}
		}
	}
	u.own.Store(own)
	u.version.Add(1)
	u.Wake()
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
