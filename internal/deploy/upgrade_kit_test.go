//go:build linux

package deploy

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/drain"
	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// A fake program is a line with its version. These, failsCheck, failsStart and neverReady may follow.
const (
	oldProgram = "v1\n"
	newProgram = "v2\n"

	crashesLater = "crashes-later\n" // once, while the next host drains
	failsInstall = "fails-install\n"
)

// fleet is a world whose hosts have programs. The files of the way back are real.
type fleet struct {
	*world
	machines map[string]*fakeMachine

	isPackage bool
	backup    []byte // what a node gives
	backups   int    // how many were saved
	noBackup  bool
}

type fakeMachine struct {
	*fakeHost
	fleet *fleet
	top   string

	runs      string // the program with which it was started
	crashesAt time.Time
	drainedAt time.Time // zero unless it drains
	refuses   string    // the version that cannot read its data
	unfit     bool
	busyUntil time.Time
}

// inFleet runs a test with ready hosts that run oldProgram.
func inFleet(t *testing.T, names string, test func(f *fleet)) {
	top := t.TempDir()
	inCluster(t, names, func(w *world) {
		f := &fleet{world: w, machines: map[string]*fakeMachine{}, isPackage: true, backup: []byte("the state")}
		for name, h := range w.hosts {
			m := &fakeMachine{fakeHost: h, fleet: f, top: filepath.Join(top, name)}
			w.must(os.MkdirAll(filepath.Join(m.top, "usr"), 0o700))
			f.machines[name] = m
		}
		f.reset()
		test(f)
	})
}

// reset gives oldProgram to all hosts.
func (f *fleet) reset() {
	f.backups = 0
	for _, m := range f.machines {
		m.runs = oldProgram
		m.put("usr/foxmq", oldProgram)
		m.put("usr/unit", "unit of "+oldProgram)
	}
}

// upgradeStream does not count the questions that a run repeats among its steps.
type upgradeStream struct{ *tappedStream }

func (s upgradeStream) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte(`"`+stepStatus+`"`)) || bytes.Contains(p, []byte(`"`+stepDrain+`"`)) {
		return s.Conn.Write(p)
	}
	return s.tappedStream.Write(p)
}

// upgrade returns all that a run says, with its errors and their hints.
func (f *fleet) upgrade(program string, options Config) (string, error) {
	f.events = nil
	f.steps = 0
	f.sent = map[string]string{}

	var said strings.Builder
	var serving sync.WaitGroup
	cfg := UpgradeConfig{Config: options}
	cfg.Say = func(text string) { fmt.Fprintln(&said, text) }
	cfg.Warn = cfg.Say
	cfg.Timeout = time.Minute
	cfg.SaveBackup = f.saveBackup
	cfg.DescribeLevel = func(s *node.LevelStatus) string {
		return fmt.Sprintf("level %d waits for %v", s.Level, s.WaitsFor)
	}
	cfg.Dial = func(ctx context.Context, name string) (io.ReadWriteCloser, error) {
		m := f.machines[name]
		if m.unreachable {
			return nil, errors.New("no route to host")
		}
		m.put("new", program)

		ours, theirs := net.Pipe()
		serving.Go(func() {
			defer theirs.Close()
			machine := m.machine()
			machine.Service = m
			machine.Installer = m
			machine.Serve(ctx, theirs, theirs)
		})
		return upgradeStream{&tappedStream{ours, m.fakeHost}}, nil
	}

	err := Upgrade(f.t.Context(), cfg, &f.site)
	serving.Wait()
	synctest.Wait()
	fmt.Fprintln(&said, err, hint.Of(err))
	return said.String(), err
}

func (f *fleet) saveBackup(from io.Reader) (string, error) {
	data, err := io.ReadAll(from)
	if err != nil {
		return "", err
	}
	if !bytes.Equal(data, f.backup) {
		f.t.Errorf("the backup has %d bytes, and differs from the node's %d", len(data), len(f.backup))
	}
	f.backups++
	return "some.backup", nil
}

func (f *fleet) upgrades(program string, cfg Config, want ...string) {
	f.t.Helper()
	said, err := f.upgrade(program, cfg)
	if err != nil {
		f.t.Fatal(said)
	}
	f.mentions(said, want)
}

func (f *fleet) stops(program string, cfg Config, want ...string) {
	f.t.Helper()
	said, err := f.upgrade(program, cfg)
	if err == nil {
		f.t.Fatalf("no error:\n%s", said)
	}
	f.mentions(said, want)
}

// serve checks that hosts are ready with a program, and have nothing left of an upgrade.
func (f *fleet) serve(names, program string) {
	f.t.Helper()
	for _, name := range strings.Fields(names) {
		m := f.machines[name]
		if n := m.Node(f.t.Context(), ""); !n.Ready || m.runs != program || m.get("usr/foxmq") != program {
			f.t.Errorf("%s runs %q and has %q, want %q; %+v", name, m.runs, m.get("usr/foxmq"), program, n)
		}
		if unit := m.get("usr/unit"); f.isPackage && unit != "unit of "+program {
			f.t.Errorf("%s has the %s", name, unit)
		}
		if entries, _ := os.ReadDir(filepath.Join(m.top, "usr")); len(entries) != 2 {
			f.t.Errorf("%s has the files %v", name, entries)
		}
	}
}

