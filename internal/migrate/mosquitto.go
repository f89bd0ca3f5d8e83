// Package migrate translates Mosquitto's configuration; see docs/reference/import.md. Where FoxMQ cannot do the same, it allows less.
package migrate

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"math"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/files"
)

type table = map[string]any

type translation struct {
	global, unnamed    section // unnamed is Mosquitto's default listener
	listeners, bridges []*section
	perListener        bool
	dir                string
	note               func(o option, difference string)
	settings           table   // foxmq.toml
	access             []table // the rules of users.toml
	files              []files.File
	err                error
}

// Mosquitto translates a mosquitto.conf into files for the directory dir, and calls tell for each difference. It writes nothing.
func Mosquitto(path, dir string, tell func(string)) ([]files.File, error) {
	t := &translation{dir: dir, settings: table{"max-session-expiry": int64(math.MaxUint32)}} // Mosquitto keeps sessions for ever
	t.note = func(o option, difference string) { tell(cmp.Or(o.label, path) + ": " + difference) }
	if err := t.read(path, false); err != nil {
		return nil, err
	}
	t.addListeners()
	t.addLimits()
	t.addBridges()
	if prefix := t.global.take("clientid_prefixes").value; prefix != "" {
		t.access = append(t.access, table{"action": "allow", "clients": []string{prefix + "*"}}, table{"action": "deny"})
	}
	for _, s := range slices.Concat([]*section{&t.global, &t.unnamed}, t.listeners, t.bridges) {
		for _, o := range slices.DeleteFunc(*s, func(o option) bool { return asFoxMQ(o.name + "=" + o.value) }) {
			t.note(o, "no counterpart")
			t.want(harmless(o.name+"="+o.value), o, "FoxMQ could allow more without it; if you accept that, import a copy without this line")
		}
	}
	t.settings["admin-token-file"] = t.addFile("admin-token", []byte(rand.Text())) // by default, local users need no token for some routes
	t.addFile(config.SettingsFile, t.encode(t.settings))
	t.addFile(config.UsersFile, t.encode(table{"access": t.access}))
	return t.files, t.err
}

var (
	// asFoxMQ matches NAME=VALUE where FoxMQ does the same without a setting.
	asFoxMQ = anyOf(`(persistence|retain_available|allow_zero_length_clientid)=true (use_.*|require_certificate|allow_anonymous)=false
		protocol=mqtt max(imum)?_qos=2 (bridge_)?tls_version=tlsv1.2 tls_keyform=pem start_type=automatic cleansession=false
		bridge_insecure=false bridge_outgoing_retain=true bridge_capath=/etc/ssl/certs/?`)
	// harmless matches NAME=VALUE where leaving the option out gives nobody access. An unknown option is not harmless.
	harmless = anyOf(`(log_.* websockets_(log_level|headers_size) connection_messages pid_file user (retained_)?persistence.* autosave_.*
		memory_limit set_tcp_nodelay http_dir include_dir psk_file capath dhparamfile (bridge_)?ciphers.* max_(queued|inflight)_.* max_topic_.*
		queue_qos0_messages upgrade_outgoing_qos allow_(duplicate_messages|zero_length_clientid) auto_id_prefix check_retain_source .*_interval
		packet_buffer_size cleansession local_.* notification.* (restart|idle)_timeout round_robin threshold
		bridge_(insecure|attempt_unsubscribe|max_.*|tcp_.*|receive_maximum|reload_type))=.* (bridge_)?tls_version=tlsv1(.1)?`)
	// kinds are FoxMQ's listeners for each protocol, by whether they use TLS.
	kinds = map[string]map[bool]string{"mqtt": {false: "mqtt", true: "mqtts"}, "websockets": {false: "websockets", true: "secure-websockets"}}
	// unreached are the networks that cannot reach Mosquitto at an address where FoxMQ listens for both IPv4 and IPv6.
	unreached = map[string][]string{"0.0.0.0": {"2000::/3", "8000::/1"}, "::": {"0.0.0.0/0"}}
	// limits are the numbers that have a setting, with the range that FoxMQ allows. Below that range, 0 and -1 mean no limit.
	limits = []struct {
		name, setting, meaning string
		least, most            int64
	}{
		{"max_connections", "max-connections", "for all listeners together", 1, 1 << 30},
		{"max_inflight_messages", "max-inflight", "for messages from a client only", 1, 65535},
		{"max_keepalive", "max-keep-alive", "for MQTT 5 only", 0, 65535},
		{"max_packet_size", "max-packet-size", "bytes", 1 << 10, 16 << 20},
		{"message_size_limit", "max-packet-size", "bytes, with topic and properties", 1 << 10, 16 << 20},
		{"persistent_client_expiration", "max-session-expiry", "seconds", 1, math.MaxUint32},
		{"sys_interval", "sys-interval", "seconds", 0, 3600},
	}
	units = map[string]int64{"": 1, "h": 3600, "d": 86400, "w": 7 * 86400, "m": 30 * 86400, "y": 365 * 86400}
)

