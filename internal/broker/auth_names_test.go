package broker_test

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/broker/quota"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/logging"
)

// Two spellings of one name.
const (
	composed   = "m\u00fcller-of-the-night-shift"
	decomposed = "mu\u0308ller-of-the-night-shift"
)

// playWithQuotas plays at a level that has quotas, with bound client IDs.
func playWithQuotas(t *testing.T, config broker.Config, script func(k *kit)) {
	t.Helper()
	config.BindClientIDs = true
	config.NamesUsers = func() bool { return true }
	config.Level = func() uint64 { return level.Highest }
	play(t, config, func(k *kit) {
		k.stream.rise(k.t)
		script(k)
	})
}

func (k *kit) setQuotas(user string, most int64) {
	_ = k.stream.TrySubmit(fair.Key{}, &command.SetQuota{User: user, Limits: limit.AllAmounts(most)},
		effect.Token{})
	k.settle()
}

func TestAQuotaIsNotTakenForALimitOfTheCluster(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	config := grantsAll(broker.Grant{User: "bob"})
	config.Log = zap.New(core)
	playWithQuotas(t, config, func(k *kit) {
		k.setQuotas("bob", 0)
		p := k.dial("c", mqtt.V5)
		p.connect(as("bob", ""))
		p.gets("CONNACK 97", "closed")

		_ = k.stream.Do(func(m *replica.Machine) {
			if n := m.Counts().ConnectsRefused; n != 0 {
				t.Errorf("%d refusals count as the cluster's", n)
			}
		})
	})
	if logs.FilterField(zap.String("cause", "user_connections")).Len() != 1 {
		t.Errorf("the log is %v", logs.All())
	}
}

func TestAnIgnoredPasswordEvadesNoQuota(t *testing.T) {
	admit := func(_ context.Context, a *broker.Attempt) (*broker.Grant, error) {
		if a.Password != nil {
			t.Errorf("%s: a hook gets a password that is not checked", a.Method)
		}
		return &broker.Grant{}, nil
	}
	for method, config := range map[string]broker.Config{
		"SCRAM-SHA-256": {Logins: &fakeLogins{scram: admit}, Hooks: broker.Hooks{Authenticate: admit}},
		"OAUTH2-JWT":    {Hooks: broker.Hooks{Auth: admit}},
		"own":           {Hooks: broker.Hooks{Auth: admit}},
	} {
		core, logs := observer.New(zap.DebugLevel)
		config.Log = zap.New(core)
		playWithQuotas(t, config, func(k *kit) {
			k.setQuotas(passphrase, 0)
			p := k.dial("c", mqtt.V5)
			p.connect(as(passphrase, passphrase), func(c *mqtt.Connect) { c.AuthMethod = method })
			p.gets("CONNACK 97", "closed")
		})
		if got := fmt.Sprint(logs.All()); strings.Contains(got, passphrase) {
			t.Errorf("%s: the log is %s", method, got)
		}
	}
}

// withUserInFile returns a config with the user composed in users.toml.
func withUserInFile(t *testing.T, password string) broker.Config {
	t.Helper()
	path := filepath.Join(t.TempDir(), "users.toml")
	err := users.Add(path, users.Credential{Name: composed, Hash: passwords.NewSCRAM([]byte(password))})
	if err != nil {
		t.Fatal(err)
	}
	accounts := func(ctx context.Context, a *broker.Attempt) (*broker.Grant, error) {
		store, err := users.Open(users.Config{UsersFile: path})
		if err != nil {
			return nil, err
		}
		login, err := store.Authenticate(ctx, a.Address, a.User, a.Password)
		return &broker.Grant{Login: login}, err
	}
	return broker.Config{Logins: &fakeLogins{accounts: accounts}}
}

