// Package migrate tests foxmq import against a real Mosquitto.
package migrate

import (
	"crypto/tls"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/client/endpoint"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

func TestMain(m *testing.M) {
	m.Run()
	cluster.Cleanup()
}

// testbed is a directory in which brokers run. In its texts, P1 to P4 stand for free ports, and DIR
// for the directory.
type testbed struct {
	*testing.T
	dir  string
	fill func(string) string
}

func newTestbed(t *testing.T) *testbed {
	if _, err := os.Stat("/usr/sbin/mosquitto"); testing.Short() || err != nil && os.Getenv("CI") == "" {
		t.Skip("needs mosquitto, and is left to make test-system")
	}
	t.Parallel()
	names := []string{"DIR", t.TempDir()}
	for i, port := range kit.FreePorts(t, 4, "tcp") {
		names = append(names, "P"+strconv.Itoa(i+1), strconv.Itoa(port))
	}
	return &testbed{t, names[1], strings.NewReplacer(names...).Replace}
}

func (s *testbed) write(name, text string) {
	path := filepath.Join(s.dir, name)
	kit.Must(s, os.MkdirAll(filepath.Dir(path), 0o700))
	kit.Must(s, os.WriteFile(path, []byte(s.fill(strings.ReplaceAll(text, "\t", ""))), 0o600))
}

func (s *testbed) command(line string) *exec.Cmd {
	words := strings.Fields(s.fill(line))
	if words[0] == "foxmq" {
		words[0] = cluster.Binary(s)
	}
	cmd := exec.CommandContext(s.Context(), words[0], words[1:]...)
	cmd.Dir = s.dir
	return cmd
}

// run runs a command, and checks its exit code and its output.
func (s *testbed) run(line string, code int, says ...string) {
	s.Helper()
	cmd := s.command(line)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code {
		s.Fatalf("%s: %v, want exit code %d\n%s", line, err, code, out)
	}
	for _, want := range says {
		if !strings.Contains(string(out), want) {
			s.Errorf("%s does not say %q:\n%s", line, want, out)
		}
	}
}

func (s *testbed) start(line string, ready func() bool) (stop func()) {
	cmd := s.command(line)
	cmd.Stderr = s.Output()
	kit.Must(s, cmd.Start())
	stop = sync.OnceFunc(func() { cmd.Process.Kill(); cmd.Wait() })
	s.Cleanup(stop)
	kit.Await(s, line, ready)
	return stop
}

// mosquitto starts a Mosquitto, and waits for a port. It stays the user that it is, so that it can
// read the test's files.
func (s *testbed) mosquitto(file, text, port string) (stop func()) {
	s.write(file, text+"\nuser root\n")
	return s.start("/usr/sbin/mosquitto -c "+file, func() bool {
		conn, err := net.Dial("tcp", s.fill("127.0.0.1:"+port))
		return err == nil && conn.Close() == nil
	})
}

const admin = " --admin-addr 127.0.0.1:P4"

func (s *testbed) foxmq(flags string) {
	s.start("foxmq run"+admin+flags, func() bool { return s.command("foxmq health"+admin).Run() == nil })
}

func (s *testbed) connect(url string, trust *tls.Config, o client.Options) (*client.Client, error) {
	e, err := endpoint.Parse(s.fill(url))
	kit.Must(s, err)
	e.TLS, o.Username, o.KeepAlive = trust, e.URL.User.Username(), 60
	o.Password, _ = e.URL.User.Password()
	e.URL.User = nil
	conn, err := e.Dial(kit.Context(s))
	if err != nil {
		return nil, err
	}
	return client.Connect(kit.Context(s), conn, o)
}
