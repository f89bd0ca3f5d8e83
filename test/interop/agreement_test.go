package interop

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// running is a program whose output a test reads line by line. It is killed when the test ends.
type running struct {
	t     *testing.T
	cmd   *exec.Cmd
	lines chan string
}

func launch(t *testing.T, name string, args ...string) *running {
	t.Helper()
	return launchWith(t, exampleEnv(thisCheckout), name, args...)
}

func launchWith(t *testing.T, env []string, name string, args ...string) *running {
	t.Helper()
	r := &running{t: t, cmd: exec.Command(name, args...), lines: make(chan string, 1000)}
	r.cmd.Env = env
	r.cmd.Stderr = t.Output()
	out, err := r.cmd.StdoutPipe()
	if err == nil {
		err = r.cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(r.lines)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			r.lines <- lines.Text()
		}
	}()
	t.Cleanup(func() { r.kill(); _ = r.cmd.Wait() })
	return r
}

func (r *running) kill() { _ = r.cmd.Process.Kill() }

// until returns the first further line that contains a text.
func (r *running) until(text string) string {
	r.t.Helper()
	for {
		switch line := receive(r.t, r.lines); {
		case line == "":
			r.t.Fatalf("%v has ended without printing %q", r.cmd.Args, text)
		case strings.Contains(line, text):
			return line
		}
	}
}

// rest returns the further lines of a program that ends.
func (r *running) rest() (lines []string) {
	r.t.Helper()
	for line := receive(r.t, r.lines); line != ""; line = receive(r.t, r.lines) {
		lines = append(lines, line)
	}
	return lines
}

// linesOfBoth returns the further lines of two programs that compete and then end. It waits for as
// long as either makes progress.
func linesOfBoth(t *testing.T, a, b *running) (lines []string) {
	t.Helper()
	for {
		select {
		case line, ok := <-a.lines:
			if !ok {
				return append(lines, b.rest()...)
			}
			lines = append(lines, line)
		case line, ok := <-b.lines:
			if !ok {
				return append(lines, a.rest()...)
			}
			lines = append(lines, line)
		case <-time.After(kit.Patience):
			t.Fatalf("both programs are silent after %q", lines)
		}
	}
}

// TestExamples runs the programs in examples/ under their permissions.toml. Set PYTHONPATH or
// NODE_PATH to try other versions of the libraries.
func TestExamples(t *testing.T) {
	t.Parallel()
	for _, l := range languages(t, thisCheckout, "") {
		t.Run(l.name, func(t *testing.T) { testExamples(t, startExampleCluster(t, l.root), l) })
	}
}

// has reports whether an example exists in the language.
func (l language) has(example string) bool {
	if example == "draw" {
		_, err := os.Stat(l.root + "/examples/swarm/draw.go") // releases up to 0.6.0 lack it
		return err == nil
	}
	if l.name == "go" {
		return slices.Contains([]string{"leader", "bidder", "worker", "watchdog"}, example)
	}
	return example != "sealed_auction" || l.name == "python"
}