// login says who may use a listener. With authorities, clients log in by certificate only.
type login struct {
	passwords, acl, authorities string
	anonymous                   bool
}

// addListeners translates the listeners that FoxMQ can have together: one of each kind, with the same logins and certificate.
func (t *translation) addListeners() {
	port, bind := t.unnamed.take("port"), t.unnamed.take("bind_address")
	local := port.value+bind.value == "" && len(t.listeners) == 0 // Mosquitto then serves only its own machine, and needs no login
	if local {
		bind.value = "127.0.0.1"
	}
	if port.value+bind.value != "" {
		first := append(t.unnamed, option{cmp.Or(port.label, bind.label), "listener", cmp.Or(port.value, "1883") + " " + bind.value})
		t.listeners, t.unnamed = slices.Insert(t.listeners, 0, &first), nil
	}
	shared := section{t.global.take("password_file"), t.global.take("acl_file"), t.global.take("allow_anonymous")}
	var logins []login
	for _, s := range t.listeners {
		*s = slices.DeleteFunc(slices.Concat(shared, *s), func(o option) bool { return o.name == "" })
		anonymous := cmp.Or(s.take("listener_allow_anonymous").value, s.take("allow_anonymous").value, fmt.Sprint(local))
		l, authorities := login{abs(s.take("password_file").value), abs(s.take("acl_file").value), "", anonymous == "true"}, s.take("cafile")
		if o := s.take("require_certificate"); o.value == "true" {
			named := s.take("use_identity_as_username").value == "true" && authorities.value != ""
			t.want(named, o, "FoxMQ can require a certificate only as the login; that takes cafile and use_identity_as_username true")
			l = login{acl: l.acl, authorities: abs(authorities.value)}
		}
		logins = append(logins, l)
	}
	chosen := logins[max(0, slices.IndexFunc(logins, func(l login) bool { return !l.anonymous && l.passwords+l.authorities != "" }))]
	for i, s := range t.listeners {
		t.addListener(s, logins[i], chosen)
	}
	if t.settings["mqtt-addr"] == nil {
		t.want(t.settings["unix-socket"] == nil, option{label: "listener 0"}, "FoxMQ also listens on TCP; add a plain listener")
		t.note(option{}, "FoxMQ always has a plain listener; it gets a free port of 127.0.0.1, with the same logins")
		t.settings["mqtt-addr"] = "127.0.0.1:0"
	}
	t.addLogin(chosen)
}

