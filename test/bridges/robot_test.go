package bridges_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/platform"
	"github.com/foxmq/foxmq/internal/store/faultfs"
	"github.com/foxmq/foxmq/internal/util/clock"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

// robotBridge takes the poses' max-age, and further keys of [bridge.mqtt].
const robotBridge = `[[bridge]]
name = "b"
retry-max = "200ms"
out = [{ filter = "pose", qos = 0, max-age = %q }, { filter = "report" }]

[bridge.mqtt]
birth = { topic = "state", payload = "online", qos = 1, retain = true }
will = { topic = "state", payload = "offline", qos = 1, retain = true }
%s
`

// takingOrders returns a robot's bridge that also receives orders/0, orders/1 and so on.
func takingOrders(server string, rules int) string {
	var text strings.Builder
	fmt.Fprintf(&text, robotBridge, "1h", fmt.Sprintf("url = %q", server))
	for n := range rules {
		fmt.Fprintf(&text, "[[bridge.in]]\nfrom = 'orders/%d'\nqos = 1\n", n)
	}
	return text.String()
}

func expectPayloads(t *testing.T, server remotes.Server, want ...string) {
	t.Helper()
	kit.Await(t, fmt.Sprint(want), func() bool { return len(server.Read()) >= len(want) })

	var got []string
	for _, g := range server.Read() {
		got = append(got, g.Payload)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("got %q, want %q", got, want)
	}
}

func TestARobotTellsMosquittoWhetherItIsThere(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"5", "3.1.1"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			robot, broker := start(t, 1), remotes.Mosquitto(t)
			broker.Stop()
			keys := fmt.Sprintf("version = %q\nurls = [%q, %q]", version, kit.FreeAddr(t, "tcp"), broker.Addr)
			robot.apply(robotBridge, "100ms", keys)

			robot.say("pose", "old", "old")
			robot.say("report", "done")
			robot.await("b", "the poses to expire", func(b *bridge.Bridge) bool { return b.LagMessages == 1 })
			broker.Start()
			expectPayloads(t, broker, "online", "done")
			robot.await("b", "the acknowledgement", idle)

			// It returns although it has nothing to send.
			broker.Stop()
			arrives(t, broker, "state", "offline")
			broker.Start()
			expectPayloads(t, broker, "online", "done", "offline", "online")

			robot.Terminate(0)
			expectPayloads(t, broker, "online", "done", "offline", "online", "offline")
		})
	}
}

func TestARobotLeavesANodeWithoutQuorum(t *testing.T) {
	t.Parallel()
	fleet := locationOf(t, cluster.New(t, cluster.Config{Nodes: 4, Behind: true}))
	fleet.at = 1
	state := fleet.listen("state")
	robot := start(t, 1)
	keys := fmt.Sprintf("keep-alive = '3s'\nurls = [%q, %q]", fleet.Nodes[0].MQTT, fleet.Nodes[1].MQTT)
	robot.apply(robotBridge, "1h", keys)
	fleet.expect(state, "state", "online")

	fleet.Network.Partition(0)
	fleet.expect(state, "state", "offline")
	fleet.expect(state, "state", "online")

	// The old node has ordered the end of its connection before this message, but not the will.
	fleet.Network.Heal()
	fleet.WaitReady(0)
	kit.Await(t, "the old node to order a message", func() bool {
		c, err := client.Dial(kit.Context(t), fleet.Nodes[0].MQTT, client.Options{})
		if err != nil {
			return false
		}
		defer c.Close()
		return c.Publish(kit.Context(t), "state", []byte("end"), 1, false) == nil
	})
	fleet.expect(state, "state", "end")
}

func TestAReplyToTheFirstBirthArrives(t *testing.T) {
	t.Parallel()
	robot, fleet := start(t, 1), start(t, 1, "--linger=20ms")
	heard, orders := fleet.listen("+"), robot.listen("orders/#")
	robot.apply("%s", takingOrders(fleet.Nodes[0].MQTT, 50))
	robot.say("report", "done")

	fleet.expect(heard, "state", "online")
	fleet.say("orders/49", "go")
	robot.expect(orders, "orders/49", "go")
	fleet.expect(heard, "report", "done")
}

func TestABridgeThatMovesEndsUpOnline(t *testing.T) {
	t.Parallel()
	location, broker := start(t, 4), remotes.Mosquitto(t)
	location.apply(robotBridge, "1h", fmt.Sprintf("url = %q", broker.Addr))
	expectPayloads(t, broker, "online")

	location.Terminate(location.avoidOwner("b"))
	location.say("report", "moved")
	arrives(t, broker, "report", "moved")
	arrives(t, broker, "state", "offline")
	kit.Await(t, "the birth to follow the will", func() bool {
		var state string
		for _, got := range broker.Read() {
			if got.Target == "state" {
				state = got.Payload
			}
		}
		return state == "online"
	})
}

