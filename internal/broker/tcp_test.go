package broker_test

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
	testkit "github.com/foxmq/foxmq/test/kit"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// listen runs a broker on loopback TCP; stop ends it.
func listen(t *testing.T, config broker.Config) (address string, stop func()) {
	t.Helper()
	return listenOn(t, newFakeStream(), config)
}

func listenOn(t *testing.T, stream *fakeStream, config broker.Config) (address string, stop func()) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return listener.Addr().String(), serveOn(t, stream, config, listener)
}

func serveOn(t *testing.T, stream *fakeStream, config broker.Config, listener net.Listener) (stop func()) {
	t.Helper()
	server := stream.serve(t, config)
	ctx, cancel := context.WithCancel(context.Background())
	var serving, applying sync.WaitGroup
	applying.Go(stream.run)
	serving.Go(func() {
		if err := server.Run(ctx, listener); err != nil {
			t.Errorf("run: %v", err)
		}
	})
	return func() {
		cancel()
		serving.Wait()
		stream.stop()
		applying.Wait()
	}
}

// lastWords sends bytes behind a CONNECT and returns what comes back until the broker closes
// the connection.
func lastWords(t *testing.T, address string, b []byte) (words []string) {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	connect := mqtt.Connect{Version: mqtt.V5, ClientID: "client", CleanStart: true}
	if _, err := conn.Write(append(connect.Append(nil, mqtt.V5), b...)); err != nil {
		t.Fatal(err)
	}
	in := testkit.NewPeer(conn, mqtt.V5)
	for {
		packet, err := in.ReadPacket()
		if errors.Is(err, io.EOF) {
			return words
		}
		if err != nil {
			t.Fatalf("after %v: %v", words, err)
		}
		words = append(words, describe(packet))
	}
}

// TestTheReasonReachesTheClientOverTCP sends much more behind a malformed packet: closing a socket
// with unread bytes in it resets the connection, and DISCONNECT would be lost.
func TestTheReasonReachesTheClientOverTCP(t *testing.T) {
	address, stop := listen(t, broker.Config{})
	defer stop()
	words := lastWords(t, address, append([]byte{0xf1, 0}, make([]byte, 200_000)...))
	if len(words) != 2 || words[1] != "DISCONNECT 81" {
		t.Fatalf("got %v", words)
	}
}

func TestStoppingClosesTheListener(t *testing.T) {
	address, stop := listen(t, broker.Config{})
	stop()
	if conn, err := net.Dial("tcp", address); err == nil {
		conn.Close()
		t.Fatal("the listener is still open")
	}
}

func TestRunReturnsTheErrorOfAListener(t *testing.T) {
	stream := newFakeStream()
	server := stream.serve(t, broker.Config{})
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	listener.Close()
	if err := server.Run(context.Background(), listener); !errors.Is(err, net.ErrClosed) {
		t.Fatalf("got %v", err)
	}
}

func TestConfigIsChecked(t *testing.T) {
	stream := newFakeStream()
	good := broker.Config{Stream: stream, State: stream, Logins: &fakeLogins{passwords: nobody{}}}
	fillLimits(t, &good.Limits)
	if _, err := broker.New(good); err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(*broker.Config){
		"no stream":        func(c *broker.Config) { c.Stream = nil },
		"no state":         func(c *broker.Config) { c.State = nil },
		"no logins":        func(c *broker.Config) { c.Logins = nil },
		"maximum inflight": func(c *broker.Config) { c.MaxInflight = 1 << 16 },
		"negative":         func(c *broker.Config) { c.MaxConnections = -1 },
		"missing limit":    func(c *broker.Config) { c.MaxQueuedBytes = 0 },
	} {
		bad := good
		change(&bad)
		if _, err := broker.New(bad); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

// call connects a client over TCP.
func call(t *testing.T, address, id string) *testkit.Raw {
	t.Helper()
	return testkit.Connect(t, address, mqtt.Connect{ClientID: id, CleanStart: true})
}

// gets reads the client's next packet, and checks its description.
func gets(t *testing.T, c *testkit.Raw, want string) {
	t.Helper()
	if got := describe(c.MustNext()); got != want {
		t.Fatalf("got %s, want %s", got, want)
	}
}

// gate lets everybody publish, to a/slow when it is opened.
type gate struct {
	broker.Authorizer
	entered, open chan struct{}
}

func (g gate) MayPublish(_, _, topic string, _ byte, _ bool) bool {
	if topic == "a/slow" {
		close(g.entered)
		<-g.open
	}
	return true
}

// TestAClientBannedBeforeItsTurnPublishesNothing: not even at QoS 0.
func TestAClientBannedBeforeItsTurnPublishesNothing(t *testing.T) {
	slow, stream := gate{allBut(), make(chan struct{}), make(chan struct{})}, newFakeStream()
	address, stop := listenOn(t, stream, broker.Config{Readers: 1, Logins: &fakeLogins{permissions: slow}})
	defer stop()
	sub, other, eve := call(t, address, "sub"), call(t, address, "other"), call(t, address, "eve")
	sub.MustSend(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "b"}}})
	gets(t, sub, "SUBACK #1 00")
	other.MustSend(&mqtt.Publish{Topic: "a/slow"})
	<-slow.entered
	eve.MustSend(&mqtt.Publish{Topic: "b", Payload: []byte("early")})
	time.Sleep(50 * time.Millisecond) // until it waits for its turn; if it does not yet, this tests less
	stream.elsewhere(0, &command.Ban{Target: target(command.BanClient, "eve")})
	gets(t, eve, "DISCONNECT 98")
	eve.MustSend(&mqtt.Publish{Topic: "b", Payload: []byte("late")})
	close(slow.open)
	_, _ = io.Copy(io.Discard, eve) // until it is closed
	other.MustSend(&mqtt.Publish{Topic: "b", Payload: []byte("good")})
	gets(t, sub, `PUBLISH b "good"`)
}
