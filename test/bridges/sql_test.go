package bridges_test

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/databases"
)

// The second rule matches the same messages, which must still become one row each.
const sqlConfig = `
[[bridge]]
name = "b"
retry-max = "200ms"
batch-size = %d
out = [{ filter = "out/#" }, { filter = "out/+" }]

[bridge.sql]
type = %q
server = %q
database = "mqtt"
username = "foxmq"
password.file = "password"
timeout = "10s"
`

// bridgeTo applies the bridge "b", and waits until it has made its tables.
func (s *location) bridgeTo(db *databases.Server) { s.bridgeInBatches(db, 1000) }

func (s *location) bridgeInBatches(db *databases.Server, batchSize int) {
	s.t.Helper()
	s.awaitLevel(level.SQLBridges)
	s.write("secrets/password", "secret\n")
	s.apply(sqlConfig, batchSize, db.Type, db.Addr)
	s.awaitTables(db)
}

func (s *location) awaitTables(db *databases.Server) {
	s.t.Helper()
	kit.Await(s.t, "the tables", func() bool {
		return len(db.Query("SELECT 1 FROM information_schema.tables WHERE table_name = 'messages_position'")) > 0
	})
}

// storedPayloads returns those of the table in the stream's order.
func storedPayloads(db *databases.Server) []string {
	payload := db.Choose("convert_from(payload, 'UTF8')", "payload")
	return db.Query("SELECT " + payload + " FROM messages ORDER BY position, number")
}

func (s *location) awaitRows(db *databases.Server, want ...string) {
	s.t.Helper()
	s.awaitTables(db)
	awaitPayloads(s.t, func() []string { return storedPayloads(db) }, want...)
}

func countRows(db *databases.Server) int {
	count, _ := strconv.Atoi(db.Query("SELECT count(*) FROM messages")[0])
	return count
}

// TestSQLGetsEachMessageOnceAndInOrder kills the owner, the database and all nodes, and freezes the
// owner, each while rows are being inserted.
func TestSQLGetsEachMessageOnceAndInOrder(t *testing.T) {
	total := sized(10_000, 100_000)
	if os.Getenv("FOXMQ_LONG") != "" {
		total = 100_000
	}

	databases.EachSQL(t, func(t *testing.T, db *databases.Server) {
		s := start(t, 4, "--keep-stream", "1h")
		s.bridgeInBatches(db, total/1000) // so that a backlog lasts until the fault

		// Without its key, the table would take a duplicate. The new column shows the order of insertion.
		db.Run(db.Choose("ALTER TABLE messages DROP CONSTRAINT messages_pkey, ADD arrival bigserial",
			"ALTER TABLE messages DROP PRIMARY KEY, ADD arrival serial"))

		faults := []func(owner int){
			func(owner int) { s.Kill(owner); s.Restart(owner) },
			func(int) { db.Kill(); db.Start() },
			func(owner int) {
				s.Pause(owner)
				s.await("b", "a successor", func(b *bridge.Bridge) bool { return b.Owner != nil && *b.Owner != owner })
				s.Resume(owner)
			},
			func(owner int) { s.Kill(owner); db.Kill(); s.Restart(owner); db.Start() },
			func(int) { s.Kill(s.Present()...); s.Restart(s.Present()...) },
		}
		sent := 0
		for _, fault := range faults {
			// The pause gives the bridge a backlog to be busy with.
			s.run("", "pause", "b")
			end := sent + total/len(faults)
			s.publish(sent, end, func(n int) (string, string) { return fmt.Sprint("out/", n%10), strconv.Itoa(n) })
			owner := s.avoidOwner("b")
			s.run("", "resume", "b")
			kit.Await(t, "the first rows", func() bool { return countRows(db) > sent })

			t.Logf("a fault after %d of %d rows", countRows(db), end)
			fault(owner)
			for node := range s.Nodes {
				s.WaitReady(node)
			}
			sent = end
			s.await("b", "all rows", func(b *bridge.Bridge) bool { return b.LagMessages == 0 && countRows(db) >= sent })
		}

		for _, order := range []string{"arrival", "position, number"} {
			got := db.Query("SELECT payload_json FROM messages ORDER BY " + order)
			for n, payload := range got {
				if payload != strconv.Itoa(n) {
					t.Fatalf("by %s, row %d has the message %s", order, n, payload)
				}
			}
			if len(got) != total {
				t.Fatalf("%d rows for %d messages", len(got), total)
			}
		}
	})
}

