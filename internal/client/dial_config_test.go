package client

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestEachServerIsTriedAsOftenAsASingleOne(t *testing.T) {
	const rounds = 100
	for name, connect := range map[string]func(context.Context, DialConfig){
		"run":   func(ctx context.Context, d DialConfig) { _ = d.run(ctx, &Options{}, nil) },
		"Fetch": func(ctx context.Context, d DialConfig) { _, _ = Fetch(ctx, d, "a") },
		"claim": func(ctx context.Context, d DialConfig) { _, _ = Acquire(ctx, d, "a", nil, nil) },
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), rounds*5*time.Second)
			defer cancel()

			servers := make([]Dialer, 7)
			attempts := 0
			connect(ctx, DialConfig{
				Servers: func() []Dialer { return servers },
				Dial: func(context.Context) (net.Conn, error) {
					attempts++
					return nil, errors.New("refused")
				},
			})

			if each := attempts / len(servers); each < rounds/2 || each > 2*rounds {
				t.Errorf("%s has tried each server %d times, want about %d", name, each, rounds)
			}
		})
	}
}
