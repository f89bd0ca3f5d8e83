package broker_test

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/users"
)

func (t *town) MayJoin(_, _, _, filter string, _ byte) (join, create bool) {
	return t.MayRead("", "", filter, 0)
}

func (t *town) MayTake(_, _, _, topic string) bool { return t.MayReceive("", "", topic) }

func (*town) MayAskReceipt(_, _, _ string, _ byte) bool { return true }

func (*town) PerClient(string) []string { return nil }

func only(rules ...users.Rule) *users.Rules {
	r, err := users.NewRules(rules, false)
	if err != nil {
		panic(err)
	}
	return r
}

func reads(filter string) users.Rule { return users.Rule{Allow: true, Subscribe: true, Filter: filter} }

// enlist joins a queue at QoS 0.
func (p *peer) enlist(filter string) {
	p.ask(1, mqtt.Subscription{Filter: filter})
	p.gets("SUBACK #1 00")
}

// changing is an account whose rules about queues a test replaces.
type changing struct {
	broker.Authorizer
	now atomic.Pointer[users.Rules]
}

func (*changing) Stands() bool { return true }
func (*changing) Leave()       {}

func (c *changing) MayJoin(user, client, queue, filter string, qos byte) (join, create bool) {
	return c.now.Load().MayJoin(user, client, queue, filter, qos)
}

func (c *changing) MayTake(user, client, queue, topic string) bool {
	return c.now.Load().MayTake(user, client, queue, topic)
}

// playWithWorker gives the client "worker" these rules. All others may do everything, and pub has
// created the queue jobs.
func playWithWorker(t *testing.T, rules *users.Rules, script func(k *kit, pub *peer, account *changing)) {
	t.Helper()
	account := &changing{Authorizer: rules}
	account.now.Store(rules)
	config := withQueues(broker.Config{MaxSessionExpiry: time.Hour})
	loginsOf(&config).accounts = func(_ context.Context, a *broker.Attempt) (*broker.Grant, error) {
		if a.ID != "worker" {
			return nil, broker.ErrPass
		}
		return &broker.Grant{Account: account}, nil
	}
	play(t, config, func(k *kit) {
		k.stream.rise(t)
		pub := k.join("pub", mqtt.V5)
		pub.ask(1, mqtt.Subscription{Filter: "$queue/jobs/jobs/#"})
		pub.send(&mqtt.Unsubscribe{PacketID: 2, Filters: []string{"$queue/jobs"}})
		pub.take()
		script(k, pub, account)
	})
}

func TestARuleThatNamesAQueueLetsItsUserJoin(t *testing.T) {
	playWithWorker(t, only(reads("$queue/#")), func(k *kit, pub *peer, _ *changing) {
		worker := k.join("worker", mqtt.V5)
		for _, filter := range []string{"jobs/#", "$share/g/jobs/#", "$queue/mine/#", "$queue/mine/jobs/#"} {
			worker.ask(1, mqtt.Subscription{Filter: filter})
			worker.gets("SUBACK #1 87")
		}
		worker.enlist("$queue/jobs")
		pub.publish("jobs/1", "x", 0, 0)
		worker.gets(`PUBLISH jobs/1 "x"`)
		k.broker.UsersChanged() // from now on each delivery is checked
		k.settle()
		pub.publish("jobs/2", "x", 0, 0)
		worker.gets(`PUBLISH jobs/2 "x"`)
	})
}

func TestADeniedWorkerLeavesItsJobsToOthers(t *testing.T) {
	for _, away := range []bool{false, true} {
		playWithWorker(t, only(reads("jobs/#")), func(k *kit, pub *peer, account *changing) {
			worker := k.begin("worker", mqtt.V5)
			worker.ask(1, mqtt.Subscription{Filter: "$queue/jobs", QoS: 1})
			worker.gets("SUBACK #1 01")
			if away {
				worker.hangUp()
				k.settle()
			}
			account.now.Store(only(reads("jobs/#"), users.Rule{Subscribe: true, Filter: "$queue/jobs"}))
			k.broker.UsersChanged()
			k.settle()
			pub.publish("jobs/1", "x", 1, 1)
			pub.gets("PUBACK #1")
			if away {
				worker = k.come("worker", mqtt.V5)
			}
			if got := fmt.Sprint(worker.take()); strings.Contains(got, "PUBLISH") {
				t.Errorf("away %v: the worker gets %s", away, got)
			}
			for _, filter := range []string{"$queue/jobs", "$queue/jobs/jobs/#", "$queue/jobs.dead"} {
				worker.ask(1, mqtt.Subscription{Filter: filter})
				worker.gets("SUBACK #1 87")
			}
			pub.ask(1, mqtt.Subscription{Filter: "$queue/jobs"})
			pub.gets("SUBACK #1 00", `PUBLISH jobs/1 "x"`)
		})
	}
}

func pick[T any](random *rand.Rand, from ...T) T { return from[random.IntN(len(from))] }

func randomRules(random *rand.Rand) (list []users.Rule) {
	for range random.IntN(6) {
		r := users.Rule{
			Allow:     random.IntN(3) > 0,
			Publish:   random.IntN(2) == 0,
			Subscribe: random.IntN(4) > 0,
			Exact:     random.IntN(8) == 0,
			Retained:  random.IntN(8) == 0,
			Filter: pick(random, "#", "a/#", "a/b", "a/+", "%c/#",
				"$SYS/#", "$SYS/receipts/#", "$SYS/receipts/7", "$to/#", "$to/%c", "$foxmq/#",
				"$queue/#", "$queue/+", "$queue/q", "$queue/q/#", "$queue/q.dead", "$queue/+/a/#", "$queue/%c/#"),
		}
		r.QoS[random.IntN(3)] = random.IntN(6) == 0
		list = append(list, r)
	}
	return list
}

