package packaging

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

// webhook is an HTTPS server whose certificate no public authority has signed.
type webhook struct {
	url       string
	authority []byte      // in PEM form
	logins    chan string // the Authorization header of the first request
}

// newCertificate returns a certificate that signs itself, and its key, in PEM form.
func newCertificate(t *testing.T, template *x509.Certificate) (certificate, key []byte) {
	t.Helper()
	public, private, err := ed25519.GenerateKey(rand.Reader)
	must(t, err)
	template.NotAfter = time.Now().Add(time.Hour)
	certificate, err = x509.CreateCertificate(rand.Reader, template, template, public, private)
	must(t, err)
	key, err = x509.MarshalPKCS8PrivateKey(private)
	must(t, err)
	certificate = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	return certificate, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
}

func startWebhook(t *testing.T, ip string) *webhook {
	t.Helper()
	certificate, key := newCertificate(t, &x509.Certificate{IPAddresses: []net.IP{net.ParseIP(ip)}})
	pair, err := tls.X509KeyPair(certificate, key)
	must(t, err)
	listener, err := net.Listen("tcp", net.JoinHostPort(ip, "0"))
	if err != nil {
		t.Skipf("the containers' network is not on this machine, as with Docker Desktop: %v", err)
	}
	w := &webhook{authority: certificate, logins: make(chan string, 1)}
	server := &httptest.Server{
		Listener: listener,
		TLS:      &tls.Config{Certificates: []tls.Certificate{pair}},
		Config: &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			select {
			case w.logins <- r.Header.Get("Authorization"):
			default:
			}
		})},
	}
	server.StartTLS()
	t.Cleanup(server.Close)
	w.url = server.URL
	return w
}
