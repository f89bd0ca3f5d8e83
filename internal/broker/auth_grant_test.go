package broker_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/users"
)

// asking is a broker with a user, alice, that leaves all others to the hook.
func asking(f func(ctx context.Context, a *broker.Attempt) (*broker.Grant, error)) broker.Config {
	config := newTown("alice", "secret").config()
	config.Hooks.Authenticate = f
	return config
}

func TestAHookDecidesAboutLogins(t *testing.T) {
	config := asking(func(_ context.Context, a *broker.Attempt) (*broker.Grant, error) {
		switch string(a.Password) {
		case "let me in":
			return nil, nil
		case "banned":
			return nil, refusing(mqtt.Banned)
		case "busy":
			return nil, broker.ErrBusy
		case "wrong":
			return nil, errors.New("wrong")
		case "crash":
			panic("oops")
		}
		return nil, broker.ErrPass
	})
	play(t, config, func(k *kit) {
		for password, want := range map[string]string{
			"let me in": "CONNACK 00",
			"banned":    "CONNACK 8a",
			"busy":      "CONNACK 97",
			"wrong":     "CONNACK 86",
			"crash":     "CONNACK 83",
			"secret":    "CONNACK 00",
			"other":     "CONNACK 86",
		} {
			p := k.dial(password, mqtt.V5)
			p.connect(as("alice", password))
			if got := p.take(); len(got) == 0 || got[0] != want {
				t.Errorf("%s: %q, want %s", password, got, want)
			}
		}
		guest := k.dial("guest", mqtt.V5)
		guest.connect()
		guest.gets("CONNACK 87", "closed")
	})
}

func TestALoginThatIsNeverDecided(t *testing.T) {
	var hook stuck
	config := asking(func(context.Context, *broker.Attempt) (*broker.Grant, error) {
		<-hook.block
		return nil, nil
	})
	hook.play(t, config, func(k *kit) {
		p := k.dial("p", mqtt.V5)
		p.connect()
		time.Sleep(7 * time.Second)
		p.gets("CONNACK 83", "closed")
		k.nobodyConnected()
	})
}

func TestAGrantHasRules(t *testing.T) {
	config := asking(func(_ context.Context, a *broker.Attempt) (*broker.Grant, error) {
		if a.ID == "invalid" {
			return &broker.Grant{Rules: []users.Rule{{Filter: "#/a"}}}, nil
		}
		return &broker.Grant{Rules: []users.Rule{
			{Subscribe: true, Filter: "in/secret"},
			{Allow: true, Subscribe: true, Filter: "in/#"},
			{Allow: true, Publish: true, Filter: "in/%u"},
		}}, nil
	})
	play(t, config, func(k *kit) {
		p := k.join("p", mqtt.V5, as("bob", ""))
		p.ask(1, mqtt.Subscription{Filter: "in/#"}, mqtt.Subscription{Filter: "out"},
			mqtt.Subscription{Filter: "in/secret"})
		p.gets("SUBACK #1 00 87 87")
		p.publish("in/bob", "x", 1, 1)
		p.gets("PUBACK #1", `PUBLISH in/bob "x"`)
		p.publish("in/alice", "x", 1, 2)
		p.gets("PUBACK #2 87")
		pub, _ := k.embed("$foxmq/pub")
		pub.publish("in/secret", "", 0, 0)
		pub.publish("in/open", "", 0, 0)
		p.gets(`PUBLISH in/open ""`)
		bad := k.dial("invalid", mqtt.V5)
		bad.connect()
		bad.gets("CONNACK 83", "closed")
	})
}

