package migrate

import (
	"regexp"
	"strings"
	"sync"

	"github.com/foxmq/foxmq/internal/listener"
)

// anyOf matches a whole text against any of the expressions in a list that is separated by
// white space.
func anyOf(list string) func(string) bool {
	alternatives := strings.Join(strings.Fields(list), "|")

	// The expression is compiled on first use, so that a node does not pay for it.
	compiled := sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile("^(" + alternatives + ")$") })
	return func(text string) bool { return compiled().MatchString(text) }
}

var (
	// These match the names of options, by their section and by the kind of their value.
	ofLogin    = anyOf(`allow_anonymous password_file acl_file`)
	ofListener = anyOf(`protocol socket_domain bind_interface mount_point (ca|cert|key|crl)file capath tls_.* psk_hint
		require_certificate use_.* max(imum)?_qos max_connections listener_allow_anonymous`)
	ofBridge = anyOf(`
		address(es)? topic bridge_.* (remote_)?(clientid|username|password) keepalive_interval start_type try_private
		notification.* (local_)?cleansession round_robin`)

	// These keep their spaces and #.
	isText = anyOf(`.*(file|path|_dir) (remote_)?(clientid|username|password) clientid_prefixes (notification_)?topic`)

	isSwitch = anyOf(`
		.*allow_.* per_listener_settings require_certificate use_.* try_private retain_available
		bridge_(outgoing_retain|tls_use_os_certs|insecure|require_ocsp) notifications(_local_only)?`)
	switches = map[string]string{"true": "true", "1": "true", "false": "false", "0": "false"}

	// asFoxMQ matches NAME=VALUE where FoxMQ does the same without a setting.
	asFoxMQ = anyOf(`
		(persistence|retain_available|allow_zero_length_clientid)=true
		(use_.*|require_certificate|allow_anonymous)=false protocol=mqtt max(imum)?_qos=2
		(bridge_)?tls_version=tlsv1.2 tls_keyform=pem start_type=automatic cleansession=false notifications=false
		bridge_(insecure|require_ocsp)=false`)

	// impliesListener matches NAME=VALUE for which Mosquitto opens its default listener.
	impliesListener = anyOf(`
		(socket_domain bind_interface mount_point (ca|cert|key|crl)file capath psk_hint password_file)=.*
		(require_certificate use_.*)=true protocol=websockets max_qos=[01] max_connections=\d+`)

	// harmless matches NAME=VALUE where leaving the option out gives nobody access. An unknown
	// option is not harmless.
	harmless = anyOf(`
		(log_.* websockets_(log_level|headers_size) connection_messages pid_file user (retained_)?persistence.*
		autosave_.* memory_limit set_tcp_nodelay http_dir include_dir psk_file capath dhparamfile (bridge_)?ciphers.*
		max_(queued|inflight)_.* max_topic_.* queue_qos0_messages upgrade_outgoing_qos
		allow_(duplicate_messages|zero_length_clientid) auto_id_prefix check_retain_source .*_interval
		packet_buffer_size cleansession local_.* notification.* (restart|idle)_timeout round_robin threshold
		max(imum)?_qos max_connections retain_available auth_plugin_deny_special_chars
		bridge_(insecure|attempt_unsubscribe|bind_address|outgoing_retain|max_.*|tcp_.*|receive_maximum|reload_type))=.*
		(bridge_)?tls_version=tlsv1(.[13])? start_type=(lazy|once) allow_anonymous=true`)

	// isHost matches the form of a name or IPv4 address, or of a short or full IPv6 address with an
	// optional zone.
	isHost = anyOf(`[\w.-]+ ([\w:]*::[\w:.]*|(\w+:){7}\w+)(%[\w.-]+)?`)

	// kinds are FoxMQ's listeners for each protocol, by whether they use TLS.
	kinds = map[string]map[bool]string{
		"mqtt":       {false: listener.MQTT, true: listener.MQTTS},
		"websockets": {false: listener.WebSockets, true: listener.SecureWebSockets},
	}

	// consequences say what users will notice of an option NAME=VALUE that has no counterpart.
	consequences = map[string]string{
		"persistence=false":   "no counterpart; sessions and retained messages outlast a restart",
		"tls_version=tlsv1.3": "no counterpart; FoxMQ also accepts TLS 1.2",
	}

	loadsPlugin = anyOf(`(auth_|global_)?plugin plugin_load`)

	// plugins are recognized by the path of their library.
	plugins = []struct {
		matches     func(path string) bool
		replacement string
	}{
		{
			anyOf(`.*(go-auth|auth-plug).*`),
			"In that copy, name the plugin's files as password_file and acl_file. For HTTP, JWT, SQL or Redis, add a " +
				"user source (docs/reference/user-sources.md). Add Home Assistant's accounts with foxmq user add",
		},
		{
			anyOf(`.*dynamic.security.*`),
			"Cluster users replace dynamic security: add each client with foxmq user add --cluster, " +
				"and the rules of its roles with foxmq user permit (docs/users.md)",
		},
		{anyOf(`.*sparkplug.*`), "Then set sparkplug = true in foxmq.toml"},
	}
)
