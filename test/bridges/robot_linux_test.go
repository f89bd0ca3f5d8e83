package bridges_test

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

// written returns how many bytes the first node has sent to its disk.
func (s *location) written() (bytes int) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", s.Pid(0)))
	s.check(err)
	_, rest, _ := strings.Cut(string(text), "\nwrite_bytes:")
	_, err = fmt.Sscan(rest, &bytes)
	s.check(err)
	return bytes
}

func TestARobotsDiskWrites(t *testing.T) {
	if os.Getenv("FOXMQ_LONG") == "" {
		t.Skip("it takes two minutes; set FOXMQ_LONG")
	}

	for name, c := range map[string]struct {
		maxAge  string
		away    bool
		onBoard int // unordered messages for each pose
	}{
		"in range":  {maxAge: "2s"},
		"away":      {maxAge: "2s", away: true},
		"a backlog": {maxAge: "1h", away: true},
		"on board":  {maxAge: "2s", onBoard: 4},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			robot, broker := start(t, 1, "--sync-interval=2s", "--linger=50ms"), remotes.Mosquitto(t)
			if c.away {
				broker.Stop()
			}
			robot.apply(robotBridge, c.maxAge, fmt.Sprintf("url = %q", broker.Addr))
			set := exec.Command(cluster.Binary(t), "unordered", "set", "board/#", "--admin-addr", robot.Nodes[0].Admin)
			robot.check(set.Run())

			const seconds, rate, size = 125, 50, 380
			drive := kit.Dial(t, robot.Nodes[0].MQTT, client.Options{})
			payload := strings.Repeat("x", size)
			before, began := robot.written(), time.Now()
			for n := range seconds * rate {
				time.Sleep(time.Until(began.Add(time.Duration(n) * time.Second / rate)))
				kit.Publish(t, drive, "pose", payload, 0, false)
				for range c.onBoard {
					kit.Publish(t, drive, "board/imu", payload, 0, false)
				}
			}

			perSecond := (robot.written() - before) / seconds
			t.Logf("%d bytes a second for %d", perSecond, rate*size)
			if perSecond > 3*rate*size {
				t.Error("that is more than three times the payload")
			}
		})
	}
}
