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
	"github.com/foxmq/foxmq/internal/logging"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/users"
)

const (
	webToken    = "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJhbm4ifQ.c2lnbmF0dXJl"
	opaqueToken = "x7Kq9Lm2Zp4RwT8bN3vY"
	passphrase  = "correct horse battery"
)

// admitting returns a config in which all logins succeed without any rights, or all fail.
func admitting(admits bool) broker.Config {
	return broker.Config{Accounts: func(context.Context, *broker.Attempt) (*broker.Grant, error) {
		if !admits {
			return nil, errors.New("wrong")
		}
		return &broker.Grant{Rules: []users.Rule{}}, nil
	}}
}

func TestACredentialInANameIsNotLogged(t *testing.T) {
	for _, test := range []struct{ id, user, password, secret string }{
		{"c", webToken, "any", webToken},
		{"c", "Bearer " + webToken, "", webToken},
		{"c", opaqueToken, "", opaqueToken},
		{opaqueToken, opaqueToken, "", opaqueToken},
		{"c", passphrase, passphrase, passphrase},
		{"c", "ann:" + passphrase, passphrase, passphrase},
		{"c-" + passphrase, "ann", passphrase, passphrase},
	} {
		invalid := broker.Config{Accounts: func(context.Context, *broker.Attempt) (*broker.Grant, error) {
			return &broker.Grant{Rules: []users.Rule{{}}}, nil
		}}
		for login, config := range map[string]broker.Config{"refused": admitting(false), "admitted": admitting(true), "invalid rules": invalid} {
			core, logs := observer.New(zap.DebugLevel)
			config.Log = zap.New(core)
			play(t, config, func(k *kit) {
				p := k.dial(test.id, mqtt.V5)
				p.connect(as(test.user, test.password))
				p.publish("denied", "x", 0, 0)
				k.settle()
			})
			if got := fmt.Sprint(logs.All()); logs.Len() == 0 || strings.Contains(got, test.secret) {
				t.Errorf("%+v, %s: the log is %s", test, login, got)
			}
		}
	}
}

func TestOperatorsSeeAndBanATokenByItsAlias(t *testing.T) {
	play(t, admitting(true), func(k *kit) {
		p := k.join("c", mqtt.V5, as(opaqueToken, ""))
		named := k.join("named", mqtt.V5, as(opaqueToken+"2", "a password"))
		var shown []string
		_ = k.stream.Do(func(*replica.Machine) {
			for v := range k.broker.Views() {
				shown = append(shown, v.User())
			}
		})
		if got := fmt.Sprint(shown); !strings.Contains(got, logging.Alias(opaqueToken)) || !strings.Contains(got, opaqueToken+"2") {
			t.Errorf("operators see %s", got)
		}
		k.ban(replica.BanTarget{Kind: replica.BanUser, Value: logging.Alias(opaqueToken)}, 0)
		if got := p.take(); len(got) == 0 || got[len(got)-1] != "closed" {
			t.Errorf("the banned client gets %v", got)
		}
		named.gets()
	})
}
