// Package databases runs real database servers for tests. It expects them where Debian's packages
// install them.
package databases

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
)

// Server is a server on loopback that runs until the test ends.
type Server struct {
	Addr   string
	CAFile string // file with the server's certificate
	Type   string // of an SQL server, as in the settings

	t       testing.TB
	dir     string
	as      []string // options of setpriv: the user that the server runs as
	command []string
	signal  os.Signal // the signal that stops the server immediately
	crash   os.Signal // the signal that gives an SQL server no time to write anything
	dumper  []string  // command line that writes a backup of the database
	client  []string  // command line of a client that runs the SQL or Redis commands on its standard input
	process *os.Process
}

// newServer returns a server that is not started yet, with an address, a certificate and a
// directory. The parameter "program" is a glob pattern for the path of the server's binary; the
// test is skipped if nothing matches.
func newServer(t testing.TB, program string) (*Server, string) {
	t.Helper()
	found, err := filepath.Glob(program)
	kit.Must(t, err)
	if len(found) == 0 {
		if os.Getenv("CI") != "" {
			t.Fatalf("%s is not installed", program)
		}
		t.Skipf("%s is not installed", program)
	}
	dir, err := os.MkdirTemp("", "foxmq-database-") // t.TempDir is not readable by other users
	kit.Must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	s := &Server{Addr: kit.FreeAddr(t, "tcp"), CAFile: filepath.Join(dir, "certificate"), t: t, dir: dir}
	kit.WriteCertificate(t, s.CAFile, s.keyFile())
	t.Cleanup(s.Stop)
	return s, found[len(found)-1]
}

func (s *Server) keyFile() string { return filepath.Join(s.dir, "key") }

// Start starts the server. It may be called again after Stop.
func (s *Server) Start() {
	s.t.Helper()
	log, err := os.Create(filepath.Join(s.dir, "log"))
	kit.Must(s.t, err)
	defer log.Close()
	cmd := s.program(s.command)
	cmd.Stdout, cmd.Stderr = log, log
	kit.Must(s.t, cmd.Start())
	s.process = cmd.Process
	if !kit.Comes(kit.Patience, s.answers) {
		text, _ := os.ReadFile(log.Name())
		s.t.Fatalf("%s does not answer:\n%s", s.command, text)
	}
}

// answers reports whether the server accepts commands. It dials first, because redis-cli can exit
// with 0 without a connection.
func (s *Server) answers() bool {
	conn, err := net.Dial("tcp", s.Addr)
	if err != nil {
		return false
	}
	_ = conn.Close()
	_, err = s.run("SELECT 1")
	return err == nil
}

// Stop ends the server.
func (s *Server) Stop() { s.end(s.signal) }

// Kill ends an SQL server so that it needs crash recovery.
func (s *Server) Kill() { s.end(s.crash) }

func (s *Server) end(signal os.Signal) {
	if s.process == nil {
		return
	}
	_ = s.process.Signal(signal)
	_, _ = s.process.Wait()
	s.process = nil
}

// Run runs SQL statements, or Redis commands on a Redis server, and fails the test on an error.
func (s *Server) Run(sql string) {
	s.t.Helper()
	if out, err := s.run(sql); err != nil {
		s.t.Fatalf("%v\n%s", err, out)
	}
}

// Query returns the rows of an SQL query, with tabs between the values.
func (s *Server) Query(sql string) []string {
	s.t.Helper()
	out, err := s.run(sql)
	if err != nil {
		s.t.Fatalf("%v\n%s", err, out)
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' })
}

// Dump returns a backup of some tables, or of all. Run restores it.
func (s *Server) Dump(tables ...string) string {
	s.t.Helper()
	command := slices.Clone(s.dumper)
	for _, table := range tables {
		if s.Type == "postgresql" {
			table = "--table=" + table
		}
		command = append(command, table)
	}

	out, err := exec.Command(command[0], command[1:]...).Output()
	kit.Must(s.t, err)
	return string(out)
}

// In returns the server for a subtest, which its errors then fail. The subtest must not stop it.
func (s *Server) In(t testing.TB) *Server {
	borrowed := *s
	borrowed.t = t
	return &borrowed
}

func (s *Server) run(sql string) ([]byte, error) {
	cmd := exec.Command(s.client[0], s.client[1:]...)
	cmd.Stdin = strings.NewReader(sql)
	return cmd.CombinedOutput()
}

// program returns a command whose process is killed when the test process exits, even if the
// test crashes.
func (s *Server) program(command []string) *exec.Cmd {
	return exec.Command("setpriv", slices.Concat([]string{"--pdeathsig=KILL"}, s.as, command)...)
}

// prepare runs a command that the server needs before it is started.
func (s *Server) prepare(command ...string) {
	s.t.Helper()
	if out, err := s.program(command).CombinedOutput(); err != nil {
		s.t.Fatalf("%s: %v\n%s", command, err, out)
	}
}
