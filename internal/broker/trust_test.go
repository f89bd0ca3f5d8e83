package broker_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/logging"
)

var memberKeys = sync.OnceValue(func() (keys []*ecdsa.PublicKey) {
	for range 4 {
		key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		keys = append(keys, &key.PublicKey)
	}
	return keys
})

var deviceScope = trust.Scope{Users: []string{""}, Nodes: []string{"*"}, Clients: []string{"*"}, Topics: true}

func robotScope() trust.Scope {
	return trust.Scope{
		Users:   []string{"robot-*"},
		Nodes:   []string{"%u"},
		Publish: []string{"state/%u", "spBv1.0/#"},
		First:   []string{"task/+"},
		Take:    []string{"$queue/jobs", "$share/g/state/#", "$foxmq/claim/leader"},
	}
}

// withoutTopics is robotScope after it has lost all rights to topics.
var withoutTopics = trust.Scope{Users: []string{"robot-*"}, Nodes: []string{"%u"}, Topics: true}

// everywhere returns a scope that allows all but other users' sessions.
func everywhere(users ...string) trust.Scope {
	return trust.Scope{Users: users, Nodes: []string{"*"}, Clients: []string{"*"}}
}

var asRobot = as("robot-0", "")

// agree has the other members vote for the scopes, even while the stream is frozen. The broker's node
// is robot-0, and robot-1 is the administrator. No scopes switch the rules off.
func (k *kit) agree(scopes ...trust.Scope) {
	k.t.Helper()
	spec := trust.Spec{Scopes: scopes, Off: len(scopes) == 0}
	for i, key := range memberKeys() {
		n := trust.Node{Name: fmt.Sprint("robot-", i), Fingerprint: trust.FingerprintOfKey(key), Administrator: i == 1}
		spec.Nodes = append(spec.Nodes, n)
	}
	rules, err := trust.New(spec)
	if err != nil {
		k.t.Fatal(err)
	}

	k.settle()
	_ = k.stream.Do(func(m *replica.Machine) { m.SetMembers(membership.Founding(memberKeys())) })
	for member := 1; member < 4; member++ {
		k.stream.from(member, k.stream.votes, &command.AskTrust{Rules: rules})
	}
	k.stream.votes++
	k.settle()
}

// playWithTrust runs a script at a level that has trust.toml. Unless the config has users, every
// login is accepted.
func playWithTrust(t *testing.T, config broker.Config, script func(k *kit)) {
	t.Helper()
	config.Level = func() uint64 { return level.Highest }
	config.NamesUsers = yes
	config.MaxSessionExpiry = time.Hour
	if logins := loginsOf(&config); logins.passwords == nil && logins.accounts == nil {
		logins.accounts = func(context.Context, *broker.Attempt) (*broker.Grant, error) { return &broker.Grant{}, nil }
	}

	play(t, config, func(k *kit) {
		k.stream.rise(k.t)
		script(k)
	})
}

// isTold checks the beginning of what the peer has got, and other parts of it.
func (p *peer) isTold(beginning string, parts ...string) {
	p.kit.t.Helper()
	got := strings.Join(p.take(), "; ")
	ok := strings.HasPrefix(got, beginning)
	for _, part := range parts {
		ok = ok && strings.Contains(got, part)
	}
	if !ok {
		p.kit.t.Fatalf("%s got %s\nwant %s with %q", p.name, got, beginning, parts)
	}
}

func (k *kit) knock(id string, change ...func(*mqtt.Connect)) *peer {
	p := k.dial(id, mqtt.V5)
	p.connect(change...)
	return p
}

// gateHasRefused checks how many of the broker's commands were Forbidden.
func (k *kit) gateHasRefused(want uint64) {
	k.t.Helper()
	k.settle()
	var got uint64
	_ = k.stream.Do(func(m *replica.Machine) { got = m.TrustRefusals()[0] })
	if got != want {
		k.t.Errorf("the gate has refused %d commands, want %d", got, want)
	}
}

