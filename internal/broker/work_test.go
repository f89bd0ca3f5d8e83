package broker_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// operate applies an operator's command.
func (k *kit) operate(cmd command.Command) {
	k.settle()
	_ = k.stream.TrySubmit(fair.Key{}, cmd, effect.Token{})
	k.settle()
}

// askForJobs subscribes at QoS 1, with user properties that are given as name=value.
func (p *peer) askForJobs(filter string, properties ...string) {
	s := &mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: filter, QoS: 1}}}
	for _, property := range properties {
		name, value, _ := strings.Cut(property, "=")
		s.UserProperties = s.UserProperties.Add(name, value)
	}
	p.send(s)
}

func (p *peer) work(filter string, properties ...string) *peer {
	p.askForJobs(filter, properties...)
	p.gets("SUBACK #1 01")
	return p
}

func (p *peer) postJobs(payloads ...string) {
	for _, payload := range payloads {
		p.publish("t", payload, 1, 1)
		p.gets("PUBACK #1")
	}
}

// playQueue runs a script with the queue q, whose jobs get one attempt, a publisher, and a reader
// of the dead letters.
func playQueue(t *testing.T, script func(k *kit, pub, dead *peer)) {
	playAgreement(t, broker.Config{}, func(k *kit) {
		k.operate(&command.SetQueue{Name: "q", Filter: "t", Settings: command.QueueSettings{Attempts: 1}})
		script(k, k.join("pub", mqtt.V5), k.join("dead", mqtt.V5).work("$queue/q.dead", "foxmq-job=1"))
	})
}

func TestOnlyWorkersThatAskGetTheDetailsOfJobs(t *testing.T) {
	playQueue(t, func(k *kit, pub, dead *peer) {
		k.operate(&command.SetQueue{Name: "q", Settings: command.QueueSettings{Attempts: 2}})
		plain := k.join("plain", mqtt.V5).work("$queue/q")
		curious := k.join("curious", mqtt.V5).work("$queue/q", "foxmq-job=1")

		forged := mqtt.UserProperties{}.Add("foxmq-attempt", "9").Add("foxmq-dead-reason", "x")
		pub.send(&mqtt.Publish{Topic: "t", QoS: 1, PacketID: 1, Forward: forged})
		plain.gets(`PUBLISH t "" q1 #1 attempt=9 dead-reason=x`)
		plain.send(&mqtt.Puback{PacketID: 1, Code: mqtt.UnspecifiedError})
		curious.gets(`PUBLISH t "" q1 #1 attempt=2`)
		curious.send(&mqtt.Puback{PacketID: 1, Code: mqtt.UnspecifiedError})
		dead.gets(`PUBLISH t "" q1 #1 attempt=1 dead-reason=rejected`)
	})
}

func TestAJobThatIsTooLargeIsUndeliverable(t *testing.T) {
	playQueue(t, func(k *kit, pub, dead *peer) {
		small := k.begin("small", mqtt.V5, func(c *mqtt.Connect) { c.MaximumPacketSize = 100 }).work("$queue/q")
		large := strings.Repeat("x", 100)
		pub.postJobs(large, "next")
		dead.gets(`PUBLISH t "` + large + `" q1 #1 attempt=1 dead-reason=undeliverable`)
		small.gets(`PUBLISH t "next" q1 #2`)
	})
}

func TestADisconnectCountsUnlessNoJobWasStarted(t *testing.T) {
	playQueue(t, func(k *kit, pub, dead *peer) {
		first := k.join("first", mqtt.V5).work("$queue/q")
		next := k.join("next", mqtt.V5).work("$queue/q")
		pub.postJobs("a")

		first.send(&mqtt.Disconnect{UserProperties: mqtt.UserProperties{}.Add("foxmq-unstarted", "1")})
		next.gets(`PUBLISH t "a" q1 #1`)
		next.send(&mqtt.Disconnect{})
		dead.gets(`PUBLISH t "a" q1 #1 attempt=1 dead-reason=disconnected`)
	})
}

