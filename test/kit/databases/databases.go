package databases

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
)

// Each SQL server has a database named "mqtt". The user "foxmq", with the password "secret", has
// all privileges on it.

// PostgreSQL runs a PostgreSQL server until the test ends.
func PostgreSQL(t testing.TB) *Server {
	t.Helper()
	s, initdb := newServer(t, "/usr/lib/postgresql/*/bin/initdb")
	data, passwords := filepath.Join(s.dir, "data"), filepath.Join(s.dir, "password")
	kit.Must(s.t, os.WriteFile(passwords, []byte("secret"), 0o600))
	if os.Getuid() == 0 { // PostgreSQL refuses to run as root
		s.prepare("chown", "-R", "postgres:postgres", s.dir)
		s.as = []string{"--reuid=postgres", "--regid=postgres", "--clear-groups"}
	}
	s.prepare(initdb, "-D", data, "-U", "foxmq", "--pwfile="+passwords,
		"-A", "scram-sha-256", "-E", "UTF8", "--no-locale", "-N")
	_, port, _ := net.SplitHostPort(s.Addr)
	s.command = []string{
		filepath.Join(filepath.Dir(initdb), "postgres"), "-D", data, "-h", "127.0.0.1", "-p", port, "-k", "", "-F",
		"-c", "ssl=on", "-c", "ssl_cert_file=" + s.CAFile, "-c", "ssl_key_file=" + s.keyFile(),
	}
	s.signal = os.Interrupt
	s.crash = syscall.SIGQUIT // unlike SIGKILL, it also ends the server's other processes
	s.Type = "postgresql"
	url := "postgresql://foxmq:secret@" + s.Addr
	s.dumper = []string{"pg_dump", "--clean", "--if-exists", "--dbname=" + url + "/mqtt"}
	s.client = []string{"psql", "-qAtF", "\t", "-P", "null=NULL", "-v", "ON_ERROR_STOP=1", url + "/postgres"}
	s.Start()
	s.Run("CREATE DATABASE mqtt")
	s.client[len(s.client)-1] = url + "/mqtt"
	return s
}

// RequireCertificate writes a client's certificate and key, and restarts PostgreSQL so that it
// admits only that client to "mqtt". Run and Query then use the database "postgres".
func (s *Server) RequireCertificate(certFile, keyFile string) {
	s.t.Helper()
	kit.Must(s.t, exec.Command("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
		"-nodes", "-subj", "/CN=foxmq", "-out", certFile, "-keyout", keyFile).Run())
	authority, rules := filepath.Join(s.dir, "client"), filepath.Join(s.dir, "data", "pg_hba.conf")
	certificate, err := os.ReadFile(certFile)
	kit.Must(s.t, err)
	kit.Must(s.t, os.WriteFile(authority, certificate, 0o644))

	kit.Must(s.t, os.WriteFile(rules, []byte("hostssl mqtt all all scram-sha-256 clientcert=verify-ca\n"+
		"host postgres all all scram-sha-256\n"), 0o600))
	s.client[len(s.client)-1] = "postgresql://foxmq:secret@" + s.Addr + "/postgres"

	s.Stop()
	s.command = append(s.command, "-c", "ssl_ca_file="+authority)
	s.Start()
}

// MariaDB runs a MariaDB server until the test ends.
func MariaDB(t testing.TB) *Server {
	t.Helper()
	s, install := newServer(t, "/usr/bin/mariadb-install-db")

	// A server that starts deletes all temporary tables in its tmpdir, also those of other servers.
	common := []string{"--no-defaults", "--datadir=" + filepath.Join(s.dir, "data"), "--tmpdir=" + s.dir}
	if os.Getuid() == 0 {
		common = append(common, "--user=root")
	}
	s.prepare(append([]string{install, "--auth-root-authentication-method=normal", "--skip-test-db"}, common...)...)

	_, port, _ := net.SplitHostPort(s.Addr)
	socket := "--socket=" + filepath.Join(s.dir, "socket")
	s.command = append([]string{"/usr/sbin/mariadbd"},
		append(common, socket, "--bind-address=127.0.0.1", "--port="+port,
			"--ssl-cert="+s.CAFile, "--ssl-key="+s.keyFile())...)
	s.signal = os.Kill
	s.crash = os.Kill
	s.Type = "mariadb"
	login := []string{"--no-defaults", socket, "--user=root", "--default-character-set=utf8mb4"}
	s.dumper = slices.Concat([]string{"mariadb-dump"}, login, []string{"--hex-blob", "mqtt"})
	s.client = slices.Concat([]string{"mariadb"}, login, []string{"--skip-column-names", "--raw"})
	s.Start()
	s.Run("CREATE DATABASE mqtt; GRANT ALL ON mqtt.* TO foxmq IDENTIFIED BY 'secret'")
	s.client = append(s.client, "mqtt")
	return s
}

// EachSQL runs a test with each SQL server, in parallel.
func EachSQL(t *testing.T, test func(*testing.T, *Server)) {
	t.Parallel()
	for name, start := range map[string]func(testing.TB) *Server{"postgresql": PostgreSQL, "mariadb": MariaDB} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, start(t))
		})
	}
}

// Choose returns the first text for PostgreSQL, and the second for MariaDB.
func (s *Server) Choose(postgreSQL, mariaDB string) string {
	if s.Type == "postgresql" {
		return postgreSQL
	}
	return mariaDB
}

// AwaitNextSecond lets MariaDB give a new table another time of creation than the present ones.
func (s *Server) AwaitNextSecond() { s.Run(s.Choose("", "DO SLEEP(1)")) }

// Redis runs a Redis server until the test ends, and also returns its TLS address. The server's Run
// method takes one Redis command per line. The user "foxmq", with the password "secret", may run
// all commands.
func Redis(t testing.TB) (s *Server, encrypted string) {
	t.Helper()
	s, program := newServer(t, "/usr/bin/redis-server")
	encrypted = kit.FreeAddr(t, "tcp")
	_, port, _ := net.SplitHostPort(s.Addr)
	_, tlsPort, _ := net.SplitHostPort(encrypted)
	s.command = []string{
		program, "--bind", "127.0.0.1", "--port", port, "--tls-port", tlsPort, "--tls-auth-clients", "no",
		"--tls-cert-file", s.CAFile, "--tls-key-file", s.keyFile(), "--dir", s.dir, "--appendonly", "yes",
		"--user", "default", "off", "--user", "foxmq", "on", ">secret", "~*", "&*", "+@all",
	}
	s.signal = os.Kill
	s.client = []string{"redis-cli", "-e", "-p", port, "--user", "foxmq", "--pass", "secret", "--no-auth-warning"}
	s.Start()
	return s, encrypted
}
