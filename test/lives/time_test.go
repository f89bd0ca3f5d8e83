package lives

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// runWithClocks runs a test on a lone node and on four members with a follower. All machines have booted
// with clocks that are so far ahead.
func runWithClocks(t *testing.T, ahead time.Duration, test func(*life)) {
	for _, size := range []int{1, 4} {
		t.Run(fmt.Sprint(size, " members, ", ahead), func(t *testing.T) {
			runCalm(t, clocksAhead(size, ahead), func(l *life) {
				l.followers = size / 4
				l.addFollowers()
				test(l)
			})
		})
	}
}

func clocksAhead(size int, ahead time.Duration) func(*life) {
	return func(l *life) {
		l.size = size
		l.firstSkew = ahead
		l.network.delay = 5 * time.Millisecond
		l.options.KeepStream = "2h"
	}
}

// visit connects to the last node, which is the follower if there is one.
func (l *life) visit(p *mqtt.Connect) (*rawClient, *mqtt.Connack) {
	h := l.nodes()[len(l.nodes())-1]
	c := h.dialRaw(l.ctx, p)
	ack := awaitPacket[*mqtt.Connack](c, kit.Patience)
	if ack == nil {
		l.fatalf("%s admits no client", h)
	}
	return c, ack
}

// subscribe returns a new client with a subscription. The properties are pairs of name and value.
func (l *life) subscribe(filter string, properties ...string) *rawClient {
	c, _ := l.visit(&mqtt.Connect{CleanStart: true, KeepAlive: 1000})
	p := &mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: filter}}}
	for pair := range slices.Chunk(append(properties, "foxmq-order", "1"), 2) {
		p.UserProperties = p.UserProperties.Add(pair[0], pair[1])
	}

	c.send(p)
	if ack := awaitPacket[*mqtt.Suback](c, kit.Patience); ack == nil || ack.Codes[0].Failed() {
		l.fatalf("the subscription to %s is refused: %+v", filter, ack)
	}
	return c
}

// expectMessages checks the payloads that a new subscription gets within a few seconds.
func (l *life) expectMessages(want, filter string, properties ...string) {
	c := l.subscribe(filter, properties...)
	defer c.Close()

	var got []string
	for p := awaitPacket[*mqtt.Publish](c, 3*time.Second); p != nil; p = awaitPacket[*mqtt.Publish](c, time.Second) {
		got = append(got, string(p.Payload))
	}
	if strings.Join(got, " ") != want {
		l.fatalf("%s %v gets %q, want %q", filter, properties, got, want)
	}
}

// send publishes a message, and waits for its acknowledgement.
func (l *life) send(p *mqtt.Publish) {
	c, _ := l.visit(&mqtt.Connect{CleanStart: true})
	defer c.Close()

	p.QoS, p.PacketID = 1, 1
	c.send(p)
	if ack := awaitPacket[*mqtt.Puback](c, kit.Patience); ack == nil || ack.Code.Failed() {
		l.fatalf("%s is refused: %+v", p.Topic, ack)
	}
}

// write publishes a payload on the topic "log", and returns its position.
func (l *life) write(payload string) client.Position {
	c := l.subscribe("log")
	defer c.Close()
	l.send(&mqtt.Publish{Topic: "log", Payload: []byte(payload)})

	f, err := mqtt.ParseForward(awaitPacket[*mqtt.Publish](c, kit.Patience).Forward)
	l.check(err)
	return client.TakePosition(&f)
}

// after returns the properties with which a reader resumes.
func after(p client.Position) []string {
	return []string{"foxmq-from", fmt.Sprint(p.Index, ".1"), "foxmq-time", p.Time.Format(time.RFC3339Nano)}
}

func since(t time.Time) []string { return []string{"foxmq-from", t.Format(time.RFC3339Nano)} }

// expectAhead checks how far the time of a new message is ahead of the true time.
func (l *life) expectAhead(payload string, want time.Duration) client.Position {
	p := l.write(payload)
	if got := time.Until(p.Time); (got - want).Abs() > 2*time.Second {
		l.fatalf("%q is dated %v ahead, want %v", payload, got, want)
	}
	return p
}

