package migrate

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/bridge/mqttbridge"
	"github.com/foxmq/foxmq/internal/bridge/spec"
)

// The range of a bridge's keep alive, in seconds: Mosquitto's least, and FoxMQ's most.
const minKeepAlive, maxKeepAlive = 5, 18 * 3600

func (t *translation) addBridges() {
	var all []table
	var plans []*spec.Plan
	for _, s := range t.bridges {
		o := s.take("connection")
		name := strings.Trim(regexp.MustCompile(`[^a-z0-9_]`).ReplaceAllString(strings.ToLower(o.value), "-"), "-_")
		remote := t.remote(s, name, o)
		rules, weakened := t.takeRules(s, o)
		if len(weakened) > 0 {
			t.keepQoS0(remote, weakened[0])
		}

		before := len(all)
		for i, rules := range t.divide(rules, o) {
			bridge := newPart(name, remote, i)
			if len(t.errs) == 0 { // or the same mistake would be reported again
				plans = t.addRules(plans, bridge, rules, o)
			}
			if bridge["in"] != nil || bridge["out"] != nil {
				all = append(all, bridge)
			}
		}

		if len(all) > before {
			t.note(o,
				"starts with foxmq bridge apply; it uses QoS 1 at most, and notifies only a remote notification_topic")
		}
	}
	if all != nil {
		t.addFile(spec.File, t.encode(table{"bridge": all}))
		t.noteBridgesOnly()
	}
}

// keepQoS0 makes a bridge keep all messages in an outage, since it sends some of a line at QoS 1 at
// QoS 0. A clean bridge is meant to lose them.
func (t *translation) keepQoS0(remote table, weakened option) {
	isClean := remote["clean"] == mqttbridge.CleanOut || remote["clean"] == mqttbridge.CleanBoth
	if _, drops := remote["queue-qos0"]; !drops || isClean {
		return
	}

	delete(remote, "queue-qos0")
	t.note(weakened, "a line with a prefix sends some of these messages at QoS 0; so that no outage loses them, "+
		"the bridge also keeps QoS 0, unlike Mosquitto; to drop that, import a copy in which the lines do not overlap")
}

// noteBridgesOnly reports the switches that the bridges have taken over, but that concern clients too.
func (t *translation) noteBridgesOnly() {
	for _, name := range []string{"queue_qos0_messages", "upgrade_outgoing_qos"} {
		if o := t.global.peek(name); t.takeLooseSwitch(&t.global, name) != "" {
			t.note(o, "applies to bridges only, not to clients")
		}
	}
}

// remote returns the table [bridge.mqtt]. It copies the files and the password, since a bridge
// reads only the directory of secrets.
func (t *translation) remote(s *section, name string, connection option) table {
	addresses := cmp.Or(s.take("address", "addresses"), option{label: connection.label})
	keepAlive := t.number(cmp.Or(s.take("keepalive_interval"), option{value: "60"}))
	r := table{
		"keep-alive": fmt.Sprint(min(max(keepAlive, minKeepAlive), maxKeepAlive), "s"),
		"client-id":  t.takeClientID(s, connection),
		"username":   s.take("remote_username", "username").value,
		"alpn":       s.take("bridge_alpn").value,
	}

	version := s.take("bridge_protocol_version")
	t.want(slices.Contains([]string{"", "mqttv31", "mqttv311", "mqttv50"}, version.value),
		version, "want mqttv31, mqttv311 or mqttv50")
	if private := s.take("try_private").value; version.value != "mqttv50" {
		r["version"], r["bridge-bit"] = "3.1.1", private != "false"
	}
	t.addOutages(r, s, version)

	scheme := "mqtt://"
	if t.addTLS(r, s, name) {
		scheme = "mqtts://"
	}

	urls := t.urls(scheme, addresses)
	if len(urls) == 1 {
		r["url"] = urls[0]
	} else {
		r["urls"] = urls
	}
	if roundRobin := t.takeLooseSwitch(s, "round_robin") == "true"; len(urls) > 1 && !roundRobin {
		t.note(addresses, "the bridge stays with the address that works, and does not return to the first")
	}

	// Mosquitto sends no password without a user name.
	if password := s.take("remote_password", "password").value; password != "" && r["username"] != "" {
		r["password"] = table{
			"file": t.addFile(filepath.Join(spec.SecretsDir, name+".password"), []byte(password)),
		}
	}

	if name := takeNotificationTopic(s); name != "" {
		retains := s.peek("bridge_outgoing_retain").value != "false" // Mosquitto's will ignores it
		r["birth"] = table{"topic": name, "payload": "1", "qos": 1, "retain": retains}
		r["will"] = table{"topic": name, "payload": "0", "qos": 1, "retain": true}
	}
	return present(r)
}

