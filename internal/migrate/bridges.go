package migrate

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/util/files"
)

func (t *translation) addBridges() {
	var all []table
	for _, s := range t.bridges {
		o := s.take("connection")
		name := strings.Trim(regexp.MustCompile(`[^a-z0-9_]`).ReplaceAllString(strings.ToLower(o.value), "-"), "-_")
		bridge := table{"name": name, "mqtt": t.remote(s, name, o.label)}
		for _, line := range *s {
			if line.name == "topic" {
				t.addTopic(all, bridge, line)
			}
		}
		t.want(s.take("topic").value != "", o, "want at least one topic")
		if bridge["in"] != nil || bridge["out"] != nil {
			all = append(all, bridge)
			t.note(o,
				"starts with foxmq bridge apply; it uses only the first address, QoS 1 at most, and sends no notifications")
		}
	}
	if all != nil {
		t.addFile(spec.File, t.encode(table{"bridge": all}))
	}
}

// remote returns the table [bridge.mqtt]. It copies the files and the password, since a bridge
// reads only the directory of secrets.
func (t *translation) remote(s *section, name, label string) table {
	addresses := cmp.Or(s.take("address", "addresses"), option{label: label})

	// The port follows the last colon.
	first := regexp.MustCompile(`^\[?(\S*?)]?(?::([1-9]\d*))?(?: |$)`).FindStringSubmatch(addresses.value)
	t.want(isHost(first[1]), addresses, "want an address HOST[:PORT]; IPv6 needs the port, as in 2001:db8::1:1883")

	// A URL escapes the % of a zone.
	addr := net.JoinHostPort(strings.Replace(first[1], "%", "%25", 1), cmp.Or(first[2], "1883"))
	r := table{
		"url":        "mqtt://" + addr,
		"keep-alive": cmp.Or(s.take("keepalive_interval").value, "60") + "s",
		"client-id":  s.take("remote_clientid", "clientid").value,
		"username":   s.take("remote_username", "username").value,
		"alpn":       s.take("bridge_alpn").value,
	}
	version := s.take("bridge_protocol_version")
	t.want(slices.Contains([]string{"", "mqttv31", "mqttv311", "mqttv50"}, version.value),
		version, "want mqttv31, mqttv311 or mqttv50")
	if private := s.take("try_private").value; version.value != "mqttv50" {
		r["version"], r["bridge-bit"] = "3.1.1", private != "false"
	}
	hasAuthorities := slices.ContainsFunc(*s, func(o option) bool {
		return o.name == "bridge_cafile" || o.name == "bridge_capath"
	})
	if s.take("bridge_tls_use_os_certs").value == "true" || hasAuthorities {
		r["url"] = "mqtts://" + addr
	}
	for _, kind := range []string{"ca", "cert", "key"} {
		if o := s.take("bridge_" + kind + "file"); o.value != "" {
			data, err := files.ReadPEM(o.value)
			t.want(err == nil, o, fmt.Sprint(err))
			r[kind+"-file"] = filepath.Base(t.addFile(filepath.Join(spec.SecretsDir, name+"."+kind+".pem"), data))
		}
	}
	if password := s.take("remote_password", "password").value; password != "" {
		r["password"] = table{
			"file": filepath.Base(t.addFile(filepath.Join(spec.SecretsDir, name+".password"), []byte(password))),
		}
	}
	return present(r)
}

// topicLine matches PATTERN [DIRECTION [QOS [LOCAL_PREFIX [REMOTE_PREFIX]]]]. Braces would be taken
// for placeholders. "" is the empty text. As in Mosquitto 2.1, a pattern with a space is in quotes.
// A comment may follow.
var topicLine = regexp.MustCompile(`(?i)^(?:""|"([^"{}]* [^"{}]*)"|([^\s"{}][^\s{}]*))` +
	`(?:\s+(in|out|both)(?:\s+([012])(?:\s+(?:""|([^\s{}#+]+))(?:\s+(?:""|([^\s{}#+]+)))?)?)?)?(?:\s+#.*)?$`)

// addTopic adds the rules for a topic line to a bridge, except those that FoxMQ would refuse after
// the earlier bridges.
func (t *translation) addTopic(earlier []table, bridge table, o option) {
	m := topicLine.FindStringSubmatch(o.value)
	if m == nil {
		t.want(false, o,
			"want PATTERN [in|out|both [QOS [LOCAL_PREFIX REMOTE_PREFIX]]], without braces; quote only a pattern with a space")
		return
	}
	pattern := m[1] + m[2]
	way := strings.ToLower(m[3])
	qos := bridgeQoS[m[4]]
	local := m[5]
	remote := m[6]
	t.want(local+pattern != "" && remote+pattern != "", o, "want both prefixes, since the pattern is empty")
	rules := map[string]table{
		"out": {"filter": local + pattern, "to": remote + template(local, pattern), "max-qos": qos},
		"in":  {"from": remote + pattern, "to": local + template(remote, pattern), "max-qos": qos},
	}
	for _, direction := range map[string][]string{
		"":     {"out"},
		"out":  {"out"},
		"in":   {"in"},
		"both": {"out", "in"},
	}[way] {
		trial := maps.Clone(bridge)
		accepted, _ := bridge[direction].([]table)
		trial[direction] = append(accepted, rules[direction])
		if _, err := spec.Parse(spec.File, t.encode(table{"bridge": append(earlier, trial)})); err == nil {
			bridge[direction] = trial[direction]
		} else if why := refusedRule.FindString(err.Error()); why != "" {
			t.note(o, fmt.Sprintf("the direction %q is left out: %s", direction, why))
		} else {
			t.want(false, o, err.Error())
		}
	}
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
