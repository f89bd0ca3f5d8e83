package migrate

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// rule is one direction of a bridge's topic line.
type rule struct {
	line      option
	direction string // "in" or "out"
	keys      table
	priority  int // of the rules that match a message, the highest applies

	local, remote string // its filter at each broker

	qos                       int // the topic line's, at most 1
	localPrefix, remotePrefix string
}

// takeRules returns the rules of a connection, in the order in which FoxMQ must try them. Weakened
// has the lines at QoS 1 of which these rules send some messages at QoS 0.
func (t *translation) takeRules(s *section, connection option) (rules []rule, weakened []option) {
	for _, line := range *s {
		if line.name == "topic" {
			rules = append(rules, t.parseTopic(line)...)
		}
	}
	t.want(s.take("topic").value != "", connection, "want at least one topic")

	slices.SortStableFunc(rules, func(a, b rule) int { return b.priority - a.priority })
	rules, weakened = keepHighestQoS(rules)

	clearsRetain := s.take("bridge_outgoing_retain").value == "false"
	upgrades := t.isGloballyOn("upgrade_outgoing_qos")
	for _, r := range rules {
		if clearsRetain && r.direction == "out" {
			r.keys["retain"] = false
		}
		if upgrades && r.direction == "out" {
			delete(r.keys, "max-qos")
			r.keys["qos"] = r.qos
		}
	}
	return rules, weakened
}

// keepHighestQoS keeps an outgoing rule at QoS 0 from hiding a later one at QoS 1, whose messages an
// outage would then lose. Mosquitto queues them, and still names them by the earlier line. So the
// topics that both match get a rule with that name and QoS 1. It also returns the lines for which
// that is not possible.
func keepHighestQoS(rules []rule) (all []rule, weakened []option) {
	if len(rules) > maxRules {
		return rules, nil // divide refuses them
	}

	// A further rule must not cost a connection its single bridge. If there are several anyway, it
	// needs room only beside the rules that it overlaps.
	groups := [][]rule{rules}
	if !fitOneBridge(rules) {
		groups = groupOverlapping(rules)
	}

	room := maxRules - len(rules)
	for _, group := range groups {
		raised, rest := raiseOverlaps(group, len(group)+room)
		room -= len(raised) - len(group)
		all = append(all, raised...)
		weakened = append(weakened, rest...)
	}
	return all, weakened
}

// raiseOverlaps is keepHighestQoS for rules that share a bridge, and may grow to the given number.
func raiseOverlaps(rules []rule, most int) (_ []rule, weakened []option) {
	for i := 0; i < len(rules); i++ {
		for j := i + 1; j < len(rules) && rules[i].direction == "out" && rules[i].qos == 0; j++ {
			weak, strong := rules[i], rules[j]
			if strong.direction != "out" || strong.qos == 0 || !topic.Overlaps(weak.local, strong.local) {
				continue
			}
			pattern, hasPrefix := strings.CutPrefix(commonFilter(weak.local, strong.local), weak.localPrefix)
			if !hasPrefix { // a/# also matches a, which no pattern after the prefix a/ names
				weakened = append(weakened, strong.line)
				continue
			}

			both := outRule(strong.line, pattern, weak.localPrefix, weak.remotePrefix, 1)
			switch {
			case both.local == weak.local:
				rules[i] = both
			case both.local == strong.local:
				rules = slices.Insert(slices.Delete(rules, j, j+1), i, both)
				i++
			case len(rules) < most && fitOneBridge(append(slices.Clip(rules), both)):
				rules = slices.Insert(rules, i, both)
				i++
				j++
			default:
				weakened = append(weakened, strong.line)
			}
		}
	}
	return rules, weakened
}

// commonFilter returns the filter for the topics that two overlapping filters both match.
func commonFilter(a, b string) string {
	first, second := strings.Split(a, "/"), strings.Split(b, "/")
	var common []string
	for i := range min(len(first), len(second)) {
		switch {
		case first[i] == "#":
			return strings.Join(append(common, second[i:]...), "/")
		case second[i] == "#":
			return strings.Join(append(common, first[i:]...), "/")
		case first[i] == "+":
			common = append(common, second[i])
		default:
			common = append(common, first[i])
		}
	}
	return strings.Join(common, "/")
}