func TestTrustRefusesAConnectWithTheMissingRight(t *testing.T) {
	for _, stalled := range []bool{false, true} {
		playWithTrust(t, broker.Config{}, func(k *kit) {
			k.agree(robotScope(), everywhere("ann", "bob"), deviceScope)
			if stalled {
				k.stream.stall()
			}

			k.knock("eve", as("eve", "")).isTold("CONNACK 87 trust.toml", `"eve"`, "foxmq-trust=users")
			k.knock("robot-2", as("robot-2", "")).isTold("CONNACK 87 trust.toml", `"robot-0"`, "foxmq-trust=nodes")
			k.knock("robot-2", asRobot).isTold("CONNACK 85 trust.toml", `"robot-2"`, "foxmq-trust=clients")
			k.knock("robot-0", asRobot, withWill("task/1")).isTold("CONNACK 87 trust.toml", "will", "=publish")
			k.knock("", asRobot, withWill("state/robot-0")).gets("CONNACK 00 assigned id")

			small := func(c *mqtt.Connect) { c.MaximumPacketSize = 30 }
			k.knock("eve", as("eve", ""), small).gets("CONNACK 87", "closed")

			owners := map[string]*peer{"a": k.join("a", mqtt.V5, as("ann", "")), "b": k.join("b", mqtt.V5)}
			for id, owner := range owners {
				thief := k.knock(id, as("bob", ""))
				time.Sleep(time.Second)
				thief.isTold("CONNACK 85 trust.toml", "another user")
				owner.gets()
			}
			k.stream.resume()
			k.gateHasRefused(0)
		})
	}
}

func TestTrustIsNamedByANodeWithoutAName(t *testing.T) {
	config := broker.Config{Node: func() int { return 9 }, Refusal: func(bool) string { return "unnamed" }}
	playWithTrust(t, config, func(k *kit) {
		k.agree(robotScope())
		k.knock("robot-0", asRobot).isTold("CONNACK 88 trust.toml", "foxmq-trust=[nodes]")
	})
}

func TestTrustTakesNoLongNameForTheAnonymousUser(t *testing.T) {
	playWithTrust(t, grantsAll(broker.Grant{User: strings.Repeat("a", command.MaxUser+1)}), func(k *kit) {
		k.agree(deviceScope)
		k.knock("c").isTold("CONNACK 87 trust.toml", "too long")
	})
}

func TestTrustAnswersNoPingBehindAForbiddenPublish(t *testing.T) {
	for name, pings := range map[string]int{"task/1": 0, "$foxmq/first/task/1": 1} {
		playWithTrust(t, broker.Config{MaxPublishRate: 2}, func(k *kit) {
			k.agree(robotScope())
			p := k.join("robot-0", mqtt.V311, asRobot, aliveFor(4))
			for range 30 {
				p.publish("state/robot-0", "x", 0, 0)
			}
			p.publish(name, "x", 0, 0)
			p.send(&mqtt.Pingreq{})

			time.Sleep(3 * time.Second)
			p.getsPings(pings)
		})
	}
}

func TestTrustLetsAProgramResendInItsNewRole(t *testing.T) {
	playWithTrust(t, broker.Config{}, func(k *kit) {
		id := "$foxmq/client/pricing/" + rand.Text()
		p, conn := k.embed(id)
		p.gets("CONNACK 00")

		k.stream.freeze()
		late, _ := k.embed(id + "/" + rand.Text())
		k.agree(robotScope())
		k.stream.resume()
		p.isTold("DISCONNECT 87 trust.toml", "programs")
		late.gets("CONNACK 88", "closed")
		conn.hears(k)

		p, conn = k.embed(id)
		p.gets("CONNACK 00")
		k.stream.freeze()
		p.publish("state/robot-0", "x", 0, 0)
		k.agree(withoutTopics)
		k.stream.resume()
		conn.hears(k, "88 0")
	})
}

