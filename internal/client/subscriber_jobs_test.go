package client_test

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
)

func TestAWorkerSaysWhetherItHasStartedAJob(t *testing.T) {
	for name, c := range map[string]struct {
		handle func(*client.Received)
		want   string
	}{
		"acknowledged": {(*client.Received).Ack, "1"},
		"rejected":     {(*client.Received).Refuse, "1"},
		"skipped":      {(*client.Received).Skip, "1"},
		"unfinished":   {func(*client.Received) {}, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			said := make(chan string, 1)

			// As in a resumed session, the jobs come before any SUBACK.
			config := scripted(nil, func(p mqtt.Packet, reply func(mqtt.Packet)) {
				switch p := p.(type) {
				case *mqtt.Subscribe:
					reply(&mqtt.Publish{Topic: "job", QoS: 1, PacketID: 1})
					reply(&mqtt.Publish{Topic: "job", QoS: 1, PacketID: 2})
				case *mqtt.Disconnect:
					said <- p.UserProperties.Get("foxmq-unstarted")
				}
			})

			s := client.NewSubscriber(config, to("$queue/jobs", 1))
			c.handle(next(t, s))
			s.Close()
			if got := <-said; got != c.want {
				t.Errorf("%s: foxmq-unstarted is %q, want %q", name, got, c.want)
			}
		})
	}
}

func TestAWorkerConnectsAgainBeforeItHangsUpOnASilentServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		events := make(chan string, 100)
		config := scripted(nil, func(p mqtt.Packet, _ func(mqtt.Packet)) {
			switch p.(type) {
			case *mqtt.Subscribe:
				events <- "joins"
			case nil:
				events <- "hangs up"
			}
		})

		feed := to("$queue/jobs", 1)
		feed.KeepJobs = true
		s := client.NewSubscriber(config, feed)
		<-events
		if got := <-events; got != "joins" {
			t.Errorf("the worker first %s", got)
		}

		s.Close()
		time.Sleep(time.Minute) // synctest fails if a server still waits for its socket to close
	})
}

func TestAStoppingWorkerAsksOnlyForItsKeptJobs(t *testing.T) {
	for level, want := range map[string][]string{
		"9":  {"$queue/q/jobs 1", "$queue/q/jobs 1"},
		"10": {"$queue/q/jobs 1", "$queue/q only", "$queue/q only"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var got []string
			var send func(mqtt.Packet)
			config := scripted(mqtt.UserProperties(nil).Add("foxmq-level", level),
				func(p mqtt.Packet, reply func(mqtt.Packet)) {
					if p, ok := p.(*mqtt.Subscribe); ok {
						got = append(got, p.Subscriptions[0].Filter+" "+p.UserProperties.Get("foxmq-keep-jobs"))
						send = reply
						reply(&mqtt.Suback{PacketID: p.PacketID, Codes: []mqtt.ReasonCode{mqtt.Success}})
					}
				})

			feed := to("$queue/q/jobs", 1)
			feed.KeepJobs = true
			s := client.NewSubscriber(config, feed)
			defer s.Close()
			<-s.Ready()
			s.StopTakingJobs()

			send(&mqtt.Disconnect{Code: mqtt.ServerShuttingDown})
			synctest.Sleep(time.Second)
			if !slices.Equal(got, want) {
				t.Errorf("level %s: got %q, want %q", level, got, want)
			}
		})
	}
}

func TestOnlyAWorkerThatWasStoppedOnlineWaitsForAServerToComeBack(t *testing.T) {
	for _, stoppedOnline := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			var send func(mqtt.Packet)
			config := scripted(mqtt.UserProperties(nil).Add("foxmq-level", "10"),
				func(p mqtt.Packet, reply func(mqtt.Packet)) {
					switch p := p.(type) {
					case *mqtt.Subscribe:
						send = reply
						reply(&mqtt.Suback{PacketID: p.PacketID, Codes: []mqtt.ReasonCode{mqtt.Success}})
					case *mqtt.Unsubscribe:
						reply(&mqtt.Unsuback{PacketID: p.PacketID, Codes: []mqtt.ReasonCode{mqtt.Success}})
					}
				})

			// Three servers are down for two rounds.
			const servers = 3
			var refusals atomic.Int64
			dial := config.Dial
			config.Servers = func() []client.Dialer { return slices.Repeat([]client.Dialer{dial}, servers) }
			config.Dial = func(ctx context.Context) (net.Conn, error) {
				if refusals.Add(-1) >= 0 {
					return nil, syscall.ECONNREFUSED
				}
				return dial(ctx)
			}

			feed := to("$queue/q/jobs", 1)
			feed.KeepJobs = true
			s := client.NewSubscriber(config, feed)
			defer s.Close()
			<-s.Ready()
			if stoppedOnline {
				s.StopTakingJobs()
			}

			refusals.Store(2 * servers)
			send(&mqtt.Disconnect{Code: mqtt.ServerShuttingDown})
			synctest.Wait()
			s.AwaitKeptJobs(time.Now())

			want := int64(servers)
			if stoppedOnline {
				want = 2*servers + 1
			}
			if attempts := 2*servers - refusals.Load(); attempts != want {
				t.Errorf("stopped online %v: it has waited for %d attempts, want %d", stoppedOnline, attempts, want)
			}
		})
	}
}
