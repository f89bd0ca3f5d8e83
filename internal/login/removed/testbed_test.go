package removed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/marks"
	"github.com/foxmq/foxmq/internal/replica/parttest"
	"github.com/foxmq/foxmq/internal/users"
)

const (
	members  = 4
	follower = members // its index in testbed.nodes
)

// halls are the topics that '*' may publish on. An entry allows some of them.
const halls = "abcd"

// accounts is a version of users.toml.
type accounts struct {
	rates   map[string]int // the users, with their publish-rate
	forgets map[string]int
}

// entries is a version of permissions.toml: the halls of each name.
type entries map[string]string

var _, anyHash = users.NewSecret()

func (a accounts) text() (text string) {
	for name, rate := range a.rates {
		text += users.Record(name, anyHash) + fmt.Sprintf("publish-rate = %d\n", rate)
	}
	for name, count := range a.forgets {
		text += strings.Repeat(fmt.Sprintf("[[forget]]\nuser = %q\n", name), count)
	}
	return text
}

func (e entries) text() string {
	text := "default = 'deny'\n[[permissions.'*'.topic]]\nfilter = '+'\nallowed = ['publish']\n"
	for name, allowed := range e {
		for _, hall := range allowed {
			text += fmt.Sprintf("[[permissions.%s.topic]]\nfilter = '%c'\nallowed = ['publish']\n", name, hall)
		}
	}
	return text
}

// testbed is four members and a follower around the state machine's table of marks.
type testbed struct {
	*parttest.World
	t       *testing.T
	table   *marks.Table
	members []int
	nodes   []*node

	accounts accounts // the operator's latest files
	entries  entries

	stalled  bool         // there is no quorum
	oldLevel bool         // the machine level has no marks
	demoted  map[int]bool // the members that are no administrators
	bound    int64        // the memory bound, if it is not 0
	commands int
	listings map[string]users.Listing // by the files' text
}

type node struct {
	*Users   // nil while it is stopped
	number   int
	dir      string
	accounts accounts
	entries  entries
}

func newTestbed(t *testing.T) *testbed {
	s := &testbed{
		t:        t,
		members:  []int{0, 1, 2, 3},
		accounts: accounts{rates: map[string]int{}, forgets: map[string]int{}},
		entries:  entries{},
		listings: map[string]users.Listing{},
	}
	s.emptyState()

	for _, number := range []int{0, 1, 2, 3, 1000} {
		s.nodes = append(s.nodes, &node{number: number, dir: t.TempDir()})
	}
	s.start(s.nodes...)
	return s
}

func (s *testbed) emptyState() {
	s.World = parttest.New(s.t)
	s.table = new(marks.New(&s.Step, s))
	s.Watch(s.table)
}

func (s *testbed) MemoryBound() int64      { return cmp.Or(s.bound, 16<<20) }
func (s *testbed) MayMark(number int) bool { return slices.Contains(s.speakers(), number) }

func (s *testbed) speakers() []int {
	return slices.DeleteFunc(slices.Clone(s.members), func(n int) bool { return s.demoted[n] })
}

func (s *testbed) level() uint64 {
	if s.oldLevel {
		return level.Marks - 1
	}
	return level.Marks
}

func (s *testbed) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *testbed) listing(n *node) users.Listing {
	key := fmt.Sprint(n.accounts, n.entries)
	if _, known := s.listings[key]; !known {
		c := users.Config{UsersFile: filepath.Join(n.dir, "users"), PermissionsFile: filepath.Join(n.dir, "entries")}
		s.must(os.WriteFile(c.UsersFile, []byte(n.accounts.text()), 0o600))
		s.must(os.WriteFile(c.PermissionsFile, []byte(n.entries.text()), 0o600))
		store, err := users.Open(c)
		s.must(err)
		s.listings[key] = store.Listing()
	}
	return s.listings[key]
}

