package listener

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/listener/inproc"
	"github.com/foxmq/foxmq/test/kit"
)

// renewPair writes a certificate for a key, which is valid until the given time.
func renewPair(t *testing.T, dir string, key crypto.Signer, until time.Time) {
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "Plant"}, DNSNames: []string{"a"}, NotAfter: until}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	kit.Must(t, err)
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	kit.Must(t, err)

	writePEM(t, filepath.Join(dir, "key.pem"), "PRIVATE KEY", secret)
	writePEM(t, filepath.Join(dir, "cert.pem"), "CERTIFICATE", der)
}

// failureOf returns the error of the node's handshake with a client.
func failureOf(t *testing.T, config *tls.Config, client func(net.Conn)) error {
	near, far := inproc.New("test")
	server := accept(t, NewHandshakes(1).Listen(pipeListener{conn: far}, config, false))

	ended := make(chan struct{})
	go func() {
		defer close(ended)
		client(near)
		near.Close()
	}()
	err := server.(*tlsConn).handshake()
	far.Close()
	<-ended
	return err
}

func shaking(config *tls.Config) func(net.Conn) {
	return func(conn net.Conn) { _ = tls.Client(conn, config).Handshake() }
}

// device knows only TLS 1.2, and one cipher suite.
func device(suite uint16, curves ...tls.CurveID) func(net.Conn) {
	return shaking(&tls.Config{
		InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{suite}, CurvePreferences: curves,
	})
}

// rawDevice sends a hello with these extensions, and its last words once the node has answered.
func rawDevice(lastWords string, extensions ...[]byte) func(net.Conn) {
	return func(conn net.Conn) {
		_, _ = conn.Write(helloRecords(fullRecordSize, extensions...))
		_, _ = conn.Read(make([]byte, fullRecordSize))
		_, _ = io.WriteString(conn, lastWords)
	}
}

func expectRefusal(t *testing.T, err error, why *cause.Cause, text string) {
	t.Helper()
	if cause.Of(err) != why || !strings.Contains(err.Error(), text) || cause.DetailOf(err) != err.Error() {
		t.Errorf("got %v for %v; want %s with %q", cause.Of(err), err, why.Name, text)
	}
	if errors.Is(err, io.EOF) {
		t.Errorf("the broker would take %v for a health check", err)
	}
}

func TestARenewalWithAnotherKindOfKeyIsExplained(t *testing.T) {
	rsaKey, err := rsa.GenerateKey(rand.Reader, 1024) // quick to make
	kit.Must(t, err)
	plug := device(tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256)
	sensor := device(tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256)

	dir := t.TempDir()
	renewPair(t, dir, rsaKey, time.Now().Add(time.Hour))
	certificates := open(t, dir, "")
	config := certificates.TLS()
	kit.Must(t, failureOf(t, config, plug))
	expectRefusal(t, failureOf(t, config, sensor), cause.CertificateKey,
		"needs an ECDSA certificate, but the node's key is RSA")

	renewPair(t, dir, newKey(t), time.Now().Add(time.Hour))
	certificates.refresh(true)
	kit.Must(t, failureOf(t, config, sensor))
	expectRefusal(t, failureOf(t, config, plug), cause.CertificateKey,
		"needs an RSA certificate, but the node's key is ECDSA P-256")
}

func TestAFailedHandshakeNamesItsRealCause(t *testing.T) {
	p384, err := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	kit.Must(t, err)

	// Extensions of a hello.
	var (
		p256      = extension(10, 0, 2, 0, 23)
		brainpool = extension(10, 0, 2, 0, 26)
		byECDSA   = extension(13, 0, 2, 4, 3)
		byRSA     = extension(13, 0, 2, 4, 1)
		byDSA     = extension(13, 0, 2, 4, 2)
	)
	const unknownAuthority = "\x15\x03\x03\x00\x02\x02\x30"

	for _, c := range []struct {
		key     crypto.Signer // nil: P-256
		expired bool
		client  func(net.Conn)
		why     *cause.Cause
		text    string
	}{
		{
			client: shaking(&tls.Config{ServerName: "a", MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS11}),
			why:    cause.TLSHandshake, text: "the node needs 1.2 or 1.3, the client offers at most TLS 1.1",
		},
		{
			// An RSA certificate would not help this one.
			client: device(tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA),
			why:    cause.TLSHandshake, text: "the client offers TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
		},
		{client: rawDevice("", brainpool, byECDSA), why: cause.TLSHandshake, text: "no common curve"},
		{client: rawDevice("", p256, byDSA), why: cause.TLSHandshake, text: "no common signature"},
		{client: rawDevice("", p256, byRSA), why: cause.CertificateKey, text: "needs an RSA certificate"},
		{key: p384, client: rawDevice("", p256, byECDSA), why: cause.CertificateKey, text: "lacks the curve"},
		{client: rawDevice("", p256, byECDSA), why: cause.ServerCertificate, text: "hangs up"},
		{
			client: rawDevice(unknownAuthority, p256, byECDSA),
			why:    cause.ServerCertificate,
			text:   `"unknown certificate authority"; the node's certificate is from "Plant"`,
		},
		{
			// OpenSSL does not encrypt this alert in TLS 1.3.
			client: func(conn net.Conn) {
				refuse := func(tls.ConnectionState) error {
					_, _ = io.WriteString(conn, unknownAuthority)
					return errors.Join(conn.Close(), io.EOF)
				}
				_ = tls.Client(conn, &tls.Config{InsecureSkipVerify: true, VerifyConnection: refuse}).Handshake()
			},
			why: cause.ServerCertificate, text: "unknown certificate authority",
		},
		{client: shaking(&tls.Config{ServerName: "b"}), why: cause.ServerCertificate, text: `is not for "b"`},
		{
			expired: true, client: shaking(&tls.Config{ServerName: "a"}),
			why: cause.ServerCertificate, text: "expired on",
		},
	} {
		if c.key == nil {
			c.key = newKey(t)
		}
		until := time.Now().Add(time.Hour)
		if c.expired {
			until = until.Add(-2 * time.Hour)
		}

		dir := t.TempDir()
		renewPair(t, dir, c.key, until)
		expectRefusal(t, failureOf(t, open(t, dir, "").TLS(), c.client), c.why, c.text)
	}
}

func TestAFloodOfRefusalsHidesNoOtherCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.InfoLevel)
		s := &Set{cfg: Config{Log: zap.New(core)}}
		report := s.reporter(&planned{}, withWebCause)
		from := &net.TCPAddr{IP: loopback.AsSlice()}

		for range 1000 {
			report(from, refusalf(cause.NotTLS, "a scanner"))
		}
		report(from, refusalf(cause.CertificateKey, "a plug"))

		if logs.Len() > 50 || logs.FilterField(zap.String("cause", cause.CertificateKey.Name)).Len() != 1 {
			t.Errorf("got %d lines, or none for the plug", logs.Len())
		}
	})
}