func TestTrustRefusesEveryFormOfPublish(t *testing.T) {
	const atomic = `{"messages": [{"topic": "state/robot-0", "payload": "x"}, {"topic": "other", "payload": "x"}]}`
	config := broker.Config{EMQXTopics: true, Sparkplug: true, StallDispatchLocal: true}
	playWithTrust(t, config, func(k *kit) {
		k.agree(robotScope())
		watcher := k.join("robot-0/watcher", mqtt.V5, asRobot)
		watcher.subscribe("#")
		p := k.join("robot-0", mqtt.V5, asRobot)

		k.stream.stall()
		for name, missing := range map[string]string{
			"other":                          `"other" in publish`,
			"task/1":                         `"task/1" in publish`,
			"$to/robot-1":                    `"$to/robot-1" in publish`,
			"$foxmq/first/other":             `"other" in first`,
			"$foxmq/delay/1/other":           `"other" in publish`,
			"$delayed/1/other":               `"other" in publish`,
			"$foxmq/until/connection/task/1": `"task/1" in publish`,
			"$foxmq/atomic":                  `"other" in publish`,
		} {
			p.publish(name, atomic, 0, 0)
			p.publish(name, atomic, 1, 1)
			p.isTold("", "PUBACK #1 87 trust.toml", missing)
		}
		_, err := k.broker.PublishAs(k.t.Context(), "robot-0", command.Message{Topic: "other"})
		if err == nil || !strings.Contains(err.Error(), "trust.toml") {
			k.t.Errorf("PublishAs: %v", err)
		}
		k.stream.resume()
		watcher.gets()

		for _, name := range []string{"state/robot-0", "$foxmq/first/task/1", "spBv1.0/g/NBIRTH/n"} {
			p.publish(name, "x", 0, 0)
			watcher.isTold("PUBLISH " + strings.TrimPrefix(name, "$foxmq/first/"))
		}
		k.gateHasRefused(0)
	})
}

func TestTrustRemembersNoTopicBeyondItsRight(t *testing.T) {
	playWithTrust(t, broker.Config{}, func(k *kit) {
		k.agree(robotScope())
		p := k.join("robot-0", mqtt.V5, asRobot)
		p.publish("$foxmq/first/task/1", "x", 0, 0)
		p.take()
		p.publish("task/1", "x", 1, 1)
		p.isTold("PUBACK #1 87")

		p.publish("state/robot-0", "x", 1, 1)
		p.gets("PUBACK #1")
		k.agree(withoutTopics)
		p.publish("state/robot-0", "x", 1, 1)
		p.isTold("PUBACK #1 87")
	})
}

func TestTrustDeniesMQTT3LikeAPermission(t *testing.T) {
	playWithTrust(t, broker.Config{}, func(k *kit) {
		k.agree(robotScope())
		p := k.join("robot-0", mqtt.V311, asRobot)
		p.publish("other", "x", 1, 1)
		p.gets("closed")
	})
	playWithTrust(t, broker.Config{DropDenied: true}, func(k *kit) {
		k.agree(robotScope())
		p := k.join("robot-0", mqtt.V311, asRobot, withWill("other"))
		p.publish("state/robot-0", "x", 1, 1)
		p.publish("other", "x", 1, 2)
		p.gets("PUBACK #1", "PUBACK #2")
		k.hasDropped(loss.PublishDenied, 1)
		k.gateHasRefused(0)
	})
}

func TestTrustJudgesWhatTheHooksHaveMade(t *testing.T) {
	swap := strings.NewReplacer("state", "other", "other", "state").Replace
	hooks := broker.Hooks{
		Publish: func(_ context.Context, _ *broker.ClientInfo, m *command.Message) error {
			m.Topic = swap(m.Topic)
			return nil
		},
		Subscribe: func(_ context.Context, _ *broker.ClientInfo, s *mqtt.Subscription) error {
			s.Filter = swap(s.Filter)
			return nil
		},
	}
	playWithTrust(t, broker.Config{Hooks: hooks}, func(k *kit) {
		k.agree(robotScope())
		k.knock("robot-0", asRobot, withWill("state/robot-0")).isTold("CONNACK 87", "other/robot-0")
		p := k.join("robot-0", mqtt.V5, asRobot, withWill("other/robot-0"))

		p.publish("other/robot-0", "x", 1, 1)
		p.gets("PUBACK #1")
		p.publish("state/robot-0", "x", 1, 1)
		p.isTold("PUBACK #1 87", "other/robot-0")
		p.askFor("$queue/jobs/t", "$share/g/other/#", "$share/g/state/#")
		p.isTold("SUBACK #1 87 00 87", "$share/g/other/#")
	})
}