// testExamples runs all examples of a language, on a cluster that has not run any yet.
func testExamples(t *testing.T, c *exampleCluster, l language) {
	run := func(program string, test func(t *testing.T)) {
		if l.has(program) {
			t.Run(program, test)
		}
	}
	example := func(program string, test func(t *testing.T, start func(name string, node int) *running)) {
		run(program, func(t *testing.T) {
			test(t, func(name string, node int) *running { return c.launch(t, l, program, name, c.Addr(node)) })
		})
	}

	run("bidder", func(t *testing.T) {
		c.launch(t, l, "bidder", "a", c.Addr(1), "1").until("won task 1")
		c.launch(t, l, "bidder", "b", c.Addr(2), "1").until("lost task 1")
	})
	example("worker", func(t *testing.T, start func(string, int) *running) {
		start("worker", 1)

		// A job is lost until the worker has created the queue.
		kit.Await(t, "the result", func() bool {
			c.publish(t, "dispatcher", "jobs/a", "7", false)
			return c.get(t, "results/a") == "49"
		})
	})
	example("first_bid", func(t *testing.T, start func(string, int) *running) {
		a, b := start("a", 0), start("b", 1)
		winner := a.until("the winner is ")
		if other, late := b.until("winner"), start("late", 2).until("winner"); other != winner || late != winner {
			t.Errorf("three bidders say %q, %q and %q", winner, other, late)
		}
	})
	example("task", func(t *testing.T, start func(string, int) *running) {
		// The test holds the task until both are in line.
		first := kit.Connect(t, c.Addr(2), mqtt.Connect{
			ClientID: "other", Username: "other", Password: []byte(c.password), CleanStart: true, KeepAlive: 600,
		})
		first.Subscribe("$foxmq/claim/task/7", 0)
		first.Expect("PUBLISH")

		// The owner loses its connection for good when it has stored its first step.
		proxy, _ := proxyUntilAnswer(t, c.Addr(0))
		c.launch(t, l, "task", "owner", proxy).until("waiting")
		heir := start("heir", 1)
		heir.until("waiting")
		first.Close()

		if step := heir.until("step"); step != "step 2" {
			t.Errorf("the heir begins with %s", step)
		}
		heir.until("step 10")
		if more := heir.rest(); len(more) > 0 {
			t.Errorf("the heir goes on with %q", more)
		}
	})
	example("leader", func(_ *testing.T, start func(string, int) *running) {
		first := start("first", 0)
		first.until("I lead")
		second := start("second", 1)
		second.until("the leader is first")
		first.kill()
		second.until("I lead")
		start("third", 2).until("the leader is second")
	})
	example("counter", func(t *testing.T, start func(string, int) *running) {
		lines := linesOfBoth(t, start("one", 0), start("two", 3))
		for n := 1; n <= 100; n++ {
			if !slices.Contains(lines, fmt.Sprint("the counter is ", n)) {
				t.Fatalf("nobody has counted %d: %q", n, lines)
			}
		}
		if got, err := c.Client(0).Get(kit.Context(t), "counter"); string(got.Payload) != "100" {
			t.Errorf("the counter is %q, %v", got.Payload, err)
		}
	})
	example("presence", func(_ *testing.T, start func(string, int) *running) {
		early := start("early", 0)
		early.until("early is here")
		watcher := start("watcher", 1)
		watcher.until("early is here")
		early.kill()
		watcher.until("early is gone")
	})
	example("transfer", func(t *testing.T, start func(string, int) *running) {
		if lines := linesOfBoth(t, start("one", 0), start("two", 3)); len(lines) != 40 {
			t.Errorf("want 40 payments, got %q", lines)
		}
		for account, want := range map[string]string{"one": "80", "two": "80", "shop": "140"} {
			if got, err := c.Client(0).Get(kit.Context(t), "account/"+account); string(got.Payload) != want {
				t.Errorf("%s has %q, %v; want %s", account, got.Payload, err, want)
			}
		}
	})
	example("registry", func(_ *testing.T, start func(string, int) *running) {
		leaver := start("leaver", 0)
		leaver.until("leaver: scout")
		stayer := start("stayer", 1)
		stayer.until("leaver: scout")
		leaver.kill()
		stayer.until("leaver is gone")
	})
	run("auction", func(t *testing.T) { testAuction(t, c, l) })
	run("sealed_auction", func(t *testing.T) { testSealedAuction(t, c, l) })
	run("draw", func(t *testing.T) { testDraw(t, c, l) })
	run("watchdog", func(t *testing.T) {
		alarms := make(chan string, 10)
		_, err := c.Client(0).Subscribe(kit.Context(t), "alarm", func(_ context.Context, m *foxmq.Delivery) error {
			alarms <- string(m.Payload)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		robot := c.launch(t, l, "watchdog", "robot", c.Addr(0), "3")
		robot.until("alive")
		robot.until("alive")
		robot.kill()
		if got := receive(t, alarms); got != "robot is silent" {
			t.Errorf("got %q", got)
		}
	})
}

// TestMosquittoAgrees uses nothing but Mosquitto's clients, with MQTT 3.1.1.
func TestMosquittoAgrees(t *testing.T) {
	pub, sub := need(t, "mosquitto_pub"), need(t, "mosquitto_sub")
	c := foxmqtest.Start(t, 4)
	on := func(node int, args ...string) []string {
		return append([]string{"-V", "mqttv311", "-h", "127.0.0.1", "-p", port(c.Addr(node)), "-q", "1"}, args...)
	}
	t.Run("race for a task", func(t *testing.T) {
		var bidders []*running
		early := launch(t, sub, on(0, "-t", "task/7", "-C", "1")...)
		for i := range 8 {
			bidders = append(bidders,
				launch(t, pub, on(i%4, "-t", "$foxmq/first/task/7", "-m", fmt.Sprint("agent-", i))...))
		}
		for _, b := range bidders {
			if b.rest(); b.cmd.Wait() != nil {
				t.Errorf("%v has failed", b.cmd.Args)
			}
		}
		winner := early.until("agent-")
		for node := range 4 {
			if got := command(t, nil, sub, on(node, "-t", "task/7", "-C", "1")...); got != winner+"\n" {
				t.Errorf("node %d names %q, want %q", node, got, winner)
			}
		}
	})
	t.Run("elect a leader", func(t *testing.T) {
		first := launch(t, sub, on(0, "-t", "$foxmq/claim/leader", "-i", "first")...)
		first.until(`"held"`)
		second := launch(t, sub, on(1, "-t", "$foxmq/claim/leader", "-i", "second")...)
		second.until(`"waiting"`)
		launch(t, sub, on(2, "-t", "$foxmq/holder/leader")...).until(`"holder":"first"`)
		first.kill()
		second.until(`"held"`)
	})
	t.Run("set a timer", func(t *testing.T) {
		command(t, nil, pub, on(1, "-t", "$foxmq/delay/1/wake", "-m", "up", "-r")...)
		launch(t, sub, on(3, "-t", "wake", "-v")...).until("wake up")
	})
	t.Run("publish atomically", func(t *testing.T) {
		const envelope = `{"if": ["absent done/7"], "messages": [{"topic": "done/7", "retain": true, "payload": "%s"},
			{"topic": "done/last", "retain": true, "payload": "%[1]s"}]}`
		for node, agent := range []string{"alice", "bob"} {
			command(t, nil, pub, on(node, "-t", "$foxmq/atomic", "-m", fmt.Sprintf(envelope, agent))...)
		}
		kit.ExpectSnapshot(t, c.Addr(2), "done/#", "done/7=alice", "done/last=alice")
	})
	t.Run("own a value", func(t *testing.T) {
		w := kit.Watch(t, c.Addr(2), "role/#")
		command(t, nil, pub, on(0, "-t", "$foxmq/until/connection/role/a", "-m", "scout")...)
		w.Expect("role/a=scout", "role/a=")
	})
}
