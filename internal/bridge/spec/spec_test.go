package spec

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

const (
	hook     = "webhook.url = 'http://localhost'\n"
	all      = "out = [{ filter = '#' }]\n"
	old      = "mqtt = { url = 'mqtt://localhost', version = '3.1.1' }\n"
	plain    = "mqtt = { url = 'mqtt://localhost', version = '3.1.1', bridge-bit = false }\n"
	lake     = "kafka = { brokers = ['localhost'], transactional-id = 't' }\n"
	named    = "mqtt = { url = 'mqtt://localhost', client-id = 'c' }\n"
	events   = "events = ['client.connected']\n"
	second   = "[[bridge]]\nname = 'c'\n"
	table    = "sql = { type = 'mysql', server = 'localhost', database = 'd', username = 'u' }\n"
	channels = "redis = { server = 'localhost', mode = 'channels' }\n"
)

// parse parses a bridge whose keys begin in line 3.
func parse(keys string) ([]*Plan, error) { return Parse("f", []byte("[[bridge]]\nname = 'b'\n"+keys)) }

func TestExampleFile(t *testing.T) {
	text, _ := os.ReadFile("../../../foxmq.d.example/" + File)
	if plans, err := Parse(File, text); len(plans) != 1 {
		t.Error(plans, err)
	}
}

func TestMistakes(t *testing.T) {
	for keys, want := range map[string]string{
		all:                             "f:1: bridge \"b\": want exactly one of",
		all + hook + channels:           "want exactly one of",
		hook:                            "nothing to do",
		"batchsize = 1":                 `f:3: unknown key "bridge.batchsize"`,
		"batch-size = 0":                "f:3: bridge \"b\": batch-size: want",
		"limit = '1XB'":                 "f:3: want a size",
		"limit = 5":                     "want a size",
		"limit = { Bytes = 5 }":         "f:3:",
		"retry-min = { Duration = -1 }": "f:3:",
		"retry-min = '0s'":              "f:3: want a time",
		"redis.password = 'p'":          "write { file =",
		"kafka.brokers = 'a'":           "write a list",
		"mqtt.version = 5":              "with the quotes",
		"out = ['a']":                   "[{ filter =",
		"in = 'a'":                      "[{ from =",
		"[bridge.redis]\nlimit = 1":     "move it up",
		"[bridge.postgresql]":           "write [bridge.sql]",
		"[bridge.postgres]\ntls = true": "write [bridge.sql]",
		"mysql.server = 'a'":            "write [bridge.sql]",
		"key = 'user'":                  "key: want",
		"at-limit = 'block'":            "at-limit: want",
		hook + "events = ['x']":         "events: want",
		table + events:                  "takes no client events",

		table + "out = [{ filter = 'a', to = 'b' }]": "out[0].to: a row keeps its topic",

		"retry-min = 9\nretry-max = 1":                      "want at most retry-max",
		"mqtt.keep-alive = { Duration = -1 }":               "f:3:",
		all + hook + "[[bridge]]\nname = 'b'":               "f:6: bridge \"b\": name: another",
		all + hook + "[[bridge]]\nname = 'a/b'":             "name: want",
		all + "webhook.url = 'x'":                           "f:4: bridge \"b\": webhook.url:",
		all + "kafka.brokers = ['localhost']":               "out[0].to: it is missing; want the name of a Kafka",
		hook + "[[bridge.out]]\nfilter = 'a/#/b'":           "f:5: bridge \"b\": out[0].filter:",
		hook + "out = [{ filter = '$share/g/a' }]":          "not shared",
		hook + "out = [{ filter = 'a', qos = 3 }]":          "qos: want",
		hook + "out = [{ filter = 'a', to = '{#}' }]":       "needs a filter that ends in #",
		hook + "out = [{ filter = 'a', to = '{key}' }]":     "unknown placeholder",
		hook + "out = [{ filter = 'a', to = '{topic' }]":    "braces",
		old + "out = [{ filter = 'a/#', to = 'b/#' }]":      "without wildcards",
		old + "in = [{ from = 'a', to = '$SYS/{topic}' }]":  "does not begin with $",
		old + "in = [{ from = '$SYS/#' }]":                  "does not begin with $",
		old + "in = [{ from = 'a' }, { from = 'a' }]":       "in[1].from: an earlier rule",
		hook + "out = [{ filter = '$SYS/#' }]":              "cannot be bridged",
		hook + "out = [{ filter = '$queue/q/a' }]":          "cannot be bridged",
		old + "out = [{ filter = 'a', to = 'b/${topic}' }]": "without $",
		lake + "out = [{ filter = 'a', to = 'b c' }]":       "name of a Kafka topic",
		lake + "out = [{ filter = 'a/+', to = '{topic}' }]": "name of a Kafka topic",
		lake + events + "events-to = 'a/b'":                 "f:5: bridge \"b\": events-to:",
		lake + events + second + lake + events:              "kafka.transactional-id: \"t\" is also",
		named + all + second + named + all:                  "mqtt.client-id: \"c\" at mqtt://localhost",

		old + all + "[[bridge]]\nname = 'c'\nin = [{ from = 'a' }]\n" + old: "would come back",
	} {
		if _, err := parse(keys); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\ngot %v, want %q", keys, err, want)
		}
	}
}