func (p *peer) askFor(filters ...string) {
	var all []mqtt.Subscription
	for _, filter := range filters {
		all = append(all, mqtt.Subscription{Filter: filter})
	}
	p.ask(1, all...)
}

func TestTrustRefusesEachFilterAlone(t *testing.T) {
	playWithTrust(t, broker.Config{IgnoreDenied: true}, func(k *kit) {
		k.agree(robotScope())
		p := k.begin("robot-0", mqtt.V5, asRobot)
		p.askFor("#", "$share/g/#", "$share/g/state/+", "$foxmq/claim/other", "$queue/other/t")
		p.isTold("SUBACK #1 00 87 00 87 87 trust.toml", `"$queue/other" in take`)

		p.askFor("$queue/jobs/t")
		p.isTold("SUBACK #1 87 trust.toml", mqtt.MissingQueue+"; take never creates")
		k.stream.elsewhere(k.stream.votes, &command.SetQueue{Name: "jobs", Filter: "t"})
		p.work("$queue/jobs/t")
		k.gateHasRefused(0)
	})
	playWithTrust(t, broker.Config{EMQXTopics: true}, func(k *kit) {
		k.agree(robotScope())
		p := k.join("robot-0", mqtt.V5, asRobot)
		p.askFor("$exclusive/a", "$queue/t")
		p.isTold("SUBACK #1 87 87 trust.toml")
		p.askFor("$exclusive/a")
		p.isTold("SUBACK #1 87 trust.toml", `"$exclusive/a" in take`)
	})
}

func TestTrustClosesAClientWhoseRequestAChangeOvertakes(t *testing.T) {
	for name, request := range map[string]func(*peer){
		"QoS 0":     func(p *peer) { p.publish("state/robot-0", "x", 0, 0) },
		"QoS 1":     func(p *peer) { p.publish("state/robot-0", "x", 1, 1) },
		"QoS 2":     func(p *peer) { p.publish("state/robot-0", "x", 2, 1) },
		"bid":       func(p *peer) { p.publish("$foxmq/first/task/1", "x", 1, 1) },
		"subscribe": func(p *peer) { p.askFor("a", "$share/g/state/#") },
		"claim":     func(p *peer) { p.askFor("$foxmq/claim/leader") },
	} {
		for version, want := range map[mqtt.Version]string{mqtt.V311: "closed", mqtt.V5: "DISCONNECT 87 trust.toml"} {
			t.Run(fmt.Sprint(name, "/", version), func(t *testing.T) {
				playWithTrust(t, broker.Config{}, func(k *kit) {
					k.agree(robotScope())
					p := k.join("robot-0", version, asRobot)

					k.stream.freeze()
					request(p)
					k.agree(withoutTopics)
					k.stream.resume()
					p.isTold(want, "closed")
					k.gateHasRefused(1)
					k.join("robot-0", version, asRobot)
				})
			})
		}
	}
}

func TestTrustRefusesAConnectThatAChangeOvertakes(t *testing.T) {
	for want, stop := range map[string]func(*fakeStream){
		"CONNACK 87 trust.toml":                (*fakeStream).freeze,
		"CONNACK 00; DISCONNECT 87 trust.toml": (*fakeStream).stall,
	} {
		playWithTrust(t, broker.Config{}, func(k *kit) {
			stop(k.stream)
			p := k.knock("robot-0", asRobot, withWill("other"))
			p.publish("state/robot-0", "x", 1, 1)
			k.agree(robotScope())
			k.stream.resume()

			p.isTold(want, "will", "closed")
			k.join("robot-0", mqtt.V5, asRobot)
		})
	}
}

