package embed

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"math/big"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/client/endpoint"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// authority signs client certificates and revocation lists.
type authority struct {
	t   *testing.T
	own tls.Certificate
}

// newAuthority returns a root, or an authority below the parent with the serial number 100.
func newAuthority(t *testing.T, name string, parent *authority) *authority {
	if parent == nil {
		return &authority{t, (&authority{t: t}).issue(name, 1, true)}
	}
	return &authority{t, parent.issue(name, 100, true)}
}

func (a *authority) issue(name string, serial int64, signs bool) tls.Certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	kit.Must(a.t, err)
	template := &x509.Certificate{
		SerialNumber:          big.NewInt(serial),
		Subject:               pkix.Name{CommonName: name},
		NotAfter:              time.Now().Add(time.Hour),
		IsCA:                  signs,
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	parent, signer := a.own.Leaf, a.own.PrivateKey
	if parent == nil {
		parent, signer = template, key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, signer)
	kit.Must(a.t, err)
	leaf, err := x509.ParseCertificate(der)
	kit.Must(a.t, err)
	return tls.Certificate{Certificate: append([][]byte{der}, a.own.Certificate...), PrivateKey: key, Leaf: leaf}
}

func (a *authority) pem() string { return asPEM("CERTIFICATE", string(a.own.Leaf.Raw)) }

func asPEM(kind, der string) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: []byte(der)}))
}

// list returns a revocation list in DER. It is outdated, which must not matter.
func (a *authority) list(serial int64, extensions ...pkix.Extension) string {
	past := time.Now().Add(-time.Hour)
	entry := x509.RevocationListEntry{
		SerialNumber: big.NewInt(serial), RevocationTime: past, ExtraExtensions: extensions,
	}
	der, err := x509.CreateRevocationList(rand.Reader, &x509.RevocationList{
		Number:                    big.NewInt(1),
		ThisUpdate:                past,
		NextUpdate:                past,
		RevokedCertificateEntries: []x509.RevocationListEntry{entry},
	}, a.own.Leaf, a.own.PrivateKey.(crypto.Signer))
	kit.Must(a.t, err)
	return string(der)
}

func TestRevokedCertificatesAreKeptOut(t *testing.T) {
	t.Parallel()
	for _, listener := range []string{"mqtts", "quic"} {
		t.Run(listener, func(t *testing.T) {
			t.Parallel()
			dir, root, other := t.TempDir(), newAuthority(t, "root", nil), newAuthority(t, "other", nil)
			s, _ := run(t, foxmq.Options{
				Dir:                      dir,
				MQTTS:                    true,
				MQTTSAddr:                "127.0.0.1:0",
				QUIC:                     true,
				QUICAddr:                 "127.0.0.1:0",
				AllowAnonymousLogin:      true,
				MaxConnectionsPerAddress: 100, // which wraps the connections
				TLSClientCAFile:          put(t, dir, "ca.crt", root.pem()+other.pem()),
				TLSClientCRLFile:         put(t, dir, "crl", root.list(2)),
			})
			ready(t, s)
			server, err := endpoint.Parse(listener + "://" + s.Addr(listener).String())
			kit.Must(t, err)
			device := func(certificates ...tls.Certificate) *tls.Config {
				return &tls.Config{
					InsecureSkipVerify: true,
					Certificates:       certificates,
					ClientSessionCache: tls.NewLRUClientSessionCache(1),
				}
			}
			dial := func(config *tls.Config) net.Conn {
				server.TLS = config
				conn, err := server.Dial(t.Context())
				kit.Must(t, err)
				return conn
			}
			refused := func(config *tls.Config) {
				t.Helper()
				server.TLS = config
				conn, err := server.Dial(t.Context())
				if err == nil { // in TLS 1.3, the client's handshake ends before the server has seen its certificate
					_, _, err = kit.EnterThrough(conn, &mqtt.Connect{CleanStart: true})
				}
				if err == nil {
					t.Fatal("the handshake with a revoked certificate succeeds")
				}
			}
			refused(device(root.issue("revoked", 2, false)))
			stolen := device(root.issue("stolen", 3, false))
			below := device(newAuthority(t, "below", root).issue("device", 4, false))
			early := dial(stolen)
			defer early.Close()
			leave := []*kit.Raw{enter(t, dial(stolen), "a", "", "", 0), enter(t, dial(below), "b", "", "", 0)}
			sameSerial := device(other.issue("other device", 3, false))
			stay := []*kit.Raw{enter(t, dial(sameSerial), "c", "", "", 0), enter(t, dial(device()), "d", "", "", 0)}

			put(t, dir, "crl",
				asPEM("X509 CRL", root.list(3))+asPEM("X509 CRL", root.list(100))+asPEM("X509 CRL", other.list(9)))
			for _, c := range leave {
				c.Expect("DISCONNECT 87")
			}
			for _, c := range stay {
				c.Expect("PINGRESP", &mqtt.Pingreq{})
			}
			if _, ack, err := kit.EnterThrough(early, &mqtt.Connect{CleanStart: true}); err == nil &&
				!ack.Code.Failed() {
				t.Error("a client gets in by a handshake from before the revocation")
			}
			refused(stolen) // it would resume its session if it could
			refused(below)
			enter(t, dial(device(root.issue("no longer revoked", 2, false))), "e", "", "", 0)
		})
	}
}

func TestRevocationListsAreChecked(t *testing.T) {
	dir, ca := t.TempDir(), newAuthority(t, "ca", nil)
	list := asPEM("X509 CRL", ca.list(2))
	certificateIssuer := pkix.Extension{Id: asn1.ObjectIdentifier{2, 5, 29, 29}, Critical: true, Value: []byte{0x30, 0}}
	for _, c := range []struct{ what, content, want string }{
		{"from Windows, twice", strings.Repeat("\uFEFF"+strings.ReplaceAll(list, "\n", "\r\n"), 2), ""},
		{"among other text", "Issuer: ca\n" + ca.pem() + strings.TrimSpace(list), ""},
		{"empty", "", "list 1 is damaged"},
		{"a certificate", ca.pem(), "list 1 is damaged"},
		{"cut short", list + list[:100], "list 2 is damaged"},
		{"PEM, then two in DER", list + ca.list(3) + ca.list(4), "list 2 is damaged"},
		{"without its first line", list + list[5:], "list 2 is damaged"},
		{"two in DER", ca.list(2) + ca.list(3), "list 1 is damaged"},
		{"of another key", newAuthority(t, "ca", nil).list(2), `add the certificate of "CN=ca"`},
		{"indirect", ca.list(2, certificateIssuer), "critical extension"},
	} {
		o := foxmq.Options{
			MQTTS:            true,
			TLSClientCAFile:  put(t, dir, "ca.crt", ca.pem()),
			TLSClientCRLFile: put(t, dir, "crl", c.content),
		}
		err := o.Check(t.Context())
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.what, err, c.want)
		}
	}
}
