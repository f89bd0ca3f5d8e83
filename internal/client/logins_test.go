package client_test

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// doorman is a server that takes a moment to check a password, and counts its refusals.
type doorman struct {
	accepts  func(clientID string) bool
	password string
	refusals atomic.Int64
	logins   client.Logins
}

func (d *doorman) dial(context.Context) (net.Conn, error) {
	near, far := net.Pipe()
	go func() {
		defer far.Close()
		in := mqtt.NewReader(bufio.NewReader(far), mqtt.V5, 1<<20).Lenient()
		first, err := in.Next()
		if err != nil {
			return
		}

		time.Sleep(100 * time.Millisecond)
		answer := &mqtt.Connack{ReceiveMaximum: 1}
		if login := first.(*mqtt.Connect); !d.accepts(login.ClientID) || string(login.Password) != d.password {
			d.refusals.Add(1)
			answer.Code = mqtt.BadUserNameOrPassword
		}
		far.Write(answer.Append(nil, mqtt.V5))
		in.Next() // DISCONNECT
	}()
	return near, nil
}

// config has a random client id, unless one is given.
func (d *doorman) config(id string) client.DialConfig {
	config := client.DialConfig{Dial: d.dial, Options: client.Options{ClientID: id, Logins: &d.logins}}
	if id == "" {
		config.NewID = rand.Text
		config.Options.ClientID = rand.Text()
	}
	return config
}

func TestManyConnectionsRepeatARefusedLoginSeldom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var refuses atomic.Bool
		server := &doorman{accepts: func(string) bool { return !refuses.Load() }}

		const workers = 50
		var connected atomic.Int64
		first, cut := context.WithCancel(t.Context())
		for range workers {
			config := server.config("")
			config.OnConnect = func() { connected.Add(1) }
			config.Dial = func(ctx context.Context) (net.Conn, error) {
				conn, err := server.dial(ctx)
				if first.Err() == nil {
					context.AfterFunc(first, func() { conn.Close() })
				}
				return conn, err
			}
			defer client.NewSubscriber(config, client.Feed{}).Close()
		}

		// The first login does not make the others take turns.
		time.Sleep(time.Second)
		if n := connected.Swap(0); n != workers {
			t.Fatalf("%d have connected", n)
		}

		refuses.Store(true)
		cut()
		for minute, most := range []int64{7, 2, 2, 2} {
			time.Sleep(time.Minute)
			if n := server.refusals.Swap(0); n == 0 || n > most {
				t.Errorf("minute %d has had %d refusals, want 1 to %d", minute, n, most)
			}
		}

		refuses.Store(false)
		time.Sleep(time.Minute)
		if n := connected.Load(); n != workers {
			t.Errorf("%d are back", n)
		}
	})
}

func TestRefusedCallsFailAtOnceAndSpareTheChosenID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &doorman{accepts: func(id string) bool { return id == "robot" }}
		start := time.Now()
		pace.Parallel(make([]int, 500), func(int, int) {
			_, err := client.Fetch(t.Context(), server.config(""), "a")
			if code := refusalCode(err); code != mqtt.BadUserNameOrPassword {
				t.Errorf("got %v", err)
			}
		})
		if n, took := server.refusals.Load(), time.Since(start); n != 2 || took > time.Second {
			t.Errorf("%d refusals in %v", n, took)
		}

		own := client.NewPublisher(server.config("robot"))
		defer own.Close()
		if err := own.Connected(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestANewPasswordEndsThePauseOnlyAfterAStaleOne(t *testing.T) {
	for name, test := range map[string]struct {
		refused func() string
		want    mqtt.ReasonCode
	}{
		"stale":         {func() string { return "stale" }, mqtt.Success},
		"new each time": {rand.Text, mqtt.BadUserNameOrPassword},
	} {
		synctest.Test(t, func(t *testing.T) {
			server := &doorman{accepts: func(string) bool { return true }, password: "renewed"}
			logIn := func(password string) error {
				config := server.config("")
				config.Options.Username = "robot"
				config.Options.GetPassword = func(context.Context) (string, error) { return password, nil }
				p := client.NewPublisher(config)
				defer p.Close()
				return p.Connected(t.Context())
			}

			for range 9 {
				logIn(test.refused())
			}
			if n := server.refusals.Load(); n != 2 {
				t.Errorf("%s: %d refusals, want 2", name, n)
			}
			if err := logIn("renewed"); refusalCode(err) != test.want {
				t.Errorf("%s: got %v, want %v", name, err, test.want)
			}
		})
	}
}

func refusalCode(err error) mqtt.ReasonCode {
	if refused, ok := errors.AsType[*client.RefusedError](err); ok {
		return refused.Code
	}
	return mqtt.Success
}
