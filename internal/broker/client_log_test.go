package broker_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/broker/quota"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/logging"
)

const (
	webToken    = "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJhbm4ifQ.c2lnbmF0dXJl"
	opaqueToken = "x7Kq9Lm2Zp4RwT8bN3vY"
	passphrase  = "correct horse battery"
)

// lenientAccount may do nothing, and loses its will instead of being refused.
type lenientAccount struct{ *users.Rules }

func (lenientAccount) Stands() bool          { return true }
func (lenientAccount) Leave()                {}
func (lenientAccount) DropsDeniedWill() bool { return true }

// granting returns a config in which all logins get a grant, or all fail if that is nil.
func granting(g *broker.Grant) broker.Config {
	return broker.Config{Logins: &fakeLogins{accounts: func(context.Context, *broker.Attempt) (*broker.Grant, error) {
		if g == nil {
			return nil, errors.New("wrong")
		}
		return g, nil
	}}}
}

func TestACredentialInANameIsNotLogged(t *testing.T) {
	nothing, _ := users.NewRules(nil, false)
	for _, test := range []struct{ id, user, password, secret string }{
		{"c", webToken, "any", webToken},
		{"c", "Bearer " + webToken, "", webToken},
		{"c", opaqueToken, "", opaqueToken},
		{"c", opaqueToken, "x", opaqueToken},
		{opaqueToken, opaqueToken, "", opaqueToken},
		{"c", passphrase, passphrase, passphrase},
		{"c", "hunter22", "hunter22", "hunter22"},
		{"c", "ann:" + passphrase, passphrase, passphrase},
		{"c-" + passphrase, "ann", passphrase, passphrase},
		{"c", "ann", passphrase, passphrase},
	} {
		for login, grant := range map[string]*broker.Grant{
			"refused": nil, "admitted": {Account: lenientAccount{nothing}}, "invalid rules": {Rules: []users.Rule{{}}},
		} {
			core, logs := observer.New(zap.DebugLevel)
			config := granting(grant)
			config.Log = zap.New(core)
			play(t, config, func(k *kit) {
				p := k.dial(test.id, mqtt.V5)
				p.connect(as(test.user, test.password), func(c *mqtt.Connect) {
					c.Will = &mqtt.Will{Topic: "gone/" + test.secret}
				})
				p.publish("denied/"+test.user+"/"+test.id, "x", 0, 0)
				k.settle()
				k.ban(command.BanTarget{Kind: command.BanUser, Value: opaqueToken}, 0)
			})
			got := fmt.Sprint(logs.All())
			if strings.Contains(got, test.secret) || !strings.Contains(got, "client_id") ||
				login == "admitted" && (!strings.Contains(got, "gone/") || !strings.Contains(got, "denied/")) {
				t.Errorf("%+v, %s: the log is %s", test, login, got)
			}
		}
	}
}

// Programs read names from views, from the state (which receipts and bridges have them from), from
// holdings and from losses.
func TestProgramsSeeAnAliasOnlyForACredential(t *testing.T) {
	const uuid = "3f2b8c1e-9d4a-4e7b-a1c6-5e8f0d2b7a94"
	for _, test := range []struct {
		user, password      string
		nameIsToken, hidden bool
	}{
		{user: uuid},
		{user: opaqueToken},
		{user: opaqueToken, password: passphrase},
		{user: "gateway-0123456789abcdef.ewr1"},
		{user: "Basic temperature-sensor-01"},
		{user: "hunter22", password: "hunter22"},
		{user: webToken, hidden: true},
		{user: "Bearer " + webToken, password: passphrase, hidden: true},
		{user: uuid, password: uuid, hidden: true},
		{user: uuid, password: passphrase, nameIsToken: true, hidden: true},
	} {
		want := test.user
		if test.hidden {
			want = logging.Alias(test.user)
		}
		config := granting(&broker.Grant{NameIsToken: test.nameIsToken})
		config.NamesUsers, config.MaxSessionExpiry = func() bool { return true }, generous.MaxSessionExpiry
		play(t, config, func(k *kit) {
			k.stream.rise(t)
			p := k.begin("c", mqtt.V5, as(test.user, test.password), func(c *mqtt.Connect) {
				c.MaximumPacketSize = 100
			})
			p.subscribe("long")
			k.join("sender", mqtt.V5).publish("long", strings.Repeat("x", 200), 1, 1)
			k.settle()
			shown := map[string]string{"the loss": "", "the state": ""}
			_ = k.stream.Do(func(m *replica.Machine) {
				v, _ := k.broker.View("c")
				shown["the view"] = v.User()
				accounts, _ := m.ViewAccounts(10)
				for _, a := range accounts {
					shown["the state"] += a.Name // that of the sender is ""
				}
			})
			for _, total := range k.broker.Losses().Snapshot() {
				for _, owner := range total.Owners {
					shown["the loss"] = owner.User
				}
			}
			if k.holds(want, quota.PoolConnections) != 1 {
				t.Errorf("%+v: %q holds no connection", test, want)
			}
			for where, name := range shown {
				if name != want {
					t.Errorf("%+v: %s has %q", test, where, name)
				}
			}
		})
	}
}

func TestATokenIsBannedByItsAlias(t *testing.T) {
	for _, token := range []string{opaqueToken, webToken} {
		play(t, granting(&broker.Grant{}), func(k *kit) {
			p := k.join("c", mqtt.V5, as(token, ""))
			other := k.join("other", mqtt.V5, as(token+"2", ""))
			k.ban(command.BanTarget{Kind: command.BanUser, Value: logging.Alias(token)}, 0)
			if got := p.take(); len(got) == 0 || got[len(got)-1] != "closed" {
				t.Errorf("the banned client gets %v", got)
			}
			other.gets()
		})
	}
}
