package sources

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/container"
)

// ReadACL returns the rules of an access list in EMQX's JSON form.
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

// WriteACL is the inverse of ReadACL.
func WriteACL(rules []users.Rule) json.RawMessage {
	if len(rules) == 0 {
		return nil
	}

	var entries []entry
	for _, r := range rules {
		e := entryOf(r)
		entries = append(entries, e)
		if r.OnlyBids() && r.Subscribe { // no action stands for both
			e.Action = "subscribe"
			entries = append(entries, e)
		}
	}
	acl, _ := json.Marshal(entries) // cannot fail for these types
	return acl
}

func entryOf(r users.Rule) entry {
	e := entry{Permission: "deny", Action: "all", Topic: r.Filter}
	if r.Allow {
		e.Permission = "allow"
	}
	switch {
	case r.OnlyBids():
		e.Action = "first"
	case !r.Subscribe:
		e.Action = "publish"
	case !r.Publish:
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

// entry is one element of an access list in EMQX's format.
type entry struct {
	Permission string   `json:"permission"`
	Action     string   `json:"action"` // "" means all actions
	Topic      string   `json:"topic"`
	Topics     []string `json:"topics,omitempty"` // instead of Topic
	QoS        any      `json:"qos,omitempty"`    // a number, a list, or a text such as "0,1"; nil: all
	Retain     any      `json:"retain,omitempty"` // true or false in any spelling; nil or "all" means both
	conditions
	remarks
}

// remarks are keys that login services copy from their database tables into an entry, and that EMQX
// ignores. Any other unknown key is an error, since it may be a condition that restricts the entry.
type remarks struct {
	ID          any `json:"id,omitempty"`
	Username    any `json:"username,omitempty"`
	ClientID    any `json:"clientid,omitempty"`
	Comment     any `json:"comment,omitempty"`
	Description any `json:"description,omitempty"`
}

// lists is the older form of an access list, which allows its topics and denies all others.
type lists struct {
	Publish   []string `json:"pub"`
	Subscribe []string `json:"sub"`
	All       []string `json:"all"`
}

// readRights adds an access list to a grant. If any part of the list is invalid, that is an error:
// the rest alone could allow too much.
func (g *Grant) readRights(acl json.RawMessage, who *subject) error {
	acl = bytes.TrimSpace(acl)
	if len(acl) == 0 || string(acl) == "null" {
		return nil
	}
	var list []entry
	if acl[0] == '{' {
		var l lists
		if err := decodeStrictly(acl, &l); err != nil {
			return err
		}
		g.Closed = true
		for _, e := range []entry{
			{Action: "pub", Topics: l.Publish},
			{Action: "sub", Topics: l.Subscribe},
			{Action: "all", Topics: l.All},
		} {
			e.Permission = "allow"
			if e.Topics != nil {
				list = append(list, e)
			}
		}
	} else if err := decodeStrictly(acl, &list); err != nil {
		return err
	}
	for i := range list {
		if err := g.addEntry(&list[i], who); err != nil {
			return fmt.Errorf("acl: entry %d: %w", i+1, err)
		}
	}
	return nil
}

func decodeStrictly(acl []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(acl))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return fmt.Errorf("acl: %w", err)
	}
	return nil
}

// addEntry appends a rule for each topic of an entry, if the client meets its conditions.
func (g *Grant) addEntry(e *entry, who *subject) error {
	r, err := ruleOf(fields{
		"permission": e.Permission,
		"action":     e.Action,
		"qos":        asField(e.QoS),
		"retain":     asField(e.Retain),
	})
	if err != nil {
		return err
	}
	topics := e.Topics
	switch {
	case e.Topic != "" && len(topics) > 0:
		return errors.New("it has both topic and topics")
	case e.Topic != "" || topics == nil:
		topics = []string{e.Topic}
	}
	if who == nil && (e.conditions != conditions{} || e.Username != nil || e.ClientID != nil) {
		return errors.New("a rule of a user of the cluster cannot be for some clients only")
	}

	g.ByClientID = g.ByClientID || e.ClientPattern != nil
	if met, err := e.metBy(who); err != nil || !met {
		return err
	}
	for _, topic := range topics {
		r.Filter, r.Exact = strings.CutPrefix(topic, "eq ")
		if err := g.add(r, who); err != nil {
			return err
		}
	}
	return nil
}

// asField formats a JSON value like a database column: null becomes "", and a list is joined by
// commas. No other value becomes "", since an empty field means that there is no condition.
func asField(value any) string {
	if list, _ := value.([]any); len(list) > 0 {
		all := container.Map(list, func(one any) string { return fmt.Sprint(one) })
		value = strings.Join(all, ",")
	}
	switch value {
	case nil:
		return ""
	case "":
		return `""`
	}
	return fmt.Sprint(value)
}

// ruleOf reads permission, action, qos and retain. The rule has no filter yet.
func ruleOf(f fields) (r users.Rule, err error) {
	r.Allow = f["permission"] == "allow"
	if !r.Allow && f["permission"] != "deny" {
		return r, errors.New("permission is neither allow nor deny")
	}
	switch f["action"] {
	case "publish", "pub":
		r.Publish = true
	case "subscribe", "sub":
		r.Subscribe = true
	case "first":
		r.First = true
	case "all", "":
		r.Publish, r.Subscribe = true, true
	default:
		return r, errors.New("action is neither publish, subscribe, first nor all")
	}
	if f["qos"] != "" {
		r.QoS, err = readQoS(f["qos"])
		if err != nil {
			return r, err
		}
	}
	if f["retain"] != "" && f["retain"] != "all" {
		r.Retained, err = f.boolean("retain")
		r.Unretained = !r.Retained
	}
	return r, err
}

func readQoS(text string) ([3]bool, error) {
	var list []int
	for one := range strings.SplitSeq(text, ",") {
		qos, err := strconv.Atoi(strings.TrimSpace(one))
		if err != nil {
			return [3]bool{}, errors.New("qos is not a list such as 0,1")
		}
		list = append(list, qos)
	}
	return users.QoSList(list)
}

// add appends a rule whose filter is still in EMQX's notation. If the filter cannot be applied as
// intended, add errs on the safe side: it leaves out an allow rule, and widens a deny rule or
// returns an error. A rule that allows only bids denies too.
func (g *Grant) add(r users.Rule, who *subject) (err error) {
	if shared, ok := strings.CutPrefix(r.Filter, "$share/"); ok && who != nil {
		// As in EMQX, a shared subscription is checked by its topic filter without the group. So a
		// deny rule applies to that filter.
		if r.Allow || !r.Subscribe {
			g.dropped = append(g.dropped, r)
			return nil
		}
		_, r.Filter, ok = strings.Cut(shared, "/")
		if !ok {
			r.Filter = shared
		}
		r.Publish = false
	}
	if !r.Exact {
		r.Filter, err = who.fill(r.Filter)
	}
	if r.Allow && !r.OnlyBids() && errors.Is(err, errNoValue) {
		return nil
	}
	if err == nil {
		g.Rules = append(g.Rules, r)
	}
	return err
}
