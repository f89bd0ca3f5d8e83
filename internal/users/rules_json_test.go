package users

import (
	"encoding/json"
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// FuzzSavedRules checks that a removed user's rules decide alike after a member has passed them on.
func FuzzSavedRules(f *testing.F) {
	for _, open := range []bool{false, true} {
		for _, rule := range []Rule{
			{Filter: "a/%u", Publish: true, Retained: true, QoS: [3]bool{true}},
			{Filter: "a/+", Allow: true, First: true, Subscribe: true},
			{Filter: "a/#", Allow: true, Subscribe: true, Exact: true},
			{Filter: "a/#", Publish: true, Subscribe: true, Unretained: true},
			{Filter: "#", First: true},
		} {
			data, _ := json.Marshal(storedRules{Rules: []Rule{rule, {Filter: "b"}}, Open: open})
			f.Add(data, "a/door")
		}
	}

	f.Fuzz(func(t *testing.T, data []byte, name string) {
		var first, second Rules
		if first.UnmarshalJSON(data) != nil || !topic.ValidFilter(name) {
			return
		}
		saved, _ := json.Marshal(&first)
		if err := json.Unmarshal(saved, &second); err != nil {
			t.Fatalf("%s is refused: %v", saved, err)
		}

		for i := range byte(12) {
			q := Question{User: "door", Topic: name, QoS: i % 3, Subscribe: i < 3, Retain: i >= 6, Bid: i >= 9}
			if (q.Subscribe || topic.ValidName(name)) && q.Decide(&first) != q.Decide(&second) {
				t.Errorf("%s decides otherwise on %+v", saved, q)
			}
		}
	})
}

const doorEntry = `[permissions.door]
topic = [
  {filter = "a", denied = ["publish"], retain = true},
  {filter = "b/%u", denied = ["publish", "subscribe"], qos = [1]},
  {filter = "c/#", denied = ["subscribe"], exact = true},
  {filter = "vault"},
]`

func TestSavedRulesDecideAlike(t *testing.T) {
	p, err := parsePermissions("permissions", []byte(doorEntry))
	if err != nil {
		t.Fatal(err)
	}
	var saved Rules
	data, _ := json.Marshal(p.of("door"))
	if err := json.Unmarshal(data, &saved); err != nil {
		t.Fatal(err)
	}

	for _, name := range []string{"a", "b/door", "c/#", "c/d", "vault"} {
		for i := range byte(9) {
			q := Question{User: "door", Topic: name, QoS: i % 3, Retain: i/3 == 1, Subscribe: i/3 == 2}
			if q.Decide(&saved) != q.Decide(p.of("door")) {
				t.Errorf("%s decides otherwise on %+v", data, q)
			}
		}
	}
}