func TestAllSpellingsOfAUserCountForItsQuota(t *testing.T) {
	trusting := broker.Config{Logins: &fakeLogins{access: trustAll}}
	for _, test := range []struct {
		config          broker.Config
		password, shown string
	}{
		{withUserInFile(t, "p"), "p", composed},
		{withUserInFile(t, composed), composed, logging.Alias(composed)},
		{trusting, "", composed},
	} {
		playWithQuotas(t, test.config, func(k *kit) {
			k.setQuotas(test.shown, 10)
			k.join("c", mqtt.V5, as(decomposed, test.password))
			if k.holds(test.shown, quota.PoolConnections) != 1 {
				k.t.Errorf("%+q holds no connection", test.shown)
			}
			k.join("c", mqtt.V5, as(composed, test.password))
			k.stream.stall()
			p := k.join("c", mqtt.V5, as(decomposed, test.password))
			k.stream.resume()

			k.setQuotas(test.shown, 1)
			second := k.dial("second", mqtt.V5)
			second.connect(as(decomposed, test.password))
			second.gets("CONNACK 97", "closed")
			k.ban(command.BanTarget{Kind: command.BanUser, Value: test.shown}, 0)
			p.gets("DISCONNECT 98", "closed")
		})
	}
}

// Release 0.2.0 stored the name as it was sent. Under another name, the client would count as
// another user of its session.
func TestAUserWithoutAQuotaKeepsItsSpelling(t *testing.T) {
	playWithQuotas(t, withUserInFile(t, "p"), func(k *kit) {
		k.join("c", mqtt.V5, as(decomposed, "p"))
		if k.holds(decomposed, quota.PoolConnections) != 1 {
			k.t.Errorf("%+q holds no connection", decomposed)
		}
	})
}

func TestASourceMayHaveAUserForEachSpelling(t *testing.T) {
	playWithQuotas(t, newTown(composed, "a", decomposed, "b").config(), func(k *kit) {
		k.setQuotas(composed, 10)
		k.join("c", mqtt.V5, as(composed, "a"))
		other := k.dial("c", mqtt.V5)
		other.connect(as(decomposed, "b"))
		other.gets("CONNACK 85", "closed")
	})
}

func TestABanHoldsAndIsLiftedInAnySpelling(t *testing.T) {
	for _, stored := range []bool{false, true} {
		for _, lifted := range []string{composed, decomposed} {
			playWithQuotas(t, granting(&broker.Grant{}), func(k *kit) {
				one := k.join("one", mqtt.V5, as(composed, "p"))
				two := k.join("two", mqtt.V5, as(decomposed, "p"))
				if stored { // by an earlier release
					k.stream.elsewhere(0, &command.Ban{Target: target(command.BanUser, decomposed)})
				} else {
					k.ban(target(command.BanUser, decomposed), 0)
				}
				one.gets("DISCONNECT 98", "closed")
				two.gets("DISCONNECT 98", "closed")

				if err := k.broker.Unban(k.t.Context(), target(command.BanUser, lifted)); err != nil {
					k.t.Fatal(err)
				}
				k.join("two", mqtt.V5, as(decomposed, "p"))
			})
		}
	}
}

func TestABanReplacesThatOfAnotherSpelling(t *testing.T) {
	playWithQuotas(t, granting(&broker.Grant{}), func(k *kit) {
		k.stream.elsewhere(0, &command.Ban{Target: target(command.BanUser, decomposed)})
		k.settle()
		k.ban(target(command.BanUser, composed), 60)
		if bans := k.broker.Bans(); len(bans) != 1 || bans[0].Value != composed {
			k.t.Errorf("the bans are %+v", bans)
		}
	})
}

func TestABanStopsTheTimersOfAnotherSpelling(t *testing.T) {
	for _, password := range []string{"p", decomposed} { // the second one hides the name
		playWithQuotas(t, granting(&broker.Grant{}), func(k *kit) {
			p := k.join("c", mqtt.V5, as(decomposed, password))
			p.send(&mqtt.Publish{Topic: "$foxmq/delay/1/t"})
			k.settle()
			k.ban(target(command.BanUser, composed), 0)
			k.dropsItsTimer()
		})
	}
}

