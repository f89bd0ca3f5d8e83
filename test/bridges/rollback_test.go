//go:build unix

package bridges_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
	"github.com/foxmq/foxmq/test/kit/databases"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

const rollbackConfig = `
[[bridge]]
name = "b"
retry-max = "200ms"
out = [{ filter = "out/+", to = "{2}" }]
`

func TestRedisFromASnapshotGetsWhatItLacks(t *testing.T) {
	t.Parallel()
	redis := remotes.Redis(t)
	orders := func() []string { return redis.Payloads("orders") }
	s := start(t, 4, "--keep-stream", "1h")
	s.apply(rollbackConfig+"redis.server = %q", redis.Addr)

	// Redis has no snapshot yet, and no new message comes.
	s.say("out/orders", "1", "2")
	awaitPayloads(t, orders, "1", "2")
	redis.Crash()
	awaitPayloads(t, orders, "1", "2")

	// What an operator has skipped stays out.
	redis.Do("SAVE")
	redis.Stop()
	s.say("out/orders", "skipped")
	s.run("skipped", "skip", "b", "--all")
	redis.Start()
	s.say("out/orders", "3", "4")
	awaitPayloads(t, orders, "1", "2", "3", "4")

	// Another node finds the older position, and a newer message waits.
	owner := s.avoidOwner("b")
	redis.Stop()
	s.Stop(owner)
	redis.Crash()
	s.say("out/orders", "5")
	redis.Start()
	awaitPayloads(t, orders, "1", "2", "3", "4", "5")

	// Only the position is evicted.
	redis.Do("DEL", redis.Do("KEYS", "foxmq-*").([]any)[0])
	s.say("out/orders", "6")
	awaitPayloads(t, orders, "1", "2", "3", "4", "5", "6")

	if b := s.awaitPosition(); b.Lost != nil {
		t.Errorf("the bridge reports the loss of %+v", *b.Lost)
	}
}

func TestRedisGetsAgainWhatItHadCommittedWithoutAnAnswer(t *testing.T) {
	t.Parallel()
	redis := remotes.Redis(t)
	orders := func() []string { return redis.Payloads("orders") }
	s := start(t, 1, "--keep-stream", "1h")
	s.apply(rollbackConfig+"redis.server = %q", redis.Addr)
	s.say("out/orders", "1")
	awaitPayloads(t, orders, "1")
	s.awaitPosition()
	redis.Do("SAVE")

	// The connection breaks while the answer is on its way.
	redis.Slow(300 * time.Millisecond)
	s.say("out/orders", "2")
	kit.Await(t, "the commit", func() bool { return len(orders()) == 2 })
	redis.Stop()

	redis.Slow(0)
	redis.Start()
	s.awaitPosition()
	redis.Crash()
	awaitPayloads(t, orders, "1", "2")
}

func TestWhatRedisHasLostAndTheHistoryLacksIsReported(t *testing.T) {
	t.Parallel()
	redis := remotes.Redis(t)
	orders := func() []string { return redis.Payloads("orders") }
	s := start(t, 1)
	s.apply(rollbackConfig+"redis.server = %q", redis.Addr)

	s.say("out/orders", "1")
	awaitPayloads(t, orders, "1")
	redis.Do("SAVE")
	s.say("out/orders", strings.Repeat("x", 2<<20)) // it fills a segment
	sent := s.awaitPosition().Place

	s.Stop(0)
	redis.Stop()
	redis.Crash()
	s.Restart(0)
	s.WaitReady(0)

	// This comes after the restart, because replaying the log writes the history again.
	s.Nodes[0].Await("the history to be deleted", func() bool {
		bytes, known := s.Metrics(0)["history_bytes"]
		return known && bytes < 1<<20
	})
	redis.Start()
	s.say("out/orders", "3")
	s.await("b", "the loss", func(b *bridge.Bridge) bool {
		return b.Lost != nil && b.Lost.Last < sent && strings.Contains(b.Problem, "has lost messages")
	})
	awaitPayloads(t, orders, "1", "3")
	s.awaitLog(0, "remote system has lost messages")

	// The report stays, and is not made again.
	s.awaitPosition()
	s.Stop(0)
	s.Restart(0)
	s.WaitReady(0)
	s.say("out/orders", "4")
	awaitPayloads(t, orders, "1", "3", "4")
	s.run("b: the remote system lost the indexes", "list")
	s.await("b", "no problem", idle)
}

func TestKafkaGetsAgainOnlyWhatItLacks(t *testing.T) {
	t.Parallel()
	first := remotes.Kafka(t)
	kafka := first
	orders := func() []string { return container.Map(kafka.Read(), func(g remotes.Got) string { return g.Payload }) }
	s := start(t, 1, "--keep-stream", "1h")
	s.apply(rollbackConfig+"kafka.brokers = [%q]", first.Addr)

	s.say("out/orders", "1", "2")
	awaitPayloads(t, orders, "1", "2")
	s.awaitPosition()

	// The position has expired.
	s.Stop(0)
	noGroup := kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetFetch}, Err: kerr.GroupIDNotFound, Count: -1}
	expired := first.Cluster.Fault(noGroup)
	s.Restart(0)
	s.WaitReady(0)
	s.awaitLog(0, "back at an older position")
	expired.Remove()
	s.say("out/orders", "3")
	awaitPayloads(t, orders, "1", "2", "3")
	s.say("out/orders", "4")
	awaitPayloads(t, orders, "1", "2", "3", "4")
	s.awaitPosition()

	// All is gone, and no new message comes.
	kafka = first.Replace(func(*remotes.KafkaServer) {})
	awaitPayloads(t, orders, "1", "2", "3", "4")
}

