package sources

import (
	"fmt"
	"strings"
	"testing"
)

func TestAccessLists(t *testing.T) {
	for _, test := range []struct{ acl, want string }{
		{``, ""},
		{`null`, ""},
		{
			`[{"permission":"allow","action":"publish","topic":"a"},{"permission":"deny","action":"subscribe","topic":"b"}]`,
			"allow p a, deny s b",
		},
		{
			`[{"permission":"allow","topic":"eq a/${clientid}/#"},{"permission":"deny","topic":"a/${clientid}/#"}]`,
			"allow ps exactly a/${clientid}/#, deny ps a/%c/#",
		},
		{
			`[{"permission":"allow","topic":"a","qos":[0,1]},{"permission":"deny","topic":"b","qos":[2]}]`,
			"allow ps a at [true true false], deny ps b at [false false true]",
		},
		{
			`[{"permission":"allow","topic":"a","retain":"all"},{"permission":"allow","topic":"a","retain":false}]`,
			"allow ps a, allow ps a unretained",
		},
		{`[{"permission":"deny","topic":"a","retain":true}]`, "deny ps a retained"},
		{`{"pub":["a"],"sub":["b"],"all":["c/${clientid}"]}`, "allow p a, allow s b, allow ps c/%c; closed"},
		{`{"publish":["a"]}`, "error"},
		{`[{"topic":"a"}]`, "error"},
		{`"a"`, "error"},
		{`[{"permission":"allow","action":"drop"}]`, "error"},
		{`[{"permission":"allow","topic":"a","qos":[3]}]`, "error"},
		{`[{"permission":"allow","topic":"a","qos":[]}]`, "error"},
		{`[{"permission":"allow","topic":"a","retain":"none"}]`, "error"},
	} {
		var g Grant
		if got := shown(&g, g.readRights([]byte(test.acl), &subject{Login: alice("")})); got != test.want {
			t.Errorf("%s is %q, want %q", test.acl, got, test.want)
		}
	}
}

// answered returns the rules that alice gets by an answer with these members.
func answered(members string) string {
	r, err := readReply(jsonType, []byte(`{"result": "allow", `+members+`}`))
	if err != nil {
		return "error"
	}
	return shown(r.grant(alice("")))
}

func TestEntriesAsEMQXTakesThem(t *testing.T) {
	for entry, want := range map[string]string{
		`"action": "pub", "topic": "a", "qos": 1`:              "allow p a at [false true false]",
		`"action": "sub", "topic": "a", "qos": "0,2"`:          "allow s a at [true false true]",
		`"topic": "a", "qos": ["0", 1], "retain": "true"`:      "allow ps a at [true true false] retained",
		`"topic": "a", "qos": null, "retain": 0`:               "allow ps a unretained",
		`"topics": ["a", "eq b/#"]`:                            "allow ps a, allow ps exactly b/#",
		`"topics": []`:                                         "",
		`"topic": "$share/g/a/#"`:                              "",
		`"topic": "a", "id": 7, "username": "alice"`:           "allow ps a",
		`"topic": "a", "ipaddr": "192.0.2.0/24"`:               "allow ps a",
		`"topic": "a", "ipaddr": "192.0.2.1"`:                  "allow ps a",
		`"topic": "a", "ipaddr": "192.0.2.2"`:                  "",
		`"topic": "a", "username_re": "^al", "zone_re": "^d"`:  "allow ps a",
		`"topic": "a", "username_re": "^l"`:                    "",
		`"topic": "a", "clientid_re": "1$", "zone": "default"`: "allow ps a",
		`"topic": "a", "clientid_re": "2$"`:                    "",
		`"topic": "a", "zone": "other"`:                        "",
		`"topic": "a", "clientid_re": "(?!x)"`:                 "error",
		`"topic": "a", "clientid_re": ""`:                      "error",
		`"topic": "a", "ipaddr": "::ffff:192.0.2.0/120"`:       "error",
		`"topic": "a", "ipaddr": "here"`:                       "error",
		`"topic": "a", "listener": "tcp:default"`:              "error",
		`"topic": "a", "qos": ""`:                              "error",
		`"topic": "a", "qos": [""]`:                            "error",
		`"topic": "a", "qos": 0.5`:                             "error",
		`"topic": "a", "retain": {}`:                           "error",
		`"topic": "a", "topics": ["b"]`:                        "error",
	} {
		if got := answered(`"acl": [{"permission": "allow", ` + entry + `}]`); got != want {
			t.Errorf("%s is %q, want %q", entry, got, want)
		}
	}
	if got := answered(`"acl": {"sub": ["eq a/#", "$share/g/b"]}`); got != "allow s exactly a/#; closed" {
		t.Errorf("the older form is %q", got)
	}
}

