package bridges_test

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

// hookConfig takes the address of a webhook, and more keys.
const hookConfig = `[[bridge]]
name = "hook"
retry-max = "200ms"
out = [{ filter = "out/#", to = "{#}" }]
webhook.url = "http://%s"
%s`

func lags(messages int) func(*bridge.Bridge) bool {
	return func(b *bridge.Bridge) bool { return b.LagMessages == messages }
}

func TestCommands(t *testing.T) {
	t.Parallel()
	s, hook := start(t, 1), remotes.Webhook(t)
	s.say("out/a", "before")
	s.apply("\ufeff"+strings.ReplaceAll(hookConfig, "\n", "\r\n"), hook.Addr, "")
	s.run("unchanged hook", "apply", s.write("same.toml", s.run(hook.Addr, "config")))
	s.fails("has no [[bridge]]", "apply", s.write("empty.toml", ""))
	s.fails("--remove", "apply",
		s.write("other.toml", strings.Replace(fmt.Sprintf(hookConfig, hook.Addr, ""), "hook", "other", 1)))
	s.fails("wrong.toml:6: ", "apply", s.write("wrong.toml", fmt.Sprintf(hookConfig, hook.Addr, "batch-size = 0")))
	s.fails("no such bridge", "pause", "../nothing")
	s.fails("the stream ends", "skip", "hook", "--to", "99999999")

	s.run("", "pause", "hook")
	s.say("out/a", "skipped", "kept")
	s.await("hook", "two messages to wait", lags(2))
	s.run("paused", "list")
	s.run("skipped the indexes", "skip", "hook")
	s.await("hook", "one message to wait", lags(1))
	s.run("changed hook", "apply", s.write("changed.toml", fmt.Sprintf(hookConfig, hook.Addr, "batch-size = 7")))
	s.run("", "resume", "hook")
	arrives(t, hook, "a", "kept")
	if has(hook, "a", "before") || has(hook, "a", "skipped") {
		t.Errorf("the webhook got %v", hook.Read())
	}
	s.run("(operator)", "list")
	s.run("removed hook", "apply", "--remove", s.write("empty.toml", ""))
	s.run(`"bridges": []`, "list", "--json")
}

func TestOnlyTheFailingKeyWaits(t *testing.T) {
	t.Parallel()
	s, hook := start(t, 1), remotes.Webhook(t)
	hook.Answer(func(got remotes.Got) int {
		code, _ := strconv.Atoi(got.Payload)
		return code
	})
	s.apply(hookConfig, hook.Addr, "")
	s.say("out/stuck", "429", "200")
	s.say("out/other", "410", "200")
	arrives(t, hook, "other", "200")
	s.await("hook", "the key to wait", func(b *bridge.Bridge) bool {
		return b.LagMessages == 2 && strings.Contains(b.Problem, "429") && b.Refused == 1
	})
	m := s.Metrics(0)
	if has(hook, "stuck", "200") || m[`bridge_lag_messages{bridge="hook"}`] != 2 ||
		m[`bridge_lag_seconds{bridge="hook"}`] <= 0 {
		t.Errorf("the webhook got %v; metrics: %v", hook.Read(), m)
	}
	p := s.listen("$foxmq/refused/hook/+")()
	if string(p.Payload) != "410" || !bytes.Contains(p.Forward, []byte(http.StatusText(http.StatusGone))) ||
		!bytes.Contains(p.Forward, []byte("out/other")) {
		t.Errorf("set aside: %q with %q", p.Payload, p.Forward)
	}
	s.run("", "skip", "hook")
	arrives(t, hook, "stuck", "200")
	s.run("", "skip", "hook", "--refused")
	s.await("hook", "nothing to be left", func(b *bridge.Bridge) bool { return idle(b) && b.Refused == 0 })
}

func TestARefusedMessageKeepsItsPermissions(t *testing.T) {
	t.Parallel()
	s, hook := locationOf(t, cluster.New(t, cluster.Config{
		Nodes: 1,
		Flags: []string{"--keep-stream", "1h"},
		Files: map[string]string{
			"permissions.toml": "[permissions.'*']\ntopic = [{filter = 'out/secret', allowed = ['publish']}]",
		},
	})), remotes.Webhook(t)
	hook.Answer(func(remotes.Got) int { return http.StatusGone })
	s.apply(hookConfig, hook.Addr, "")
	live := s.listen("$foxmq/refused/#")
	s.say("out/secret", "secret")
	s.await("hook", "the refusal", func(b *bridge.Bridge) bool { return idle(b) && b.Refused == 1 })
	retained := s.listen("$foxmq/refused/#")
	s.say("out/open", "open")
	if a, b := live().Payload, retained().Payload; string(a) != "open" || string(b) != "open" {
		t.Errorf("got %q live and %q from the store", a, b)
	}
	receipts := make(chan bool, 100) // whether each has the secret
	c := kit.Dial(t, s.Nodes[0].MQTT, client.Options{OnMessage: func(p *mqtt.Publish) {
		receipts <- bytes.Contains(p.Payload, []byte("secret"))
	}})
	for index, granted := 1, 0; granted < 2; index++ { // out/open and its copy
		if index > 1000 {
			t.Fatalf("got %d receipts", granted)
		}
		if c.Subscribe(kit.Context(t), fmt.Sprint("$SYS/receipts/", index), 0) == nil {
			if granted++; <-receipts {
				t.Errorf("the receipt of index %d has the secret", index)
			}
		}
	}
}

