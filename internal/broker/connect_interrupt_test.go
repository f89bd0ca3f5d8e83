package broker_test

import (
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
)

func TestAnInterruptedHandshakeIsAnswered(t *testing.T) {
	for _, c := range []struct {
		interrupt func(k *kit)
		answer    string
	}{
		{func(*kit) { time.Sleep(2 * time.Second) }, "CONNACK 87"}, // the login expires
		{func(k *kit) { k.stop() }, "CONNACK 88"},
		{func(k *kit) { k.broker.Dismiss(false) }, "CONNACK 88"},
	} {
		for _, v := range versions {
			for quiet, want := range map[bool][]string{false: {c.answer, "closed"}, true: {"closed"}} {
				grant := &broker.Grant{}
				config := granting(grant)
				loginsOf(&config).silent = func() bool { return quiet }

				play(t, config, func(k *kit) {
					grant.Expires = time.Now().Add(time.Second)
					k.stream.freeze()
					p := k.dial("p", v)
					p.connect()
					p.gets()

					c.interrupt(k)
					p.gets(want...)
				})
			}
		}
	}
}
