// Package listeners tests nodes with [[listener]] tables.
package listeners

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/client/endpoint"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// testbed is a node, and a certificate authority for it and its clients.
type testbed struct {
	*testing.T
	dir       string
	authority tls.Certificate
	server    *foxmq.Server
}

func newTestbed(t *testing.T) *testbed {
	t.Parallel()
	s := &testbed{T: t, dir: t.TempDir()}
	s.authority = s.issue("ca", s.newKey())
	return s
}

func (s *testbed) path(name string) string { return filepath.Join(s.dir, name) }

// write replaces a file at once. DIR in its text stands for the testbed's directory.
func (s *testbed) write(name, text string) {
	text = strings.NewReplacer("\t", "", "DIR", s.dir).Replace(text)
	kit.Must(s, os.WriteFile(s.path(name+".new"), []byte(text), 0o600))
	kit.Must(s, os.Rename(s.path(name+".new"), s.path(name)))
}

func (s *testbed) newKey() crypto.Signer {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	kit.Must(s, err)
	return key
}

// issue writes NAME.pem, with a certificate and its key. The first one is that of the authority, whose
// certificate also goes into ca.crt.
func (s *testbed) issue(name string, key crypto.Signer, hosts ...string) tls.Certificate {
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: name},
		DNSNames:  hosts,
		NotBefore: time.Now().Add(-time.Hour),
		NotAfter:  time.Now().Add(1000 * time.Hour),
	}
	parent, signer := s.authority.Leaf, s.authority.PrivateKey
	if parent == nil {
		template.IsCA, template.BasicConstraintsValid = true, true
		template.KeyUsage = x509.KeyUsageCertSign | x509.KeyUsageCRLSign
		parent, signer = template, key
	}

	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), signer)
	kit.Must(s, err)
	leaf, err := x509.ParseCertificate(der)
	kit.Must(s, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	kit.Must(s, err)

	certificate := &pem.Block{Type: "CERTIFICATE", Bytes: der}
	s.writePEM(name+".pem", certificate, &pem.Block{Type: "PRIVATE KEY", Bytes: private})
	if leaf.IsCA {
		s.writePEM("ca.crt", certificate)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

// revoke writes ca.crl with these certificates.
func (s *testbed) revoke(certificates ...tls.Certificate) {
	list := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Now(), NextUpdate: time.Now().AddDate(1, 0, 0)}
	for _, c := range certificates {
		entry := x509.RevocationListEntry{SerialNumber: c.Leaf.SerialNumber, RevocationTime: time.Now()}
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, entry)
	}

	der, err := x509.CreateRevocationList(rand.Reader, list, s.authority.Leaf, s.authority.PrivateKey.(crypto.Signer))
	kit.Must(s, err)
	s.writePEM("ca.crl", &pem.Block{Type: "X509 CRL", Bytes: der})
}

func (s *testbed) writePEM(name string, blocks ...*pem.Block) {
	var text []byte
	for _, block := range blocks {
		text = slices.Concat(text, pem.EncodeToMemory(block))
	}
	kit.Must(s, os.WriteFile(s.path(name+".new"), text, 0o600))
	kit.Must(s, os.Rename(s.path(name+".new"), s.path(name)))
}

// start runs a node with the tables of this foxmq.toml. It admits no anonymous clients by itself.
func (s *testbed) start(settings string) {
	s.write("foxmq.toml", settings)
	loaded, err := foxmq.Load(s.dir)
	kit.Must(s, err)

	s.server = foxmqtest.Start(s, 1, func(o *foxmq.Options) {
		*o = foxmq.Options{Dir: s.dir, Logger: o.Logger, SourcesFile: loaded.SourcesFile, Listeners: loaded.Listeners}
	}).Server(0)
}

func (s *testbed) addr(listener string) string { return s.server.Addr(listener).String() }

// trust returns the TLS configuration of a client that dials broker.example.
func (s *testbed) trust(certificates ...tls.Certificate) *tls.Config {
	roots := x509.NewCertPool()
	roots.AddCert(s.authority.Leaf)
	return &tls.Config{RootCAs: roots, ServerName: "broker.example", Certificates: certificates}
}

// visitor is a connected client.
type visitor struct {
	*client.Client
	topics chan string // of the messages that it has received
}

// connect returns nil if the client is refused.
func (s *testbed) connect(url string, trust *tls.Config, o client.Options) *visitor {
	e, err := endpoint.Parse(url)
	kit.Must(s, err)
	e.TLS = trust
	conn, err := e.Dial(kit.Context(s))
	if err != nil {
		return nil
	}

	v := &visitor{topics: make(chan string, 100)}
	o.OnMessage = func(p *mqtt.Publish) { v.topics <- p.Topic }
	v.Client, err = client.Connect(kit.Context(s), conn, o)
	if err != nil {
		return nil
	}
	s.Cleanup(func() { v.Close() })
	return v
}

// expectUser fails the test unless a client is connected and may publish only below its user's name.
func (s *testbed) expectUser(v *visitor, user string) {
	s.Helper()
	if v == nil {
		s.Fatalf("%s is refused", user)
	}
	kit.Publish(s, v.Client, user+"/a", "", 1, false)
	if v.Publish(kit.Context(s), "other/a", nil, 1, false) == nil {
		s.Errorf("%s may publish outside its topics", user)
	}
}

const ownTopicsOnly = `default = "deny"
	[[permissions.'*'.topic]]
	filter = "%u/#"
	allowed = ["publish"]`