func TestAMessageThatIsRefusedTwiceKeepsItsPermissions(t *testing.T) {
	t.Parallel()
	s, hook := locationOf(t, cluster.New(t, cluster.Config{Nodes: 1, Files: map[string]string{
		"permissions.toml": "[permissions.'*']\ntopic = [{filter = 'out/secret', allowed = ['publish']}]",
	}})), remotes.Webhook(t)
	hook.Answer(func(remotes.Got) int { return http.StatusGone })
	const second = "[[bridge]]\nname = 'second'\nout = [{ filter = '$foxmq/refused/hook/#', to = 'x' }]\nwebhook.url = 'http://%s'"
	s.apply(hookConfig, hook.Addr, fmt.Sprintf(second, hook.Addr))
	live := s.listen("$foxmq/refused/second/#")
	s.say("out/secret", "secret")
	s.await("second", "the refusal", func(b *bridge.Bridge) bool { return idle(b) && b.Refused == 1 })
	s.say("out/open", "open")
	if got := live().Payload; string(got) != "open" {
		t.Errorf("got %q", got)
	}
}

func TestAMissingKafkaTopicSparesOthers(t *testing.T) {
	t.Parallel()
	s, kafka := start(t, 1), remotes.Kafka(t)
	late := kafka.Hide("late")
	kafka.Hide("never")
	const config = `bridge = [{ name = "b", retry-max = "200ms", out = [%s{ filter = "+", to = "{1}" }], kafka = { brokers = [%q], timeout = %q } }]`
	got := func(target string) (payloads []string) {
		for _, g := range kafka.Read() {
			if g.Target == target {
				payloads = append(payloads, g.Payload)
			}
		}
		return payloads
	}
	s.apply(config, "", kafka.Addr, "30s")
	s.say("late", "1", "2")
	s.say("there", "a")
	arrives(t, kafka, "there", "a")
	s.await("b", "the cause", func(b *bridge.Bridge) bool {
		return strings.Contains(b.Problem, "topic late") && b.LagMessages == 2
	})
	s.apply(config, "", kafka.Addr, "40s") // a new owner reads from the first message on
	s.say("late", "3")
	s.say("there", "b")
	arrives(t, kafka, "there", "b")
	late.Remove()
	arrives(t, kafka, "late", "3")
	if all := fmt.Sprint(got("late"), got("there")); all != "[1 2 3] [a b]" {
		t.Errorf("Kafka has %s", all)
	}

	s.say("never", "moved")
	s.say("there", "c")
	arrives(t, kafka, "there", "c")
	s.apply(config, `{ filter = "never", to = "there" }, `, kafka.Addr, "40s") // a topic that has passed it
	arrives(t, kafka, "there", "moved")
	s.await("b", "no refusal", func(b *bridge.Bridge) bool { return idle(b) && b.Refused == 0 })
}

var bulk = strings.Repeat("x", 64<<10)

// The lease is too long to move the place.
func TestOtherTrafficIsNoBacklogOfAnIdleBridge(t *testing.T) {
	t.Parallel()
	s, hook := start(t, 1, "--keep-stream", "16MiB", "--node-timeout", "1h"), remotes.Webhook(t)
	s.apply(hookConfig, hook.Addr, `limit = "16MiB"`)
	before := s.await("hook", "an owner", idle).Place
	s.publish(0, 100, func(int) (string, string) { return "other", bulk })
	s.await("hook", "the place to follow", func(b *bridge.Bridge) bool { return b.Place > before+50 })
}