// topicLine matches PATTERN [DIRECTION [QOS [LOCAL_PREFIX [REMOTE_PREFIX]]]]. Braces would be taken
// for placeholders. "" is the empty text. As in Mosquitto 2.1, a pattern with a space is in quotes.
// A QoS that is no number counts as 0. A comment may follow.
var topicLine = regexp.MustCompile(`(?i)^(?:""|"([^"{}]* [^"{}]*)"|([^\s"{}][^\s{}]*))` +
	`(?:\s+(in|out|both)(?:\s+(?:([012])|([^\s\d#+-]\S*))` +
	`(?:\s+(?:""|([^\s{}#+]+))(?:\s+(?:""|([^\s{}#+]+)))?)?)?)?(?:\s+#.*)?$`)

func (t *translation) parseTopic(o option) (rules []rule) {
	m := topicLine.FindStringSubmatch(o.value)
	if m == nil {
		t.want(false, o,
			"want PATTERN [in|out|both [QOS [LOCAL_PREFIX REMOTE_PREFIX]]], without braces; quote only a pattern with a space")
		return nil
	}
	pattern := m[1] + m[2]
	way := cmp.Or(strings.ToLower(m[3]), "out")
	qos := map[string]int{"1": 1, "2": 1}[m[4]]
	local := m[6]
	remote := m[7]
	t.want(local+pattern != "" && remote+pattern != "", o, "want both prefixes, since the pattern is empty")
	if m[5] != "" {
		t.note(o, fmt.Sprintf("as in Mosquitto, %s counts as QoS 0, and the local prefix is %q", m[5], local))
	}

	if way != "in" {
		rules = append(rules, outRule(o, pattern, local, remote, qos))
	}
	if way != "out" {
		in := outRule(o, pattern, local, remote, qos)
		in.direction = "in"
		in.keys = table{"from": remote + pattern, "to": local + template(remote, pattern), "max-qos": qos}
		rules = append(rules, in)
	}
	return rules
}

// outRule returns the outgoing rule for a pattern and its local and remote prefix.
func outRule(line option, pattern, local, remote string, qos int) rule {
	// Mosquitto renames a message by the first matching line that has a prefix. Of the other lines,
	// one at QoS 0 does not weaken one at QoS 1.
	priority := qos
	if local+remote != "" {
		priority = 2
	}

	return rule{
		line:         line,
		direction:    "out",
		keys:         table{"filter": local + pattern, "to": remote + template(local, pattern), "max-qos": qos},
		priority:     priority,
		local:        local + pattern,
		remote:       remote + pattern,
		qos:          qos,
		localPrefix:  local,
		remotePrefix: remote,
	}
}

// addRules adds to a bridge the rules that FoxMQ accepts after the earlier bridges. It returns the
// earlier bridges together with this one, if it has a rule.
func (t *translation) addRules(earlier []*spec.Plan, bridge table, rules []rule, connection option) []*spec.Plan {
	trial := maps.Clone(bridge)
	for _, r := range rules {
		accepted, _ := trial[r.direction].([]table)
		trial[r.direction] = append(accepted, r.keys)
	}
	plans, err := spec.ParseAfter(earlier, spec.File, t.encode(table{"bridge": []table{trial}}))
	if err == nil {
		maps.Copy(bridge, trial)
		return plans
	}

	switch why := refusedRule.FindString(err.Error()); {
	case why == "":
		t.want(false, connection, err.Error())
		return earlier
	case len(rules) == 1:
		t.note(rules[0].line, fmt.Sprintf("the direction %q is left out: %s", rules[0].direction, why))
		return earlier
	}

	// Find the refused rules by halving.
	plans = earlier
	for half := range slices.Chunk(rules, (len(rules)+1)/2) {
		if more := t.addRules(earlier, bridge, half, connection); len(more) > len(earlier) {
			plans = more
		}
	}
	return plans
}

// refusedRule finds the reason in an error of spec.Parse that is about one rule, not about the
// whole bridge.
var refusedRule = regexp.MustCompile(`\b(filter|from|to): .*|\S+ would come back[^;]*`)

// template replaces the wildcards in a pattern by placeholders, which count the levels of
// prefix+pattern from 1.
func template(prefix, pattern string) string {
	levels := strings.Split(strings.Replace(pattern, "#", "{#}", 1), "/")
	for i, level := range levels {
		if level == "+" {
			levels[i] = fmt.Sprintf("{%d}", strings.Count(prefix, "/")+i+1)
		}
	}
	return strings.Join(levels, "/")
}
