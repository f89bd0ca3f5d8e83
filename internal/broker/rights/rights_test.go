package rights_test

import (
	"testing"

	"github.com/foxmq/foxmq/internal/broker/rights"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/users"
)

const (
	birth       = "spBv1.0/plant/NBIRTH/pump"
	certificate = topic.CertificatePrefix + birth
)

func highest() uint64 { return level.Highest }

// allowed returns a client of ann that may publish and subscribe to the filters, and nothing else.
func allowed(t *testing.T, filters ...string) *rights.Client {
	t.Helper()
	var list []users.Rule
	for _, filter := range filters {
		list = append(list, users.Rule{Allow: true, Publish: true, Subscribe: true, Filter: filter})
	}

	rules, err := users.NewRules(list, false)
	if err != nil {
		t.Fatal(err)
	}
	return &rights.Client{User: "ann", ID: "phone", Rules: rules, Level: highest}
}

func expect(t *testing.T, what string, got, want bool) {
	t.Helper()
	if got != want {
		t.Errorf("%s: permitted is %t, want %t", what, got, want)
	}
}

func TestRulesGetTheUserAndTheClientID(t *testing.T) {
	c := allowed(t, "%u/%c")
	for name, want := range map[string]bool{"ann/phone": true, "phone/ann": false, "ann/laptop": false} {
		expect(t, "publish to "+name, c.MayPublish(name, 1, false, false), want)
		expect(t, "bid for "+name, c.MayBid(name, 1), want)
		expect(t, "subscribe to "+name, c.Decide(&users.Question{Subscribe: true, Topic: name}).May, want)
	}
}

func TestOnlyAProgramPublishesBelowTheProgramPrefix(t *testing.T) {
	for _, program := range []bool{false, true} {
		c := rights.Client{Rules: rights.Everything{}, Program: program}
		expect(t, "a program's topic", c.MayPublish(topic.ProgramPrefix+"own", 0, false, false), program)
		expect(t, "a notice", c.MayPublish(topic.Result, 0, false, false), false)
	}
}

func TestTheQueuePrefixIsOrdinaryBelowItsLevel(t *testing.T) {
	c := allowed(t, "$queue/#")
	expect(t, "with queues", c.MayPublish("$queue/jobs", 0, false, false), false)

	c.Level = nil
	expect(t, "without queues", c.MayPublish("$queue/jobs", 0, false, false), true)
}

func TestOnlyABirthSetsACertificate(t *testing.T) {
	for _, sparkplug := range []bool{false, true} {
		c := rights.Client{Rules: rights.Everything{}, Sparkplug: sparkplug}
		expect(t, "set", c.MayPublish(certificate, 0, true, false), !sparkplug)
		expect(t, "bid", c.MayBid(certificate, 0), !sparkplug)
		expect(t, "clear", c.MayPublish(certificate, 0, true, true), true)
	}
}

func TestACertificateNeedsTheRightToItsBirth(t *testing.T) {
	for filter, want := range map[string]bool{birth: true, "other": false} {
		c := allowed(t, certificate, filter)
		c.Sparkplug = true
		expect(t, "subscribe", c.Decide(&users.Question{Subscribe: true, Topic: certificate}).May, want)
		expect(t, "receive", c.MayReceiveOriginal(certificate, nil), want)
		expect(t, "clear", c.MayPublish(certificate, 0, true, true), want)
	}
}

func TestARefusedMessageNeedsTheRightToItsOriginalTopic(t *testing.T) {
	const refused = bridges.RefusedPrefix + "kafka"
	c := allowed(t, "public", bridges.RefusedPrefix+"#")
	receives := func(originals ...string) bool {
		var properties mqtt.UserProperties
		for _, original := range originals {
			properties = properties.Add(bridges.RefusedFrom, original)
		}
		return c.MayReceiveOriginal(refused, properties)
	}

	expect(t, "readable", receives("public"), true)
	expect(t, "secret", receives("secret"), false)
	expect(t, "secret, with the publisher's own property", receives("secret", "public"), false)
	expect(t, "secret, refused twice", receives(refused, "secret"), false)
	expect(t, "readable, refused twice", receives(refused, "public"), true)
	expect(t, "sent back to its bridge", c.MayReceiveOriginal(command.ResendPrefix+"kafka", nil), false)
}

func TestAPlainPublishAllocatesNothing(t *testing.T) {
	rules := allowed(t, "sensors/#").Rules
	allocations := testing.AllocsPerRun(10, func() {
		c := rights.Client{User: "ann", ID: "phone", Rules: rules, Level: highest}
		c.MayPublish("sensors/1", 0, false, false)
	})
	if allocations != 0 {
		t.Errorf("%v allocations", allocations)
	}
}
