package listeners

import (
	"net"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit"
)

const twoPorts = `
	[[listener]]
	name = "one"
	kind = "mqtt"
	address = "127.0.0.1:0"
	max-connections = 2

	[[listener]]
	name = "two"
	kind = "mqtt"
	address = "127.0.0.1:0"
`

func TestRulesFollowTheListener(t *testing.T) {
	s := newTestbed(t)
	s.write("users.toml", "[[access]]\naction = 'trust'\nlisteners = ['one']")
	s.start(twoPorts)

	for _, listener := range []string{"two", "mqtt"} {
		if s.connect(s.addr(listener), nil, client.Options{}) != nil {
			t.Errorf("the listener %s trusts its clients too", listener)
		}
	}
	trusted := s.connect(s.addr("one"), nil, client.Options{})
	if trusted == nil {
		t.Fatal("the listener one does not trust its clients")
	}

	s.write("users.toml", "[[access]]\naction = 'trust'\nlisteners = ['two']")
	kit.Await(t, "the client has lost its trust", func() bool { return trusted.Ping(kit.Context(t)) != nil })
}

func TestFullListenerLeavesTheOthersOpen(t *testing.T) {
	s := newTestbed(t)
	s.write("users.toml", "[[access]]\naction = 'trust'\nlisteners = ['one', 'two']")
	s.start(twoPorts)
	connect := func(listener string) *visitor { return s.connect(s.addr(listener), nil, client.Options{}) }

	first := connect("one")
	if first == nil || connect("one") == nil || connect("one") != nil || connect("two") == nil {
		t.Fatal("want two clients on one listener, and more on the other")
	}

	first.Close()
	kit.Await(t, "room for another client", func() bool { return connect("one") != nil })
}

func TestSessionHasTheRightsOfItsPresentListener(t *testing.T) {
	s := newTestbed(t)
	s.write("wide", "user ann\ntopic #")
	s.write("narrow", "user ann\ntopic public")
	s.start(twoPorts + `
		[[source]]
		type = "mosquitto"
		name = "wide"
		acl-file = "DIR/wide"
		unlisted-users = "all"
		listeners = ["two"]

		[[source]]
		type = "mosquitto"
		name = "narrow"
		acl-file = "DIR/narrow"
		unlisted-users = "all"
		listeners = ["one"]`)
	session := client.Options{ClientID: "laptop", Username: "ann", Resume: true, SessionExpiry: 1000}

	inside := s.connect(s.addr("two"), nil, session)
	kit.Subscribe(t, inside.Client, "#", 1)
	inside.Close()

	publisher := s.connect(s.addr("two"), nil, client.Options{Username: "ann"})
	kit.Publish(t, publisher.Client, "secret/waiting", "", 1, false)
	outside := s.connect(s.addr("one"), nil, session)
	kit.Publish(t, publisher.Client, "secret/live", "", 1, false)
	kit.Publish(t, publisher.Client, "public", "", 1, false)

	kit.Await(t, "a message", func() bool { return len(outside.topics) > 0 })
	if got := <-outside.topics; got != "public" {
		t.Errorf("the session gets %s on the listener that may not read it", got)
	}
}

func TestAddressesAreExact(t *testing.T) {
	probe, err := net.Listen("tcp6", "[::1]:0")
	if err != nil {
		t.Skip("this machine has no IPv6")
	}
	probe.Close()

	for address, want := range map[string][2]bool{
		"0.0.0.0":   {true, false},
		"[::]":      {false, true},
		"":          {true, true},
		"localhost": {true, true},
	} {
		t.Run(address, func(t *testing.T) {
			s := newTestbed(t)
			_, port, _ := net.SplitHostPort(kit.FreeAddr(t, "tcp"))
			s.start("[[listener]]\nname = 'a'\nkind = 'mqtt'\naddress = '" + address + ":" + port + "'")

			// A client tries a name's next address only if TCP refuses it.
			for i, host := range []string{"127.0.0.1", "::1"} {
				conn, err := net.Dial("tcp", net.JoinHostPort(host, port))
				if (err == nil) != want[i] {
					t.Errorf("%s: got %v, want a connection: %v", host, err, want[i])
				}
				if err == nil {
					conn.Close()
				}
			}
		})
	}
}