// claim holds a name for a moment, and checks that its token is the highest so far.
func (l *life) claim() {
	c := l.subscribe("$foxmq/claim/name")
	defer c.Close()

	var notice struct{ Token uint64 }
	for notice.Token == 0 {
		l.check(json.Unmarshal(awaitPacket[*mqtt.Publish](c, kit.Patience).Payload, &notice))
	}
	if notice.Token <= l.token {
		l.fatalf("the token falls from %d to %d", l.token, notice.Token)
	}
	l.token = notice.Token
	c.send(&mqtt.Disconnect{})
	l.sleep(time.Second)
}

func (l *life) expectProblem(kind string, want bool) {
	problems := l.present()[0].report().Problems
	if slices.ContainsFunc(problems, func(p inspect.Problem) bool { return p.Kind == kind }) != want {
		l.fatalf("%s is reported: %t; all: %+v", kind, !want, problems)
	}
}

// outlastHistory switches the machines off for longer than the history is kept.
func (l *life) outlastHistory() {
	l.reboot(0, 3*time.Hour)
	l.send(&mqtt.Publish{Topic: "other"})
	l.sleep(5 * time.Second)
}

func TestAStepForwardIsFollowedAndIsNoElapsedTime(t *testing.T) {
	for _, behind := range []time.Duration{55 * time.Second, 8 * time.Hour, 20 * 365 * 24 * time.Hour} {
		runWithClocks(t, -behind, func(l *life) {
			const lasts = 50 // seconds
			session := &mqtt.Connect{ClientID: "sleeper", SessionExpiry: lasts}
			sleeper, _ := l.visit(session)
			sleeper.Close()
			l.send(&mqtt.Publish{
				Topic: "order", Payload: []byte("fresh"), Retain: true, HasExpiry: true, Expiry: lasts,
			})
			l.expectAhead("before", -behind)
			l.claim()

			l.setClocks(0, l.nodes()...)
			l.sleep(10 * time.Second)
			l.expectAhead("after", 0)
			l.expectMessages("after", "log", since(time.Now().Add(-5*time.Second))...)

			l.reboot(0, time.Second)
			l.expectMessages("fresh", "order")
			if _, ack := l.visit(session); !ack.SessionPresent {
				l.fatalf("the session has ended")
			}
			l.expectMessages("before after", "log", "foxmq-from", "0")
			l.expectAhead("rebooted", 0)
			l.claim()

			l.outlastHistory()
			l.expectMessages("", "order")
			l.expectMessages("", "log", "foxmq-from", "0")
		})
	}
}

// The message waits to be ordered, and then in a slow subscriber's queue, while the time steps.
func TestAStepDoesNotAgeMessagesOnTheirWay(t *testing.T) {
	runWithClocks(t, -8*time.Hour, func(l *life) {
		subscriber, _ := l.visit(&mqtt.Connect{CleanStart: true, ReceiveMaximum: 1})
		subscriber.send(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "order", QoS: 1}}})
		awaitPacket[*mqtt.Suback](subscriber, kit.Patience)

		const count = 100
		publisher, _ := l.visit(&mqtt.Connect{CleanStart: true})
		l.setClocks(0, l.nodes()...)
		for i := range count {
			publisher.send(&mqtt.Publish{Topic: "order", QoS: 1, PacketID: uint16(i + 1), HasExpiry: true, Expiry: 600})
			l.sleep(80 * time.Millisecond)
		}
		l.expectAhead("after", 0)

		for i := range count {
			p := awaitPacket[*mqtt.Publish](subscriber, time.Second)
			if p == nil || p.Expiry < 550 {
				l.fatalf("message %d is %+v", i, p)
			}
			subscriber.send(&mqtt.Puback{PacketID: p.PacketID})
		}
	})
}

func TestAStepNeedsMoreMembersThanMayBeFaulty(t *testing.T) {
	runCalm(t, clocksAhead(4, -time.Hour), func(l *life) {
		l.sleep(10 * time.Second)
		l.setClocks(0, l.hosts[0])
		l.hosts[0].reboot()
		l.awaitReady()
		l.sleep(time.Minute)

		index := l.index()
		l.sleep(time.Minute)
		if l.index() != index {
			l.fatalf("a single clock keeps the cluster busy")
		}
		l.expectAhead("one", -time.Hour)

		l.setClocks(0, l.hosts[1])
		l.sleep(15 * time.Second)
		l.expectAhead("two", 0)
	})
}

