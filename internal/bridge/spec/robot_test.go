package spec

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

const (
	oneServer  = all + "mqtt.url = 'a'\n"
	twoServers = all + "mqtt.urls = ['a', 'b']\n"
)

func TestMistakesInARobotsKeys(t *testing.T) {
	const sameID = "mqtt.client-id = 'c'\n"
	const withQuery = all + "mqtt.url = 'wss://a/mqtt?token=secret'\n"
	for _, c := range []struct{ keys, want string }{
		{all + "mqtt.urls = []", "want 1 to 16"},
		{all + "mqtt.urls = [" + strings.Repeat("'a',", 17) + "]", "want 1 to 16"},
		{all + "mqtt.urls = 'a'", "write a list"},
		{all + "mqtt.url = ['a']", "several as urls"},
		{all + "mqtt.urls = ['a', 'http://b']", "f:4: bridge \"b\": mqtt.urls: entry 2: unknown scheme"},
		{all + "mqtt.urls = ['a', 'mqtt://u:p@b']", "entry 2: must not contain a user"},
		{all + "mqtt.urls = ['mqtts://a', 'b']", "only some use TLS"},
		{twoServers + "mqtt.url = 'a'", "remove one"},
		{twoServers + sameID + second + all + sameID + "mqtt.url = 'b'", "also that of another bridge"},
		{withQuery + sameID + second + withQuery + sameID, "/mqtt is also that of another bridge"},
		{oneServer + "mqtt.will = 'gone'", "write { topic"},
		{oneServer + "mqtt.will = {}", "will.topic: want"},
		{oneServer + "mqtt.birth = { topic = 'a/#' }", "birth.topic: want"},
		{oneServer + "mqtt.birth = { topic = 'a', qos = 3 }", "birth.qos: want"},
		{oneServer + "mqtt.will = { topic = 'a', payload = '" + strings.Repeat("x", 4097) + "' }", "4 KiB"},
		{oneServer + "mqtt.clean = 'yes'", `clean: want "in", "out" or "both"`},
		{oneServer + "mqtt.clean = true", "clean"},
		{oneServer + "mqtt.queue-qos0 = 'no'", "queue-qos0"},
		{oneServer + "mqtt.name-check = ''", `name-check: want "common-name" or "none"`},
		{oneServer + "mqtt.name-check = 'none'", "name-check: the connection has no TLS"},
		{oneServer + "max-age = '2s'", "into an out rule"},
		{hook + "out = [{ filter = '#', max-age = '0s' }]", "want a time"},
	} {
		if _, err := parse(c.keys); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.100q: got %v, want %q", c.keys, err, c.want)
		}
	}
}

func TestARobotsKeysNeedTheirLevel(t *testing.T) {
	for key, keys := range map[string]string{
		"":        oneServer,
		"urls":    twoServers,
		"will":    oneServer + "mqtt.will = { topic = 'a', payload = '" + strings.Repeat("x", 4096) + "' }",
		"clean":   twoServers + "mqtt.clean = 'in'",
		"birth":   oneServer + "mqtt.birth.topic = 'a'",
		"max-age": hook + "out = [{ filter = 'a' }, { filter = 'b', max-age = '2d' }]",

		"queue-qos0": oneServer + "mqtt.clean = 'in'\nmqtt.queue-qos0 = true",
		"name-check": all + "mqtt = { url = 'mqtts://a', clean = 'in', name-check = 'none' }",
		"sql":        all + table,
	} {
		plans, err := parse(keys)
		if err != nil {
			t.Fatal(err)
		}

		want, differs := map[string]uint64{
			"": 0, "clean": level.CleanBridges, "queue-qos0": level.Upgrades, "name-check": level.Upgrades,
			"sql": level.Upgrades,
		}[key]
		if !differs {
			want = level.RobotBridges
		}
		if got, needs := plans[0].NewestKey(); got != key || needs != want {
			t.Errorf("with %q, %q needs level %d", key, got, needs)
		}
	}
}

func TestEachOfSeveralServersMustBeAllowed(t *testing.T) {
	plans, err := parse(twoServers)
	if err != nil {
		t.Fatal(err)
	}

	dir := t.TempDir()
	for list, allowed := range map[string]bool{"a": false, "b": false, "a tls=false\nb": false, "a\nb": true} {
		if err := os.WriteFile(filepath.Join(dir, serversFile), []byte(list), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := plans[0].Load(loadNothing, "", dir, nil); (err == nil) != allowed {
			t.Errorf("with %q: %v", list, err)
		}
	}
}