// takeClientID returns the client ID that the other broker knows. Its rules may depend on it, and it
// has the waiting messages under it.
func (t *translation) takeClientID(s *section, connection option) string {
	if id := s.take("remote_clientid", "clientid").value; id != "" {
		return id
	}

	host, err := os.Hostname()
	if err != nil {
		t.note(connection, "its client ID changes; if the other broker checks it, set remote_clientid")
		return ""
	}

	name, _, _ := strings.Cut(connection.value, " ")
	id := host + "." + name
	t.note(connection, fmt.Sprintf("its client ID is %q, as Mosquitto's on this machine; "+
		"if that ran on another one, or you copy the files to others, change client-id", id))
	return id
}

// addOutages adds the keys that say which messages of an outage a bridge passes on. In Mosquitto,
// the remote session holds the incoming messages, and the local one the outgoing.
func (t *translation) addOutages(remote table, s *section, version option) {
	clean := t.takeLooseSwitch(s, "cleansession")
	cleanIn := clean == "true"
	cleanOut := cmp.Or(t.takeLooseSwitch(s, "local_cleansession"), clean) == "true"

	// In MQTT 5 a session ends with its connection by default. Only Mosquitto 2.1 can ask for more.
	expiry := s.peek("bridge_session_expiry_interval").value
	if version.value == "mqttv50" && !cleanIn && strings.Trim(expiry, "0") == "" {
		cleanIn = true
		t.note(version, "as with Mosquitto, the other broker keeps no messages for the bridge during an outage; "+
			`to have them kept, remove "in" from clean`)
	}

	switch {
	case cleanIn && cleanOut:
		remote["clean"] = mqttbridge.CleanBoth
	case cleanIn:
		remote["clean"] = mqttbridge.CleanIn
	case cleanOut:
		remote["clean"] = mqttbridge.CleanOut
	}

	if cleanOut || !t.isGloballyOn("queue_qos0_messages") {
		remote["queue-qos0"] = false
	}
}

// peek returns what take would, but leaves the option in the section.
func (s *section) peek(name string) option { return new(slices.Clone(*s)).take(name) }

// isGloballyOn reports whether a switch is on that concerns clients as well as bridges.
func (t *translation) isGloballyOn(name string) bool {
	return looseSwitch(t.global.peek(name)) == "true"
}

// takeLooseSwitch returns "true", "false" or "". Earlier releases imported these switches with any
// value, so an odd one must not stop the import.
func (t *translation) takeLooseSwitch(s *section, name string) string {
	o := s.take(name)
	value := looseSwitch(o)
	if value == "" && o.value != "" {
		t.note(o, "neither true nor false, so FoxMQ does not apply it")
	}
	return value
}

func looseSwitch(o option) string {
	return switches[regexp.MustCompile(`\w+`).FindString(strings.ToLower(o.value))]
}

// hostAndPort splits an address. The port follows the last colon.
var hostAndPort = regexp.MustCompile(`(?s)^\[?(.*?)]?(?::([1-9]\d*))?$`)

// urls returns a URL for each address of a bridge.
func (t *translation) urls(scheme string, addresses option) (urls []string) {
	const wanted = "want an address HOST[:PORT]; IPv6 needs the port, as in 2001:db8::1:1883"

	for address := range strings.FieldsSeq(addresses.value) {
		if address[0] == '#' {
			break
		}
		if len(urls) == mqttbridge.MaxURLs {
			t.note(addresses, fmt.Sprintf("only the first %d are used", len(urls)))
			break
		}

		parts := hostAndPort.FindStringSubmatch(address)
		t.want(isHost(parts[1]), addresses, wanted)
		host := strings.Replace(parts[1], "%", "%25", 1) // a URL escapes the % of a zone
		urls = append(urls, scheme+net.JoinHostPort(host, cmp.Or(parts[2], "1883")))
	}
	t.want(urls != nil, addresses, wanted)
	return urls
}

// takeNotificationTopic returns the topic on which a bridge tells the other broker its state, or "".
// Mosquitto's default is left out: it is below $SYS, where many brokers refuse a will.
func takeNotificationTopic(s *section) string {
	rest := slices.Clone(*s)
	if rest.take("notifications").value == "false" || rest.take("notifications_local_only").value == "true" {
		return ""
	}

	name := rest.take("notification_topic").value
	if name != "" {
		*s = rest
	}
	return name
}
