package listener

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/test/kit"
)

func newOwn(t *testing.T, dir string, key *ecdsa.PrivateKey, names ...string) *Generated {
	t.Helper()
	own, err := NewGenerated(GeneratedConfig{Dir: dir, Node: 3, Key: key, Names: names, Log: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	return own
}

// content returns the certificates that a client would trust if it were given the file now.
func content(t *testing.T, dir, file string) *x509.CertPool {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, file))
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(data) {
		t.Fatalf("%s has no certificate", file)
	}
	return pool
}

// reaches lets a client connect by a name, or by the address that it dials if the name
// is 127.0.0.1.
func reaches(t *testing.T, own *Generated, trusted *x509.CertPool, name string) error {
	t.Helper()
	c, err := NewCertificates(CertificateConfig{Generated: own})
	if err != nil {
		t.Fatal(err)
	}
	l := NewHandshakes(1).Listen(listenTCP(t, "127.0.0.1"), c.TLS(), false)
	return shake(t, l, &tls.Config{RootCAs: trusted, ServerName: name})
}

// Clients trust a new node by either file, also after a restart with other names and after the
// files are lost.
func TestOwnAuthorityStays(t *testing.T) {
	dir, key := t.TempDir(), newKey(t)
	own := newOwn(t, dir, key, "old")
	forClients, forPhones := content(t, dir, selfSignedFile(3)), content(t, dir, authorityFile(3))
	info, err := os.Stat(filepath.Join(dir, "authority_3.pem"))
	if err != nil || !kit.HasMode(info, 0o600) {
		t.Errorf("the authority's key: %v, %v", info, err)
	}
	check := func(when string, own *Generated, name string) {
		t.Helper()
		for _, trusted := range []*x509.CertPool{forClients, forPhones} {
			if err := reaches(t, own, trusted, name); err != nil {
				t.Errorf("%s: %v", when, err)
			}
		}
	}
	check("first", own, "old")
	check("new name", newOwn(t, dir, key, "new", "127.0.0.1"), "new")
	check("by address", newOwn(t, dir, key, "new", "127.0.0.1"), "127.0.0.1")
	check("new node key", newOwn(t, dir, newKey(t), "new"), "new")
	check("lost files", newOwn(t, t.TempDir(), key, "new"), "new")
}

// A client that was given the self-signed certificate of an earlier release goes on trusting the
// node, whatever names are added, and phones reach it by these names.
func TestSelfSignedCertificateOfEarlierReleaseStays(t *testing.T) {
	dir, key := t.TempDir(), newKey(t)
	path := filepath.Join(dir, selfSignedFile(3))
	before, err := loadSelfSigned(path, GeneratedConfig{Key: key, Names: []string{"old"}, Log: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	given := content(t, dir, selfSignedFile(3))
	for range 2 { // the second time with the files that the first has written
		own := newOwn(t, dir, key, "old", "new", "127.0.0.1")
		for _, test := range []struct {
			trusted *x509.CertPool
			name    string
			good    bool
		}{
			{given, "old", true},
			{given, "new", false},
			{content(t, dir, selfSignedFile(3)), "old", true},
			{content(t, dir, selfSignedFile(3)), "new", true},
			{content(t, dir, selfSignedFile(3)), "127.0.0.1", true},
			{content(t, dir, authorityFile(3)), "new", true},
			{content(t, dir, authorityFile(3)), "127.0.0.1", true},
		} {
			if err := reaches(t, own, test.trusted, test.name); (err == nil) != test.good {
				t.Errorf("%s: %v", test.name, err)
			}
		}
	}
	if !bytes.Equal(readCertificate(path), before.Certificate[0]) {
		t.Error("the earlier release would not find its certificate")
	}
}

// If the authority's key cannot be written, the node has only its self-signed certificate, which is
// always the same.
func TestGeneratedCertificateWorksWithoutFiles(t *testing.T) {
	key := newKey(t)
	der, err := tlsutil.SelfSigned(key, []string{"a"})
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(cert)
	if err := reaches(t, newOwn(t, filepath.Join(t.TempDir(), "nowhere"), key, "a"), pool, "a"); err != nil {
		t.Error(err)
	}
	own, err := NewGenerated(GeneratedConfig{
		Dir: t.TempDir(), Key: key, NoFile: true, Names: []string{"a"}, Log: zap.NewNop(),
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := reaches(t, own, pool, "a"); err != nil {
		t.Error(err)
	}
}

func TestBrokenAuthorityIsNotReplaced(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "authority_3.pem")
	if err := os.WriteFile(path, []byte("broken"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := NewGenerated(GeneratedConfig{Dir: dir, Node: 3, Key: newKey(t), Names: []string{"a"}, Log: zap.NewNop()})
	if err == nil {
		t.Error("a broken key is taken")
	}
	if data, err := os.ReadFile(path); err != nil || string(data) != "broken" {
		t.Errorf("the file is now %q, %v", data, err)
	}
}

// Run serves the renewed certificate without a restart.
func TestRenewal(t *testing.T) {
	own := newOwn(t, t.TempDir(), newKey(t), "a")
	first := own.issued
	if own.renew(own.checked.Add(renewCheckEvery)) && first.Leaf.NotAfter.Equal(own.issued.Leaf.NotAfter) {
		t.Error("renewed without need")
	}
	c, err := NewCertificates(CertificateConfig{Generated: own})
	if err != nil {
		t.Fatal(err)
	}
	before := c.current.Load()
	own.config.Names = append(own.config.Names, "b") // as when the machine's addresses change
	own.checked = time.Time{}
	c.refresh(false)
	if c.current.Load() == before || !slices.Contains(c.current.Load().Certificates[0].Leaf.DNSNames, "b") {
		t.Error("the old certificate is still shown")
	}
	if !own.renew(time.Now().AddDate(1, 0, 0)) {
		t.Error("not renewed within a year")
	}
}
