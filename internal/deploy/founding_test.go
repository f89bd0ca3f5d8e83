//go:build linux

package deploy

import (
	"bytes"
	"context"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/setup"
	"github.com/foxmq/foxmq/internal/store"
)

// fakeNetwork finds the same fault on the ways to some addresses.
type fakeNetwork struct {
	unresolved bool // else they are silent
	addrs      []string
}

func (fakeNetwork) Listen(context.Context, []byte) error { return nil }
func (fakeNetwork) Close()                               {}

func (n fakeNetwork) Probe(_ context.Context, targets []Target) ([]Target, error) {
	for i, t := range targets {
		fails := slices.Contains(n.addrs, t.Addr)
		targets[i].Unresolved = fails && n.unresolved
		targets[i].Silent = fails && !n.unresolved && t.Listens
	}
	return targets, nil
}

// inNewSite runs a test with four members that cannot meet. Without a network, they are of release 0.6.0.
func inNewSite(t *testing.T, network Network, test func(w *world)) {
	inWorld(t, four, func(w *world) {
		w.apart = true
		for _, d := range w.site.Hosts {
			d.Keys.FoundingBook = d.Keys.Book
			w.hosts[d.Name].network = network
		}
		test(w)
	})
}

// move gives d another port in the site's books, and returns the new book.
func (w *world) move() string {
	for _, d := range w.site.Hosts {
		d.Keys.Delivered = true
		d.Keys.FoundingBook = bytes.ReplaceAll(d.Keys.Book, []byte("d:19793"), []byte("d:20000"))
	}
	return string(w.site.Hosts[0].Keys.FoundingBook)
}

// failsBeforeTimeout runs in virtual time.
func (w *world) failsBeforeTimeout(want ...string) string {
	w.t.Helper()
	began := time.Now()
	said := w.fails(Config{}, want...)
	if time.Since(began) >= time.Minute {
		w.t.Errorf("it has waited for the timeout:\n%s", said)
	}
	return said
}

func TestAFirstDeployNamesWhatKeepsTheMembersApart(t *testing.T) {
	all := []string{"a:19793", "b:19793", "c:19793", "d:19793"}
	inNewSite(t, fakeNetwork{true, all}, func(w *world) {
		w.succeeds(Config{DryRun: true}, "a, b, c: cannot resolve the name d", "--rename")
		w.failsBeforeTimeout("stopped at a: it runs, but cannot resolve these names of members: b, c, d")
	})
	inNewSite(t, fakeNetwork{false, all}, func(w *world) {
		w.failsBeforeTimeout("b, c, d: no answer from a:19793 over UDP", "firewall")
	})
	inNewSite(t, nil, func(w *world) {
		said := w.fails(Config{}, "no connection over UDP with b:19793, c:19793, d:19793", "firewall")
		if strings.Contains(said, "start every member") {
			t.Error(said)
		}
	})
}

func TestAFindingStopsNoDeployThatWorks(t *testing.T) {
	inNewSite(t, fakeNetwork{false, []string{"a:19793", "b:19793"}}, func(w *world) {
		w.apart = false
		w.succeeds(Config{}, "no answer from a:19793", "a: ready")
	})

	// The way from d to the others is open, so they get all the time to meet.
	inNewSite(t, fakeNetwork{false, []string{"d:19793"}}, func(w *world) {
		time.AfterFunc(3*meetingTime, func() {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.apart = false
		})
		w.succeeds(Config{}, "no answer from d:19793", "d: ready")
	})
}

func TestNobodyWaitsForAFounderThatIsLeftOut(t *testing.T) {
	inNewSite(t, fakeNetwork{}, func(w *world) {
		w.hosts["d"].unreachable = true
		w.failsBeforeTimeout("going on without d: no route", "not be ready without d")

		w.hosts["d"].unreachable = false
		w.apart = false
		w.succeeds(Config{}, "a: ready", "d: ready")
	})
}

func TestAFirstDeployCanBeCorrected(t *testing.T) {
	inNewSite(t, nil, func(w *world) {
		w.fails(Config{})
		book := w.move()
		w.spread("foxmq.toml", "a = 2\n")
		w.fails(Config{}, "a: send foxmq.toml, address-book.toml; start", "a, b, c, d: starting")
		w.hosts["a"].has("foxmq.toml", "a = 2\n")

		w.apart = false
		w.succeeds(Config{}, "a: ready")
		for _, h := range w.hosts {
			h.has("address-book.toml", book)
		}
	})
}

func TestABookStaysUnlessAllMembersShowThatNoClusterWasFounded(t *testing.T) {
	for name, prepare := range map[string]func(d *fakeHost, cfg *Config){
		"one has taken part": func(d *fakeHost, _ *Config) { d.write(setup.HistoryFile(d.key), "") },
		"one is not reached": func(d *fakeHost, _ *Config) { d.unreachable = true },
		"one is not asked":   func(_ *fakeHost, cfg *Config) { cfg.Only = []string{"a", "b", "c"} },
		"all are wiped": func(d *fakeHost, cfg *Config) {
			cfg.SendKey = []string{"a"}
			for _, h := range d.hosts {
				h.running = false
				d.must(os.RemoveAll(h.dir))
				d.must(os.Mkdir(h.dir, 0o700))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inNewSite(t, nil, func(w *world) {
				w.fails(Config{})
				book := w.hosts["a"].read("address-book.toml")
				w.move()

				var cfg Config
				prepare(w.hosts["d"], &cfg)
				w.deploy(cfg)
				w.hosts["a"].has("address-book.toml", book)
			})
		})
	}
}

func TestRestoredDataIsNotOfANewCluster(t *testing.T) {
	dir := t.TempDir()
	s, err := store.Open(store.Config{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()

	if hasData(dir) {
		t.Error("a new directory has data")
	}
	if err := s.SetBackupIndex(7, 3); err != nil || !hasData(dir) {
		t.Errorf("a restored directory has no data: %v", err)
	}
}

func TestAFollowerWithoutAnInvitationHoldsUpNoMember(t *testing.T) {
	inCluster(t, "a f", func(w *world) {
		w.hosts["f"].running = false
		w.site.Hosts[1].Files["foxmq.toml"] = []byte(failsCheck)
		w.spread("users.toml", onlyBob)

		w.fails(Config{}, "f was left out", "--follower f")
		w.did("reload a")
	})
}
