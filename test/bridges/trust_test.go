package bridges_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

const anonymousScope = "[[scope]]\nusers = ['']\nnodes = ['*']\n"

// appoint makes these members the administrators. Anonymous clients may use every node.
func (s *location) appoint(members ...int) {
	s.t.Helper()
	var names []string
	for _, m := range members {
		names = append(names, fmt.Sprintf("'node-%d'", m))
	}
	s.AgreeOnTrust("administrators = [" + strings.Join(names, ",") + "]" + s.TrustNodes() + anonymousScope)
}

func (s *location) awaitOwner(name string, member int) {
	s.t.Helper()
	s.await(name, fmt.Sprint("node ", member, " to run it"), func(b *bridge.Bridge) bool {
		return b.Owner != nil && *b.Owner == member
	})
}

// expectNothingForbidden fails the test if a member has submitted a command that it may not.
func (s *location) expectNothingForbidden(member int) {
	s.t.Helper()
	for name, n := range s.Metrics(s.at) {
		ofMember := strings.Contains(name, fmt.Sprintf(`"%d"`, member))
		if strings.HasPrefix(name, "trust_forbidden_total") && ofMember && n > 0 {
			s.t.Errorf("%s is %v", name, n)
		}
	}
}

func TestABridgeFailsOverBetweenAdministrators(t *testing.T) {
	t.Parallel()
	s, hook := start(t, 4, "--node-timeout", "3s"), remotes.Webhook(t)
	s.appoint(0)
	s.apply(hookConfig, hook.Addr, "")
	s.at = 3
	s.fails("administrator", "apply", s.write("other.toml", fmt.Sprintf(hookConfig, hook.Addr, "limit = '4MiB'")))
	s.fails("administrator", "skip", "hook", "--all")
	s.awaitOwner("hook", 0)

	s.appoint(1)
	s.awaitLog(0, "no longer runs the bridge")
	s.awaitOwner("hook", 1)

	s.appoint(1, 2)
	s.Kill(1)
	s.say("out/a", "after")
	arrives(t, hook, "a", "after")
	s.awaitOwner("hook", 2)
	s.expectNothingForbidden(3)
}

func TestABacklogKeepsItsLimitWithoutAnAdministrator(t *testing.T) {
	t.Parallel()
	unattended := func(t *testing.T, settings string) (*location, remotes.Server) {
		s, hook := start(t, 1), remotes.Webhook(t)
		s.apply(hookConfig, hook.Addr, "limit = '4MiB'\n"+settings)
		s.appoint()
		s.run("does not name it as an administrator", "list")
		s.say("out/a", "oldest")
		return s, hook
	}

	t.Run("drop", func(t *testing.T) {
		t.Parallel()
		s, hook := unattended(t, "")
		s.publish(0, 100, func(int) (string, string) { return "out/a", bulk })
		s.awaitLog(0, "loses the oldest messages")
		s.await("hook", "the backlog to shrink", func(b *bridge.Bridge) bool {
			s.say("out/a", "newest") // the history learns what it may delete with the next transaction
			return b.Bytes <= b.Limit
		})

		s.appoint(0)
		arrives(t, hook, "a", "newest")
		s.run("skipped the indexes", "list")
		if has(hook, "a", "oldest") {
			t.Error("the oldest message was kept")
		}
	})

	t.Run("refuse", func(t *testing.T) {
		t.Parallel()
		s, hook := unattended(t, "at-limit = 'refuse'")
		c := kit.Connect(t, s.Nodes[0].MQTT, mqtt.Connect{CleanStart: true})
		kit.Await(t, "a refusal", func() bool {
			c.MustSend(instructed("out/a", bulk))
			return c.MustNext().(*mqtt.Puback).Code == mqtt.QuotaExceeded
		})

		s.appoint(0)
		arrives(t, hook, "a", "oldest")
	})
}

func TestAReturningAdministratorSendsWhatOthersHaveKept(t *testing.T) {
	t.Parallel()
	s, hook := start(t, 4, "--node-timeout", "3s"), remotes.Webhook(t)
	s.appoint(0)
	s.apply(hookConfig, hook.Addr, "limit = '4MiB'")
	s.at = 1
	s.awaitOwner("hook", 0)

	// Without its disk, it depends on the others' histories, which begin after the bridge's position.
	s.Kill(0)
	s.Wipe(0)
	s.publish(0, 100, func(int) (string, string) { return "out/a", bulk })
	s.say("out/a", "kept")
	for _, s.at = range []int{1, 2, 3} {
		s.awaitLog(s.at, "loses the oldest messages")
		s.await("hook", "the backlog to shrink", func(b *bridge.Bridge) bool {
			s.say("other", "x") // the history learns what it may delete with the next transaction
			return b.Bytes <= b.Limit
		})
	}

	// The node may rebuild its history from the others' events. A quick receiver would then get it all.
	hook.Answer(func(remotes.Got) int { return http.StatusServiceUnavailable })
	s.Restart(0)
	s.await("hook", "the loss to be recorded", func(b *bridge.Bridge) bool { return len(b.Skipped) > 0 })

	hook.Answer(func(remotes.Got) int { return http.StatusOK })
	arrives(t, hook, "a", "kept")
}

func TestARobotWithABridgeNeedsNoName(t *testing.T) {
	t.Parallel()
	secret, hash := users.NewSecret()
	base := locationOf(t, cluster.New(t, cluster.Config{
		Nodes: 1, Files: map[string]string{"users.toml": users.Record("robot-1", hash)},
	}))
	base.AgreeOnTrust("administrators = ['node-0']" + base.TrustNodes() + anonymousScope +
		"[[scope]]\nusers = ['robot-*']\npublish = ['state/%u']")

	robot := start(t, 1)
	up, down := base.listen("state/#"), robot.listen("orders")
	kit.Connect(t, base.Nodes[0].MQTT, mqtt.Connect{CleanStart: true}).Expect("PUBACK",
		&mqtt.Publish{Topic: "orders", Payload: []byte("go"), QoS: 1, PacketID: 1, Retain: true})
	robot.write("secrets/base", secret)
	robot.apply(`[[bridge]]
		name = "base"
		out = [{ filter = "state/#" }]
		in = [{ from = "orders" }]
		mqtt = { url = "mqtt://%s", username = "robot-1", password.file = "base" }`, base.Nodes[0].MQTT)

	robot.say("state/robot-1", "here")
	base.expect(up, "state/robot-1", "here")
	robot.expect(down, "orders", "go")
}