func TestAJobIsKeptOnlyIfTheNodeIsAtFault(t *testing.T) {
	disconnect := func(p *peer) { p.send(&mqtt.Disconnect{}) }
	for name, c := range map[string]struct {
		end           func(*peer)
		stalled, kept bool
	}{
		"crash":                 {end: (*peer).hangUp},
		"DISCONNECT":            {end: disconnect},
		"DISCONNECT in a stall": {end: disconnect, stalled: true},
		"hang-up in a stall":    {end: (*peer).hangUp, stalled: true, kept: true},
	} {
		t.Run(name, func(t *testing.T) {
			playQueue(t, func(k *kit, pub, _ *peer) {
				k.operate(&command.SetQueue{Name: "q", Settings: command.QueueSettings{Attempts: 2}})
				first := k.join("first", mqtt.V5).work("$queue/q", "foxmq-keep-jobs=1")
				idle := k.join("idle", mqtt.V5).work("$queue/q")
				pub.postJobs("a")

				if c.stalled {
					k.stream.stall()
				}
				c.end(first)
				k.settle()
				k.stream.resume()

				if !c.kept {
					idle.gets(`PUBLISH t "a" q1 #1`)
					return
				}
				idle.gets()
				back := k.join("first", mqtt.V5)
				back.askForJobs("$queue/q")
				back.gets("SUBACK #1 01", `PUBLISH t "a" q1 #1`)
			})
		})
	}
}

var tenSecondsForAJob = &command.SetQueue{
	Name:     "q",
	Settings: command.QueueSettings{JobTimes: command.JobTimes{AckDeadline: 10}},
}

func TestADeadlineRunsForTheOldestJobWithoutStalls(t *testing.T) {
	playQueue(t, func(k *kit, pub, dead *peer) {
		k.operate(tenSecondsForAJob)
		worker := k.join("worker", mqtt.V5).work("$queue/q")
		pub.postJobs("a", "b", "c")
		worker.take()

		time.Sleep(9 * time.Second)
		worker.puback(1)
		time.Sleep(5 * time.Second)
		k.stream.stall()
		time.Sleep(20 * time.Second)
		k.stream.resume()
		time.Sleep(4 * time.Second)
		worker.gets()

		time.Sleep(3 * time.Second)
		got := strings.Join(worker.take(), ", ")
		if !strings.HasPrefix(got, "DISCONNECT 83") || !strings.Contains(got, "ack-deadline") {
			t.Errorf("the worker gets %s", got)
		}
		dead.gets(`PUBLISH t "b" q1 #1 attempt=1 dead-reason=deadline`)

		time.Sleep(20 * time.Second)
		dead.gets() // dead letters have no deadline
	})
}

func TestANewDeadlineAppliesToJobsInFlight(t *testing.T) {
	playQueue(t, func(k *kit, pub, dead *peer) {
		k.begin("worker", mqtt.V311).work("$queue/q")
		pub.postJobs("a")
		k.operate(tenSecondsForAJob)
		time.Sleep(12 * time.Second)
		dead.gets(`PUBLISH t "a" q1 #1 attempt=1 dead-reason=deadline`)
	})
}

func TestAJobThatIsNotSentHasNoDeadline(t *testing.T) {
	playQueue(t, func(k *kit, pub, dead *peer) {
		k.operate(tenSecondsForAJob)
		worker := k.join("worker", mqtt.V5, func(c *mqtt.Connect) { c.ReceiveMaximum = 1 })
		worker.work("$queue/first/t").work("$queue/q")
		pub.postJobs("a")

		time.Sleep(20 * time.Second)
		worker.gets(`PUBLISH t "a" q1 #1`)
		dead.gets()
	})
}

func TestPropertiesOfQueuesAreChecked(t *testing.T) {
	refuses := func(k *kit, why string, properties ...string) {
		p := k.join("p", mqtt.V5)
		for _, property := range properties {
			p.askForJobs("$queue/new/t", property)
			got := strings.Join(p.take(), ", ")
			if !strings.HasPrefix(got, "SUBACK #1 83") || !strings.Contains(got, why) {
				t.Errorf("%s: got %s, want a refusal with %q", property, got, why)
			}
		}
	}

	play(t, withQueues(broker.Config{}), func(k *kit) {
		refuses(k, "machine level 8", "foxmq-job=1", "foxmq-queue-backoff=1", "foxmq-queue-ack-deadline=1")
	})
	playQueue(t, func(k *kit, pub, _ *peer) {
		refuses(k, "foxmq-", "foxmq-job=yes", "foxmq-queue-backoff=0", "foxmq-queue-max-backoff=off")

		pub.work("$queue/new/t", "foxmq-queue-backoff=2", "foxmq-queue-max-backoff=9", "foxmq-queue-ack-deadline=off")
		_ = k.stream.Do(func(m *replica.Machine) {
			q, _ := m.ViewWorkQueue("new")
			if q.JobTimes != (command.JobTimes{Backoff: 2, MaxBackoff: 9, AckDeadline: command.Off}) {
				t.Errorf("the queue has %+v", q.JobTimes)
			}
		})
	})
}