func TestAllowedServers(t *testing.T) {
	dir := t.TempDir()
	err := os.WriteFile(filepath.Join(dir, serversFile),
		[]byte("\ufefflocalhost # both\r\n\r\n http://localhost\r\n#mqtt://localhost"), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	for table, allowed := range map[string]bool{
		hook: true, lake: true, channels: true, old: false,
		"webhook.url = 'http://localhost:1'":           false,
		"redis.server = 'localhost:1'":                 false,
		"kafka.brokers = ['localhost', 'localhost:1']": false,
	} {
		plans, err := parse("out = [{ filter = 'a', to = 'a' }]\n" + table)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := plans[0].Load(loadNothing, "", dir, nil); (err == nil) != allowed {
			t.Errorf("%s: %v", table, err)
		}
	}
}

func TestLoops(t *testing.T) {
	for _, c := range []struct {
		side, filter, to, from string
		loops                  bool
	}{
		{old, "#", "", "#", false},
		{plain, "a/#", "", "+/b", true},
		{plain, "a/#", "", "a", true},
		{plain, "a", "", "$share/g/a/#", true},
		{plain, "a/+/up", "", "a/+/down", false},
		{plain, "a/#", "up/{#}", "a/#", false},
		{plain, "a/#", "site-{2}/x", "site-1/+", true},
		{plain, "a/#", "site-{2}/x", "other/+", false},
		{channels, "a/#", "", "a/b*", true},
		{channels, "a/#", "", "a", true},
		{channels, "a", "", "*", true},
		{channels, "#", "up:{topic}", "down:*", false},
	} {
		_, err := parse(fmt.Sprintf("%sout = [{ filter = %q, to = %q }]\nin = [{ from = %q }]",
			c.side, c.filter, c.to, c.from))
		if (err != nil) != c.loops || c.loops && !strings.Contains(err.Error(), "would come back") {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestMapping(t *testing.T) {
	plans, err := parse(hook +
		`out = [{ filter = "a/+/#", to = "x/{2}/{#}" }, { filter = "c/#", to = "{client}:{3}" }, { filter = "#" }]`)
	if err != nil {
		t.Fatal(err)
	}
	for topic, want := range map[string]string{
		"a/b/c/d": "x/b/c/d", "a/b": "x/b", "a/b/": "x/b/", "c": "i%2F%23:", "{client}": "{client}",
	} {
		if got := plans[0].Match(topic).Map(Fields{Topic: topic, Client: "i/#"}); got != want {
			t.Errorf("%s becomes %s, want %s", topic, got, want)
		}
	}
}

// What is stored of a file means the same as the file.
func FuzzParse(f *testing.F) {
	f.Add(hook + all + "limit = '2GiB' # comment\nretry-max = 30\nwebhook.headers = { 'X-A' = \"it's\" }")
	f.Add("kafka = { brokers = ['localhost'], since = 2027-01-01T00:00:00Z }\nin = [{ from = 'a', qos = 0 }]")
	f.Add("[[Bridge]]")
	f.Add(hook + all + "[[Bridge]]\nname = 'c'\n" + hook + all)
	f.Fuzz(func(t *testing.T, keys string) {
		plans, _ := parse(keys)
		for _, p := range plans {
			if stored, err := Of(&p.Spec); err != nil || !reflect.DeepEqual(stored.Spec, p.Spec) {
				t.Fatalf("%v\n%s", err, p.Spec.Config)
			}
		}
	})
}

func TestParseErrorsNameTheCause(t *testing.T) {
	for _, test := range []struct{ in, want string }{
		{all + "kafka.brokers = []", "brokers: want a list"},
		{all + "kafka.brokers = ['localhost', '']", "brokers: want HOST or HOST:PORT in entry 2"},
		{all + "redis = { server = 'localhost', mode = 'channels', max-length = 1 }", "redis.max-length: only with"},
		{"limit = 'much'", "want a size such as"},
		{"limit = '1KiB'", "want a size of at least"},
		{hook + "out = [{ filter = 'a/#/b' }]", `filter: "a/#/b" is not a topic filter`},
		{hook + "out = [{ filter = '$share/g/a' }]", "leave out $share/GROUP/"},
		{hook + "out = [{ filter = '" + strings.Repeat("a", 9999) + "' }]", "filter: it has 9999 bytes"},
		{channels + "in = [{ to = 'a' }]", "from: it is missing"},
		{old + "in = [{ from = '" + strings.Repeat("a", 9999) + "' }]", "from: it has 9999 bytes"},
		{old + "in = [{ from = 'a', to = 'b/+' }]", "to: want a topic without wildcards"},
		{old + "in = [{ from = 'a', to = '$b' }]", "to: want a topic that does not begin with $"},
		{all + hook + "webhook.headers = { 'a b' = 'c' }", `"a b" is not a valid header name`},
		{all + hook + `webhook.headers = { a = "b\nc" }`, "a: not a valid header value"},
	} {
		_, err := parse(test.in)
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%.60q: got %v, want %q", test.in, err, test.want)
		}
	}
}

func TestSizesAreStoredAsEarlierReleasesReadThem(t *testing.T) {
	for typed, stored := range map[string]string{"1.5 GiB": "1536MiB", "1GB": "1000000000", "1024 MiB": "1024 MiB"} {
		plans, err := Parse("f", []byte(`[[bridge]]
			name = "b"
			limit = "`+typed+`"
			out = [{ filter = "#", to = "t" }]
			kafka = { brokers = ["localhost:9092"], max-message-bytes = "2MB" }`))
		if err != nil {
			t.Fatal(err)
		}

		for _, want := range []string{"limit = '" + stored + "'", "max-message-bytes = 2000000"} {
			if got := plans[0].Spec.Config; !strings.Contains(got, want) {
				t.Errorf("%s is stored without %q:\n%s", typed, want, got)
			}
		}
	}
}
