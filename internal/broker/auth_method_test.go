package broker_test

import (
	"context"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
)

func TestARenewalReplacesTheExpiry(t *testing.T) {
	config := broker.Config{Hooks: broker.Hooks{Auth: func(_ context.Context, a *broker.Attempt) (*broker.Grant, error) {
		switch string(a.Data) {
		case "slow":
			return nil, broker.ErrContinue
		case "busy":
			return nil, broker.ErrBusy
		}
		return &broker.Grant{Expires: time.Now().Add(time.Minute)}, nil
	}}}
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

		p = k.dial("mute", mqtt.V5)
		p.connect(with("slow"))
		time.Sleep(15 * time.Second)
		p.gets("AUTH", "closed")
	})
}
