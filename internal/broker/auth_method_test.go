package broker_test

import (
	"context"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
)

func TestARenewalReplacesTheExpiry(t *testing.T) {
	config := broker.Config{
		Hooks: broker.Hooks{Auth: func(_ context.Context, a *broker.Attempt) (*broker.Grant, error) {
			switch string(a.Data) {
			case "slow":
				return nil, broker.ErrContinue
			case "banned":
				return nil, &mqtt.Error{Code: mqtt.Banned}
			case "busy":
				return nil, broker.ErrBusy
			}
			return &broker.Grant{Expires: time.Now().Add(time.Minute)}, nil
		}},
	}
	with := func(data string) func(*mqtt.Connect) {
		return func(c *mqtt.Connect) { c.AuthMethod, c.AuthData = "m", []byte(data) }
	}
	play(t, config, func(k *kit) {
		p := k.join("p", mqtt.V5, with(""))
		for _, data := range []string{"", "", "slow"} { // a renewal that is not finished gains no time
			time.Sleep(50 * time.Second)
			p.send(&mqtt.Auth{Code: mqtt.ReAuthenticate, AuthMethod: "m", AuthData: []byte(data)})
			p.gets("AUTH")
		}
		time.Sleep(15 * time.Second)
		p.gets("DISCONNECT a0", "closed")

		p = k.join("p", mqtt.V5, with(""))
		p.send(&mqtt.Auth{Code: mqtt.ReAuthenticate, AuthMethod: "m", AuthData: []byte("busy")})
		p.gets("DISCONNECT 89", "closed")

		p = k.join("p", mqtt.V5, with(""))
		p.send(&mqtt.Auth{Code: mqtt.ReAuthenticate, AuthMethod: "m", AuthData: []byte("banned")})
		p.gets("DISCONNECT 87", "closed")

		p = k.dial("mute", mqtt.V5)
		p.connect(with("slow"))
		time.Sleep(15 * time.Second)
		p.gets("AUTH", "closed")
	})
}

func TestSlowStepsOfALogin(t *testing.T) {
	config := broker.Config{
		Hooks: broker.Hooks{Auth: func(ctx context.Context, a *broker.Attempt) (*broker.Grant, error) {
			switch {
			case !pace.Sleep(ctx, 3*time.Second):
				return nil, ctx.Err()
			case len(a.Data) == 0:
				return nil, broker.ErrContinue
			}
			return &broker.Grant{}, nil
		}},
	}
	play(t, config, func(k *kit) {
		begin := func(name string) *peer {
			p := k.dial(name, mqtt.V5)
			p.connect(func(c *mqtt.Connect) { c.AuthMethod = "m" })
			time.Sleep(4 * time.Second)
			p.gets("AUTH")
			return p
		}
		proof := &mqtt.Auth{Code: mqtt.ContinueAuthentication, AuthMethod: "m", AuthData: []byte("proof")}
		p := begin("p")
		p.send(proof)
		time.Sleep(4 * time.Second)
		p.gets("CONNACK 00")

		impatient := begin("p")
		impatient.send(proof)
		k.settle()
		impatient.hangUp()
		time.Sleep(4 * time.Second)
		p.gets() // a login that was given up does not take over the client id

		mute := begin("mute")
		time.Sleep(15 * time.Second)
		mute.gets("closed")
	})
}

func TestAFloodOfRenewalsIsSlowed(t *testing.T) {
	config := broker.Config{
		Hooks: broker.Hooks{Auth: func(context.Context, *broker.Attempt) (*broker.Grant, error) { return nil, nil }},
	}
	play(t, config, func(k *kit) {
		p := k.join("p", mqtt.V5, func(c *mqtt.Connect) { c.AuthMethod = "m" })
		for range 15 {
			p.send(&mqtt.Auth{Code: mqtt.ReAuthenticate, AuthMethod: "m"})
		}
		atOnce := len(p.take())
		time.Sleep(time.Minute)
		if later := len(p.take()); atOnce != 10 || later != 5 {
			k.t.Errorf("%d renewals are answered at once and %d later, want 10 and 5", atOnce, later)
		}
	})
}