func TestSQLFromABackupGetsWhatItLacks(t *testing.T) {
	databases.EachSQL(t, func(t *testing.T, db *databases.Server) {
		s := start(t, 1, "--keep-stream", "1h")
		s.bridgeTo(db)
		restore := func(dump string) {
			s.run("", "pause", "b")
			db.Run(dump)
			s.run("", "resume", "b")
		}

		s.say("out/a", "1", "2")
		s.awaitRows(db, "1", "2")
		all, messages, positions := db.Dump(), db.Dump("messages"), db.Dump("messages_position")
		s.say("out/a", "3")
		s.awaitRows(db, "1", "2", "3")

		// No new message comes.
		restore(all)
		s.awaitRows(db, "1", "2", "3")

		// Only one of the tables goes back.
		restore(positions)
		s.say("out/a", "4")
		s.awaitRows(db, "1", "2", "3", "4")
		db.AwaitNextSecond()
		restore(messages)
		s.awaitRows(db, "1", "2", "3", "4")

		// Old rows stay deleted, even if the position goes too.
		db.Run("DELETE FROM messages WHERE payload IN ('1', '2'); DELETE FROM messages_position")
		s.say("out/a", "5")
		s.awaitRows(db, "3", "4", "5")

		// An empty table is filled again only on request.
		db.Run("TRUNCATE messages")
		s.say("out/a", "6")
		s.awaitRows(db, "6")
		db.Run("TRUNCATE messages; DELETE FROM messages_position")
		s.awaitRows(db, "1", "2", "3", "4", "5", "6")

		// The backup has another address, as has a replica after a failover.
		s.run("", "pause", "b")
		db.Run(all)
		s.apply(sqlConfig, 1000, db.Type, strings.Replace(db.Addr, "127.0.0.1", "localhost", 1))
		s.run("", "resume", "b")
		s.say("out/a", "7")
		s.awaitRows(db, "1", "2", "3", "4", "5", "6", "7")

		// A new database gets only new messages.
		s.awaitPosition()
		s.run("", "pause", "b")
		db.Run("DROP TABLE messages, messages_position")
		s.apply(sqlConfig, 1000, db.Type, db.Addr)
		s.run("", "resume", "b")
		s.say("out/a", "8")
		s.awaitRows(db, "8")

		if b := s.awaitPosition(); b.Lost != nil || b.Refused > 0 {
			t.Errorf("the bridge has lost or refused messages: %+v", b)
		}
	})
}

func TestARewindSendsAResentMessageOnce(t *testing.T) {
	t.Parallel()
	s, db := start(t, 1, "--keep-stream", "1h"), databases.PostgreSQL(t)
	s.bridgeTo(db)
	const allow = "ALTER TABLE messages DROP CONSTRAINT known;"
	db.Run("ALTER TABLE messages ADD CONSTRAINT known CHECK (topic <> 'out/new')")
	s.say("out/a", "1")
	s.awaitRows(db, "1")
	backup := db.Dump()

	// The first copy is refused too.
	s.say("out/new", "late")
	s.awaitPosition()
	s.run("", "refused", "resend", "b", "--all")
	s.awaitPosition()
	db.Run(allow)
	s.run("", "refused", "resend", "b", "--all")
	s.awaitRows(db, "1", "late")

	// The first owner begins the rewind, but may not insert.
	s.run("", "pause", "b")
	db.Run(backup)
	db.Run(allow + "ALTER TABLE messages RENAME qos TO hidden")
	s.run("", "resume", "b")
	s.await("b", "the failure", func(b *bridge.Bridge) bool { return strings.Contains(b.Problem, "insert into") })
	s.Stop(0)
	db.Run("ALTER TABLE messages RENAME hidden TO qos")
	s.Restart(0)
	s.WaitReady(0)

	s.say("out/a", "2")
	s.awaitRows(db, "1", "late", "2")
}

