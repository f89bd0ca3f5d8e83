package bridges_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/databases"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

// TestExamples runs the examples of docs/bridges.md. It changes nothing in them but the
// servers' ports.
func TestExamples(t *testing.T) {
	t.Parallel()
	s := start(t, 1)
	kafka, hook, broker, redis := remotes.Kafka(t), remotes.Webhook(t), remotes.Mosquitto(t), remotes.Redis(t)
	database := databases.PostgreSQL(t)
	s.awaitLevel(level.SQLBridges)
	s.write("secrets/database-password", "secret\n")
	page, err := os.ReadFile("../../docs/bridges.md")
	s.check(err)
	var config strings.Builder
	for _, block := range regexp.MustCompile("(?s)```toml[^\n]*\n(.*?)```").FindAllSubmatch(page, -1) {
		config.Write(block[1])
	}
	broker.Secure(filepath.Dir(s.write("secrets/webhook-key", "secret\n")))
	s.check(os.Link(filepath.Join(s.Dir(), "secrets/cert.pem"), filepath.Join(s.Dir(), "secrets/ca.pem")))
	text := strings.NewReplacer(
		"localhost:9092", kafka.Addr, "localhost:3000", hook.Addr,
		"localhost:8884", broker.Addr, "localhost:6379", redis.Addr, "localhost:5432", database.Addr,
	).Replace(config.String())
	if strings.Contains(text, "localhost") {
		t.Fatal("an example names a server that this test does not run")
	}
	kafka.Put("commands", "stop")
	next := s.listen("commands/#")
	s.apply("%s", text)
	s.expect(next, "commands/key", "stop")

	c := kit.Dial(t, s.Nodes[0].MQTT, client.Options{ClientID: "oven"})
	kit.Publish(t, c, "sensors/oven/temperature", "180", 0, false)
	kit.Publish(t, c, "alarms/oven", "hot", 1, false)
	c.Disconnect()
	arrives(t, kafka, "sensors", "180")
	kit.Await(t, "the login", func() bool {
		return slices.ContainsFunc(kafka.Read(), func(g remotes.Got) bool {
			return g.Target == "logins" && strings.Contains(g.Payload, `"clientid":"oven"`)
		})
	})
	arrives(t, broker, "graz/oven/temperature", "180")
	arrives(t, redis, "sensors:oven", "180")
	s.awaitRows(database, "180")
	arrives(t, hook, "alarms/oven", "hot")
	arrives(t, hook, "client.connected", "oven")
	arrives(t, hook, "client.disconnected", "oven")

	kit.Await(t, "the subscription", func() bool { return broker.Subscribes("to/graz/#") > 0 })
	broker.Put("to/graz/oven", "off")
	s.expect(next, "commands/oven", "off")
	redis.Put("jobs", "clean")
	s.expect(next, "commands/jobs", "clean")
}
