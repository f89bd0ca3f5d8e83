package users

import (
	"bytes"
	"encoding/json"
)

// storedRules has the arguments of NewRules.
type storedRules struct {
	Rules []Rule `json:"rules,omitzero"`
	Open  bool   `json:"open,omitzero"`
}

// MarshalJSON implements json.Marshaler.
func (r *Rules) MarshalJSON() ([]byte, error) {
	list, open := r.List()
	return json.Marshal(storedRules{Rules: list, Open: open})
}

// Equal reports whether two lists of rules are written alike. Each may be nil.
func (r *Rules) Equal(other *Rules) bool {
	if r == other || r == nil || other == nil {
		return r == other
	}

	first, _ := r.MarshalJSON() // texts and booleans cannot fail
	second, _ := other.MarshalJSON()
	return bytes.Equal(first, second)
}

// List returns arguments for NewRules that decide the same. Each rule has one action.
func (r *Rules) List() (list []Rule, open bool) {
	for _, c := range r.publish {
		rule := c.rule()
		switch {
		case c.guardsBids:
			continue // the rule before it implies it
		case c.cases&^bids == 0:
			rule.First = true
		default:
			rule.Publish = true
			rule.Retained = c.cases&unretained == 0
			rule.Unretained = c.cases&retained == 0
		}
		list = append(list, rule)
	}

	for _, c := range r.subscribe {
		rule := c.rule()
		rule.Subscribe = true
		list = append(list, rule)
	}
	return list, r.otherwise.allow
}

// rule returns the check as a Rule without an action.
func (c *check) rule() Rule {
	rule := Rule{Allow: c.allow, Filter: c.filter, Exact: c.plain}
	if c.cases == allCases || c.cases == bids {
		return rule
	}

	for qos := range byte(len(rule.QoS)) {
		rule.QoS[qos] = c.cases&(caseOf(qos, false)|caseOf(qos, true)|caseOfBid(qos)) != 0
	}
	return rule
}

// UnmarshalJSON implements json.Unmarshaler.
func (r *Rules) UnmarshalJSON(data []byte) error {
	var stored storedRules
	if err := json.Unmarshal(data, &stored); err != nil {
		return err
	}

	rules, err := NewRules(stored.Rules, stored.Open)
	if err != nil {
		return err
	}
	*r = *rules
	return nil
}