// TestRulesKnowQoSAndRetain: of publishes, wills and subscriptions, to what no other rule denies.
func TestRulesKnowQoSAndRetain(t *testing.T) {
	config := asking(func(context.Context, *broker.Attempt) (*broker.Grant, error) {
		return &broker.Grant{Open: true, Rules: []users.Rule{
			{Publish: true, Filter: "a", Retained: true},
			{Publish: true, Subscribe: true, Filter: "a", QoS: [3]bool{2: true}},
		}}, nil
	})
	play(t, config, func(k *kit) {
		p := k.join("p", mqtt.V5)
		p.ask(1, mqtt.Subscription{Filter: "a", QoS: 1}, mqtt.Subscription{Filter: "a", QoS: 2})
		p.gets("SUBACK #1 01 87")
		p.publish("a", "x", 1, 1)
		p.gets("PUBACK #1", `PUBLISH a "x" q1 #1`)
		p.publish("a", "x", 2, 2)
		p.gets("PUBREC #2 87")
		p.send(&mqtt.Publish{Topic: "a", QoS: 1, PacketID: 3, Retain: true})
		p.gets("PUBACK #3 87")
		for _, will := range []mqtt.Will{{Topic: "a", QoS: 2}, {Topic: "a", Retain: true}} {
			mortal := k.dial("mortal", mqtt.V5)
			mortal.connect(func(c *mqtt.Connect) { c.Will = &will })
			mortal.gets("CONNACK 87", "closed")
		}
	})
}

func TestAGrantExpires(t *testing.T) {
	config := asking(func(context.Context, *broker.Attempt) (*broker.Grant, error) {
		return &broker.Grant{Expires: time.Now().Add(time.Minute)}, nil
	})
	play(t, config, func(k *kit) {
		for v, want := range map[mqtt.Version][]string{mqtt.V5: {"DISCONNECT a0", "closed"}, mqtt.V311: {"closed"}} {
			p := k.join("p", v)
			time.Sleep(59 * time.Second)
			p.gets()
			time.Sleep(3 * time.Second)
			p.gets(want...)
		}
	})
}

func TestAGrantHasLimitsAndAName(t *testing.T) {
	config := asking(func(context.Context, *broker.Attempt) (*broker.Grant, error) {
		return &broker.Grant{User: "tenant", Limits: broker.UserLimits{Connections: 2}}, nil
	})
	config.MaxConnectionsPerUser = 1
	play(t, config, func(k *kit) {
		k.join("1", mqtt.V5, as("alice", ""))
		k.join("2", mqtt.V5, as("bob", ""))
		p := k.dial("3", mqtt.V5)
		p.connect()
		p.gets("CONNACK 97", "closed")
	})
}

// Whoever has proven a name is asked about too, and is let in as before if the hook passes.
func TestAHookIsAskedAboutCertificates(t *testing.T) {
	var asked string
	config := asking(func(_ context.Context, a *broker.Attempt) (*broker.Grant, error) {
		asked = fmt.Sprint(a.User, " ", a.Certified)
		if a.ID == "bad" {
			return nil, refusing(mqtt.NotAuthorized)
		}
		return nil, broker.ErrPass
	})
	play(t, config, func(k *kit) {
		for name, want := range map[string][]string{"good": {"CONNACK 00"}, "bad": {"CONNACK 87", "closed"}} {
			p := k.attach(name, mqtt.V5, func(c net.Conn) net.Conn { return certified{c, "carol"} })
			p.connect(as("alice", "x"))
			p.gets(want...)
			if asked != "carol true" {
				t.Errorf("the hook was asked about %q", asked)
			}
		}
	})
}

// account is a login whose standing and permissions are those of a town.
type account struct {
	broker.Login
	broker.Authorizer
}

func TestAGrantWithAnAccountFollowsIt(t *testing.T) {
	town, config := newTown("alice", "a", "bob", "b"), broker.Config{}
	loginsOf(&config).accounts = func(ctx context.Context, a *broker.Attempt) (*broker.Grant, error) {
		login, err := town.Authenticate(ctx, a.Address, a.User, a.Password)
		if err != nil {
			return nil, err
		}
		return &broker.Grant{Account: account{login, town}}, nil
	}
	play(t, config, func(k *kit) {
		alice, bob := k.join("alice", mqtt.V5, as("alice", "a")), k.join("bob", mqtt.V5, as("bob", "b"))
		bob.subscribe("a", "b", "$share/g/b")
		town.change(k, func() { town.denied = []string{"b"}; delete(town.passwords, "alice") })
		alice.gets("DISCONNECT 87", "closed")
		bob.publish("b", "x", 1, 1)
		bob.gets("PUBACK #1 87")
		pub, _ := k.embed("$foxmq/pub")
		pub.publish("b", "x", 0, 0)
		pub.publish("a", "x", 0, 0)
		bob.gets(`PUBLISH a "x"`)
		if town.departed != 1 {
			t.Errorf("%d logins were left, want that of alice", town.departed)
		}
	})
}