func (t *translation) addListener(s *section, own, chosen login) {
	o, cert := s.take("listener"), abs(s.take("certfile").value)
	port, host, _ := strings.Cut(o.value, " ")
	host = cmp.Or(host, map[string]string{"ipv4": "0.0.0.0", "ipv6": "::"}[s.take("socket_domain").value])
	kind := kinds[cmp.Or(s.take("protocol").value, "mqtt")][cert != ""]
	key, addr := kind+"-addr", net.JoinHostPort(host, port)
	if port == "0" {
		key, addr = "unix-socket", abs(host)
	}
	switch {
	case kind == "", port == "0" && kind != "mqtt", own.authorities != "" && kind != "mqtts":
		t.note(o, "left out: FoxMQ has no such listener")
	case own != chosen, t.settings[key] != nil, cert != "" && cmp.Or[any](t.settings["tls-cert-file"], cert) != cert:
		t.note(o, "left out: FoxMQ has one listener of each kind, and all share their logins and certificate")
	default:
		t.settings[key], t.settings[kind] = addr, true
		delete(t.settings, "mqtt") // the plain listener has no switch
		if crl := s.take("crlfile").value; own.authorities != "" {
			maps.Copy(t.settings, table{"tls-client-ca-file": own.authorities, "tls-client-crl-file": abs(crl), "tls-username-from-cert": true})
		}
		maps.Copy(t.settings, present(table{"tls-cert-file": cert, "tls-key-file": abs(s.take("keyfile").value)}))
		if unreached[host] != nil {
			t.note(o, "users.toml denies the other IP version, on all listeners")
			t.access = append(t.access, table{"action": "deny", "networks": unreached[host]})
		}
		return
	}
	*s = nil
}

func (t *translation) addLogin(l login) {
	others := "allow" // what a client may do that no source knows, such as one with a certificate
	if l.acl != "" {
		others = "deny"
		t.note(option{label: l.acl}, `patterns are as strict as in Mosquitto 2.1; for 2.0, set version = "2.0" in foxmq.toml`)
		if l.passwords == "" {
			l.passwords = t.addFile("passwords", nil)
			t.note(option{label: l.passwords}, "a user has no rights until mosquitto_passwd adds it here; with a certificate, use a random password")
		}
	}
	t.addFile(config.PermissionsFile, t.encode(table{"default": others}))
	t.settings["allow-anonymous-login"] = l.anonymous && l.passwords == ""
	if l.passwords != "" {
		source := table{"type": "mosquitto", "version": "2.1", "password-file": l.passwords, "acl-file": l.acl, "allow-anonymous": l.anonymous}
		t.settings[config.SourcesKey] = []table{present(source)}
	}
}

func (t *translation) addLimits() {
	for _, l := range limits {
		if o := t.global.take(l.name); o.value != "" {
			digits := strings.TrimRight(o.value, "hdwmy")
			n, err := strconv.ParseInt(digits, 10, 33)
			t.want(err == nil && units[o.value[len(digits):]] > 0, o, "want a number")
			if n *= units[o.value[len(digits):]]; n < min(1, l.least) {
				n = l.most
			}
			earlier, _ := t.settings[l.setting].(int64)
			t.settings[l.setting] = min(max(n, l.least), cmp.Or(earlier, l.most))
			t.note(o, fmt.Sprintf("now %s = %d (%s)", l.setting, t.settings[l.setting], l.meaning))
		}
	}
}

func (t *translation) addBridges() {
	var all []table
	for _, s := range t.bridges {
		o, ins, outs := s.take("connection"), t.rules(*s, "in", "from"), t.rules(*s, "out", "filter")
		s.take("topic")
		name := strings.Trim(regexp.MustCompile(`[^a-z0-9_]`).ReplaceAllString(strings.ToLower(o.value), "-"), "-_")
		all = append(all, present(table{"name": name, "in": ins, "out": outs, "mqtt": t.remote(s, name)}))
		t.note(o, "starts with foxmq bridge apply; it uses only the first address, QoS 1 at most, and sends no notifications")
	}
	if text := t.encode(table{"bridge": all}); all != nil {
		_, err := spec.Parse(t.addFile(spec.File, text), text)
		t.err = errors.Join(t.err, err)
	}
}

