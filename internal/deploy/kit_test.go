//go:build linux

package deploy

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node/recovery"
	"github.com/foxmq/foxmq/internal/setup"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// What a fake node makes of these lines in its settings.
const (
	failsCheck = "fails-check = true\n"
	failsStart = "fails-start = true\n"
	neverReady = "never-ready = true\n"
)

// world is a site with its hosts. The hosts' side is real, down to the files; the services are fake.
type world struct {
	t    *testing.T
	site setup.Deliveries
	size int // of the cluster

	apart bool // the members cannot found the cluster

	mu     sync.Mutex
	hosts  map[string]*fakeHost
	events []string // what the services were told
	outage bool     // a restart has cost the quorum
	steps  int      // requests and commands so far
	killAt int      // the step at which all processes of a run end; 0: none
	sent   map[string]string
}

type fakeHost struct {
	*world
	name, dir string
	number    int    // -1: a follower
	key       string // the fingerprint of a member's first key

	unreachable, running bool
	startsUnasked        bool // just after it has said that it is stopped
	frozen, noService    bool
	settings             string // those with which it runs
	readyAt              time.Time
	network              Network
	afterCheck           func()
	spare                func() (inspect.Spare, error) // nil: always a yes
}

// inWorld runs a test with a site whose hosts are empty. Hosts named f are followers.
func inWorld(t *testing.T, names string, test func(w *world)) {
	top := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, hosts: map[string]*fakeHost{}}
		w.site.Authority = &x509.Certificate{RawSubjectPublicKeyInfo: []byte("the site's")}
		var addrs []string
		for _, name := range strings.Fields(strings.TrimSuffix(names, " f")) {
			addrs = append(addrs, name+":19793")
		}
		w.size = len(addrs)
		book, keys, err := addressbook.Generate(addrs)
		w.must(err)
		bookText, err := book.Text()
		w.must(err)

		for i, name := range strings.Fields(names) {
			h := &fakeHost{world: w, name: name, dir: filepath.Join(top, name), number: -1}
			w.must(os.Mkdir(h.dir, 0o700))
			w.hosts[name] = h

			d := &setup.Delivery{Name: name, Member: i < w.size, Earlier: map[string][]string{}}
			d.Files = map[string][]byte{"foxmq.toml": []byte("a = 1\n"), "admin-token": []byte("secret of " + name)}
			if d.Member {
				h.number = i
				d.Keys = setup.Keys{Book: bookText, KeyFile: addressbook.KeyFile(i), Key: []byte("key of " + name)}
				d.Keys.Fingerprint = addressbook.Fingerprint(&keys[i].PublicKey)
				h.key = d.Keys.Fingerprint
			}
			w.site.Hosts = append(w.site.Hosts, d)
		}
		test(w)
	})
}

