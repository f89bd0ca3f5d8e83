package server_test

import (
	"crypto/ed25519"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/util/logging"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/inside"
)

// put writes a file, and returns its path.
func put(t *testing.T, dir, name, text string) string {
	path := filepath.Join(dir, name)
	kit.Must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// authority returns an authority's certificate, key and revocation list, which expire after a time.
func authority(t *testing.T, left time.Duration) string {
	public, key, err := ed25519.GenerateKey(nil)
	kit.Must(t, err)
	cert := &x509.Certificate{
		Subject: pkix.Name{CommonName: "test"}, SubjectKeyId: []byte{1},
		NotBefore: time.Now().Add(-2 * time.Hour), NotAfter: time.Now().Add(left),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	list := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: cert.NotBefore, NextUpdate: cert.NotAfter}
	cert.SerialNumber = list.Number

	block := func(kind string) func([]byte, error) string {
		return func(der []byte, err error) string {
			kit.Must(t, err)
			return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
		}
	}
	return block("CERTIFICATE")(x509.CreateCertificate(nil, cert, cert, public, key)) +
		block("PRIVATE KEY")(x509.MarshalPKCS8PrivateKey(key)) +
		block("X509 CRL")(x509.CreateRevocationList(nil, list, cert, key))
}

// startWithFiles starts a node that reads every kind of file, and returns it with its directory.
func startWithFiles(t *testing.T, certificates string) (s *foxmq.Server, dir string) {
	s = foxmqtest.Start(t, 1, func(o *foxmq.Options) {
		dir = o.Dir
		o.MQTTS, o.MQTTSAddr, o.AdminAddr = true, "127.0.0.1:0", "127.0.0.1:0"
		o.TLSCertFile = put(t, dir, "tls.pem", certificates)
		o.TLSKeyFile = o.TLSCertFile
		o.AdminTLSCertFile = put(t, dir, "admin.pem", certificates)
		o.AdminTLSKeyFile = o.AdminTLSCertFile
		o.TLSClientCAFile = put(t, dir, "clients.pem", certificates)
		o.TLSClientCRLFile = o.TLSClientCAFile
		o.TLSRequireCRL = true

		const sources = "[[source]]\ntype = 'mosquitto'\nunlisted-users = 'certified'\nacl-file = %q\n" +
			"[[source]]\ntype = 'http'\nurl = 'https://127.0.0.1:1/'\nca-file = %q\n"
		acl := put(t, dir, "acl", "topic read a\n")
		trusted := put(t, dir, "source.pem", certificates)
		o.SourcesFile = put(t, dir, "foxmq.toml", fmt.Sprintf(sources, acl, trusted))
	}).Server(0)
	return s, dir
}

// awaitProblems waits until the problems of a kind are one for each of the files, and returns them.
func awaitProblems(t *testing.T, s *foxmq.Server, kind string, files ...string) (found []inspect.Problem) {
	t.Helper()
	ok := kit.Comes(kit.Patience, func() bool {
		all := inside.Server(s).Status().Problems
		found = slices.DeleteFunc(all, func(p inspect.Problem) bool { return p.Kind != kind })
		var named []string
		for _, p := range found {
			named = append(named, filepath.Base(p.Subject))
		}
		slices.Sort(named)
		return slices.Equal(named, files)
	})
	if !ok {
		t.Fatalf("want %s for %q, got %+v", kind, files, found)
	}
	return found
}

func TestRefusedFilesAreProblemsUntilMended(t *testing.T) {
	t.Parallel()
	s, dir := startWithFiles(t, authority(t, 24*time.Hour))
	put(t, dir, "permissions.toml", "default = 'deny'")
	s.Reload()

	names := []string{
		"acl", "address-book.toml", "admin.pem", "clients.pem", "foxmq.toml", "permissions.toml", "tokens.toml",
		"users.toml",
	}
	before := map[string][]byte{}
	for _, name := range names {
		before[name], _ = os.ReadFile(filepath.Join(dir, name)) // some do not exist
		put(t, dir, name, "topic wrong #/a")
	}
	put(t, dir, "users.toml", "hunter2 = 1")
	kit.Must(t, os.Remove(filepath.Join(dir, "permissions.toml")))
	if text := fmt.Sprint(awaitProblems(t, s, "file_refused", names...)); strings.Contains(text, "hunter2") {
		t.Errorf("viewers see the content of users.toml: %s", text)
	}

	for name, text := range before {
		if text == nil {
			kit.Must(t, os.Remove(filepath.Join(dir, name)))
		} else {
			put(t, dir, name, string(text))
		}
	}
	awaitProblems(t, s, "file_refused")

	// What is mended may be another file than the refused one.
	put(t, dir, "foxmq.toml", strings.Replace(string(before["foxmq.toml"]), "source.pem", "late.pem", 1))
	awaitProblems(t, s, "file_refused", "foxmq.toml")
	kit.Must(t, os.Rename(filepath.Join(dir, "source.pem"), filepath.Join(dir, "late.pem")))
	awaitProblems(t, s, "file_refused")
}

func TestChangedSettingsAreListedUntilUndone(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := foxmqtest.Start(t, 1, func(o *foxmq.Options) { o.SourcesFile = put(t, dir, "foxmq.toml", "# none") }).Server(0)
	listed := func() bool {
		return strings.Contains(fmt.Sprint(inside.Server(s).Status().Problems), "only at a restart: mqts")
	}

	put(t, dir, "foxmq.toml", "mqts = true")
	kit.Await(t, "the problem", listed)
	put(t, dir, "foxmq.toml", "# none")
	kit.Await(t, "its end", func() bool { return !listed() })
}

func TestALimitThatIsChangedBeyondReachIsLogged(t *testing.T) {
	t.Parallel()
	core, logged := observer.New(zap.WarnLevel)
	s := foxmqtest.Start(t, 1, func(o *foxmq.Options) { o.Logger = logging.Slog(zap.New(core)) }).Server(0)

	kit.Must(t, inside.Server(s).Settings().Change(map[string]string{"max-payload-size": "15MiB"}))
	if logged.FilterMessageSnippet("since max-packet-size allows less").Len() != 1 {
		t.Errorf("the warnings are %v", logged.All())
	}
}

func TestExpiredCertificatesAreProblemsUntilRenewed(t *testing.T) {
	t.Parallel()
	expired, renewed := authority(t, -time.Hour), authority(t, 24*time.Hour)
	s, dir := startWithFiles(t, expired)
	names := []string{"admin.pem", "clients.pem", "clients.pem", "source.pem", "tls.pem"}
	awaitProblems(t, s, "certificate_expires", names...)

	for _, name := range names {
		put(t, dir, name, renewed)
	}
	put(t, dir, "source.pem", expired+renewed)
	s.Reload()
	awaitProblems(t, s, "certificate_expires")
}
