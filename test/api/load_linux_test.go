package api

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// A node that runs for a tenth of the time says that its processor is too slow, until the
// load ends.
func TestRationedProcessorIsReported(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}
	const weak = 3
	c := cluster.Start(t, 4, "--allow-anonymous-login")
	publisher := kit.Dial(t, c.Nodes[0].MQTT, client.Options{})

	// ration lets about a second pass, and reports whether the node then blames its processor.
	ration := func(messages int) bool {
		for range 10 {
			c.Pause(weak)
			for range messages {
				kit.Publish(t, publisher, "load", "reading", 0, false)
			}
			time.Sleep(90 * time.Millisecond)
			c.Resume(weak)
			time.Sleep(10 * time.Millisecond)
		}

		_, body, err := c.Nodes[weak].Get("/status")
		kit.Must(t, err)
		var s status.Status
		kit.Must(t, json.Unmarshal(body, &s))
		return slices.ContainsFunc(s.Problems, func(p inspect.Problem) bool { return p.Kind == "processor_too_slow" })
	}
	kit.Await(t, "the problem begins", func() bool { return ration(2000) })
	kit.Await(t, "the problem ends", func() bool { return !ration(0) })
}