// randomQuestion returns a question of the client c, for a cluster that has the queue q.
func randomQuestion(random *rand.Rand, step int, queues bool) users.Question {
	q := users.Question{Client: "c", Subscribe: random.IntN(3) > 0, QoS: byte(1 + random.IntN(2))}
	if q.Subscribe {
		q.QoS = byte(random.IntN(3))
		q.Topic = pick(random, "#", "a/#", "a/b", "c/+", "$share/g/a/#", "$share/g/a/b",
			"$SYS/#", "$SYS/receipts/7", "$SYS/receipts/07.0",
			"$SYS/receipts/8/detached", "$to/c", "$foxmq/refused/#", "$queue/q/a/#",
			"$queue/q.dead/a/#", fmt.Sprintf("$queue/new%d/a/b", step))
		q.NewQueue = strings.Contains(q.Topic, "new")
	} else {
		q.Retain, q.Empty = random.IntN(2) == 0, random.IntN(2) == 0
		q.Topic = pick(random, "a", "a/b", "c/d", "$other", "$SYS", "$SYS/a",
			"$SYS/receipts/7", topic.BridgeState("c"), topic.BridgeState("d"),
			"$to/c", "$to/d", "$to/100%", "$queue/q", "$foxmq/refused/x")
	}
	q.Plain = !queues && (topic.IsQueue(q.Topic) || topic.IsDirect(q.Topic))
	return q
}

// tries does what a question asks about, and reports whether the broker has let it.
func (p *peer) tries(q *users.Question, id uint16) (granted bool, answer string) {
	if q.Subscribe {
		p.ask(id, mqtt.Subscription{Filter: q.Topic, QoS: q.QoS, RetainHandling: 2})
	} else {
		p.send(&mqtt.Publish{
			Topic:    q.Topic,
			QoS:      q.QoS,
			Retain:   q.Retain,
			PacketID: id,
			Payload:  map[bool][]byte{false: {1}}[q.Empty],
		})
	}
	for _, got := range p.take() {
		if !strings.HasPrefix(got, "PUBLISH") {
			answer = got
		}
	}
	code := strings.Fields(cmp.Or(answer, "nothing at all") + " 00")[2]

	// This broker has no history.
	return code < "80" || code == "83" && strings.HasPrefix(q.Topic, topic.ReceiptPrefix), answer
}

// TestPermissionsAgreeWithTheUserMayCommand compares the broker's answers with those of
// Rules.Explain, for random rules and packets.
func TestPermissionsAgreeWithTheUserMayCommand(t *testing.T) {
	for seed := range uint64(150) {
		random := rand.New(rand.NewPCG(seed, 0))
		list, open, queues := randomRules(random), random.IntN(3) == 0, seed%5 > 0
		rules, err := users.NewRules(list, open)
		if err != nil {
			t.Fatal(err)
		}
		var config broker.Config
		loginsOf(&config).accounts = func(_ context.Context, a *broker.Attempt) (*broker.Grant, error) {
			if a.ID != "c" {
				return nil, broker.ErrPass
			}
			return &broker.Grant{Rules: append([]users.Rule{}, list...), Open: open}, nil
		}
		if queues {
			config = withQueues(config)
		}
		play(t, config, func(k *kit) {
			if queues {
				k.stream.rise(t)
			}
			k.join("founder", mqtt.V5).enlist("$queue/q/a/#")
			c := k.join("c", mqtt.V5)
			for step := range 30 {
				q := randomQuestion(random, step, queues)
				may, why := rules.Explain(&q, func(place int) string { return fmt.Sprint("rule ", place) })
				if granted, answer := c.tries(&q, uint16(step+1)); granted != may {
					t.Fatalf("seed %d, rules %+v, question %+v: the broker answers %q, but Explain says %v: %s",
						seed, list, q, answer, may, why)
				}
			}
		})
	}
}

// lenient is an account that says what becomes of a denied will.
type lenient struct {
	changing
	drops bool
}

func (l *lenient) DropsDeniedWill() bool { return l.drops }

func TestAnAccountMayHaveADeniedWillDropped(t *testing.T) {
	accounts := func(_ context.Context, a *broker.Attempt) (*broker.Grant, error) {
		if a.ID == "hub" {
			return nil, broker.ErrPass
		}
		return &broker.Grant{Account: &lenient{changing{Authorizer: reserved}, a.ID == "lenient"}}, nil
	}
	config := broker.Config{Logins: &fakeLogins{accounts: accounts}}
	with := func(name string) func(*mqtt.Connect) {
		return func(c *mqtt.Connect) { c.Will = &mqtt.Will{Topic: name} }
	}
	play(t, config, func(k *kit) {
		hub := k.join("hub", mqtt.V5)
		hub.subscribe("#")
		for _, version := range versions {
			k.join("lenient", version, with("private")).hangUp()
			hub.gets()
			k.join("lenient", version, with("public")).hangUp()
			hub.gets(`PUBLISH public ""`)
		}
		strict := k.dial("strict", mqtt.V5)
		strict.connect(with("private"))
		strict.gets("CONNACK 87", "closed")
	})
}