func TestWhatSQLHasLostAndTheHistoryLacksIsReported(t *testing.T) {
	t.Parallel()
	s, db := start(t, 1), databases.PostgreSQL(t)
	s.bridgeTo(db)
	s.say("out/a", "1")
	s.awaitRows(db, "1")
	backup := db.Dump()
	s.say("out/a", strings.Repeat("x", 2<<20)) // it fills a segment
	sent := s.awaitPosition().Place

	s.Nodes[0].Await("the history to be deleted", func() bool {
		bytes, known := s.Metrics(0)["history_bytes"]
		return known && bytes < 1<<20
	})
	db.Run("BEGIN;\n" + backup + "COMMIT")
	s.await("b", "the loss", func(b *bridge.Bridge) bool {
		return b.Lost != nil && b.Lost.Last < sent && strings.Contains(b.Problem, "has lost messages")
	})
	s.say("out/a", "3")
	s.awaitRows(db, "1", "3")
}

func TestSQLViewsAndDeadLetters(t *testing.T) {
	page, err := os.ReadFile("../../docs/bridges.md")
	kit.Must(t, err)
	views := regexp.MustCompile("(?s)```sql\n(.*?)```").FindAllStringSubmatch(string(page), -1)

	databases.EachSQL(t, func(t *testing.T, db *databases.Server) {
		s := start(t, 1)
		s.bridgeTo(db)
		db.Run("ALTER TABLE messages ADD CONSTRAINT known CHECK (topic <> 'out/new')")
		db.Run(db.Choose(views[0][1], views[1][1]))

		payloads := []string{`{"celsius": 21.5}`, `{"celsius": "warm"}`, `{"celsius": -3}`, `[]`, `no JSON`}
		payloads = append(payloads, `{"celsius":1e-400}`) // too small for a double
		s.say("out/new", "late")
		s.say("out/oven", payloads...)
		s.awaitRows(db, payloads...)
		got := db.Query("SELECT topic, celsius FROM temperatures ORDER BY time")
		tiny := db.Choose("0."+strings.Repeat("0", 399)+"1", "0")
		if !slices.Equal(got, []string{"out/oven\t21.5", "out/oven\t-3", "out/oven\t" + tiny}) {
			t.Errorf("the view has %q", got)
		}

		refusal := s.await("b", "the dead letter", func(b *bridge.Bridge) bool { return b.Refused == 1 }).LastRefusal
		if !strings.Contains(refusal, "known") || strings.Contains(bridge.Redact(refusal), "known") {
			t.Errorf("only administrators should see the server's words in %q", refusal)
		}
		db.Run("ALTER TABLE messages DROP CONSTRAINT known")
		s.run("", "refused", "resend", "b", "--all")
		payloads = append(payloads, "late")
		s.awaitRows(db, payloads...)

		// The messages of an atomic publish have one index.
		kit.Connect(t, s.Nodes[0].MQTT, mqtt.Connect{}).Expect("PUBACK", kit.Atomic("out/b=x", "out/a=y"))
		s.awaitRows(db, append(payloads, "x", "y")...)

		// MariaDB does not show whether a table was rebuilt or restored.
		if db.Type == "mariadb" {
			db.AwaitNextSecond()
			db.Run("DELETE FROM messages; OPTIMIZE TABLE messages")
			s.await("b", "the advice", func(b *bridge.Bridge) bool { return strings.Contains(b.Problem, "OPTIMIZE") })
			s.say("out/a", "next")
			s.awaitRows(db, "next")
		}
	})
}
