package listeners

import (
	"crypto/tls"
	"fmt"
	"net"
	"testing"

	"github.com/pires/go-proxyproto"
	"github.com/pires/go-proxyproto/tlvparse"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

// The proxy connects from 127.0.0.2, and the tests' own clients from 127.0.0.1.
const proxied = `
	[[listener]]
	name = "named"
	kind = "mqtt"
	address = "127.0.0.1:0"
	proxy-protocol = true
	trusted-proxies = "127.0.0.2"
	username-from-proxy = true

	[[listener]]
	name = "web"
	kind = "ws"
	address = "127.0.0.1:0"
	proxy-protocol = true
	trusted-proxies = "127.0.0.2"
	username-from-proxy = true

	[[listener]]
	name = "unnamed"
	kind = "mqtt"
	address = "127.0.0.1:0"
	proxy-protocol = true
	trusted-proxies = "127.0.0.2"
`

func TestHAProxyPassesOnlyVerifiedNames(t *testing.T) {
	if testing.Short() {
		t.Skip("needs haproxy, and is left to make test-system")
	}
	s := newTestbed(t)
	s.issue("broker", s.newKey(), "broker.example")
	ann := s.issue("ann", s.newKey())
	s.write("permissions.toml", ownTopicsOnly)
	s.start(proxied)
	fronts := s.haproxy("named", "web", "unnamed")
	claim := client.Options{Username: "ann"}

	// The second connection resumes the TLS session, and shows no certificate.
	resuming := s.trust(ann)
	resuming.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	var resumed bool
	resuming.VerifyConnection = func(state tls.ConnectionState) error {
		resumed = state.DidResume
		return nil
	}
	for range 2 {
		s.expectUser(s.connect("mqtts://"+fronts["named"], resuming, client.Options{Username: "other"}), "ann")
	}
	if !resumed {
		t.Error("the TLS session was not resumed")
	}
	s.expectUser(s.connect("wss://"+fronts["web"], s.trust(ann), client.Options{}), "ann")

	stranger := &testbed{T: t, dir: t.TempDir()}
	stranger.authority = stranger.issue("ca", s.newKey())
	forged := stranger.issue("ann", s.newKey())
	for what, v := range map[string]*visitor{
		"no certificate":               s.connect("mqtts://"+fronts["named"], s.trust(), claim),
		"an unverified certificate":    s.connect("mqtts://"+fronts["named"], s.trust(forged), claim),
		"a listener that has no names": s.connect("mqtts://"+fronts["unnamed"], s.trust(ann), claim),
	} {
		if v != nil {
			t.Errorf("ann logs in with %s", what)
		}
	}

	fromProxy := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	if !s.admitsOwnHeader(fromProxy.Dial("tcp", s.addr("named"))) {
		t.Fatal("the test's header is refused even from the proxy's address")
	}
	if s.admitsOwnHeader(net.Dial("tcp", s.addr("named"))) {
		t.Error("a client's own header counts")
	}
	if s.admitsOwnHeader(tls.Dial("tcp", fronts["named"], s.trust())) {
		t.Error("a client's own header counts behind the proxy's")
	}
}

// haproxy starts a proxy that ends TLS in front of each listener, and returns its addresses. It lets
// invalid certificates pass, so that the node must read its verdict.
func (s *testbed) haproxy(listeners ...string) map[string]string {
	config := "global\nmaxconn 100\ndefaults\nmode tcp\ntimeout connect 1m\ntimeout client 1m\ntimeout server 1m\n"
	fronts := map[string]string{}
	for _, name := range listeners {
		fronts[name] = kit.FreeAddr(s, "tcp")
		config += fmt.Sprintf(`listen %s
			bind %s ssl crt DIR/broker.pem ca-file DIR/ca.crt verify optional ca-ignore-err all crt-ignore-err all
			server node %s source 127.0.0.2 send-proxy-v2-ssl-cn
			`, name, fronts[name], s.addr(name))
	}

	s.write("haproxy.cfg", config)
	remotes.Run(s, fronts[listeners[len(listeners)-1]], "/usr/sbin/haproxy", "-db", "-f", s.path("haproxy.cfg"))
	return fronts
}

// admitsOwnHeader reports whether a client logs in by a header that says that it is ann.
func (s *testbed) admitsOwnHeader(conn net.Conn, err error) bool {
	kit.Must(s, err)
	defer conn.Close()

	field, err := tlvparse.PP2SSL{
		Client: tlvparse.PP2_BITFIELD_CLIENT_SSL | tlvparse.PP2_BITFIELD_CLIENT_CERT_CONN,
		TLV:    []proxyproto.TLV{{Type: proxyproto.PP2_SUBTYPE_SSL_CN, Value: []byte("ann")}},
	}.Marshal()
	kit.Must(s, err)
	header := proxyproto.HeaderProxyFromAddrs(2, conn.LocalAddr(), conn.RemoteAddr())
	kit.Must(s, header.SetTLVs([]proxyproto.TLV{field}))
	if _, err := header.WriteTo(conn); err != nil {
		return false
	}

	c, err := client.Connect(kit.Context(s), conn, client.Options{})
	if err == nil {
		c.Close()
	}
	return err == nil
}