// The limit holds although no node has the secret.
func TestOldestGoAtTheLimit(t *testing.T) {
	t.Parallel()
	s, hook := start(t, 1), remotes.Webhook(t)
	s.apply(hookConfig, hook.Addr, "limit = \"4MiB\"\nwebhook.secret.file = \"key\"")
	s.awaitLog(0, "this node cannot take the bridge")
	s.say("out/a", "oldest")
	s.publish(0, 100, func(int) (string, string) { return "out/a", bulk })
	s.say("out/a", "newest")
	b := s.await("hook", "the backlog to shrink", func(b *bridge.Bridge) bool {
		return len(b.Skipped) == 1 && b.Bytes <= b.Limit
	})
	s.run(fmt.Sprintf("skipped the indexes %d to %d (limit)", b.Skipped[0].First, b.Skipped[0].Last), "list")
	s.run("hook: node 0 (127.0.0.1) cannot take it", "list")
	s.awaitLog(0, "exceeds half of its limit")
	s.awaitLog(0, "bridge skipped part of the stream")
	last := s.Metrics(0)[`bridge_skipped_last_index{bridge="hook"}`]
	if b.State != "unowned" || uint64(last) != b.Skipped[0].Last {
		t.Errorf("the metric says %v of %+v", last, b)
	}
	s.write("secrets/key", "secret\n")
	arrives(t, hook, "a", "newest")
	if n := len(hook.Read()); has(hook, "a", "oldest") || n < 32 {
		t.Errorf("%d messages arrived; want the newest, and at least half of the limit", n)
	}
}

func TestPublishersAreRefusedAtTheLimit(t *testing.T) {
	t.Parallel()
	s, hook := start(t, 1), remotes.Webhook(t)
	hook.Stop()
	s.apply(hookConfig, hook.Addr, "limit = \"4MiB\"\nat-limit = \"refuse\"")
	c, taken := kit.Dial(t, s.Nodes[0].MQTT, client.Options{}), 0
	takes := func() bool {
		err := c.Publish(kit.Context(t), "out/a", []byte(bulk), 1, false)
		if refusal, ok := errors.AsType[*client.RefusedError](err); ok && refusal.Code == mqtt.QuotaExceeded {
			return false
		}
		s.check(err)
		taken++
		return true
	}
	watchdog := kit.Connect(t, s.Nodes[0].MQTT, mqtt.Connect{CleanStart: true})
	watchdog.Expect("PUBACK", instructed("out/a", "alarm", "delay=1h", "timer=w"))
	kit.Await(t, "a refusal", func() bool { return !takes() })
	kit.Publish(t, c, "elsewhere", "passes", 1, false)
	watchdog.Expect("PUBACK 97", instructed("out/a", "later", "delay=1h"))
	watchdog.Expect("PUBACK 97", instructed("out/a", "new", "delay=0s", "timer=other"))
	for _, m := range []*mqtt.Publish{
		instructed("out/a", "alarm", "delay=1h", "timer=w"), instructed("out/a", "", "cancel=w"),
	} {
		if ack := watchdog.Expect("PUBACK", m).(*mqtt.Puback); ack.Code.Failed() {
			t.Errorf("a watchdog is refused with %v", ack.Code)
		}
	}
	s.await("hook", "all that was taken to wait", func(b *bridge.Bridge) bool {
		return b.Refusing && b.LagMessages == taken
	})
	hook.Start()
	kit.Await(t, "room", takes)
	kit.Await(t, "all that was taken", func() bool { return len(hook.Read()) >= taken })
}

// A node that stops hands its bridge over, although nobody would ever declare it dead.
func TestHandOver(t *testing.T) {
	t.Parallel()
	s, hook := start(t, 4, "--node-timeout", "0"), remotes.Webhook(t)
	s.apply(hookConfig, hook.Addr, "")
	s.Terminate(s.avoidOwner("hook"))
	s.say("out/a", "after")
	arrives(t, hook, "a", "after")
}

// A backup has the bridges and their places, but not the stream.
func TestStreamIsGone(t *testing.T) {
	t.Parallel()
	s, hook := start(t, 1), remotes.Webhook(t)
	hook.Stop()
	s.apply(hookConfig, hook.Addr, "")
	s.say("out/a", "lost")

	// For its checkpoint.
	code, answer := s.Nodes[0].Request(s.Nodes[0].Token(), http.MethodGet, "/v1/backup", nil)
	if code != http.StatusOK {
		t.Fatalf("%d %s", code, answer)
	}
	s.Terminate(0)
	s.check(os.RemoveAll(filepath.Join(s.DataDir(0), store.HistoryDir)))
	s.Restart(0)
	s.WaitReady(0)
	hook.Start()
	s.say("out/a", "after")
	arrives(t, hook, "a", "after")
	s.run("(gone)", "list")
}