// stopped compares the hosts that the last run has stopped, in their order.
func (f *fleet) stopped(want string) {
	f.t.Helper()
	var names []string
	for _, event := range f.events {
		if name, found := strings.CutPrefix(event, "stop "); found {
			names = append(names, name)
		}
	}
	if got := strings.Join(names, " "); got != want {
		f.t.Errorf("it has stopped %q, want %q", got, want)
	}
}

func (m *fakeMachine) get(name string) string {
	data, _ := os.ReadFile(filepath.Join(m.top, name))
	return string(data)
}

// put replaces a file as a package manager does, so that a hard link keeps the old one.
func (m *fakeMachine) put(name, text string) {
	m.must(os.WriteFile(filepath.Join(m.top, "temp"), []byte(text), 0o700))
	m.must(os.Rename(filepath.Join(m.top, "temp"), filepath.Join(m.top, name)))
}

func versionOf(program string) string {
	version, _, _ := strings.Cut(program, "\n")
	return version
}

func (m *fakeMachine) Layout() (Layout, error) {
	return Layout{
		Version:   versionOf(m.get("new")),
		New:       filepath.Join(m.top, "new"),
		Program:   filepath.Join(m.top, "usr/foxmq"),
		Unit:      filepath.Join(m.top, "usr/unit"),
		IsPackage: m.fleet.isPackage,
	}, nil
}

func (m *fakeMachine) CheckWith(_ context.Context, path string) ([]string, error) {
	program, err := os.ReadFile(path)
	switch {
	case err != nil:
		return nil, err
	case strings.Contains(string(program), failsCheck):
		return nil, errors.New("unknown setting")
	case versionOf(string(program)) == m.refuses:
		return nil, errors.New("the level is too high")
	}
	return nil, nil
}

func (m *fakeMachine) TryPackage(context.Context) error {
	if m.unfit {
		return errors.New("another architecture")
	}
	return nil
}

func (m *fakeMachine) InstallPackage(context.Context) error {
	program := m.get("new")
	m.command("unpack", func() { m.put("usr/foxmq", program) })
	if strings.Contains(program, failsInstall) {
		return errors.New("its script has failed")
	}
	m.command("configure", func() { m.put("usr/unit", "unit of "+program) })
	return nil
}

func (m *fakeMachine) HasPackage(context.Context) bool {
	return m.get("usr/unit") == "unit of "+m.get("new")
}

func (m *fakeMachine) IsBusy() bool { return time.Now().Before(m.busyUntil) }

func (m *fakeMachine) RereadUnit(context.Context) error { return nil }

func (m *fakeMachine) Restart(context.Context) (err error) {
	m.command("start", func() {
		m.runs = m.get("usr/foxmq")
		m.running = !strings.Contains(m.runs, failsStart)
		m.frozen = strings.Contains(m.runs, neverReady)
		m.readyAt = time.Now().Add(3 * time.Second)
		m.drainedAt = time.Time{}
		m.crashesAt = time.Time{}
		if strings.Contains(m.runs, crashesLater) {
			m.crashesAt = m.readyAt.Add(2 * time.Second)
		}
		if !m.running {
			err = errors.New("the service does not start")
		}
	})
	return err
}

func (m *fakeMachine) Crashes(context.Context) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.crashesAt.IsZero() || time.Now().Before(m.crashesAt) {
		return 0
	}
	return 1
}

func (m *fakeMachine) Node(ctx context.Context, token string) Node {
	n := m.fakeHost.Node(ctx, token)
	m.mu.Lock()
	defer m.mu.Unlock()
	if n.Ready && !m.drainedAt.IsZero() {
		n.Ready = false
		n.Reason = drain.Reason
	}
	return n
}

func (m *fakeMachine) Admin(string) (Admin, error) { return m, nil }

func (m *fakeMachine) Status(context.Context) (s status.Status, _ json.RawMessage, _ error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.running || m.frozen {
		return s, nil, errors.New("no answer")
	}

	s.Version = versionOf(m.runs)
	s.Node.Level.Level = 1
	for _, other := range m.fleet.machines {
		if other.number >= 0 && other.runs == oldProgram {
			s.Node.Level.WaitsFor = append(s.Node.Level.WaitsFor, other.number)
		}
	}
	slices.Sort(s.Node.Level.WaitsFor)
	return s, nil, nil
}

func (m *fakeMachine) Backup(context.Context, admin.BackupParts) (io.ReadCloser, error) {
	if m.fleet.noBackup {
		return nil, errors.New("no checkpoint")
	}
	return io.NopCloser(bytes.NewReader(m.fleet.backup)), nil
}

func (m *fakeMachine) StartDrain(_ context.Context, _, waitSeconds int) error {
	m.command("drain", func() { m.drainedAt = time.Now().Add(time.Duration(waitSeconds) * time.Second) })
	return nil
}

func (m *fakeMachine) DrainProgress(context.Context) (d admin.Drain, _ error) {
	d.Draining = true
	if time.Now().After(m.drainedAt) {
		d.Clients = new(0)
	}
	return d, nil
}

func (m *fakeMachine) UndoDrain(context.Context) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.killAt == 0 { // a killed process undoes nothing
		m.drainedAt = time.Time{}
	}
	return nil
}