func TestAStepWaitsForTheUpgrade(t *testing.T) {
	prepare := func(l *life) {
		clocksAhead(4, -time.Hour)(l)
		l.level = level.TimeSteps - 1
	}
	runCalm(t, prepare, func(l *life) {
		l.setClocks(0, l.hosts...)
		l.sleep(time.Minute)
		l.expectAhead("old", -time.Hour)
		l.expectProblem("cluster_time_behind", true)

		for _, h := range l.hosts {
			h.terminate()
			h.level.Store(level.Highest)
			h.start()
			l.awaitReady()
		}
		l.awaitLevel(level.Highest)
		l.sleep(10 * time.Second)
		l.expectAhead("new", 0)
		l.expectProblem("cluster_time_behind", false)
	})
}

func TestTimeThatIsAheadIsReportedAndSetBack(t *testing.T) {
	const ahead = 365 * 24 * time.Hour

	runWithClocks(t, ahead, func(l *life) {
		l.send(&mqtt.Publish{Topic: "order", Payload: []byte("fresh"), Retain: true, HasExpiry: true, Expiry: 600})
		first := l.write("first")
		l.expectProblem("cluster_time_ahead", false)

		l.reboot(0, time.Second)
		l.sleep(10 * time.Second)
		l.expectProblem("cluster_time_ahead", true)
		second := l.write("second")
		l.claim()

		l.setTime()
		l.expectProblem("cluster_time_ahead", false)
		third := l.expectAhead("third", 0)
		l.send(&mqtt.Publish{Topic: "state", Payload: []byte("on"), Retain: true})
		l.claim()

		l.reboot(0, 5*time.Minute)
		l.expectAhead("fourth", 0)
		l.claim()
		l.expectMessages("fresh", "order")
		l.expectMessages("second third fourth", "log", after(first)...)
		l.expectMessages("second third fourth", "log", since(second.Time)...)
		l.expectMessages("third fourth", "log", since(third.Time)...)
		l.expectMessages("fourth", "log", since(time.Now().Add(-time.Minute))...)
		l.expectMessages("third fourth", "log", // as after a progress message
			"foxmq-from", fmt.Sprint(second.Index+1), "foxmq-time", third.Time.Format(time.RFC3339Nano))

		// Outages count again, and the history ends in time.
		l.reboot(0, 5*time.Minute)
		l.expectMessages("", "order")
		l.restoreAll(l.takeBackup(), func(*host) bool { return true })
		l.expectMessages("on", "state")
		l.expectAhead("restored", 0)
		l.claim()

		l.outlastHistory()
		l.expectMessages("", "log", "foxmq-from", "0")
	})
}

// takeBackup returns a backup with the history.
func (l *life) takeBackup() []byte {
	file, err := l.present()[0].request("GET /v1/backup?history=true", nil)
	l.check(err)
	return file
}

// restoreAll restores a backup on all members, and reboots them.
func (l *life) restoreAll(file []byte, losesDisk func(*host) bool) {
	l.kill(l.nodes()...)
	for _, h := range l.present() {
		if losesDisk(h) {
			h.wipe()
		}
		h.restore(file)
	}

	for _, h := range l.nodes() {
		h.reboot()
	}
	l.awaitAll("all members are ready", l.present(), (*host).ready)
	l.awaitReconnected()
	l.awaitReady()
}

func TestARestoreLowersNoTokenAndHidesNoMessage(t *testing.T) {
	const ahead = 2 * time.Hour

	for name, test := range map[string]struct {
		first, second time.Duration // how far the clocks are ahead until the backup, and then until the restore
		newDisks      bool
	}{
		"ahead before the backup":                {ahead, 0, false},
		"ahead before the backup, and new disks": {ahead, 0, true},
		"ahead after the backup":                 {0, ahead, false},
		"ahead after the backup, and new disks":  {0, ahead, true},
	} {
		t.Run(name, func(t *testing.T) {
			runWithClocks(t, test.first, func(l *life) {
				l.reboot(0, time.Second)
				kept := l.write("kept")
				file := l.takeBackup()

				if test.second != 0 {
					l.reboot(test.second, time.Second)
				}
				l.sleep(time.Minute)
				l.write("undone")
				l.claim()
				undone := l.write("undone")

				l.setClocks(0, l.nodes()...)
				l.restoreAll(file, func(*host) bool { return test.newDisks })
				if test.second != 0 && test.newDisks { // nothing knows of those times
					l.token = 0
				}
				l.claim()

				l.write("a")
				l.expectMessages("a", "log", after(undone)...)
				for range 5 {
					l.write("b")
				}
				l.expectMessages("a b b b b b", "log", after(undone)...)
				l.expectMessages("a b b b b b", "log", after(kept)...)

				l.setTime()
				last := l.expectAhead("c", 0)
				l.claim()
				l.write("d")
				l.expectMessages("a b b b b b c d", "log", after(undone)...)
				l.expectMessages("d", "log", after(last)...)
			})
		})
	}
}

