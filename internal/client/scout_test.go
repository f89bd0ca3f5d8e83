package client_test

import (
	"bufio"
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// serverList is a list of fake servers, each described by a word.
type serverList struct {
	kinds         []string
	at, preferred int
	used          atomic.Bool // a server that changes after one connection has had it
	occupied      atomic.Bool // a server with room for one connection still counts the last one

	mu     sync.Mutex
	unread []mqtt.Type // what mute servers have got from the client with the will
}

func (l *serverList) dialer(i int) client.Dialer {
	return func(ctx context.Context) (net.Conn, error) {
		node := &fakeNode{level: "8"}
		switch l.kinds[i] {
		case "unreachable":
			<-ctx.Done()
			return nil, ctx.Err()
		case "mute":
			near, far := net.Pipe()
			go l.listen(far)
			return near, nil
		case "slow":
			select {
			case <-ctx.Done():
				return nil, ctx.Err()
			case <-time.After(8 * time.Second):
			}
		case "refuses":
			return refusing(mqtt.NotAuthorized), nil
		case "full":
			return refusing(mqtt.QuotaExceeded), nil
		case "admits-one":
			if l.occupied.Swap(true) {
				return refusing(mqtt.QuotaExceeded), nil
			}
			time.AfterFunc(time.Millisecond, func() { l.occupied.Store(false) })
		case "checks-id":
			if !l.used.Swap(true) {
				return refusing(mqtt.NotAuthorized), nil
			}
		case "hangs-later":
			if l.used.Swap(true) {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			conn, err := node.dial(ctx)
			time.AfterFunc(time.Second, func() { conn.Close() })
			return conn, err
		case "cut-off":
			node.cutOff.Store(true)
		}
		return node.dial(ctx)
	}
}

func refusing(code mqtt.ReasonCode) net.Conn {
	near, far := net.Pipe()
	go func() {
		defer far.Close()
		mqtt.NewReader(bufio.NewReader(far), mqtt.V5, 1<<20).Lenient().Next()
		far.Write((&mqtt.Connack{Code: code, ReceiveMaximum: 1}).Append(nil, mqtt.V5))
	}()
	return near
}

func (l *serverList) listen(conn net.Conn) {
	in, own := mqtt.NewReader(bufio.NewReader(conn), mqtt.V5, 1<<20).Lenient(), false
	for p, err := in.Next(); err == nil; p, err = in.Next() {
		if c, ok := p.(*mqtt.Connect); ok {
			own = c.Will != nil || c.ClientID == "id"
		}
		if own {
			l.mu.Lock()
			l.unread = append(l.unread, p.Type())
			l.mu.Unlock()
		}
	}
}

func (l *serverList) Others(context.Context) (others []client.Dialer, prefer func(int)) {
	for i := 1; i < len(l.kinds) && l.at == 0; i++ {
		others = append(others, l.dialer(i))
	}
	return others, func(i int) { l.preferred = i + 1 }
}

func TestOnlyAServerThatWorksEndsTheWaitForAnother(t *testing.T) {
	for servers, c := range map[string]struct {
		timeout time.Duration
		want    int
	}{
		"good good":                  {time.Second, 0},
		"mute good":                  {100 * time.Millisecond, 1},
		"unreachable good":           {time.Second, 1},
		"mute unreachable mute good": {time.Second, 3},
		"mute cut-off good":          {time.Second, 2},
		"mute checks-id":             {5 * time.Second, 1},
		"mute refuses good":          {5 * time.Second, 2},
		"hangs-later good":           {5 * time.Second, 1},
		"slow full":                  {9 * time.Second, 0},
		"mute slow":                  {20 * time.Second, 1},
		"slow":                       {9 * time.Second, 0},
		"slow slow slow":             {9 * time.Second, 0},
		"slow mute cut-off":          {9 * time.Second, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			defer cancel()

			l := &serverList{kinds: strings.Fields(servers)}
			pub := client.NewPublisher(client.DialConfig{
				Dial:         func(ctx context.Context) (net.Conn, error) { return l.dialer(l.at)(ctx) },
				Alternatives: l,
				Deadline:     time.Now().Add(c.timeout),
				Options:      client.Options{ClientID: "id", Will: &mqtt.Will{Topic: "gone"}},
				Retry: func(error, bool) bool {
					l.at = l.preferred
					return true
				},
			})
			if l.kinds[0] == "hangs-later" {
				time.Sleep(1500 * time.Millisecond)
			}
			err := pub.Connected(ctx)
			pub.Close()
			synctest.Wait()

			if err != nil || l.at != c.want {
				t.Errorf("%s: uses server %d: %v", servers, l.at, err)
			}
			visit := []mqtt.Type{mqtt.TypeConnect, mqtt.TypeDisconnect}
			if got := l.unread; l.kinds[0] == "mute" && !slices.Equal(got, visit) {
				t.Errorf("%s: the mute servers will read %v", servers, got)
			}
		})
	}
}

func TestAScoutLeavesRoomForItsClient(t *testing.T) {
	for _, timeout := range []time.Duration{20 * time.Millisecond, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()

			l := &serverList{kinds: []string{"mute", "admits-one"}}
			pub := client.NewPublisher(client.DialConfig{
				Dial:         func(ctx context.Context) (net.Conn, error) { return l.dialer(l.at)(ctx) },
				Alternatives: l,
				Deadline:     time.Now().Add(timeout),
				Retry: func(err error, _ bool) bool {
					l.at = l.preferred
					return errors.Is(err, client.ErrSkipped)
				},
			})
			defer pub.Close()

			if err := pub.Connected(ctx); err != nil {
				t.Errorf("with a time-out of %v: %v", timeout, err)
			}
		})
	}
}
