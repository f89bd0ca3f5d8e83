package upgrade

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// The clients stay connected from before the last member is upgraded. The release and today's program
// must agree meanwhile on who has the turn in a keyed group.
func TestUnorderedTopicsBeginAfterTheUpgrade(t *testing.T) {
	t.Parallel()
	const late = 3
	old := earlyRelease(t, "0.4.0")
	today := cluster.Program{Flags: []string{"--level-delay", "1s"}}
	c := cluster.New(t, cluster.Config{Nodes: 4, Programs: []cluster.Program{today, today, today, old}})
	setList := func() (code int, answer []byte) {
		n := c.Nodes[0]
		return n.Request(n.Token(), http.MethodPut, "/v1/unordered", map[string]any{"filters": []string{"#"}})
	}
	await := func(s *kit.Sequences, leastOrdered, leastUnordered int) {
		t.Helper()
		kit.Await(t, fmt.Sprintf("%d ordered and %d unordered poses", leastOrdered, leastUnordered), func() bool {
			ordered, unordered := s.Count("pose")
			return ordered >= leastOrdered && unordered >= leastUnordered
		})
	}

	const group = "$share/foxmq-by-topic.g/pose"
	watcher := kit.WatchSequences(t, c.Nodes[1].MQTT, "pose")
	worker := kit.WatchSequences(t, c.Nodes[2].MQTT, group)
	oldWorker := kit.WatchSequences(t, c.Nodes[late].MQTT, group)
	robot := kit.Dial(t, c.Nodes[0].MQTT, client.Options{})
	go func() {
		for i := 0; pace.Sleep(t.Context(), 20*time.Millisecond); i++ {
			_ = robot.PublishAsync("pose", kit.Numbered(i, 4), 0, nil) // a failure shows as missing poses
		}
	}()

	if code, answer := setList(); code < 400 || !strings.Contains(string(answer), "machine level 9") {
		t.Fatalf("beside an old member, setting the list gives %d: %s", code, answer)
	}
	for _, s := range []*kit.Sequences{watcher, worker, oldWorker} {
		await(s, 10, 0)
		if _, unordered := s.Count("pose"); unordered > 0 {
			t.Errorf("%d poses are unordered beside an old member", unordered)
		}
	}

	c.Terminate(late)
	c.Use(late, today)
	c.Restart(late)
	c.WaitReady(late)
	kit.Await(t, "the list is accepted", func() bool {
		code, _ := setList()
		return code == http.StatusOK
	})
	for _, s := range []*kit.Sequences{watcher, worker, kit.WatchSequences(t, c.Nodes[late].MQTT, "pose")} {
		await(s, 0, 10)
	}
}
