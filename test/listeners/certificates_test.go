package listeners

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit"
)

func TestCertificateIsChosenByNameAndKey(t *testing.T) {
	s := newTestbed(t)
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	kit.Must(t, err)
	s.issue("first", s.newKey(), "broker.example")
	s.issue("second", s.newKey(), "other.example")
	s.issue("rsa", rsaKey, "broker.example")
	s.start(`
		[[listener]]
		name = "a"
		kind = "mqtts"
		address = "127.0.0.1:0"
		tls-cert-file = ["DIR/first.pem", "DIR/second.pem", "DIR/rsa.pem"]
		tls-key-file = ["DIR/first.pem", "DIR/second.pem", "DIR/rsa.pem"]`)

	shown := func(name string, onlyRSA bool) string {
		config := &tls.Config{ServerName: name, InsecureSkipVerify: true}
		if onlyRSA {
			config.MaxVersion = tls.VersionTLS12
			config.CipherSuites = []uint16{tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256}
		}
		conn, err := tls.Dial("tcp", s.addr("a"), config)
		kit.Must(t, err)
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates[0].Subject.CommonName
	}
	for _, c := range []struct {
		name    string
		onlyRSA bool
		want    string
	}{
		{"broker.example", false, "first"},
		{"other.example", false, "second"},
		{"unknown.example", false, "first"},
		{"", false, "first"},
		{"broker.example", true, "rsa"},
		{"unknown.example", true, "rsa"},
	} {
		if got := shown(c.name, c.onlyRSA); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}

	s.issue("second", s.newKey(), "renewed.example")
	kit.Await(t, "the renewed certificate", func() bool { return shown("renewed.example", false) == "second" })
}

func TestEachListenerHasItsOwnAuthorities(t *testing.T) {
	for _, kind := range []string{"mqtts", "wss", "quic"} {
		t.Run(kind, func(t *testing.T) {
			s := newTestbed(t)
			s.issue("broker", s.newKey(), "broker.example")
			ann := s.issue("ann", s.newKey())
			s.revoke()
			s.write("permissions.toml", ownTopicsOnly)
			const common = `address = "127.0.0.1:0"
				tls-cert-file = "DIR/broker.pem"
				tls-key-file = "DIR/broker.pem"
				`
			s.start("[[listener]]\nname = 'public'\nkind = '" + kind + "'\n" + common +
				"[[listener]]\nname = 'devices'\nkind = '" + kind + "'\n" + common +
				`tls-client-ca-file = "DIR/ca.crt"
				tls-client-crl-file = "DIR/ca.crl"
				tls-username-from-cert = true`)

			if s.connect(kind+"://"+s.addr("public"), s.trust(ann), client.Options{Username: "ann"}) != nil {
				t.Error("the certificate is a login on the other listener too")
			}
			device := s.connect(kind+"://"+s.addr("devices"), s.trust(ann), client.Options{Username: "other"})
			s.expectUser(device, "ann")

			s.revoke(ann)
			kit.Await(t, "the revoked client is closed", func() bool { return device.Ping(kit.Context(t)) != nil })
		})
	}
}

func TestTableWithoutCertificateShowsTheNodes(t *testing.T) {
	s := newTestbed(t)
	s.start("[[listener]]\nname = 'a'\nkind = 'mqtts'\naddress = '127.0.0.1:0'")

	conn, err := tls.Dial("tcp", s.addr("a"), &tls.Config{InsecureSkipVerify: true})
	kit.Must(t, err)
	defer conn.Close()
	kit.Must(t, conn.ConnectionState().PeerCertificates[0].VerifyHostname("foxmq.local"))
}
