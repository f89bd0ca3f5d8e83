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

func startWebhook(t *testing.T, ip string) *webhook {
	t.Helper()
	public, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{IPAddresses: []net.IP{net.ParseIP(ip)}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", net.JoinHostPort(ip, "0"))
	if err != nil {
		t.Skipf("the containers' network is not on this machine, as with Docker Desktop: %v", err)
	}
	w := &webhook{authority: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), logins: make(chan string, 1)}
	server := &httptest.Server{
		Listener: listener,
		TLS:      &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}},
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
