package databases

import (
	"net"
	"os"
	"path/filepath"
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
	s.client = []string{"psql", "-qv", "ON_ERROR_STOP=1", "postgresql://foxmq:secret@" + s.Addr + "/postgres"}
	s.Start()
	s.Run("CREATE DATABASE mqtt")
	s.client[len(s.client)-1] = "postgresql://foxmq:secret@" + s.Addr + "/mqtt"
	return s
}

// MariaDB runs a MariaDB server until the test ends.
func MariaDB(t testing.TB) *Server {
	t.Helper()
	s, install := newServer(t, "/usr/bin/mariadb-install-db")
	common := []string{"--no-defaults", "--datadir=" + filepath.Join(s.dir, "data")}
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
	s.client = []string{"mariadb", "--no-defaults", socket, "--user=root"}
	s.Start()
	s.Run("CREATE DATABASE mqtt; GRANT ALL ON mqtt.* TO foxmq IDENTIFIED BY 'secret'")
	s.client = append(s.client, "mqtt")
	return s
}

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
