package nodeconfig

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/hint"
)

func settingFlags() *pflag.FlagSet { return Bind(new(foxmq.Options)) }

// hintFor returns the hint for a foxmq.toml that has a mistake.
func hintFor(t *testing.T, text string) string {
	t.Helper()
	err := config.MergeText(settingFlags(), config.SettingsFile, []byte(text))
	if err == nil {
		t.Errorf("%q is accepted", text)
	}
	return hint.Of(err)
}

func TestGuessedKeysGetTheRightPointer(t *testing.T) {
	for want, keys := range map[string]string{
		"FOXMQ_LOG=debug": "log-level log_level loglevel logLevel LOG-LEVEL level " +
			"verbose debug log_type logger",
		"standard error":          "log-file log_dest",
		"did you mean log?":       "log-format",
		"mqtt-addr has":           "port host bind bind_address listen listener mqtt-port address",
		"[[listener]]":            "listener per_listener_settings",
		"the key listeners":       "per_listener_settings",
		"the key queue-qos0":      "queue_qos0_messages queue-qos0",
		"tls-cert-file and":       "cert certfile cert-file",
		"tls-client-ca-file":      "cafile ca-file",
		"mqtts turns on":          "tls ssl",
		"websockets turns on":     "protocol ws-port",
		"foxmq user add":          "password username",
		"takes password-file":     "password_file password-file acl_file acl-file",
		"allow-anonymous-login?":  "allow_anonymous allow-anonymous allow_anonymous_login",
		"data-dir says":           "persistence persistence_location data",
		"session_waiting in":      "max_queued_messages",
		"session_waiting_bytes":   "max_queued_bytes",
		"max-inflight-out limits": "max_inflight_messages",
		"max-session-expiry?":     "persistent_client_expiration",
		"max-keep-alive?":         "max_keepalive",
		"max-connections?":        "max_connections max-clients max-conn max-conections",
		"max-topic-aliases?":      "max_topic_alias",
		"mqtt-addr?":              "mqtt-adr mqtt_addr mqtt-addrs mqtt-dadr",
		"durability says":         "sync autosave_interval",
		"address-book.toml":       "peers cluster-cert",
		"no setting for this":     "tls_keyform max_inflight_bytes retry_interval max_qos",

		// Each of these looks like a setting that does something else.
		"--help lists": "node strict hold min-memory run-time lock-level send-interval",
	} {
		for key := range strings.FieldsSeq(keys) {
			if got := hintFor(t, key+" = 1"); !strings.Contains(got, want) {
				t.Errorf("%s: the hint is %q, want %q", key, got, want)
			}
		}
	}
}

func TestGuessedValuesAndSyntaxGetTheRightPointer(t *testing.T) {
	for text, want := range map[string]string{
		`log = "debug"`:                 "FOXMQ_LOG=debug",
		"[log]\nlevel = 'debug'":        "FOXMQ_LOG=debug",
		"[mqtt]\nport = 1883":           "mqtt-addr has",
		"quic = true\nlistener 1883\n":  "write KEY = VALUE; mqtt-addr has",
		"allow_anonymous true\r\n":      "write KEY = VALUE; did you mean allow-anonymous-login?",
		"max_connections 100":           "write KEY = VALUE; did you mean max-connections?",
		"queue_qos0_messages true":      "the key queue-qos0",
		`mqtt-addr = ["a:1", "b:2"]`:    "[[listener]]",
		`websockets-addr = ["a:1"]`:     "[[listener]]",
		"[[bridge]]\nname = 'upstream'": "bridges.toml",
	} {
		if got := hintFor(t, text); !strings.Contains(got, want) {
			t.Errorf("%q: the hint is %q, want %q", text, got, want)
		}
	}
}

// A name in the table of guesses must not hide the setting that was mistyped.
func TestEverySettingIsFoundInOtherSpellings(t *testing.T) {
	settingFlags().VisitAll(func(f *pflag.Flag) {
		typed := strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
		if got := hintFor(t, typed+" = 1"); !strings.Contains(got, f.Name) {
			t.Errorf("%s: the hint is %q", typed, got)
		}
	})
}