// Only a position that the restore has undone makes a reader begin there.
func TestAnOldRestoreRepeatsNoMessage(t *testing.T) {
	runCalm(t, clocksAhead(1, 0), func(l *life) {
		l.restoreAll(l.takeBackup(), func(*host) bool { return false })
		l.write("a")
		rounded := l.write("b")
		rounded.Time = rounded.Time.Truncate(time.Microsecond).Add(time.Microsecond)
		l.write("c")
		l.expectMessages("c", "log", after(rounded)...)

		h := l.present()[0]
		h.takeCopy()
		undone := l.write("undone")
		l.kill(h)
		h.rollBack()
		l.reboot(0, time.Second)
		l.write("d")
		l.expectMessages("d", "log", after(undone)...)
	})
}

// setAlarm sets a timer for a time of day by the true clock, which the node's must show.
func (l *life) setAlarm(at time.Time) {
	properties := mqtt.UserProperties(nil).Add(mqtt.AtProperty, at.Format(time.RFC3339Nano))
	l.send(&mqtt.Publish{Topic: "alarm", Payload: []byte("ring"), Forward: []byte(properties)})
}

func (l *life) expectAlarm(at time.Time, margin time.Duration) {
	c := l.subscribe("alarm")
	defer c.Close()
	if p := awaitPacket[*mqtt.Publish](c, time.Until(at)+margin); p == nil || time.Until(at) > margin {
		l.fatalf("%v before its time, the alarm is %+v", time.Until(at), p)
	}
}

// Timers are converted by the real system clock, which is the true time here.
func TestATimeOfDayOutlastsOutagesButNoRestore(t *testing.T) {
	runWithClocks(t, 0, func(l *life) {
		const wait = 150 * time.Second
		at := time.Now().Add(wait)
		l.setAlarm(at)
		l.reboot(0, 2*time.Minute)
		l.expectAlarm(at, time.Second)

		// The boards' clocks stand still while they are off.
		at = time.Now().Add(wait)
		l.setAlarm(at)
		l.reboot(-2*time.Minute, 2*time.Minute)
		l.setClocks(0, l.nodes()...)
		l.expectAlarm(at, time.Second)

		l.setAlarm(time.Now().Add(wait))
		file := l.takeBackup()
		l.kill(l.nodes()...)
		l.sleep(time.Hour)
		l.restoreAll(file, func(*host) bool { return false })
		l.expectAlarm(time.Now().Add(wait), 20*time.Second)
	})
}

// The bridge's messages may wait for ten minutes, and its remote system is down for less.
func TestAStepDoesNotAgeABridgesBacklog(t *testing.T) {
	runWithClocks(t, -8*time.Hour, func(l *life) {
		const file = "[[bridge]]\nname = 'b'\nout = [{ filter = 'log', max-age = '10m' }]\n" +
			"webhook = { url = 'http://%s' }\n"
		config := map[string]any{"toml": fmt.Sprintf(file, webhookAddr)}
		_, err := l.administrator().request("PUT /v1/bridges/config", config)
		l.check(err)
		l.write("before")
		l.setClocks(0, l.nodes()...)
		l.awaitTrueTime()
		l.sleep(time.Second)
		l.reboot(0, 5*time.Second)

		arrived := make(chan struct{}, 100)
		listener, err := l.outside.Listen(l.ctx, "tcp", webhookAddr)
		l.check(err)
		server := &http.Server{ReadHeaderTimeout: time.Minute}
		server.Handler = http.HandlerFunc(func(http.ResponseWriter, *http.Request) { arrived <- struct{}{} })
		go func() { _ = server.Serve(listener) }() // until the life closes its sockets

		select {
		case <-arrived:
		case <-time.After(2 * time.Minute):
			l.fatalf("the message does not arrive")
		}
	})
}