// TestPlaceholdersInRules shows that a rule which cannot be filled in never lets a client do more.
func TestPlaceholdersInRules(t *testing.T) {
	const attributes = `"client_attrs": {"site": "north", "n": 7, "empty": "", "any": "+", "all": "#", "path": "a/b", "sys": "$SYS", "id": "%c", "end": "%"}`
	for _, test := range []struct{ topic, more, allowed, denied string }{
		{"a/${client_attrs.site}/${client_attrs.n}", "", "allow ps a/north/7", "deny ps a/north/7"},
		{"${zone}/${.username}/${$}x", "", "allow ps default/%u/$x", "deny ps default/%u/$x"},
		{"${zone}/${clientid}", `, "clientid_override": "d7", "zone_override": "z"`, "allow ps z/d7", "deny ps z/d7"},
		{"a/%c", `, "clientid_override": "d7"`, "allow ps a/d7", "deny ps a/d7"},
		{"a/${clientid}", `, "clientid_override": 7`, "allow ps a/7", "deny ps a/7"},
		{"a/%c", `, "clientid_override": "#"`, "", "error"},
		{"a/%c/${$}%c", "", "allow ps a/%c/$%c", "deny ps a/%c/$%c"},
		{"$share/g/a/${client_attrs.site}", "", "", "deny s a/north"},
		{"a/${client_attrs.missing}", "", "", "error"},
		{"a/${client_attrs.empty}", "", "", "error"},
		{"a/${client_attrs.any}", "", "", "error"},
		{"a/${client_attrs.all}", "", "", "error"},
		{"a/${client_attrs.path}", "", "", "error"},
		{"${client_attrs.sys}/#", "", "", "error"},
		{"a/${client_attrs.id}", "", "", "error"},
		{"a/${client_attrs.end}c", "", "", "error"},
		{"a/${cert_common_name}", "", "", "error"},
		{"a/${peerhost}", "", "error", "error"},
		{"${client_attrs.missing}/${Username}", "", "error", "error"},
		{"a/${username", "", "error", "error"},
	} {
		for permission, want := range map[string]string{"allow": test.allowed, "deny": test.denied} {
			got := answered(fmt.Sprintf(`%s%s, "acl": [{"permission": %q, "topic": %q}]`,
				attributes, test.more, permission, test.topic))
			if got != want {
				t.Errorf("%s %s is %q, want %q", permission, test.topic, got, want)
			}
		}
	}
	var g Grant
	err := g.readRights([]byte(`{"pub": ["a/${cert_common_name}"]}`),
		&subject{Login: &Login{User: "ann", Certified: true}})
	if got := shown(&g, err); got != "allow p a/ann; closed" {
		t.Errorf("with a certificate: %s", got)
	}
}

// shown writes a list's rules in short.
func shown(g *Grant, err error) string {
	if err != nil {
		return "error"
	}
	var all []string
	for _, r := range g.Rules {
		what, kinds := "deny", ""
		if r.Allow {
			what = "allow"
		}
		if r.Publish {
			kinds = "p"
		}
		if r.Subscribe {
			kinds += "s"
		}
		if r.Exact {
			kinds += " exactly"
		}
		rule := fmt.Sprint(what, " ", kinds, " ", r.Filter)
		if r.QoS != [3]bool{} {
			rule += fmt.Sprint(" at ", r.QoS)
		}
		if r.Retained {
			rule += " retained"
		}
		if r.Unretained {
			rule += " unretained"
		}
		all = append(all, rule)
	}
	text := strings.Join(all, ", ")
	if g.Closed {
		text += "; closed"
	}
	return text
}
