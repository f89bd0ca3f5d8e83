package listener

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pires/go-proxyproto"

	"github.com/foxmq/foxmq/test/kit"
)

// header builds a version 2 header by hand.
func header(t *testing.T, command proxyproto.ProtocolVersionAndCommand, source, destination string) string {
	t.Helper()
	h := &proxyproto.Header{
		Version: 2, Command: command, TransportProtocol: proxyproto.TCPv4,
		SourceAddr:      net.TCPAddrFromAddrPort(netip.MustParseAddrPort(source)),
		DestinationAddr: net.TCPAddrFromAddrPort(netip.MustParseAddrPort(destination)),
	}
	if strings.HasPrefix(source, "[") {
		h.TransportProtocol = proxyproto.TCPv6
	}
	b, err := h.Format()
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// Data after a header reaches the reader completely, and the address is the client's.
func TestProxyHeaders(t *testing.T) {
	long := strings.Repeat("x", 5000)
	for name, test := range map[string]struct{ header, want string }{
		"version 1":          {"PROXY TCP4 192.0.2.7 192.0.2.8 4711 1883\r\n", "192.0.2.7:4711"},
		"version 1, IPv6":    {"PROXY TCP6 2001:db8::7 2001:db8::8 4711 1883\r\n", "[2001:db8::7]:4711"},
		"version 1, unknown": {"PROXY UNKNOWN\r\n", ""},
		"version 2": {
			header(t, proxyproto.PROXY, "192.0.2.7:4711", "192.0.2.8:1883"), "192.0.2.7:4711",
		},
		"version 2, IPv6": {
			header(t, proxyproto.PROXY, "[2001:db8::7]:4711", "[2001:db8::8]:1883"), "[2001:db8::7]:4711",
		},
		"version 1 of nginx, IPv4 to IPv6": {"PROXY TCP4 192.0.2.7 2001:db8::8 4711 1883\r\n", "192.0.2.7:4711"},
		"version 1 of nginx, IPv6 to IPv4": {"PROXY TCP6 2001:db8::7 192.0.2.8 4711 1883\r\n", "[2001:db8::7]:4711"},
		"version 1 of nginx, both families": {
			"PROXY TCP6 ::ffff:192.0.2.7 ::ffff:192.0.2.8 4711 1883\r\n", "192.0.2.7:4711",
		},
		"version 2 of nginx, Unix sockets":  {"\r\n\r\n\x00\r\nQUIT\n\x21\x01\x00\x00", ""},
		"version 2, unspecified, with more": {"\r\n\r\n\x00\r\nQUIT\n\x21\x00\x00\x04\x04\x00\x01\x00", ""},
		"version 2, local":                  {header(t, proxyproto.LOCAL, "192.0.2.7:4711", "192.0.2.8:1883"), ""},
	} {
		t.Run(name, func(t *testing.T) {
			l := NewProxyListener(listenTCP(t, "127.0.0.1"), ProxyConfig{
				Timeout: kit.Patience, Refused: func(net.Conn, error) {},
			})
			defer l.Close()
			client := dial(t, l.Addr())
			if _, err := io.WriteString(client, test.header+long); err != nil {
				t.Fatal(err)
			}
			conn := accept(t, l)
			if test.want == "" {
				test.want = client.LocalAddr().String()
			}
			if got := conn.RemoteAddr().String(); got != test.want {
				t.Errorf("the client is %s, want %s", got, test.want)
			}
			expect(t, conn, long)
			if _, err := conn.Write([]byte("answer")); err != nil {
				t.Fatal(err)
			}
			if err := conn.(*proxiedConn).CloseWrite(); err != nil {
				t.Fatal(err)
			}
			if got, err := io.ReadAll(client); string(got) != "answer" || err != nil {
				t.Errorf("the client got %q, %v", got, err)
			}
		})
	}
}

// refusals returns a listener and a channel with the reasons for its refusals.
func refusals(t *testing.T, config ProxyConfig) (*ProxyListener, <-chan error) {
	t.Helper()
	refused := make(chan error, 10)
	config.Refused = func(_ net.Conn, why error) { refused <- why }
	l := NewProxyListener(listenTCP(t, "127.0.0.1"), config)
	t.Cleanup(func() { l.Close() })
	return l, refused
}

// closes fails the test unless the other side closes the connection without sending anything.
func closes(t *testing.T, conn net.Conn) {
	t.Helper()
	if n, err := conn.Read(make([]byte, 1)); n > 0 || err == nil {
		t.Errorf("read %d bytes, %v", n, err)
	}
}

func TestNoProxyHeader(t *testing.T) {
	l, refused := refusals(t, ProxyConfig{Timeout: kit.Patience})
	for _, bad := range []string{
		"\x10\x10\x00\x04MQTT",
		"PROXY TCP4 here there 1 2\r\n",
		"PROXY " + strings.Repeat("x", 200),
		"PROXYTCP4 192.0.2.7 192.0.2.8 4711 1883\r\n",
		"PROXY TCP4 192.0.2.7 192.0.2.8 65536 1883\r\n",
		"PROXY TCP4 192.0.2.7\r\n",
		"\r\n\r\n\x00\r\nQUIT\n\x31\x11\x00\x00",
		"\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x04\x7f\x00\x00\x01",
		"GET / HTTP/1.1\r\n",
	} {
		client := dial(t, l.Addr())
		_, _ = io.WriteString(client, bad)
		if <-refused; true {
			closes(t, client)
		}
	}
	if got := l.Stats().Refused; got != 9 {
		t.Errorf("%d refused connections are counted", got)
	}
	l.waiting.Add(4096)
	if client := dial(t, l.Addr()); !errors.Is(<-refused, errCrowded) {
		t.Error("there is room for one more than 4,096")
	} else {
		closes(t, client)
	}
}

// Clients that stall delay nobody, and are closed after a while.
func TestStalledProxyHeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pipes, refused := NewHandoff(), make(chan error, 2)
		l := NewProxyListener(pipes.Listen(), ProxyConfig{
			Timeout: time.Second, Refused: func(_ net.Conn, why error) { refused <- why },
		})
		defer l.Close()
		send := func(text string) net.Conn {
			client, server := net.Pipe()
			kit.Must(t, pipes.Offer(t.Context(), server))
			_, _ = io.WriteString(client, text)
			return client
		}

		start := time.Now()
		stalled := send("PRO")
		send("PROXY TCP4 192.0.2.7 192.0.2.8 4711 1883\r\n")
		if got := accept(t, l).RemoteAddr().String(); got != "192.0.2.7:4711" || time.Since(start) > 0 {
			t.Errorf("after %v, the client is %s", time.Since(start), got)
		}

		<-refused
		closes(t, stalled)
	})
}

