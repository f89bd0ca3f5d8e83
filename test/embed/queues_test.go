package embed

import (
	"context"
	"errors"
	"fmt"
	"math"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/test/kit"
)

func TestAProgramRunsAQueue(t *testing.T) {
	t.Parallel()
	s, _ := run(t, foxmq.Options{Dir: t.TempDir()})
	ctx := kit.Context(t)
	c, err := s.Client("program")
	kit.Must(t, err)
	defer c.Close()

	post := func(payload string) {
		_, err := c.Publish(ctx, foxmq.Message{Topic: "t", Payload: []byte(payload), QoS: 1})
		kit.Must(t, err)
	}
	kit.Must(t, s.SetQueue(ctx, "q", foxmq.QueueSettings{Filter: "t", MaxAttempts: 1}))
	post("old")
	if n, err := s.PurgeQueue(ctx, "q"); n != 1 || err != nil {
		t.Errorf("purged %d messages, %v", n, err)
	}

	handled, released := make(chan string, 99), make(chan struct{})
	handle := func(ctx context.Context, m *foxmq.Delivery) error {
		handled <- fmt.Sprintf("%s %d %q %v", m.Payload, m.Attempt, m.DeadReason, m.Properties)
		select {
		case <-released:
		case <-ctx.Done():
		}
		return ctx.Err()
	}
	_, err = c.Subscribe(ctx, "$queue/q", handle, foxmq.WithJobDetails())
	kit.Must(t, err)

	// The handler hangs on the first job, so both miss their deadlines.
	post("a")
	post("b")
	expect(t, handled, `a 1 "" []`)
	kit.Must(t, s.SetQueue(ctx, "q", foxmq.QueueSettings{AckDeadline: 1}))
	awaitQueue(t, s, "two dead letters", func(q foxmq.Queue) bool { return q.Dead == 2 && q.Subscribers == 1 })
	kit.Must(t, s.SetQueue(ctx, "q", foxmq.QueueSettings{AckDeadline: math.MaxUint32}))

	// The copies of b that were prefetched on the closed connections are not handled.
	if n, left, err := s.ResendDeadLetters(ctx, "q"); n != 2 || left != 0 || err != nil {
		t.Errorf("resent %d messages and left %d, %v", n, left, err)
	}
	close(released)
	expect(t, handled, `a 1 "" []`, `b 1 "" []`)

	kit.Must(t, s.RemoveQueue(ctx, "q"))
	if _, err := s.PurgeQueue(ctx, "q"); !errors.Is(err, foxmq.ErrNotFound) {
		t.Errorf("purging a removed queue: %v", err)
	}
	kit.Must(t, s.SetQueue(ctx, "q", foxmq.QueueSettings{Filter: "t"}))
	post("c")
	expect(t, handled, `c 1 "" []`)
}

func awaitQueue(t *testing.T, s *foxmq.Server, what string, holds func(foxmq.Queue) bool) {
	t.Helper()
	kit.Await(t, what, func() bool {
		all, err := s.Queues(t.Context())
		return err == nil && holds(all[0])
	})
}
