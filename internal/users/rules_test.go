package users_test

import (
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/users"
)

func TestRules(t *testing.T) {
	rules, err := users.NewRules([]users.Rule{
		{Allow: false, Publish: true, Filter: "a/secret"},
		{Allow: true, Publish: true, Subscribe: true, Filter: "a/#"},
		{Allow: true, Subscribe: true, Filter: "of/%u"},
	}, false)
	if err != nil {
		t.Fatal(err)
	}
	for topic, want := range map[string][2]bool{
		"a/b":      {true, true},
		"a/secret": {false, true},
		"of/alice": {false, true},
		"of/bob":   {false, false},
		"b":        {false, false},
	} {
		_, reads := rules.MayRead("alice", "client", topic, 0)
		if got := [2]bool{rules.MayPublish("alice", "client", topic, 0, false), reads}; got != want {
			t.Errorf("%s: publish and subscribe %v, want %v", topic, got, want)
		}
	}
	if some, all := rules.MayRead("alice", "client", "#", 0); !some || all {
		t.Errorf("#: some %v, all %v", some, all)
	}
	if _, err := users.NewRules([]users.Rule{{Filter: "a#"}}, false); err == nil {
		t.Error("a# is taken for a filter")
	}
}

// TestRulesForSomeCases compares what clients may do with what the rules say of each QoS, of
// RETAIN, and of one filter.
func TestRulesForSomeCases(t *testing.T) {
	rules, err := users.NewRules([]users.Rule{
		{Publish: true, Subscribe: true, Filter: "a/#", QoS: [3]bool{2: true}},
		{Publish: true, Subscribe: true, Filter: "a/kept", Retained: true, QoS: [3]bool{true, true, false}},
		{Allow: true, Publish: true, Filter: "b", Unretained: true},
		{Subscribe: true, Filter: "#", Exact: true},
		{Allow: true, Subscribe: true, Filter: "c/+/%u", Exact: true},
		{Subscribe: true, Filter: "c/#"},
		{Allow: true, Publish: true, Subscribe: true, Filter: "a/#"},
	}, false)
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		topic string
		want  string // for each QoS, without RETAIN and with it: may the client publish?
	}{
		{"a/b", "yyn yyn"},
		{"a/kept", "yyn nnn"},
		{"b", "yyy nnn"},
		{"c/x/%u", "nnn nnn"},
	} {
		got := ""
		for _, retain := range []bool{false, true} {
			for qos := range byte(3) {
				got += map[bool]string{true: "y", false: "n"}[rules.MayPublish("alice", "c", test.topic, qos, retain)]
			}
			got += " "
		}
		if strings.TrimSpace(got) != test.want {
			t.Errorf("publish to %s: %s, want %s", test.topic, got, test.want)
		}
	}
	for _, test := range []struct {
		filter string
		want   string // for each QoS: all, some or none
	}{
		{"a/#", "some some none"},
		{"a/b", "all all none"},
		{"a/kept", "none none none"},
		{"+/b", "some some some"},
		{"#", "none none none"},
		{"c/+/%u", "all all all"},
		{"c/x/%u", "none none none"},
		{"c/+/alice", "none none none"},
		{"+/+/%u", "some some some"},
	} {
		var got []string
		for qos := range byte(3) {
			some, all := rules.MayRead("alice", "c", test.filter, qos)
			got = append(got,
				map[[2]bool]string{
					{true, true}: "all", {true, false}: "some", {false, false}: "none",
				}[[2]bool{some, all}])
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("subscribe to %s: %v, want %s", test.filter, got, test.want)
		}
	}
	for topic, want := range map[string]bool{
		"a/b": true, "a/kept": false, "b": false, "c/x/%u": true, "c/x/alice": false,
	} {
		if got := rules.MayReceive("alice", "c", topic); got != want {
			t.Errorf("receive on %s: %v", topic, got)
		}
	}
}

// TestARuleThatDeniesHolds has rules that could be passed over, each before a default that
// allows everything.
func TestARuleThatDeniesHolds(t *testing.T) {
	deny := func(filter string) users.Rule { return users.Rule{Publish: true, Subscribe: true, Filter: filter} }
	for _, test := range []struct {
		rule                        users.Rule
		user, client, denied, other string
	}{
		{deny("d/%c/valve"), "ann", "a/b", "d/a/b/valve", "d/a/valve"},
		{deny("d/%c/valve"), "ann", "+", "d/a/valve", "d/a/lamp"},
		{deny("d/%c/valve"), "ann", "#", "d/a/b/valve", "e/a/valve"},
		{deny("%c/valve"), "ann", "$x", "$x/valve", "x/valve"},
		{deny("d/%u/valve"), "", "c", "d//valve", "d/ann/valve"},
		{deny("%u/%c"), "a/%c", "%u", "a/%c/%u", "a/%u/%u"},
		{deny("d/x-${site}/valve"), "ann", "c", "d/x-north/valve", "d/x-north/lamp"},
		{users.Rule{Filter: "secret/#"}, "ann", "c", "secret/a", "public/a"},
	} {
		rules, err := users.NewRules([]users.Rule{test.rule}, true)
		if err != nil {
			t.Fatal(err)
		}
		for topic, want := range map[string]bool{test.denied: false, test.other: true} {
			some, _ := rules.MayRead(test.user, test.client, topic, 0)
			_, all := rules.MayRead(test.user, test.client, topic+"/#", 0)
			got := [4]bool{
				rules.MayPublish(test.user, test.client, topic, 0, false),
				rules.MayReceive(test.user, test.client, topic),
				some,
				all,
			}
			if got != [4]bool{want, want, want, want} {
				t.Errorf("%+v: publish, receive, read some and read all of %s: %v, want %v", test, topic, got, want)
			}
		}
	}
}

func TestAnElectionEscapesNoDenial(t *testing.T) {
	const name = "$election/foxmq/ann/durable/d"
	for _, denied := range []string{"foxmq/ann/#", "$election/#"} {
		rules, err := users.NewRules([]users.Rule{{Publish: true, Subscribe: true, Filter: denied}}, true)
		if err != nil {
			t.Fatal(err)
		}

		if rules.MayPublish("bob", "c", name, 1, true) || rules.MayReceive("bob", "c", name) {
			t.Errorf("%s does not deny the topic", denied)
		}
		for _, filter := range []string{name, "$election/#", "$election/+/ann/durable/d"} {
			if _, all := rules.MayRead("bob", "c", filter, 1); all {
				t.Errorf("%s denies nothing of %s", denied, filter)
			}
		}
	}
}
