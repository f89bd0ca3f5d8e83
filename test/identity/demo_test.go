package identity

import (
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// newDemo returns a testbed whose nodes share a configuration directory.
func newDemo(t *testing.T, nodes int) *testbed {
	t.Helper()
	s := &testbed{t: t}
	dir := t.TempDir()
	for range nodes {
		m := &machine{cluster.NewNode(t, dir, cluster.Program{}), t, dir, kit.FreeAddr(t, "udp")}
		s.machines = append(s.machines, m)
	}
	s.makeBook()
	return s
}

// makeBook gives a demo a new address book and new keys.
func (s *testbed) makeBook() {
	s.t.Helper()
	var addrs []string
	for _, m := range s.machines {
		addrs = append(addrs, m.cluster)
	}
	book, keys, err := addressbook.Generate(addrs)
	kit.Must(s.t, err)
	kit.Must(s.t, addressbook.Write(s.machines[0].dir, book, keys, true))
}

func (s *testbed) startDemo(flags ...string) {
	for i, m := range s.machines {
		m.start(append([]string{"--secret-key-file", m.path(fmt.Sprintf("key_%d.pem", i))}, flags...)...)
	}
}

// runDemo starts the nodes, and stops them once they are ready.
func (s *testbed) runDemo(flags ...string) {
	s.t.Helper()
	s.startDemo(flags...)
	for _, m := range s.machines {
		m.WaitReady()
	}
	s.stop()
}

// paste runs the command in a text, and returns its output.
func paste(t *testing.T, pattern, text string) string {
	t.Helper()
	command := regexp.MustCompile(pattern).FindString(text)
	if command == "" {
		t.Fatalf("there is no command in: %s", text)
	}

	sh := exec.Command("sh", "-c", command)
	sh.Dir = t.TempDir()
	path := filepath.Dir(cluster.Binary(t)) + string(os.PathListSeparator) + os.Getenv("PATH")
	sh.Env = append(os.Environ(), "PATH="+path)
	out, err := sh.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v, %s", command, err, out)
	}
	return string(out)
}

func TestGitSeesNothingThatNodesWrite(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil || testing.Short() {
		t.Skip("needs git")
	}

	s := newDemo(t, 2)
	m := s.machines[0]
	s.runDemo()
	s.runDemo("--mqtts", "--mqtts-addr", "127.0.0.1:0")
	if _, err := os.Stat(m.path("key_1.crt")); err != nil {
		t.Fatal(err)
	}
	kit.Must(t, os.WriteFile(m.path("key_2.crt"), []byte("the operator's"), 0o600))

	git := exec.Command("sh", "-c", "git init -q && git ls-files --others --exclude-per-directory=.gitignore")
	git.Dir = m.dir
	git.Env = []string{"PATH=" + os.Getenv("PATH")} // a hook that runs the tests names its own repository
	out, err := git.Output()
	kit.Must(t, err)
	const want = ".gitignore address-book.toml key_0.pem key_1.pem key_2.crt"
	if got := strings.Join(strings.Fields(string(out)), " "); got != want {
		t.Errorf("git sees %s, want %s", got, want)
	}
}

func TestADemoStartsAfreshWithANewBook(t *testing.T) {
	s := newDemo(t, 2)
	s.runDemo()

	s.makeBook()
	s.startDemo()
	for _, m := range s.machines {
		m.WaitEnd()
	}
	paste(t, `rm -r .*`, s.machines[1].Said())
	s.runDemo()
}

// awaitLoss waits until a node says that all data is lost, and returns what it says.
func (m *machine) awaitLoss() (why string) {
	m.t.Helper()
	m.Await("says that there was data", func() bool {
		_, why = m.Ready()
		return strings.Contains(why, "all members have lost their data")
	})
	return why
}

func TestADemoStartsAfreshWithoutItsData(t *testing.T) {
	for _, nodes := range []int{1, 2} {
		s := newDemo(t, nodes)
		s.runDemo()

		remove(t, s.machines[0].path("data"))
		s.startDemo()
		why := s.machines[0].awaitLoss()
		s.stop()
		paste(t, `rm -r .*`, why)
		s.runDemo()
	}
}

func TestNodesWithTheirOwnDirectoriesStartAfreshByFound(t *testing.T) {
	s := found(t)
	s.stop()
	s.startElsewhere()

	paste(t, `foxmq found .*`, s.machines[2].awaitLoss())
	for _, m := range s.machines {
		m.WaitReady()
	}
}

// The original FoxMQ needs no --tls-key-file for such a certificate.
func TestACertificateMayBeOfTheNodesKey(t *testing.T) {
	s := newDemo(t, 1)
	m := s.machines[0]
	key, err := addressbook.LoadKey(m.path("key_0.pem"))
	kit.Must(t, err)
	der, err := tlsutil.SelfSigned(key, []string{"localhost"})
	kit.Must(t, err)
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	kit.Must(t, os.WriteFile(m.path("key_0.crt"), text, 0o600))

	flags := []string{"--mqtts", "--mqtts-addr", "127.0.0.1:0", "--tls-cert-file", m.path("key_0.crt")}
	m.start(flags...) // it finds its key
	m.WaitReady()
	s.stop()

	check := func(more ...string) (string, error) {
		args := slices.Concat([]string{"check", m.dir}, flags, more)
		out, err := exec.Command(cluster.Binary(t), args...).CombinedOutput()
		return string(out), err
	}
	secret, err := x509.MarshalECPrivateKey(key)
	kit.Must(t, err)
	for _, source := range [][]string{nil, {"-f", m.path("key_0.pem")}, {"-k", hex.EncodeToString(secret)}} {
		if out, err := check(source...); err != nil {
			t.Errorf("with %q: %s", source, out)
		}
	}

	if out, _ := check("-f", m.path("missing.pem")); strings.Count(out, "error:") != 1 {
		t.Errorf("without the node's key: %s", out)
	}
	remove(t, m.path("data"))
	s.makeBook()
	if out, _ := check(); strings.Count(out, "error:") != 1 || !strings.Contains(out, "--tls-key-file names the key") {
		t.Errorf("with another key: %s", out)
	}
}
