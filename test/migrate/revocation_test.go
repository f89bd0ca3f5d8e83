package migrate

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"math/big"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit"
)

// listedAuthorities each have one client and one revocation list.
var listedAuthorities = []struct {
	name        string
	from, until time.Duration // in hours from now; both 0: no list
	extensions  []pkix.Extension
	admits      bool
	status      string
}{
	{"current", -1, 100, nil, true, ""},
	{"ending", -100, 1, nil, true, "expires at"},
	{"expired", -2, -1, nil, false, "expired at"},
	{"early", 1, 2, nil, false, "is not valid before"},
	{"missing", 0, 0, nil, false, "is missing"},
	{"delta", -1, 100, critical(27, "\x02\x01\x01"), false, "is missing or partial"},
	{"for authorities", -1, 100, critical(28, "\x30\x03\x82\x01\xff"), false, "is missing or partial"},
	{"own point", -1, 100, critical(28, "\x30\x09\xa0\x07\xa0\x05\x86\x03x:a"), true, ""},
	{"other point", -1, 100, critical(28, "\x30\x09\xa0\x07\xa0\x05\x86\x03x:b"), false, ""},
}

func critical(id int, der string) []pkix.Extension {
	return []pkix.Extension{{Id: asn1.ObjectIdentifier{2, 5, 29, id}, Critical: true, Value: []byte(der)}}
}

func TestSameRevocationLists(t *testing.T) {
	s := newTestbed(t)
	trust := s.credentials()
	certificates := s.writeLists()
	url := "mqtts://127.0.0.1:P1"
	caches := map[int]tls.ClientSessionCache{0: tls.NewLRUClientSessionCache(1)} // this client would resume
	connect := func(i int) (*client.Client, error) {
		config := trust.Clone()
		config.Certificates = certificates[i : i+1]
		config.ClientSessionCache = caches[i]
		return s.connect(url, config, client.Options{})
	}
	expect := func(broker string) {
		for i, a := range listedAuthorities {
			c, err := connect(i)
			if err == nil {
				c.Close()
			}
			laxer := broker == "Mosquitto" && a.name == "delta" // OpenSSL 3.0 takes it for a whole list
			if (err == nil) != a.admits && !laxer {
				t.Errorf("%s, %s: %v", broker, a.name, err)
			}
		}
	}

	stop := s.mosquitto("m.conf", "listener P1 127.0.0.1"+mutualTLS+"crlfile lists", "P1")
	expect("Mosquitto")
	stop()
	s.run("foxmq import mosquitto m.conf", 0)
	s.foxmq(" --quic --quic-addr 127.0.0.1:P1")
	for _, url = range []string{"quic://127.0.0.1:P1", url} {
		expect("FoxMQ at " + url)
	}

	awaitStatus := func(name, fault string) {
		kit.Await(t, name+" "+fault, func() bool {
			out, _ := s.command(status).Output()
			return strings.Contains(string(out), name+`" `+fault)
		})
	}
	for _, a := range listedAuthorities {
		if a.status != "" {
			awaitStatus(a.name, a.status)
		}
	}

	// The loss of a list keeps new clients out, but revokes nobody.
	connected, err := connect(0)
	kit.Must(t, err)
	defer connected.Close()
	lists, err := os.ReadFile(s.dir + "/lists")
	kit.Must(t, err)
	_, rest := pem.Decode(lists)
	kit.Must(t, os.WriteFile(s.dir+"/lists", rest, 0o600))
	awaitStatus("current", "is missing")
	if _, err := connect(0); err == nil {
		t.Error("a client is admitted without a list")
	}
	kit.Must(t, connected.Ping(kit.Context(t)))
}

// writeLists writes the files for listedAuthorities, and returns their clients' certificates. All
// have one key, so that a list must not count for an authority just because its signature fits.
func (s *testbed) writeLists() (clients []tls.Certificate) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	kit.Must(s, err)
	now := time.Now()
	issue := func(cert, parent *x509.Certificate) []byte {
		cert.NotBefore, cert.NotAfter = now.Add(-time.Hour), now.Add(time.Hour)
		der, err := x509.CreateCertificate(rand.Reader, cert, parent, key.Public(), key)
		kit.Must(s, err)
		return der
	}

	var authorities, lists []byte
	for _, a := range listedAuthorities {
		ca := &x509.Certificate{
			Subject: pkix.Name{CommonName: a.name}, SubjectKeyId: []byte(a.name),
			IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		}
		authorities = append(authorities, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issue(ca, ca)})...)
		leaf := &x509.Certificate{Subject: pkix.Name{CommonName: "ann"}, CRLDistributionPoints: []string{"x:a"}}
		clients = append(clients, tls.Certificate{Certificate: [][]byte{issue(leaf, ca)}, PrivateKey: key})
		if a.from == a.until {
			continue
		}

		der, err := x509.CreateRevocationList(rand.Reader, &x509.RevocationList{
			Number: big.NewInt(2), ExtraExtensions: a.extensions,
			ThisUpdate: now.Add(a.from * time.Hour), NextUpdate: now.Add(a.until * time.Hour),
		}, ca, key)
		kit.Must(s, err)
		lists = append(lists, pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der})...)
	}

	kit.Must(s, os.WriteFile(s.dir+"/clients.crt", authorities, 0o600))
	kit.Must(s, os.WriteFile(s.dir+"/lists", lists, 0o600))
	return clients
}
