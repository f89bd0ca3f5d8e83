package replica_test

import (
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// eachRobot runs a test on a member, a follower and an administrator. Connection 1 is the robot's.
func eachRobot(t *testing.T, test func(s testbed, node int, user string)) {
	for node, user := range map[int]string{onRobot1: "robot-1", onRobot2: "robot-2", onSpare: "robot-3"} {
		t.Run(user, func(t *testing.T) {
			s := newTestbed(t)
			s.enact()
			s.allow(node, connectAs(1, user, user))
			test(s, node, user)
		})
	}
}

func TestGateChecksNodeIDAndWill(t *testing.T) {
	eachRobot(t, func(s testbed, node int, user string) {
		bidding := connectAs(2, user, user)
		bidding.Will = &publishOf("winner", true, nil).Message
		bidding.WillInstructions = &command.Instructions{If: []command.Condition{{}}}

		s.forbid(node, bidding,
			connectAs(2, "stranger", "stranger"),
			connectAs(2, user, "dispatcher"),
			connectAs(2, user, bridges.Client("b")),
			leaving("state/robot-9", connectAs(2, user, user)))
		s.forbid(onUnnamed, connectAs(2, user, user))
		if node != onSpare {
			s.forbid(node, connectAs(2, "dispatcher", "dispatcher"), connectAs(2, "robot-9", "robot-9"),
				connectAs(2, "", "open"), connectAs(2, "", "$foxmq/durable/"+user))
		}
		s.allow(node, leaving("state/"+user, connectAs(2, user, user+"/arm")))
	})
}

func TestGateKeepsOtherUsersSessions(t *testing.T) {
	for _, owner := range []string{"dispatcher", ""} {
		s := newTestbed(t)
		s.enact()
		s.allow(onBase, leaving("w", connectAs(1, owner, "open")))

		clean, visiting := connectAs(1, "robot-1", "open"), connectAs(1, "robot-1", "open")
		clean.Clean = true
		visiting.Mark = &command.Mark{Gone: true}
		s.refuse(effect.Refused, onRobot1, connectAs(1, "robot-1", "open"), clean, visiting)
		s.forbid(onRobot1, &command.DropWill{ClientID: "open", Index: math.MaxInt64})
		if !s.Bars(clean) {
			t.Error("Bars differs from the gate")
		}

		// Not even the session's overdue will is published sooner.
		s.Overload(onBase)
		s.reload()
		s.refuse(effect.Refused, onRobot1, clean)
		s.forbid(onRobot1, connectAs(1, owner, "open"))

		s.enact(func(spec *trust.Spec) { spec.Scopes[1].Clients = nil })
		if !s.Stored("open") || s.resumes(onRobot1, connectAs(1, "robot-1", "open")) {
			t.Error("a forbidden session must stay until another user ends it")
		}
	}
}

func TestGateChecksEveryMessage(t *testing.T) {
	eachRobot(t, func(s testbed, node int, user string) {
		forms := func(name string) []command.Command {
			own := "state/" + user + "/other"
			with := func(name string) *command.Instructions {
				return &command.Instructions{More: []command.Message{{Topic: own, QoS: 1}, {Topic: name, QoS: 1}}}
			}
			return []command.Command{
				publishOn(1, name),
				publishOf(name, false, inAnHour),
				publishOf(name, false, with(own)),
				publishOf(own, false, with(name)),
				ownedValue(1, name, untilSession),
				&command.Publish{Connection: 1, Message: command.Message{Topic: name, Retain: true}, Arrived: 1},
			}
		}
		s.forbid(node, forms("state/robot-9")...)
		s.forbid(node, forms("winner")...)
		s.allow(node, forms("state/"+user)...)

		direct := publishOn(1, "$to/dispatcher")
		s.forbid(node, direct)
		direct.Message.Direct = true
		s.allow(node, direct)
		direct.Message.Topic = "$to/robot-9"
		s.forbid(node, direct)

		birth := publishOf("spBv1.0/g/NBIRTH/"+user, false, &command.Instructions{Certify: true})
		birth.Message.Sender = &command.Sender{User: "dispatcher", ClientID: "dispatcher"}
		effects := s.allow(node, birth).Effects
		if len(effects) != 2 || effects[0].Message.Sender.User != user || effects[1].Message.Sender.User != user {
			s.t.Errorf("want a birth and a certificate of %s, got %+v", user, effects)
		}
	})
}

func TestGateAllowsOnlyLastingBidsByFirst(t *testing.T) {
	bid := func() *command.Publish {
		return publishOf("winner", true, &command.Instructions{If: []command.Condition{{Kind: command.IfAbsent}}})
	}
	eachRobot(t, func(s testbed, node int, user string) {
		for _, change := range []func(*command.Publish){
			func(p *command.Publish) { p.Message.Topic = "other" },
			func(p *command.Publish) { p.Message.Retain = false },
			func(p *command.Publish) { p.Message.Payload = nil },
			func(p *command.Publish) { p.Message.HasExpiry = true },
			func(p *command.Publish) { p.Instructions.If = nil },
			func(p *command.Publish) { p.Instructions.If[0].Topic = "other" },
			func(p *command.Publish) { p.Instructions.If[0].Kind = command.IfVersion },
			func(p *command.Publish) { p.Instructions.Timer = inAnHour.Timer },
			func(p *command.Publish) { p.Instructions.Until = untilSession },
			func(p *command.Publish) { p.Instructions.More = []command.Message{{Topic: "state/" + user, QoS: 1}} },
		} {
			p := bid()
			change(p)
			s.forbid(node, p)
		}

		s.allow(node, bid())
		s.refuse(effect.Unmet, node, bid())
	})
}

func TestGateReservesTheClustersTopics(t *testing.T) {
	s := newTestbed(t)
	s.enact(withoutTopics)
	s.allow(onRobot1, connectAs(1, "robot-1", "robot-1"), connectAs(2, "robot-1", "$foxmq/durable/robot-1"))

	for _, name := range []string{
		"$SYS/broker/version", topic.BridgeState("other"), topic.Result, topic.Snapshot, topic.Atomic,
		"$foxmq/claim/leader", "$foxmq/holder/leader", "$foxmq/presence/c", "$foxmq/first/t", "$queue/jobs",
		"$foxmq/resend/b", "$foxmq/refused/b/1", "$foxmq/durable/other", topic.CertificatePrefix + "x", "$to/c",
	} {
		s.forbid(onRobot1, publishOn(1, name), publishOn(2, name), leaving(name, connectAs(3, "robot-1", "open")),
			publishOf(name, true, &command.Instructions{If: []command.Condition{{}}}))
	}
	s.forbid(onRobot1, publishOn(1, "$foxmq/x"), publishOf("$foxmq/client/c", true, nil))

	s.allow(onRobot1, publishOn(1, "any"), publishOn(1, "$any"), publishOn(1, topic.BridgeState("robot-1")),
		publishOn(1, "$foxmq/client/c"), publishOn(2, "$foxmq/x"), publishOn(2, "$foxmq/durable/robot-1"),
		subscription(1, "$queue/new/t"))
}

func TestGateChecksLateAndAssembledCommands(t *testing.T) {
	eachRobot(t, func(s testbed, node int, user string) {
		visitor := connectAs(2, user, user)
		visitor.Mark = &command.Mark{Gone: true}
		s.allow(onBase, connectAs(1, user, user))
		s.allow(node, visitor)
		s.forbid(node, publishOn(1, "other"), publishOn(2, "other"))
		s.allow(node, publishOn(1, "state/"+user), publishOn(2, "state/"+user))

		long := publishOn(1, "other")
		long.Message.Payload = make([]byte, command.PieceSize)
		encoded := long.Append(nil)
		whole := command.Span{Total: len(encoded), Data: encoded}
		s.forbid(node, &command.Fragment{Span: whole}, &command.Part{Span: whole})
		s.allow(node, new(command.PieceOf(encoded, 0)))
		if got := s.apply(node, new(command.PieceOf(encoded, 1))).Outcome; got != effect.Forbidden {
			s.t.Errorf("the last piece is %s", outcomes[got])
		}
	})
}

// The twin has no cache, and must count the same work.
func TestGateRemembersNoOutdatedAnswer(t *testing.T) {
	s := newTestbed(t)
	s.enact(withoutTopics)
	own := publishOn(1, "state/robot-1")
	s.allow(onRobot1, connectAs(1, "robot-1", "robot-1"), publishOn(1, "t"), publishOn(1, "t"))

	s.enact()
	s.forbid(onRobot1, publishOn(1, "t"), publishOn(1, "t"))
	s.allow(onRobot1, own, own)

	s.allow(onBase, connectAs(1, "robot-1", "robot-1"))
	s.enact(unnameRobot1)
	s.forbid(onRobot1, own)
	s.allow(onBase, own, &command.End{Connection: 1}, connectAs(1, "robot-3", "robot-3"))
	s.forbid(onBase, own)
}

func TestGateChecksWhatSubscriptionsTake(t *testing.T) {
	eachRobot(t, func(s testbed, node int, _ string) {
		s.allow(onBase, &command.SetQueue{Name: "other", Filter: "job"})
		for _, filter := range []string{
			"$queue/other/job", "$queue/jobs.dead/job", "$queue/missing/#", "$share/g/work/#", "$share/h/work/1",
			topic.ExclusivePrefix + "work/1", "$foxmq/claim/other",
		} {
			s.forbid(node, subscription(1, filter), subscription(1, "$queue/jobs/job", filter))
		}
		s.forbid(node, &command.SteerWorker{Connection: 1, Filter: "$queue/other/job", Rejoin: true},
			&command.SteerWorker{Connection: 1, Filter: "$share/h/work/1", Rejoin: true},
			&command.TakeBacklog{Connection: 1, Filter: "$share/h/work/1", Deliveries: make([]command.HeldDelivery, 1)})

		s.allow(node, subscription(1, "#", "$share/g/work/1"), subscription(1, "$foxmq/claim/leader"),
			subscription(1, "$queue/jobs/job"),
			&command.SteerWorker{Connection: 1, Filter: "$share/g/work/1"},
			&command.SteerWorker{Connection: 1, Filter: "$share/g/work/1", Rejoin: true},
			&command.SteerWorker{Connection: 1, Filter: "$queue/jobs/job"},
			&command.SteerWorker{Connection: 1, Filter: "$queue/jobs/job", Rejoin: true})
		if q, _ := s.ViewWorkQueue("jobs"); q.QueueSettings != command.DefaultQueueSettings {
			s.t.Errorf("a worker has changed the queue to %+v", q.QueueSettings)
		}
	})
}

func TestAnOperatorRegainsAQueueThatAScopeWithoutTopicsHasCreated(t *testing.T) {
	s := newTestbed(t)
	s.enact(withoutTopics)
	create := subscription(1, "$queue/missing/wrong")
	wanted := &command.SetQueue{Name: "missing", Filter: "right"}
	s.allow(onRobot1, connectAs(1, "robot-1", "robot-1"), create)
	s.refuse(effect.Stale, onBase, wanted)

	s.enact()
	s.allow(onBase, &command.RemoveQueue{Name: "missing"})
	s.forbid(onRobot1, create)
	s.allow(onBase, wanted)
}

func TestGateReservesOperatorsCommands(t *testing.T) {
	s := newTestbed(t)
	s.enact(func(spec *trust.Spec) { spec.Nodes[3].Administrator = true }) // in vain, for a follower
	s.forbid(onRobot2, connectAs(1, "dispatcher", "dispatcher"))

	erasure := &command.Put{Key: "erased/1.0", Value: []byte{1}, If: command.Always}
	commands := []command.Command{
		&command.Put{Key: command.UnorderedKey, Value: []byte("#")},
		erasure, &command.Put{Key: "user/u", Value: []byte("{}")}, banOf(1), &command.Unban{Target: banOf(1).Target},
		&command.Disconnect{ClientID: "c"}, &command.RemoveSession{ClientID: "c"}, &command.CancelTimer{},
		&command.SetQuota{}, &command.SetQueue{Name: "q"}, &command.RepairQueue{Name: "jobs"},
		&command.RemoveQueue{Name: "jobs"}, invitationOf(1, 0), &command.Revoke{}, &command.RemoveFollower{},
		&command.SetBridges{}, &command.SteerBridge{Name: "b"}, &command.Import{Name: "b", Message: news().Message},
		&command.Resend{Name: "b", Message: news().Message},
	}
	for _, cmd := range commands {
		timely := &command.Before{Deadline: math.MaxInt64, Command: cmd}
		s.forbid(onRobot1, cmd, timely)
		s.refuse(effect.Invalid, onRobot2, cmd, timely)
		if s.apply(onSpare, timely).Outcome == effect.Forbidden {
			t.Errorf("an administrator may not submit %T", cmd)
		}
	}

	s.allow(onRobot2, erasure, &command.NameFollower{Host: "h"})
	s.allow(onUnnamed, erasure, &command.OfferMemory{}, &command.AskLimits{}, admissionOf(1, madeUpKey(2)))
	s.forbid(onUnnamed, &command.Put{Key: erasure.Key, If: command.Always})

	want := map[int]uint64{onRobot1: uint64(2 * len(commands)), onUnnamed: 1, onRobot2: 1}
	if got := s.TrustRefusals(); !maps.Equal(got, want) {
		t.Errorf("the refusals are %v, want %v", got, want)
	}
}

func TestAFollowerChangesOnlyItsOwnInvitation(t *testing.T) {
	s := newTestbed(t)
	key := madeUpKey(1)
	own := admissionOf(1, key)
	s.allow(onBase, invitationOf(1, 0), invitationOf(2, 0), &command.Revoke{Invitation: testToken(2).Invitation()})
	s.refuse(effect.Invalid, onRobot2, own)

	s.enact()
	s.allow(onRobot2, connectAs(1, "robot-2", "robot-2"))
	borrowed := admissionOf(1, madeUpKey(2))
	borrowed.Proof.Joiner = key
	s.refuse(effect.Invalid, onRobot2,
		borrowed, admissionOf(1, madeUpKey(2)), admissionOf(0, key), admissionOf(2, key))
	s.refuse(effect.Repeated, onRobot1, own)

	s.allow(onRobot2, own)
	if s.Connected("robot-2") || s.Trust().Node(onRobot2).Name != "" {
		t.Error("the follower has kept a connection or its name")
	}
	if all := s.Followers().Invitations; all[0].Followers != 0 || all[1].Followers != 1 {
		t.Errorf("the invitations are %+v", all)
	}
	s.allow(onRobot2, &command.StartFollower{})
	s.forbid(onRobot2, connectAs(1, "robot-2", "robot-2"))
}

// BenchmarkGate measures a publish without rules, and with ten scopes of which the last one matches.
func BenchmarkGate(b *testing.B) {
	tenScopes := func(s *trust.Spec) {
		s.Scopes = s.Scopes[:1]
		for _, users := range series(9, "team-%d-*") {
			s.Scopes = slices.Insert(s.Scopes, 0, trust.Scope{Users: []string{users}})
		}
	}

	for name, change := range map[string]func(*trust.Spec){"off": switchOff, "on": tenScopes} {
		b.Run(name, func(b *testing.B) {
			p := newPriced(b)
			p.must(0, p.lastVote(change))
			p.must(onRobot1, connectAs(1, "robot-1", "robot-1"))

			cmd := publishOn(1, "state/robot-1/arm")
			b.ReportAllocs()
			for b.Loop() {
				p.try(onRobot1, cmd)
			}
		})
	}
}

// Every node can read the key for resuming a claim, and the numbers of all connections.
func TestAStolenKeyResumesNoClaim(t *testing.T) {
	s := newTestbed(t)
	s.enact()
	claim := subscription(1, "$foxmq/claim/leader")
	claim.Lease = &command.Lease{Key: command.HashKey("key"), Length: time.Minute}
	s.allow(onBase, connectAs(1, "dispatcher", "open"), claim, &command.End{Connection: 1, HasExpiry: true})

	s.refuse(effect.Stale, onRobot1, &command.End{Connection: 1, Closure: &command.Closure{ByClient: true}})
	s.allow(onRobot1, connectAs(1, "robot-1", "open"), claim)
	if v, _ := s.ClaimFrom("", ""); v.User != "dispatcher" || v.Waiting != 1 {
		t.Errorf("the claim is %+v", v)
	}
}

func TestAProgramActsAsItsNodesUser(t *testing.T) {
	const id = "$foxmq/durable/robot-1"
	s := newTestbed(t)
	named := func(cancel bool) *command.Instructions {
		return &command.Instructions{Once: "1", Timer: &command.Timer{Name: "n", Delay: time.Hour, Cancel: cancel}}
	}
	s.allow(onRobot1, connectAs(9, "", id), subscription(9, "$share/g/work/1"))
	s.enact()
	s.allow(onBase, connectAs(1, "", "$foxmq/any"), publishOf("t", false, named(false)))

	if s.Connected(id) || !s.resumes(onRobot1, connectAs(1, s.Trust().ProgramUser(onRobot1), id)) {
		t.Fatal("the program must lose its connection, and keep its session")
	}
	res := s.allow(onRobot1, subscription(1, "$foxmq/claim/leader"), publishOf("state/robot-1", false, named(true)))
	held := s.ViewAccount(account.UserNamed("robot-1")).Held
	if res.Timer != effect.TimerAbsent || held[limit.PoolSessions] != 1 || held[limit.PoolClaims] != 1 {
		t.Errorf("the timer's change is %d, and the user holds %v", res.Timer, held)
	}
	s.forbid(onRobot1, publishOn(1, "t"))
	s.refuse(effect.Refused, onBase, connectAs(2, "", id))

	for i, change := range []func(*trust.Spec){promoteRobot1, withoutTopics, switchOff} {
		s.enact(change)
		c := connectAs(uint64(2+i), s.Trust().ProgramUser(onRobot1), id)
		c.Bound = true
		if !s.resumes(onRobot1, c) || !slices.Equal(s.Shares(id), []string{"$share/g/work/1"}) {
			t.Errorf("change %d costs the program its session or its group", i)
		}
	}
}