// start starts nodes. Below level.Marks, those without a file have yet to ask the members.
func (s *testbed) start(nodes ...*node) {
	for _, n := range nodes {
		var err error
		n.Users, err = Open(Config{
			DataDir:  n.dir,
			Log:      zap.NewNop(),
			Self:     func() int { return n.number },
			Members:  func() []int { return slices.Clone(s.members) },
			Changed:  func() {},
			Level:    s.level,
			Speakers: s.speakers,
			Order: func(_ context.Context, cmd command.Command) ([]effect.Outcome, error) {
				return s.order(n.number, cmd.(*command.SetMarks))
			},
		}, s.listing(n))
		s.must(err)
		s.table.Each(func(e *effect.KeyValue) { n.Marked(e) })
		if !s.oldLevel {
			n.inform()
			n.Save()
		}
	}
}

func (s *testbed) stop(nodes ...*node) {
	for _, n := range nodes {
		n.Users = nil
	}
}

func (s *testbed) wipe(nodes ...*node) {
	for _, n := range nodes {
		n.Users = nil
		n.dir = s.t.TempDir()
	}
}

func (s *testbed) running() []*node {
	return slices.DeleteFunc(slices.Clone(s.nodes), func(n *node) bool { return n.Users == nil })
}

func (s *testbed) order(member int, c *command.SetMarks) ([]effect.Outcome, error) {
	if s.stalled {
		return nil, errors.New("no quorum")
	}

	s.commands++
	res := s.Next(member)
	outcome := s.table.Set(c, res)
	for _, e := range res.Effects {
		for _, n := range s.running() {
			n.Marked(e.KeyValue)
		}
	}
	return []effect.Outcome{outcome}, nil
}

// copyUsers and copyEntries give nodes the operator's latest version of one file.
func (s *testbed) copyUsers(nodes ...*node) {
	for _, n := range nodes {
		n.accounts = accounts{maps.Clone(s.accounts.rates), maps.Clone(s.accounts.forgets)}
		s.reload(n)
	}
}

func (s *testbed) copyEntries(nodes ...*node) {
	for _, n := range nodes {
		n.entries = maps.Clone(s.entries)
		s.reload(n)
	}
}

func (s *testbed) reload(n *node) {
	if n.Users != nil {
		n.Follow(s.listing(n))
		n.Save()
	}
}

// deploy gives all nodes both files, and lets them settle.
func (s *testbed) deploy() {
	s.copyUsers(s.nodes...)
	s.copyEntries(s.nodes...)
	s.settle()
}

// settle lets the running nodes review their marks until none has a reason to.
func (s *testbed) settle() {
	s.t.Helper()
	ended, cancel := context.WithCancel(s.t.Context())
	cancel() // so that a review does not pause

	for range 20 {
		idle := true
		for _, n := range s.running() {
			select {
			case <-n.due:
				n.review(ended)
				idle = false
			default:
			}
		}
		if idle {
			return
		}
	}
	s.t.Fatal("the nodes do not stop changing marks")
}

// add deploys a user with an entry, and retire deploys files that have neither.
func (s *testbed) add(name, allowed string) {
	s.accounts.rates[name] = 0
	s.entries[name] = allowed
	s.deploy()
}

func (s *testbed) retire(name string) {
	delete(s.accounts.rates, name)
	delete(s.entries, name)
	s.deploy()
}

// allowed returns the halls that some ceilings leave to a name.
func allowed(name string, ceilings []*users.Rules) (some string) {
	for _, hall := range halls {
		if q := (users.Question{User: name, Topic: string(hall)}); q.Within(ceilings) {
			some += string(hall)
		}
	}
	return some
}

// answer returns the halls on which a device may publish at a node, if it shows only its name.
func (n *node) answer(name string) string {
	files := n.own.Load().files
	own := files.Others()
	if entry := files.Entry(name); entry != nil {
		own = entry
	}
	return allowed(name, append(n.Ceilings(name), own))
}

// expect checks the answer of all running nodes.
func (s *testbed) expect(name, want string) {
	s.t.Helper()
	for _, n := range s.running() {
		if got := n.answer(name); got != want {
			s.t.Fatalf("node %d lets %s publish on %q, want %q", n.number, name, got, want)
		}
	}
}