// remote returns the table [bridge.mqtt]. It copies the files and the password, since a bridge reads only the directory of secrets.
func (t *translation) remote(s *section, name string) table {
	addr, _, _ := strings.Cut(s.take("address", "addresses").value, " ")
	r := table{
		"url": "mqtt://" + connector.Address(addr, "1883"), "keep-alive": cmp.Or(s.take("keepalive_interval").value, "60") + "s",
		"client-id": s.take("remote_clientid", "clientid").value, "username": s.take("remote_username", "username").value,
		"alpn": s.take("bridge_alpn").value,
	}
	if private := s.take("try_private").value; s.take("bridge_protocol_version").value != "mqttv50" {
		r["version"], r["bridge-bit"] = "3.1.1", private != "false"
	}
	if slices.ContainsFunc(*s, func(o option) bool { return strings.HasPrefix(o.name, "bridge_ca") }) {
		r["url"] = "mqtts://" + connector.Address(addr, "1883")
	}
	for _, kind := range []string{"ca", "cert", "key"} {
		if o := s.take("bridge_" + kind + "file"); o.value != "" {
			data, err := files.ReadPEM(o.value)
			t.want(err == nil, o, fmt.Sprint(err))
			r[kind+"-file"] = filepath.Base(t.addFile(filepath.Join(spec.SecretsDir, name+"."+kind+".pem"), data))
		}
	}
	if password := s.take("remote_password", "password").value; password != "" {
		r["password"] = table{"file": filepath.Base(t.addFile(filepath.Join(spec.SecretsDir, name+".password"), []byte(password)))}
	}
	return present(r)
}

// topicLine matches PATTERN [DIRECTION [QOS [LOCAL_PREFIX [REMOTE_PREFIX]]]]. Braces would be taken for placeholders.
var topicLine = regexp.MustCompile(`(?i)^([^ {}]+)(?: (in|out|both)(?: ([012])(?: ([^ {}]+)(?: ([^ {}]+))?)?)?)?$`)

// rules translates a bridge's topic lines of one direction. The key names a rule's filter.
func (t *translation) rules(s section, direction, key string) (rules []table) {
	for _, o := range s {
		m := topicLine.FindStringSubmatch(o.value)
		t.want(o.name != "topic" || m != nil, o, "want PATTERN [in|out|both [QOS [LOCAL_PREFIX REMOTE_PREFIX]]], without braces")
		if o.name != "topic" || m == nil || !slices.Contains([]string{direction, "both"}, strings.ToLower(cmp.Or(m[2], "out"))) {
			continue
		}
		pattern, from, to := strings.TrimPrefix(m[1], `""`), strings.TrimPrefix(m[4], `""`), strings.TrimPrefix(m[5], `""`)
		if direction == "in" {
			from, to = to, from
		}
		levels := strings.Split(pattern, "/")
		for i, level := range levels {
			levels[i] = cmp.Or(map[string]string{"#": "{#}", "+": fmt.Sprintf("{%d}", strings.Count(from, "/")+i+1)}[level], level)
		}
		rules = append(rules, table{key: from + pattern, "to": to + strings.Join(levels, "/"), "max-qos": min(1, cmp.Or(m[3], "0")[0]-'0')})
	}
	return rules
}

// want fails the translation unless a condition holds.
func (t *translation) want(holds bool, o option, problem string) {
	t.err = errors.Join(t.err, connector.Want(holds, o.label+": "+problem))
}

// addFile adds a file to the result, and returns its absolute path.
func (t *translation) addFile(name string, data []byte) string {
	t.files = append(t.files, files.File{Path: filepath.Join(t.dir, name), Data: data, Mode: 0o600})
	return abs(filepath.Join(t.dir, name))
}

// abs makes a path independent of where the node is started. An empty path stays empty.
func abs(path string) string {
	if absolute, err := filepath.Abs(path); err == nil && path != "" {
		return absolute
	}
	return path
}

func (t *translation) encode(v table) []byte {
	text, err := toml.Marshal(present(v))
	t.err = errors.Join(t.err, err)
	return append([]byte("# Imported from Mosquitto.\n"), text...)
}

// present removes the empty texts and lists from a table.
func present(v table) table {
	maps.DeleteFunc(v, func(_ string, value any) bool { list, ok := value.([]table); return value == "" || ok && list == nil })
	return v
}