// inCluster runs a test with hosts that were deployed to.
func inCluster(t *testing.T, names string, test func(w *world)) {
	inWorld(t, names, func(w *world) {
		w.succeeds(Config{})
		for _, d := range w.site.Hosts {
			d.Keys.Delivered = true
		}
		test(w)
	})
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// spread gives a file to all hosts in the site, or takes it away if the text is "".
func (w *world) spread(name, text string) {
	for _, d := range w.site.Hosts {
		d.Files[name] = []byte(text)
		if text == "" {
			delete(d.Files, name)
		}
	}
	w.noteVersions()
}

// noteVersions does to Earlier what a run of setup does.
func (w *world) noteVersions() {
	for _, d := range w.site.Hosts {
		now := map[string]string{}
		for name := range d.Earlier {
			now[name] = setup.Removed
		}
		for name, data := range d.Files {
			now[name] = setup.Digest(data)
		}
		for name, version := range now {
			d.Earlier[name] = setup.AddVersion(d.Earlier[name], version)
		}
	}
}

// deploy returns all that a run says, with its errors and their hints.
func (w *world) deploy(cfg Config) (string, error) {
	w.noteVersions()
	w.events = nil
	w.steps = 0
	w.sent = map[string]string{}

	var said strings.Builder
	var serving sync.WaitGroup
	cfg.Say = func(text string) { fmt.Fprintln(&said, text) }
	cfg.Warn = cfg.Say
	cfg.Timeout = time.Minute
	cfg.Dial = func(ctx context.Context, name string) (io.ReadWriteCloser, error) {
		h := w.hosts[name]
		if h.unreachable {
			return nil, errors.New("no route to host")
		}
		ours, theirs := net.Pipe()
		serving.Go(func() {
			defer theirs.Close()
			fmt.Fprint(theirs, "Welcome!\n{no newline")
			h.machine().Serve(ctx, theirs, theirs)
		})
		return &tappedStream{ours, h}, nil
	}

	err := Run(w.t.Context(), cfg, &w.site)
	serving.Wait()
	synctest.Wait() // a last pulse may still pass through a tappedStream
	fmt.Fprintln(&said, err, hint.Of(err))
	return said.String(), err
}

func (w *world) succeeds(cfg Config, want ...string) string {
	w.t.Helper()
	said, err := w.deploy(cfg)
	if err != nil {
		w.t.Fatal(said)
	}
	w.mentions(said, want)
	return said
}

func (w *world) fails(cfg Config, want ...string) string {
	w.t.Helper()
	said, err := w.deploy(cfg)
	if err == nil {
		w.t.Fatalf("no error:\n%s", said)
	}
	w.mentions(said, want)
	return said
}

func (w *world) mentions(said string, want []string) {
	w.t.Helper()
	for _, text := range want {
		if !strings.Contains(said, text) {
			w.t.Errorf("no %q in:\n%s", text, said)
		}
	}
}

// did compares what the services were told in the last run.
func (w *world) did(want string) {
	w.t.Helper()
	if got := strings.Join(w.events, ", "); got != want {
		w.t.Errorf("the services got %q, want %q", got, want)
	}
}

// snapshot returns the names and contents of all files on all hosts.
func (w *world) snapshot() string {
	var all strings.Builder
	top := os.DirFS(filepath.Dir(w.hosts["a"].dir))
	w.must(fs.WalkDir(top, ".", func(name string, _ fs.DirEntry, err error) error {
		data, _ := fs.ReadFile(top, name)
		fmt.Fprintf(&all, "%s %q\n", name, data)
		return err
	}))
	return all.String()
}

// isKilled counts a step.
func (w *world) isKilled() bool {
	w.steps++
	return w.killAt != 0 && w.steps >= w.killAt
}

// tappedStream notes what a host is sent, and breaks when the run is killed.
type tappedStream struct {
	net.Conn
	host *fakeHost
}

func (s *tappedStream) Write(p []byte) (int, error) {
	s.host.mu.Lock()
	s.host.sent[s.host.name] += string(p)
	isQuestion := strings.Contains(string(p), `"`+opNode+`"`) || strings.Contains(string(p), `"`+opSpare+`"`)
	isChange := !isQuestion && len(p) > 1
	killed := isChange && s.host.isKilled()
	s.host.mu.Unlock()

	if killed {
		s.Close()
	}
	return s.Conn.Write(p)
}

func (h *fakeHost) machine() *Machine {
	return &Machine{Dir: h.dir, Scratch: filepath.Dir(h.dir), Service: h, Network: h.network}
}

func (h *fakeHost) read(name string) string {
	data, _ := os.ReadFile(filepath.Join(h.dir, name))
	return string(data)
}

func (h *fakeHost) write(name, text string) {
	h.must(os.MkdirAll(filepath.Dir(filepath.Join(h.dir, name)), 0o700))
	h.must(os.WriteFile(filepath.Join(h.dir, name), []byte(text), 0o600))
}

func (h *fakeHost) has(name, want string) {
	h.t.Helper()
	if got := h.read(name); got != want {
		h.t.Errorf("%s of %s is %q, want %q", name, h.name, got, want)
	}
}

func (h *fakeHost) Open(context.Context) (Owner, error) {
	if h.noService {
		return Owner{}, errors.New("no such unit")
	}
	return Owner{os.Getuid(), os.Getgid()}, nil
}

func (h *fakeHost) Check(_ context.Context, dir string) ([]string, error) {
	if h.afterCheck != nil {
		defer h.afterCheck()
	}

	settings, _ := os.ReadFile(filepath.Join(dir, "foxmq.toml"))
	if strings.Contains(string(settings), failsCheck) {
		return nil, errors.New(filepath.Join(dir, "foxmq.toml") + " is wrong")
	}

	file, _ := entriesOf(settings)["some-file"].(string)
	if _, err := os.Stat(file); file != "" && err != nil {
		return nil, err
	}
	if _, err := os.Stat(filepath.Join(dir, "address-book.toml")); h.number >= 0 && err != nil {
		return nil, err
	}
	return nil, nil
}

// command does something to the service. The host's side may be killed before and after it.
func (h *fakeHost) command(verb string, do func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.isKilled() {
		runtime.Goexit()
	}
	h.events = append(h.events, verb+" "+h.name)
	do()
	if h.isKilled() {
		runtime.Goexit()
	}
}

func (h *fakeHost) Restart(context.Context) (err error) {
	h.command("restart", func() {
		ordered := h.orders()
		h.frozen = false
		h.settings = h.read("foxmq.toml")
		h.running = !strings.Contains(h.settings, failsStart)
		h.readyAt = time.Now().Add(3 * time.Second)
		h.outage = h.outage || ordered && !h.orders()
		if !h.running {
			err = errors.New("the service does not start")
		} else if h.key != "" && !h.apart {
			h.write(setup.HistoryFile(h.key), "")
		}
	})
	return err
}

func (h *fakeHost) Reload(context.Context) error {
	h.command("reload", func() {})
	return nil
}

func (h *fakeHost) Stop(context.Context) error {
	h.command("stop", func() {
		ordered := h.orders()
		h.running = false
		h.outage = h.outage || ordered && !h.orders()
	})
	return nil
}

func (h *fakeHost) works() bool {
	isHeld := h.apart || h.frozen || strings.Contains(h.settings, neverReady)
	return h.running && !isHeld && !time.Now().Before(h.readyAt)
}

func (w *world) voters() (numbers []int) {
	for _, h := range w.hosts {
		if h.number >= 0 && h.works() {
			numbers = append(numbers, h.number)
		}
	}
	return numbers
}

func (w *world) orders() bool { return len(w.voters()) >= event.Members(w.size).Quorum() }

func (h *fakeHost) Spare(context.Context, string) (inspect.Spare, error) {
	if h.spare == nil {
		return inspect.Spare{Spare: true}, nil
	}
	return h.spare()
}

func (h *fakeHost) Node(context.Context, string) Node {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.running {
		h.running = h.startsUnasked
		return Node{Reason: "the service has stopped"}
	}
	if h.frozen {
		return Node{Running: true, Reason: "no answer", Unasked: "no answer"}
	}

	ready := h.works() && h.orders()
	n := Node{Running: true, Ready: ready, Orders: ready, Votes: ready, Number: h.number, Reason: "it waits"}
	if h.apart {
		n.Reason = "waiting for the others" + recovery.AwaitsFounders
	}
	for i := range h.size {
		n.Members = append(n.Members, i)
	}
	n.Peers = slices.DeleteFunc(h.voters(), func(number int) bool { return number == h.number })
	n.Awaits = changedSettings([]byte(h.settings), []byte(h.read("foxmq.toml")))
	if h.read("refused") != "" {
		n.Unread = map[string]string{"refused": "it has a mistake"}
	}
	return n
}