func TestABanStopsAnOldTimerOfTheSameSpelling(t *testing.T) {
	playWithQuotas(t, granting(&broker.Grant{}), func(k *kit) {
		k.stream.elsewhere(0, &command.Connect{Connection: 1, ClientID: "c", User: decomposed})
		k.stream.elsewhere(1, &command.Publish{
			Connection:   1,
			Message:      command.Message{Topic: "t"},
			Instructions: &command.Instructions{Timer: &command.Timer{Delay: time.Second}},
		})
		k.settle()
		k.ban(target(command.BanUser, decomposed), 0)
		k.dropsItsTimer()
	})
}

// dropsItsTimer checks that one timer waits, and that it is not published when it is due.
func (k *kit) dropsItsTimer() {
	k.t.Helper()
	var before, after limit.Counts
	_ = k.stream.Do(func(m *replica.Machine) { before = m.Counts() })
	for range 30 {
		time.Sleep(100 * time.Millisecond)
		_ = k.stream.TrySubmit(fair.Key{}, &command.Tick{}, effect.Token{})
	}

	_ = k.stream.Do(func(m *replica.Machine) { after = m.Counts() })
	if before.Timers != 1 || after.Timers != 0 || after.TimersFired != 0 {
		k.t.Errorf("of %d timers, %d wait and %d have fired", before.Timers, after.Timers, after.TimersFired)
	}
}

func TestANewAccessRuleAppliesToTheNameInConnect(t *testing.T) {
	for _, method := range []string{"", "OAUTH2-JWT"} {
		var denies atomic.Bool
		config := granting(&broker.Grant{User: "named by the token"})
		loginsOf(&config).access = func(_ net.Conn, user, _ string, _ netip.Addr) (bool, bool) {
			return denies.Load() && (user == "bob" || user == ""), false
		}
		play(t, config, func(k *kit) {
			by := func(c *mqtt.Connect) { c.AuthMethod = method }
			bob, nameless := k.join("bob", mqtt.V5, as("bob", "token"), by), k.join("nameless", mqtt.V5, by)
			denies.Store(true)
			k.broker.UsersChanged()
			bob.gets("DISCONNECT 87", "closed")
			nameless.gets()
		})
	}
}

func TestAClientAdmittedWithoutAQuorumLearnsWhyItIsRefused(t *testing.T) {
	playWithQuotas(t, granting(&broker.Grant{}), func(k *kit) {
		k.setQuotas("bob", 0)
		k.stream.stall()
		over, old := k.join("over", mqtt.V5, as("bob", "b")), k.join("old", mqtt.V311, as("bob", "b"))
		bound := k.join("bound", mqtt.V5, as("eve", "e"))
		k.stream.elsewhere(0, &command.Connect{Connection: 1, ClientID: "bound", Clean: true, User: "ann"})
		k.stream.resume()
		over.gets("DISCONNECT 97", "closed")
		old.gets("closed")
		bound.gets("DISCONNECT 87", "closed")
	})
}

func TestALoginThatWaitsForItsQuotaDoesNotBlockOtherClients(t *testing.T) {
	config := broker.Config{
		Readers: 1, Logins: &fakeLogins{access: trustAll},
	}
	play(t, config, func(k *kit) {
		other, p := k.join("other", mqtt.V5), k.dial("p", mqtt.V5)
		busy, finish := context.WithCancel(context.Background())
		defer finish()
		go func() { _ = k.stream.Do(func(*replica.Machine) { <-busy.Done() }) }()
		k.settle()
		p.connect(func(c *mqtt.Connect) { c.HasUsername, c.Username = true, "Jose\u0301" })
		p.gets()
		other.send(&mqtt.Pingreq{})
		other.gets("PINGRESP")
		finish()
		p.gets("CONNACK 00")
	})
}