func TestUntrustedProxy(t *testing.T) {
	l, refused := refusals(t, ProxyConfig{
		Timeout: kit.Patience, Trusted: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")},
	})
	client := dial(t, l.Addr())
	_, _ = io.WriteString(client, "PROXY TCP4 192.0.2.7 192.0.2.8 4711 1883\r\n")
	if err := <-refused; !errors.Is(err, errUntrusted) {
		t.Error(err)
	}
	closes(t, client)
	if got := l.Stats(); got != (ProxyStats{Refused: 1}) {
		t.Errorf("%+v", got)
	}
}

// Close ends the connections that wait for their header or for Accept.
func TestCloseEndsWaitingConnections(t *testing.T) {
	l, _ := refusals(t, ProxyConfig{Timeout: time.Hour})
	waiting, ready := dial(t, l.Addr()), dial(t, l.Addr())
	_, _ = io.WriteString(ready, "PROXY UNKNOWN\r\n")
	kit.Await(t, "two to wait", func() bool { return l.waiting.Load() >= 2 })
	if err := l.Close(); err != nil {
		t.Error(err)
	}
	closes(t, waiting)
	closes(t, ready)
	if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Error(err)
	}
}

// conversation is a connection whose other side has sent everything already.
type conversation struct {
	net.Conn // nil
	io.Reader
}

func (c conversation) Read(p []byte) (int, error)    { return c.Reader.Read(p) }
func (conversation) RemoteAddr() net.Addr            { return &net.TCPAddr{} }
func (conversation) SetReadDeadline(time.Time) error { return nil }

// For any input, data after an accepted header is not lost, and there is an address.
func FuzzProxyHeader(f *testing.F) {
	f.Add([]byte("PROXY TCP4 192.0.2.7 192.0.2.8 4711 1883\r\nrest"))
	f.Add([]byte("PROXY UNKNOWN ffff::1\r\n\x10"))
	f.Add([]byte("\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x0c\x7f\x00\x00\x01\x7f\x00\x00\x01\x00\x01\x00\x02rest"))
	f.Add([]byte("\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00rest"))
	f.Fuzz(func(t *testing.T, input []byte) {
		conn, err := readHeader(conversation{Reader: bytes.NewReader(input)}, true)
		if err != nil {
			return
		}
		if conn.RemoteAddr() == nil || conn.RemoteAddr().String() == "" {
			t.Error("no address")
		}
		rest, err := io.ReadAll(conn)
		if err != nil || !bytes.HasSuffix(input, rest) || len(rest) == len(input) {
			t.Errorf("of %q is left %q, %v", input, rest, err)
		}
	})
}
