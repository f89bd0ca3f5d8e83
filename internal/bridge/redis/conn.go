package redis

import (
	"context"
	"errors"
	"os"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// The library would also print the errors that it returns, past the node's log and its format.
func init() { logging.Disable() }

// blockTime is how long a read waits for entries. An answer after it shows that Redis is there.
const blockTime = 2 * time.Second

// conn is what all modes have.
type conn struct {
	settings     *Settings
	bridge       connector.Bridge
	client       *redis.Client
	subscription *redis.PubSub // nil: none
	committed    connector.Place
}

func (c *conn) open(ctx context.Context) (opened connector.Conn, err error) {
	defer c.closeOnCancel(ctx)()
	if err = c.client.Ping(ctx).Err(); err == nil {
		opened, err = modes[c.settings.mode()].open(ctx, c)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return opened, nil
}

func (c *conn) Committed() connector.Place { return c.committed }

func (c *conn) Close() {
	_ = c.client.Close()
	if c.subscription != nil {
		_ = c.subscription.Close()
	}
}

// closeOnCancel makes the context interrupt reads, which the library does not.
func (c *conn) closeOnCancel(ctx context.Context) (stop func() bool) {
	return context.AfterFunc(ctx, func() { _ = c.client.Close() })
}

// subscribe waits until Redis has confirmed the subscription.
func (c *conn) subscribe(ctx context.Context, s *redis.PubSub) error {
	c.subscription = s
	_, err := s.ReceiveTimeout(ctx, c.settings.Patience())
	return err
}

// listen calls take with what the subscription brings, until something fails. It also runs beside, unless that is nil.
func (c *conn) listen(ctx context.Context, beside func(context.Context) error, take func([]*redis.Message) error) error {
	group, ctx := errgroup.WithContext(ctx)
	defer c.closeOnCancel(ctx)()
	queue := connector.NewQueue[*redis.Message]()
	group.Go(func() error { return queue.Drain(ctx, take) })
	if c.subscription != nil {
		group.Go(func() error { return c.fill(ctx, queue) })
	}
	if beside != nil {
		group.Go(func() error { return beside(ctx) })
	}
	return group.Wait()
}

func (c *conn) fill(ctx context.Context, queue *connector.Queue[*redis.Message]) error {
	for pinged := false; ; {
		got, err := c.subscription.ReceiveTimeout(ctx, c.settings.Patience())
		if pinged = !pinged && errors.Is(err, os.ErrDeadlineExceeded); pinged {
			err = c.subscription.Ping(ctx)
		}
		if err != nil {
			return err
		}
		if m, ok := got.(*redis.Message); ok {
			queue.Put(ctx, m, len(m.Channel)+len(m.Payload))
		}
	}
}

// pause waits until a key or a pattern that has failed is tried again.
func pause(ctx context.Context) error {
	select {
	case <-time.After(blockTime):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// whyAborted returns the error for which a transaction has failed. EXECABORT does not name it.
func whyAborted(queued []redis.Cmder, err error) error {
	for _, command := range queued {
		if cause := command.Err(); cause != nil && !redis.HasErrorPrefix(cause, "EXECABORT") {
			return cause
		}
	}
	return err
}

// outcome turns the errors that concern a record's own key or channel into refusals.
func outcome(err error) error {
	if redis.HasErrorPrefix(err, "WRONGTYPE") || redis.HasErrorPrefix(err, "NOPERM") && strings.Contains(err.Error(), "to access") {
		return &connector.Refusal{Reason: err.Error()}
	}
	return err
}
