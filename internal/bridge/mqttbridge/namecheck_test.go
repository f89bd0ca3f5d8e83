package mqttbridge

import (
	"bufio"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/test/kit"
)

// certify returns a certificate with its chain. Without an issuer it is self-signed.
func certify(t *testing.T, issuer *tls.Certificate, name string, template x509.Certificate) *tls.Certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	kit.Must(t, err)
	template.Subject = pkix.Name{CommonName: name}
	template.BasicConstraintsValid = template.IsCA
	if template.NotAfter.IsZero() {
		template.NotAfter = time.Now().Add(time.Hour)
	}
	if issuer == nil {
		issuer = &tls.Certificate{Leaf: &template, PrivateKey: key}
	}

	der, err := x509.CreateCertificate(rand.Reader, &template, issuer.Leaf, &key.PublicKey, issuer.PrivateKey)
	kit.Must(t, err)
	leaf, err := x509.ParseCertificate(der)
	kit.Must(t, err)
	return &tls.Certificate{Certificate: append([][]byte{der}, issuer.Certificate...), PrivateKey: key, Leaf: leaf}
}

func TestNameCheck(t *testing.T) {
	type fields = x509.Certificate
	named := func(name string) fields { return fields{DNSNames: []string{name}} }
	root := certify(t, nil, "root", fields{IsCA: true})
	middle := certify(t, root, "middle", fields{IsCA: true})
	limited := certify(t, root, "limited", fields{IsCA: true, PermittedDNSDomains: []string{"other.test"}})
	box := certify(t, nil, "box", fields{})
	expired := certify(t, nil, "box", fields{NotAfter: time.Now().Add(-time.Hour)})
	proper := fields{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	forClients := fields{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}

	// Each check accepts all that the one before it does.
	checks := []*tlsutil.NameCheck{nil, new(tlsutil.CommonName), new(tlsutil.AnyName)}
	const strict, commonName, anyName, never = 0, 1, 2, 3

	for name, c := range map[string]struct {
		trusted, shown *tls.Certificate
		serverName     string // instead of the host, 127.0.0.1
		needs          int
	}{
		"alternative name":         {root, certify(t, root, "x", proper), "", strict},
		"common name":              {root, certify(t, middle, "Hub.test", fields{}), "hub.test", commonName},
		"address as common name":   {root, certify(t, root, "127.0.0.1", fields{}), "", commonName},
		"address as DNS name":      {root, certify(t, root, "x", named("127.0.0.1")), "", commonName},
		"wildcard":                 {root, certify(t, root, "*.b.test", fields{}), "a.b.test", commonName},
		"wildcard for two labels":  {root, certify(t, root, "*.c.test", fields{}), "a.b.c.test", anyName},
		"wildcard for all":         {root, certify(t, root, "*.test", fields{}), "a.test", anyName},
		"beside another DNS name":  {root, certify(t, root, "a.test", named("b.test")), "a.test", anyName},
		"beyond the constraints":   {root, certify(t, limited, "a.test", fields{}), "a.test", anyName},
		"another name":             {root, certify(t, root, "x", fields{}), "", anyName},
		"the given certificate":    {box, box, "", anyName},
		"one that looks like it":   {box, certify(t, nil, "box", fields{}), "box", never},
		"signed by no authority":   {box, certify(t, box, "x", proper), "", never},
		"another authority":        {box, certify(t, root, "x", proper), "", never},
		"expired":                  {expired, expired, "box", never},
		"a certificate of clients": {root, certify(t, root, "127.0.0.1", forClients), "", never},
	} {
		t.Run(name, func(t *testing.T) {
			b := connector.Bridge{Out: true, Dir: t.TempDir(), Note: emptyNote{}}
			text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.trusted.Leaf.Raw})
			kit.Must(t, os.WriteFile(filepath.Join(b.Dir, "ca.pem"), text, 0o600))
			s := Settings{URL: "mqtts://" + admitOverTLS(t, c.shown)}
			s.CAFile = "ca.pem"
			s.ServerName = c.serverName

			for i, check := range checks {
				s.NameCheck = check
				dial, err := s.Load(b)
				kit.Must(t, err)
				conn, err := dial(t.Context(), func() bool { return true })
				if err == nil {
					conn.Close()
				}

				_, refused := errors.AsType[*tls.CertificateVerificationError](err)
				if i >= c.needs && err != nil || i < c.needs && !refused {
					t.Errorf("check %d: got %v", i, err)
				}
			}
		})
	}
}

// admitOverTLS starts a broker that only answers CONNECT, and returns its address.
func admitOverTLS(t *testing.T, cert *tls.Certificate) string {
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{*cert}})
	kit.Must(t, err)
	t.Cleanup(func() { listener.Close() })

	serve := func(socket net.Conn) {
		defer socket.Close()
		packets := mqtt.NewReader(bufio.NewReader(socket), 0, 1<<10)
		if _, err := packets.Next(); err == nil {
			_, _ = socket.Write((&mqtt.Connack{}).Append(nil, mqtt.V5)) // the bridge reports a failure
			_, _ = packets.Next()                                       // its DISCONNECT
		}
	}
	go func() {
		for socket, err := listener.Accept(); err == nil; socket, err = listener.Accept() {
			go serve(socket)
		}
	}()
	return listener.Addr().String()
}