func TestTrustEndsConnectionsAndClaims(t *testing.T) {
	playWithTrust(t, broker.Config{}, func(k *kit) {
		stranger := k.join("robot-2", mqtt.V5, as("robot-2", ""))
		bystander := k.join("robot-0", mqtt.V5, asRobot)
		holder := k.join("robot-0/holder", mqtt.V5, asRobot)
		holder.claim("other")
		holder.take()

		k.agree(robotScope())
		stranger.isTold("DISCONNECT 87 trust.toml", "in nodes", "closed")
		holder.isTold("DISCONNECT 87 trust.toml", "claim", "closed")
		bystander.gets()
	})
}

func TestTrustTellsAClientThatLosesAGroup(t *testing.T) {
	playWithTrust(t, broker.Config{}, func(k *kit) {
		member := func(id, filter string) *peer {
			p := k.join(id, mqtt.V5, asRobot)
			p.ask(1, mqtt.Subscription{Filter: filter, QoS: 1})
			p.gets("SUBACK #1 01")
			return p
		}
		keeps := member("robot-0/keeps", "$share/g/state/#")
		loses := member("robot-0/loses", "$share/other/t")

		k.agree(robotScope())
		loses.isTold("DISCONNECT 87 trust.toml", "group", "closed")
		keeps.gets()
	})
}

func keepsSession(c *mqtt.Connect) {
	c.CleanStart = false
	c.SessionExpiry = 600
}

func TestTrustTellsAReturningClientOnceWhatItHasLost(t *testing.T) {
	for _, filter := range []string{"$share/g/t", "$queue/jobs/t"} {
		playWithTrust(t, broker.Config{MaxSessionExpiry: time.Hour}, func(k *kit) {
			away := k.join("robot-0", mqtt.V5, asRobot, keepsSession).work(filter)
			away.send(&mqtt.Disconnect{})
			k.settle()
			k.agree(withoutTopics)

			for _, told := range []bool{true, false} {
				back := k.knock("robot-0", asRobot, keepsSession)
				got := strings.Join(back.take(), "; ")
				back.send(&mqtt.Disconnect{})
				k.settle()

				if !strings.HasPrefix(got, "CONNACK 00") || strings.Contains(got, "group or queue") != told {
					k.t.Errorf("%s: got %s; want it told: %v", filter, got, told)
				}
			}
		})
	}
}

func TestTrustLetsAWorkerRejoinWithItsRight(t *testing.T) {
	playWithTrust(t, broker.Config{MaxSessionExpiry: time.Hour}, func(k *kit) {
		k.operate(&command.SetQueue{Name: "jobs", Filter: "t"})
		worker := k.join("robot-0", mqtt.V5, asRobot, keepsSession).work("$queue/jobs")

		k.agree(withoutTopics, everywhere("ann"))
		worker.isTold("DISCONNECT 87 trust.toml", "queue", "closed")
		worker = k.knock("robot-0", asRobot, keepsSession)
		worker.isTold("CONNACK 00", "group or queue")
		worker.askFor("$queue/jobs")
		worker.isTold("SUBACK #1 87")

		k.broker.UsersChanged()
		k.join("ann", mqtt.V5, as("ann", "")).postJobs("job")
		worker.gets()
		if refusals := k.broker.TrustRefusals(); len(refusals) != 1 || refusals[0].Right != trust.KeyTake {
			t.Errorf("the operators see %+v", refusals)
		}

		k.agree(robotScope())
		worker.isTold("PUBLISH t", "job")
		k.gateHasRefused(0)
	})
}