// backlogWithGap runs a node whose stopped webhook is due "before" and "after" on each topic. The
// stream between them is lost.
func backlogWithGap(t *testing.T, topics ...string) (*location, *remotes.WebhookServer) {
	s, hook := start(t, 1), remotes.Webhook(t)
	hook.Stop()
	s.apply(hookConfig, hook.Addr, "")
	var segments []string
	for _, payload := range []string{"before", "lost", "after"} {
		for _, topic := range topics {
			s.say(topic, payload)
		}

		// For its checkpoint.
		code, answer := s.Nodes[0].Request(s.Nodes[0].Token(), http.MethodGet, "/v1/backup", nil)
		if code != http.StatusOK {
			t.Fatalf("%d %s", code, answer)
		}
		s.Terminate(0)
		var err error
		segments, err = filepath.Glob(filepath.Join(s.DataDir(0), store.HistoryDir, "*.seg"))
		s.check(err)
		if payload != "after" {
			s.Restart(0)
			s.WaitReady(0)
		}
	}
	for _, file := range segments {
		content, err := os.ReadFile(file)
		if s.check(err); bytes.Contains(content, []byte("lost")) {
			s.check(os.Remove(file))
		}
	}
	s.Restart(0)
	s.WaitReady(0)
	return s, hook
}

func TestAFailingKeyBeforeAGapSparesOthers(t *testing.T) {
	t.Parallel()
	s, hook := backlogWithGap(t, "out/stuck", "out/other")
	hook.Answer(func(got remotes.Got) int {
		if got.Target == "stuck" && got.Payload == "before" {
			return http.StatusTooManyRequests
		}
		return http.StatusOK
	})
	hook.Start()
	arrives(t, hook, "other", "after")
	b := s.await("hook", "the key to wait", lags(2))
	if has(hook, "stuck", "after") || len(b.Skipped) > 0 {
		t.Errorf("the webhook got %v; skipped: %v", hook.Read(), b.Skipped)
	}
	hook.Answer(func(remotes.Got) int { return http.StatusOK })
	arrives(t, hook, "stuck", "before")
	arrives(t, hook, "stuck", "after")
	s.await("hook", "the gap to be recorded", func(b *bridge.Bridge) bool {
		return idle(b) && len(b.Skipped) == 1 && b.Skipped[0].Cause == "gone"
	})
}

func TestGapInsideTheBacklogIsSkipped(t *testing.T) {
	t.Parallel()
	s, hook := backlogWithGap(t, "out/a")
	hook.Start()
	arrives(t, hook, "a", "before")
	arrives(t, hook, "a", "after")
	s.run("(gone)", "list")
}

// Member 0 has lost its history, and cannot store what it fetches until member 1 has been removed.
func TestRemovedMemberHandsOverTheBacklog(t *testing.T) {
	t.Parallel()
	s, hook := start(t, 2), remotes.Webhook(t)
	hook.Stop()
	s.apply(hookConfig, hook.Addr, "")
	s.say("out/a", "kept")

	// For its checkpoint.
	code, answer := s.Nodes[0].Request(s.Nodes[0].Token(), http.MethodGet, "/v1/backup", nil)
	if code != http.StatusOK {
		t.Fatalf("%d %s", code, answer)
	}
	s.Terminate(0)
	dir := filepath.Join(s.DataDir(0), store.HistoryDir)
	s.check(os.RemoveAll(dir))
	s.check(os.WriteFile(dir, nil, 0o600))
	s.Restart(0)
	s.Nodes[0].AwaitList(1)
	s.Nodes[1].AwaitList(1)
	s.Propose([]int{0, 1}, "remove", "1", "--yes")
	s.Nodes[0].AwaitList(2)
	time.Sleep(time.Second) // a member that does not wait has stopped by now
	s.check(os.Remove(dir))
	s.AwaitRemoved(1)
	hook.Start()
	arrives(t, hook, "a", "kept")
}

// The owner is replaced by a node with an empty disk, which is then the only one with the secret.
func TestNewcomerFetchesTheBacklog(t *testing.T) {
	if !*full {
		t.Skip("make bench OF=bridges")
	}
	s, hook := start(t, 4), remotes.Webhook(t)
	hook.Stop()
	s.apply(hookConfig, hook.Addr, "")
	owner := s.avoidOwner("hook")
	s.publish(0, 100, func(int) (string, string) { return "out/a", bulk })
	book := s.Propose(s.Present(), "replace", strconv.Itoa(owner))
	s.AwaitRemoved(owner)
	s.await("hook", "another owner", func(b *bridge.Bridge) bool { return b.LagMessages == 100 && *b.Owner != owner })
	s.apply(hookConfig, hook.Addr, `webhook.secret.variable = "BRIDGE_KEY"`)
	s.await("hook", "no owner", func(b *bridge.Bridge) bool { return b.Owner == nil })
	hook.Start()
	t.Setenv("BRIDGE_KEY", "secret")
	s.Wipe(owner)
	s.Join(book, owner)
	kit.Await(t, "the backlog", func() bool { return len(hook.Read()) >= 100 })
}