func TestARobotLeavesAFrozenServer(t *testing.T) {
	t.Parallel()
	robot, first, second := start(t, 1), remotes.Mosquitto(t), remotes.Mosquitto(t)
	first.Misbehave(remotes.Fault{At: "freeze", Hang: true})
	robot.apply(robotBridge, "1h", fmt.Sprintf("keep-alive = '1s'\nurls = [%q, %q]", first.Addr, second.Addr))
	robot.say("pose", "freeze")
	arrives(t, second, "pose", "freeze")
}

// board is a robot's computer, whose clock and release a test can set.
type board struct {
	t       *testing.T
	options foxmq.Options
	level   uint64
	boots   int
	booted  time.Time
	log     *faultfs.FS // nil: the log is on the real disk
}

func newBoard(t *testing.T) *board {
	return &board{t: t, options: foxmq.Options{
		Dir:                 t.TempDir(),
		MQTTAddr:            kit.FreeAddr(t, "tcp"),
		AdminAddr:           kit.FreeAddr(t, "tcp"),
		AdminToken:          "a-token-for-the-board",
		AllowAnonymousLogin: true,
		Logger:              slog.New(slog.DiscardHandler),
	}}
}

// boot runs the node with a clock that begins at the given time.
func (b *board) boot(at time.Time) (stop func()) {
	b.boots++
	b.booted = time.Now()
	return b.start(at)
}

// start runs the node without a reboot. The clock is set as if it had begun at the given time.
func (b *board) start(at time.Time) (stop func()) {
	booted, boot := b.booted, fmt.Sprint(b.boots)
	machine := platform.From(b.t.Context())
	if b.log != nil {
		machine.FS = b.log
	}
	machine.Boot = boot
	machine.Level = b.level
	machine.Clock = func() clock.Moment {
		uptime := time.Since(booted)
		return clock.Moment{Wall: at.Add(uptime).UnixNano(), Boot: boot, Uptime: int64(uptime)}
	}

	server, err := foxmq.New(b.options)
	kit.Must(b.t, err)
	ctx, cancel := context.WithCancel(platform.With(b.t.Context(), machine))
	var running sync.WaitGroup
	running.Go(func() { _ = server.Run(ctx) }) // Ready reports a failure
	stop = func() { cancel(); running.Wait() }
	b.t.Cleanup(stop)
	kit.Must(b.t, server.Ready(kit.Context(b.t)))
	return stop
}

// apply applies a bridge to a server until the command prints a text.
func (b *board) apply(server, want string) {
	b.applyText(fmt.Sprintf(robotBridge, "1h", fmt.Sprintf("url = %q", server)), want)
}

func (b *board) applyText(bridges, want string) {
	file := filepath.Join(b.options.Dir, "bridges.toml")
	kit.Must(b.t, os.WriteFile(file, []byte(bridges), 0o600))
	program := cluster.Binary(b.t)
	kit.Await(b.t, want, func() bool {
		cmd := exec.Command(program, "bridge", "apply", file, "--admin-addr", b.options.AdminAddr)
		cmd.Env = append(os.Environ(), "FOXMQ_ADMIN_TOKEN="+b.options.AdminToken)
		out, _ := cmd.CombinedOutput()
		return strings.Contains(string(out), want)
	})
}

func (b *board) say(topic, payload string) {
	kit.Publish(b.t, kit.Dial(b.t, b.options.MQTTAddr, client.Options{}), topic, payload, 1, false)
}

func TestMaxAgeAfterAReboot(t *testing.T) {
	t.Parallel()
	first := time.Now()
	for name, c := range map[string]struct {
		clock time.Time
		sent  bool
	}{
		"soon":               {first.Add(30 * time.Minute), true},
		"late":               {first.Add(2 * time.Hour), false},
		"in 1970":            {time.Unix(10, 0), false},
		"with a saved clock": {first.Add(-50 * time.Second), false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			robot, broker := newBoard(t), remotes.Mosquitto(t)
			broker.Stop()
			stop := robot.boot(first)
			robot.apply(broker.Addr, "added")
			robot.say("pose", "before")
			robot.say("report", "kept")
			stop()

			robot.boot(c.clock)
			robot.say("pose", "after")
			broker.Start()
			arrives(t, broker, "report", "kept")
			arrives(t, broker, "pose", "after")
			if has(broker, "pose", "before") != c.sent {
				t.Errorf("got %v", broker.Read())
			}
		})
	}
}

func TestMaxAgeAfterTheClockWasSetBack(t *testing.T) {
	t.Parallel()
	for maxAge, sent := range map[string]bool{"1h": true, "1s": false} {
		t.Run(maxAge, func(t *testing.T) {
			t.Parallel()
			robot, broker := newBoard(t), remotes.Mosquitto(t)
			broker.Stop()
			first := time.Now()
			stop := robot.boot(first)
			robot.applyText(fmt.Sprintf(robotBridge, maxAge, fmt.Sprintf("url = %q", broker.Addr)), "added")
			robot.say("pose", "before")
			robot.say("report", "kept")
			stop()

			time.Sleep(time.Second)
			broker.Start()
			robot.start(first.Add(-50 * time.Second))
			arrives(t, broker, "report", "kept")
			if has(broker, "pose", "before") != sent {
				t.Errorf("got %v", broker.Read())
			}
		})
	}
}