func TestTrustKnowsAUserInEverySpelling(t *testing.T) {
	config := withUserInFile(t, "p")
	config.BindClientIDs = true
	resume := func(c *mqtt.Connect) { c.CleanStart = false }

	playWithTrust(t, config, func(k *kit) {
		login := as(decomposed, "p")
		p := k.begin("c", mqtt.V5, login)
		p.ask(1, mqtt.Subscription{Filter: "t", QoS: 1}, mqtt.Subscription{Filter: "$share/g/u", QoS: 1})
		p.take()
		p.hangUp()
		k.join("sender", mqtt.V5, login).publish("t", "backlog", 1, 1)

		k.agree(everywhere(composed))
		p = k.knock("c", login, for1h, resume)
		p.isTold("CONNACK 00 session present", "backlog")
		p.publish("u", "shared", 0, 0)
		p.isTold("PUBLISH u")
		p.hangUp()

		k.agree()
		k.knock("c", login, for1h, resume).isTold("CONNACK 00 session present")
	})

	// For a source of users, these are three users.
	playWithTrust(t, broker.Config{}, func(k *kit) {
		k.begin("c", mqtt.V5, as(decomposed, "")).hangUp()

		k.agree(everywhere(composed, "*"))
		k.knock("c", as(decomposed, ""), for1h, resume).isTold("CONNACK 87")
		k.knock("c", as("eve", ""), for1h, resume).isTold("CONNACK 85")
		p := k.knock("c", as(composed, ""), for1h, resume)
		p.gets("CONNACK 00")
		p.hangUp()
		k.knock("c", as(composed, ""), for1h, resume).gets("CONNACK 00 session present")
	})
}

func TestTrustKeepsAHookUsersSessionFromItsNamesakeInTheFile(t *testing.T) {
	config := withUserInFile(t, "p")
	config.Hooks.Authenticate = func(_ context.Context, a *broker.Attempt) (*broker.Grant, error) {
		if string(a.Password) != "hook" {
			return nil, broker.ErrPass
		}
		return &broker.Grant{}, nil
	}
	resume := func(c *mqtt.Connect) { c.CleanStart = false }

	playWithTrust(t, config, func(k *kit) {
		k.begin("foreign", mqtt.V5, as(decomposed, "hook")).hangUp()
		k.begin("own", mqtt.V5, as(decomposed, "p")).hangUp()

		k.agree(everywhere(composed))
		k.knock("foreign", as(composed, "p"), for1h, resume).gets("CONNACK 00")
		k.knock("own", as(decomposed, "p"), for1h, resume).gets("CONNACK 00 session present")
	})
}

func TestTrustConfirmsARepeatAtQoS2WithoutItsRight(t *testing.T) {
	playWithTrust(t, broker.Config{}, func(k *kit) {
		k.agree(robotScope())
		p := k.begin("robot-0", mqtt.V5, asRobot)
		p.publish("state/robot-0", "x", 2, 1)
		p.gets("PUBREC #1")
		p.hangUp()

		k.agree(withoutTopics)
		p = k.knock("robot-0", asRobot, for1h, func(c *mqtt.Connect) { c.CleanStart = false })
		p.publish("state/robot-0", "x", 2, 1)
		p.gets("CONNACK 00 session present", "PUBREC #1")
		p.publish("state/robot-0", "x", 2, 2)
		p.isTold("PUBREC #2 87")
		k.gateHasRefused(0)
	})
}

func TestTrustAnswersMQTT3InItsOwnCodes(t *testing.T) {
	playWithTrust(t, broker.Config{}, func(k *kit) {
		k.agree(robotScope())

		// The peer shows the return codes 5 and 2 as their MQTT 5 equivalents.
		for user, want := range map[string]string{"eve": "87", "robot-2": "87", "robot-0": "85"} {
			p := k.dial("robot-2", mqtt.V311)
			p.connect(as(user, ""))
			p.gets("CONNACK "+want, "closed")
		}

		p := k.join("robot-0", mqtt.V311, asRobot)
		p.askFor("a", "$share/g/#")
		p.gets("SUBACK #1 00 80")
	})
}

func TestTrustKeepsAHiddenNameHiddenAndInItsScope(t *testing.T) {
	const token = "robot-Zk3vQ9xW7pL2mN8rT5yB"
	playWithTrust(t, broker.Config{}, func(k *kit) {
		k.agree(robotScope(), everywhere("*"))
		k.knock("c", as(token, token)).isTold("CONNACK 87 trust.toml", logging.Alias(token))

		scope := everywhere(logging.Alias(token))
		scope.Topics = true
		k.agree(scope, robotScope())
		p := k.join("c", mqtt.V5, as(token, token))
		p.publish("state/"+token, "x", 1, 1)
		p.isTold("PUBACK #1 87")
		if got := k.broker.TrustRefusals(); len(got) != 1 || strings.Contains(fmt.Sprint(got), token) {
			k.t.Errorf("the refusals are %v", got)
		}
	})
}

