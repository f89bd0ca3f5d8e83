package sources

import (
	"encoding/json"
	"errors"

	"github.com/foxmq/foxmq/internal/users"
)

// ReadACL returns the rules of an access list, which has the form that it has in answers of sources.
func ReadACL(acl json.RawMessage) ([]users.Rule, error) {
	var g Grant
	if err := g.readRights(acl, nil); err != nil {
		return nil, err
	}
	if g.Closed {
		return nil, errors.New("acl: want a list")
	}
	return g.Rules, nil
}

// WriteACL returns the access list of which ReadACL makes these rules.
func WriteACL(rules []users.Rule) json.RawMessage {
	if len(rules) == 0 {
		return nil
	}
	list := make([]entry, len(rules))
	for i := range rules {
		list[i] = entryOf(&rules[i])
	}
	acl, _ := json.Marshal(list) // there is nothing in it that could fail
	return acl
}

func entryOf(r *users.Rule) entry {
	e := entry{Permission: "deny", Action: "all", Topic: r.Filter}
	if r.Allow {
		e.Permission = "allow"
	}
	if !r.Subscribe {
		e.Action = "publish"
	} else if !r.Publish {
		e.Action = "subscribe"
	}
	if r.Exact {
		e.Topic = "eq " + r.Filter
	}
	var list []int
	for qos, only := range r.QoS {
		if only {
			list = append(list, qos)
			e.QoS = list
		}
	}
	if r.Retained != r.Unretained {
		e.Retain = r.Retained
	}
	return e
}
