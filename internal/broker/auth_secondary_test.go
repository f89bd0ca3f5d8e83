package broker_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/users"
)

func asSecondary(p *mqtt.Connect) {
	p.UserProperties = p.UserProperties.Add(mqtt.SecondaryProperty, "1")
}

func TestASecondaryConnectionIsToldOfRulesByClientID(t *testing.T) {
	byID := only(
		reads("own/%c/#"),
		reads("open/%c/x/y"),
		users.Rule{Subscribe: true, Filter: "open/secret"},
		reads("open/#"),
		reads("other/#"),
	)

	var rules atomic.Pointer[users.Rules]
	config := usual
	loginsOf(&config).permissions = users.Live(func(string) *users.Rules { return rules.Load() })

	filters := map[string]bool{"#": true, "+/a/orders": true, "own/a": true, "open/#": false, "other/#": false}
	for filter, told := range filters {
		play(t, config, func(k *kit) {
			rules.Store(only(reads("#")))
			earlier, ordinary := k.join("a/1", mqtt.V5, asSecondary), k.join("a/2", mqtt.V5)
			earlier.subscribe(filter)
			ordinary.subscribe(filter)

			rules.Store(byID)
			k.broker.UsersChanged()
			ordinary.gets()
			if got := strings.Join(earlier.take(), "\n"); strings.Contains(got, "DISCONNECT") != told {
				k.t.Errorf("an earlier subscriber to %s gets %q", filter, got)
			}

			later := k.join("a/3", mqtt.V5, asSecondary)
			later.ask(1, mqtt.Subscription{Filter: filter})
			if got := strings.Join(later.take(), "\n"); strings.Contains(got, mqtt.SecondaryProperty) != told {
				k.t.Errorf("a later subscriber to %s gets %q", filter, got)
			}
		})
	}
}

func TestASecondaryConnectionIsToldOfALostPermission(t *testing.T) {
	var rules atomic.Pointer[users.Rules]
	config := usual
	loginsOf(&config).permissions = users.Live(func(string) *users.Rules { return rules.Load() })

	filters := map[string]bool{
		"$queue/q/lost/#": true, "lost/#": true, "$foxmq/presence/#": true,
		"$queue/q/kept/#": false, "kept/#": false, "#": false, "$share/g/lost/#": false, "$foxmq/result": false,
	}
	for filter, told := range filters {
		playAgreement(t, config, func(k *kit) {
			rules.Store(only(reads("#"), reads("$foxmq/presence/#")))
			secondary, ordinary := k.join("a/1", mqtt.V5, asSecondary), k.join("a/2", mqtt.V5)
			secondary.ask(1, mqtt.Subscription{Filter: filter})
			ordinary.ask(1, mqtt.Subscription{Filter: filter})
			ordinary.take()

			rules.Store(only(reads("kept/#")))
			k.broker.UsersChanged()
			ordinary.gets()
			if got := strings.Join(secondary.take(), "\n"); strings.Contains(got, "DISCONNECT") != told {
				k.t.Errorf("a subscriber to %s gets %q", filter, got)
			}
		})
	}
}

func TestASecondaryWorkerIsToldIfItMayNotRejoin(t *testing.T) {
	config := usual
	loginsOf(&config).permissions = users.Live(func(string) *users.Rules { return only(reads("t")) })
	playAgreement(t, config, func(k *kit) {
		k.operate(&command.SetQueue{Name: "q", Filter: "t"})
		worker := k.join("worker", mqtt.V5, asSecondary).work("$queue/q")
		k.operate(&command.RemoveQueue{Name: "q"})
		worker.gets()

		k.operate(&command.SetQueue{Name: "q", Filter: "secret"})
		if got := strings.Join(worker.take(), "\n"); !strings.HasPrefix(got, "DISCONNECT 87") {
			k.t.Errorf("the worker gets %q", got)
		}
	})
}

func TestASuspendedDurableWorkerIsToldOfItsLostPermission(t *testing.T) {
	var rules atomic.Pointer[users.Rules]
	config := usual
	loginsOf(&config).permissions = users.Live(func(string) *users.Rules { return rules.Load() })
	posts := users.Rule{Allow: true, Publish: true, Filter: "t"}

	playAgreement(t, config, func(k *kit) {
		rules.Store(only(posts, reads("t")))
		worker := k.begin("worker", mqtt.V5, asSecondary).work("$queue/q/t")
		k.broker.UsersChanged() // from now on, each job is checked
		worker.gets()

		// The job suspends the worker before the broker looks at its subscriptions.
		rules.Store(only(posts))
		k.join("pub", mqtt.V5).postJobs("denied")
		worker.gets()

		k.broker.UsersChanged()
		if got := strings.Join(worker.take(), "\n"); !strings.HasPrefix(got, "DISCONNECT 87") {
			k.t.Fatalf("the worker gets %q", got)
		}

		// It must be able to come back and leave the queue for good.
		worker = k.come("worker", mqtt.V5, asSecondary)
		worker.take()
		worker.send(&mqtt.Unsubscribe{PacketID: 2, Filters: []string{"$queue/q/t"}})
		worker.gets("UNSUBACK #2 00")
		k.broker.UsersChanged()
		worker.gets()
	})
}

func TestADurableWorkerIsToldIfItMayNotRejoin(t *testing.T) {
	config := usual
	loginsOf(&config).permissions = users.Live(func(string) *users.Rules { return only(reads("t")) })

	playAgreement(t, config, func(k *kit) {
		k.operate(&command.SetQueue{Name: "q", Filter: "t"})
		worker := k.begin("worker", mqtt.V5, asSecondary).work("$queue/q")
		for _, filter := range []string{"t", "secret"} {
			k.operate(&command.RemoveQueue{Name: "q"})
			worker.gets()
			k.operate(&command.SetQueue{Name: "q", Filter: filter})
		}
		if got := strings.Join(worker.take(), "\n"); !strings.HasPrefix(got, "DISCONNECT 87") {
			k.t.Fatalf("the worker gets %q", got)
		}

		worker = k.come("worker", mqtt.V5, asSecondary)
		worker.take()
		worker.send(&mqtt.Unsubscribe{PacketID: 2, Filters: []string{"$queue/q"}})
		worker.gets("UNSUBACK #2 00")
	})
}