func TestAnAcknowledgedOrderSurvivesAPowerLoss(t *testing.T) {
	t.Parallel()
	robot, fleet := newBoard(t), start(t, 1)
	robot.options.SyncInterval = 10 * time.Second
	robot.log = faultfs.New(1)
	heard := fleet.listen("+")
	stop := robot.boot(time.Now())
	robot.applyText(takingOrders(fleet.Nodes[0].MQTT, 2), "added")
	fleet.expect(heard, "state", "online")

	// The bridge acknowledges the first order before it imports the second.
	control := kit.Dial(t, fleet.Nodes[0].MQTT, client.Options{})
	for _, topic := range []string{"orders/0", "orders/1"} {
		arrived := pace.NewSignal()
		notice := func(*mqtt.Publish) { arrived.Raise() }
		program := kit.Dial(t, robot.options.MQTTAddr, client.Options{OnMessage: notice})
		kit.Subscribe(t, program, topic, 1)
		kit.Publish(t, control, topic, "go", 1, true)
		if !arrived.Wait(t.Context(), kit.Patience) {
			t.Fatalf("nothing arrives on %s", topic)
		}
	}

	robot.log.SetHook(func(faultfs.Op) error { return faultfs.ErrPower })
	stop()
	robot.log.RestartSynced()
	fleet.Terminate(0)

	robot.boot(time.Now())
	kit.ExpectRetained(t, robot.options.MQTTAddr, "orders/0", "go")
}

func TestARobotsBridgeIsRefusedBelowItsLevel(t *testing.T) {
	t.Parallel()
	robot := newBoard(t)
	robot.level = level.RobotBridges - 1
	robot.boot(time.Now())
	robot.apply(kit.FreeAddr(t, "tcp"), "max-age needs machine level 9")
}

func TestPosesPushNoReportOutOfTheBacklog(t *testing.T) {
	t.Parallel()
	const limit = 16 << 20
	robot, fleet := start(t, 1), start(t, 1)
	config := strings.Replace(robotBridge, "out =", "limit = '16MiB'\nout =", 1)
	robot.operate("unordered", "set", "pose")
	robot.apply(config, "1s", fmt.Sprintf("url = %q", kit.FreeAddr(t, "tcp")))
	robot.say("report", "first")

	onBoard := robot.listen("pose")
	c := kit.Dial(t, robot.Nodes[0].MQTT, client.Options{})
	pose := make([]byte, limit/32)
	for n := range 40 {
		robot.check(c.Publish(kit.Context(t), "pose", pose, 0, false))
		onBoard()
		if n == 20 {
			robot.awaitLog(0, "backlog exceeds half of its limit")
		}
	}
	robot.say("report", "last")
	kit.Await(t, "the count of skipped poses", func() bool {
		return robot.Metrics(0)[`bridge_expired_total{bridge="b"}`] >= 19
	})

	reports := fleet.listen("report")
	robot.apply(config, "1s", fmt.Sprintf("url = %q", fleet.Nodes[0].MQTT))
	fleet.expect(reports, "report", "first")
	fleet.expect(reports, "report", "last")

	var arrived atomic.Bool
	watcher := client.Options{OnMessage: func(p *mqtt.Publish) { arrived.Store(string(p.Payload) == "new") }}
	kit.Subscribe(t, kit.Dial(t, fleet.Nodes[0].MQTT, watcher), "pose", 0)
	kit.Await(t, "a new pose", func() bool {
		robot.check(c.Publish(kit.Context(t), "pose", []byte("new"), 0, false))
		onBoard()
		return arrived.Load()
	})
}

// Poses at QoS 1 are in the stream, so they stay in the backlog behind a report.
func TestOrderedPosesFillTheBacklog(t *testing.T) {
	t.Parallel()
	robot, fleet := start(t, 1), start(t, 1)
	apply := func(settings, server string) {
		config := strings.Replace(robotBridge, "out =", settings+"\nout =", 1)
		robot.apply(config, "10ms", fmt.Sprintf("url = %q", server))
	}
	away := kit.FreeAddr(t, "tcp")
	pose := strings.Repeat("p", 512<<10)

	apply("limit = '16MiB'", away)
	robot.say("report", "dropped")
	robot.say("pose", slices.Repeat([]string{pose}, 33)...)
	robot.awaitLog(0, "backlog exceeds half of its limit")
	robot.awaitLog(0, "bridge skipped part of the stream")
	robot.await("b", "an empty backlog", func(b *bridge.Bridge) bool { return b.LagMessages == 0 })

	apply("limit = '16MiB'\nat-limit = 'refuse'", away)
	robot.say("report", "kept")
	c := kit.Dial(t, robot.Nodes[0].MQTT, client.Options{})
	kit.Await(t, "a refused pose", func() bool {
		return c.Publish(kit.Context(t), "pose", []byte(pose), 1, false) != nil
	})
	robot.awaitLog(0, "refusing its topics")

	reports := fleet.listen("report")
	apply("limit = '16MiB'\nat-limit = 'refuse'", fleet.Nodes[0].MQTT)
	fleet.expect(reports, "report", "kept")
}