func TestTrustRefusalsAreFewAndEndWithTheirRules(t *testing.T) {
	playWithTrust(t, mayOnlyRead, func(k *kit) {
		k.agree(robotScope())
		p := k.join("robot-0", mqtt.V5, asRobot)
		p.publish("other", "x", 1, 1)
		p.gets("PUBACK #1 87")
		if got := k.broker.TrustRefusals(); got != nil {
			k.t.Errorf("what the permissions deny is listed: %v", got)
		}

		for i := range 200 {
			k.knock("c", as(fmt.Sprint("u", i/2), "")).isTold("CONNACK 87")
		}
		got := k.broker.TrustRefusals()
		if len(got) != 64 || got[0].User != "u99" || got[0].Right != "users" || got[0].Count != 2 {
			k.t.Errorf("the refusals are %v", got)
		}

		k.agree(withoutTopics)
		if got := k.broker.TrustRefusals(); got != nil {
			k.t.Errorf("new rules have refused %v", got)
		}
	})
}

func TestTrustSparesAClientThatNoEmptierNodeMayServe(t *testing.T) {
	playWithTrust(t, broker.Config{}, func(k *kit) {
		k.agree(robotScope(), everywhere("ann"))
		robot := k.join("robot-0", mqtt.V5, asRobot)
		ann := k.join("ann", mqtt.V5, as("ann", ""))

		pass := k.newPass(true)
		pass.LimitTo(func(c broker.Candidate) bool { return c.Serves(2) || c.Serves(3) })
		if movable, spared := pass.Count(); movable != 1 || spared != 1 {
			k.t.Errorf("%d clients can move, and %d are spared", movable, spared)
		}

		_, _ = k.newPass(true).Shed(2, func(c broker.Candidate) (string, bool) { return "", c.Serves(2) })
		ann.gets("DISCONNECT 9c", "closed")
		robot.gets()
	})
}

func TestTrustShowsNoSenderThatAnotherNodeHasForged(t *testing.T) {
	playWithTrust(t, broker.Config{}, func(k *kit) {
		k.agree(robotScope())
		filter := mqtt.Subscription{Filter: "state/#", QoS: 1}
		local := k.join("robot-0/local", mqtt.V5, asRobot)
		persistent := k.begin("robot-0/persistent", mqtt.V5, asRobot)
		local.withSenders(filter)
		persistent.withSenders(filter)
		k.settle()

		forged := command.Message{Topic: "state/robot-2", Payload: []byte("x"), QoS: 1, Retain: true}
		forged.Properties = saying("sender-user=boss", "sender-client=boss")
		k.stream.from(2, k.stream.votes, &command.Connect{Connection: 1, ClientID: "robot-2", User: "robot-2"})
		k.stream.from(2, k.stream.votes+1, &command.Publish{Connection: 1, Message: forged})

		late := k.join("robot-0/late", mqtt.V5, asRobot)
		late.withSenders(filter)
		for _, p := range []*peer{local, persistent, late} {
			if got := fmt.Sprint(p.take()); strings.Contains(got, "boss") || !strings.Contains(got, "user=robot-2") {
				k.t.Errorf("%s got %s", p.name, got)
			}
		}
	})
}

func TestTrustDropsNoWillOfAUserWhomTheNodeMayNotServe(t *testing.T) {
	playWills(t, func(k *kit, _ *peer) {
		k.agree(robotScope(), everywhere("*"))
		k.stream.elsewhere(k.stream.votes, changeOfUser("robot-2"))
		k.stream.from(2, k.stream.votes, &command.Connect{
			Connection: 1, ClientID: "robot-2", User: "robot-2",
			Will: &command.Message{Topic: "state/robot-2"}, WillCheck: &command.WillCheck{Topic: "denied"},
		})

		thief := k.knock("robot-2", as("ann", ""))
		time.Sleep(time.Second)
		thief.isTold("CONNACK 85")
		k.gateHasRefused(0)
	})
}