func TestWorkersRejoinAQueueThatFits(t *testing.T) {
	playQueue(t, func(k *kit, pub, dead *peer) {
		byName := k.join("by name", mqtt.V5).work("$queue/q", "foxmq-job=1")
		byFilter := k.join("by filter", mqtt.V311).work("$queue/q/t")
		gone := k.join("gone", mqtt.V5).work("$queue/q")
		k.operate(&command.RemoveQueue{Name: "q"})
		gone.send(&mqtt.Unsubscribe{PacketID: 2, Filters: []string{"$queue/q"}})
		gone.gets("UNSUBACK #2 00")
		pub.postJobs("no queue")

		k.operate(&command.SetQueue{Name: "q", Filter: "#", Settings: command.QueueSettings{Attempts: 1}})
		pub.postJobs("a", "b")
		byName.gets(`PUBLISH t "a" q1 #1 attempt=1`, `PUBLISH t "b" q1 #2 attempt=1`)
		byName.hangUp()
		dead.gets(`PUBLISH t "a" q1 #1 attempt=1 dead-reason=disconnected`)

		// A client may create the queue too.
		k.operate(&command.RemoveQueue{Name: "q"})
		k.join("creator", mqtt.V5).work("$queue/q/t")
		pub.postJobs("c", "d")
		byFilter.gets(`PUBLISH t "d" q1 #1`)
		gone.gets()
	})
}

func TestAResumedSessionRejoinsItsQueue(t *testing.T) {
	playQueue(t, func(k *kit, pub, _ *peer) {
		k.begin("worker", mqtt.V5).work("$queue/q/t").hangUp()
		k.operate(&command.RemoveQueue{Name: "q"})
		k.operate(&command.SetQueue{Name: "q", Filter: "t"})
		pub.postJobs("a")
		k.come("worker", mqtt.V5).gets(present, `PUBLISH t "a" q1 #1`)
	})
}

func TestAWorkerRejoinsOnlyWithPermission(t *testing.T) {
	allowed := only(reads("t"))
	denied := only(reads("t"), users.Rule{Subscribe: true, Filter: "$queue/q"})
	account := &changing{Authorizer: allowed}
	account.now.Store(allowed)

	accounts := func(_ context.Context, a *broker.Attempt) (*broker.Grant, error) {
		if a.ID != "worker" {
			return nil, broker.ErrPass
		}
		return &broker.Grant{Account: account}, nil
	}
	config := broker.Config{Logins: &fakeLogins{accounts: accounts}}
	playAgreement(t, config, func(k *kit) {
		permit := func(rules *users.Rules) {
			account.now.Store(rules)
			k.broker.UsersChanged()
			k.settle()
		}
		k.operate(&command.SetQueue{Name: "q", Filter: "t", Settings: command.QueueSettings{Attempts: 1}})
		pub, worker := k.join("pub", mqtt.V5), k.begin("worker", mqtt.V5).work("$queue/q")

		permit(denied)
		pub.postJobs("a")
		worker.gets()
		permit(allowed)
		worker.gets(`PUBLISH t "a" q1 #1`)

		// The permission returns before its loss is ordered.
		k.stream.stall()
		permit(denied)
		permit(allowed)
		k.stream.resume()
		pub.postJobs("b")
		worker.gets(`PUBLISH t "b" q1 #2`)

		// A worker that returns without its permission uses up no attempt.
		worker.puback(1)
		worker.puback(2)
		k.settle()
		worker.hangUp()
		k.settle()
		permit(denied)
		pub.postJobs("kept")
		worker = k.come("worker", mqtt.V5)
		worker.gets(present)
		permit(allowed)
		worker.gets(`PUBLISH t "kept" q1 #4`)

		// The new queue collects more than the worker may read.
		k.operate(&command.RemoveQueue{Name: "q"})
		k.operate(&command.SetQueue{Name: "q", Filter: "#"})
		pub.postJobs("c")
		worker.gets()
	})
}