// maintain runs foxmq backup or foxmq restore for the first node.
func (s *location) maintain(args ...string) {
	s.t.Helper()
	cmd := exec.CommandContext(kit.Context(s.t), cluster.Binary(s.t), args...)
	cmd.Env = append(os.Environ(), "FOXMQ_ADMIN_ADDR="+s.Nodes[0].Admin, "FOXMQ_DATA_DIR="+s.DataDir(0),
		"FOXMQ_SECRET_KEY_FILE="+filepath.Join(s.Dir(), "key_0.pem"))
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("foxmq %v: %v\n%s", args, err, out)
	}
}

func TestASnapshotFromBeforeARestoreOfTheClusterGetsWhatItLacks(t *testing.T) {
	t.Parallel()
	redis := remotes.Redis(t)
	orders := func() []string { return redis.Payloads("orders") }
	s := start(t, 1, "--keep-stream", "1h")
	s.apply(rollbackConfig+"redis.server = %q", redis.Addr)
	s.say("out/orders", "1")
	s.awaitPosition()
	file := filepath.Join(t.TempDir(), "backup")
	s.maintain("backup", file)

	// The snapshot's position is ahead of all that the restored cluster sends.
	s.say("other", slices.Repeat([]string{"x"}, 1000)...)
	s.say("out/orders", "abandoned")
	awaitPayloads(t, orders, "1", "abandoned")
	redis.Do("SAVE")

	s.Stop(0)
	s.maintain("restore", file, s.Dir())
	s.Restart(0)
	s.WaitReady(0)
	s.say("out/orders", "2")
	awaitPayloads(t, orders, "1", "abandoned", "2")
	if b := s.awaitPosition(); b.Problem != "" {
		t.Fatalf("the restore alone causes the problem %q", b.Problem)
	}

	redis.Crash()
	awaitPayloads(t, orders, "1", "abandoned", "2")

	// The stream passes the snapshot's position.
	s.say("other", slices.Repeat([]string{"x"}, 2000)...)
	s.say("out/orders", "3")
	awaitPayloads(t, orders, "1", "abandoned", "2", "3")
	redis.Crash()
	awaitPayloads(t, orders, "1", "abandoned", "2", "3")

	if b := s.awaitPosition(); b.Lost != nil || strings.Contains(b.Problem, "was restored") {
		t.Errorf("the bridge reports a loss: %+v", b)
	}
}

func TestADumpFromBeforeARestoreOfTheClusterGetsWhatItLacks(t *testing.T) {
	databases.EachSQL(t, func(t *testing.T, db *databases.Server) {
		s := start(t, 1, "--keep-stream", "1h")
		s.bridgeTo(db)
		s.say("out/a", "1")
		s.awaitPosition()
		file := filepath.Join(t.TempDir(), "backup")
		s.maintain("backup", file)

		s.say("other", slices.Repeat([]string{"x"}, 1000)...)
		s.say("out/a", "abandoned")
		s.awaitRows(db, "1", "abandoned")
		all, positions := db.Dump(), db.Dump("messages_position")

		s.Stop(0)
		s.maintain("restore", file, s.Dir())
		s.Restart(0)
		s.WaitReady(0)
		want := []string{"1", "2", "abandoned"}
		s.say("out/a", "2")
		s.awaitRows(db, want...)

		for _, dump := range []string{all, positions} {
			s.run("", "pause", "b")
			db.Run(dump)
			s.run("", "resume", "b")

			want = slices.Insert(want, len(want)-1, "new")
			s.say("out/a", "new")
			s.awaitRows(db, want...)
		}
		if b := s.awaitPosition(); b.Lost != nil || b.Refused > 0 {
			t.Errorf("the bridge has lost or refused messages: %+v", b)
		}
	})
}

func TestARestoreOfTheOtherClusterIsReportedOnce(t *testing.T) {
	t.Parallel()
	edge, hub := start(t, 1), start(t, 1)
	reportsAfter := func(payload string) int {
		up := hub.listen(payload)
		edge.say("out/"+payload, payload)
		hub.expect(up, payload, payload)
		return strings.Count(edge.Nodes[0].Said(), "remote system went back in time")
	}

	edge.apply(rollbackConfig+"mqtt.url = %q", hub.Nodes[0].MQTT)
	reportsAfter("kept")
	file := filepath.Join(t.TempDir(), "backup")
	hub.maintain("backup", file)
	if n := reportsAfter("lost"); n != 0 {
		t.Fatalf("%d reports before the restore", n)
	}

	hub.Stop(0)
	hub.maintain("restore", file, hub.Dir())
	hub.Restart(0)
	hub.WaitReady(0)
	reportsAfter("next") // an idle bridge does not connect
	edge.await("b", "the report", func(b *bridge.Bridge) bool { return strings.Contains(b.SessionLoss, "went back") })

	hub.Stop(0)
	hub.Restart(0)
	hub.WaitReady(0)
	if n := reportsAfter("later"); n != 1 {
		t.Errorf("%d reports after the next connection, want 1", n)
	}
}
