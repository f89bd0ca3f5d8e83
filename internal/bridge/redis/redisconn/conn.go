//go:build !foxmq_light

package redisconn

import (
	"context"
	"errors"
	"os"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"github.com/redis/go-redis/v9/maintnotifications"
	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/bridge/redis"
)

// The library would otherwise print the errors that it returns, bypassing the node's log. The
// setting is global, so it also applies to logins by Redis (users/sources).
func init() { logging.Disable() }

// blockTime is how long a blocking read waits for stream entries. An empty answer after that time
// shows that Redis is up.
const blockTime = 2 * time.Second

// conn is the part of a connection that all modes share.
type conn struct {
	settings     *redis.Settings
	bridge       connector.Bridge
	client       *goredis.Client
	subscription *goredis.PubSub // nil if the connection does not subscribe
	committed    connector.RecordID
}

// Load is the connector.Loader for Redis.
func Load(s *redis.Settings, b connector.Bridge) (connector.Dial, error) {
	encryption, password, err := s.LoadSecrets(b.Dir, s.Encrypts(s.TLS, s.Server), s.Password, "password")
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, lease connector.Lease) (connector.Conn, error) {
		c := &conn{settings: s, bridge: b, client: goredis.NewClient(&goredis.Options{
			Addr:                     s.Address(),
			Username:                 s.Username,
			Password:                 password,
			DB:                       s.Database,
			Dialer:                   s.Dialer(lease, encryption),
			DialTimeout:              s.AnswerTimeout(),
			WriteTimeout:             s.AnswerTimeout(),
			ReadTimeout:              s.AnswerTimeout() + blockTime,
			PoolSize:                 4,
			DialerRetries:            1,
			MaxRetries:               -1, // a write whose answer was lost must not be repeated blindly
			Protocol:                 2,
			DisableIdentity:          true,
			MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
		})}
		return c.open(ctx)
	}, nil
}

var openMode = map[string]func(context.Context, *conn) (connector.Conn, error){
	"streams": openStreams, "channels": openChannels, "requests": openRequests,
}

func (c *conn) open(ctx context.Context) (opened connector.Conn, err error) {
	defer c.closeOnCancel(ctx)()
	if err = c.client.Ping(ctx).Err(); err == nil {
		opened, err = openMode[c.settings.ChosenMode()](ctx, c)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return opened, nil
}

func (c *conn) Committed() connector.RecordID { return c.committed }

func (c *conn) Close() {
	_ = c.client.Close()
	if c.subscription != nil {
		_ = c.subscription.Close()
	}
}

// closeOnCancel closes the client when ctx ends, because the library does not interrupt a blocked
// read by itself.
func (c *conn) closeOnCancel(ctx context.Context) (stop func() bool) {
	return context.AfterFunc(ctx, func() { _ = c.client.Close() })
}

// subscribe waits until Redis has confirmed the subscription.
func (c *conn) subscribe(ctx context.Context, s *goredis.PubSub) error {
	c.subscription = s
	_, err := s.ReceiveTimeout(ctx, c.settings.AnswerTimeout())
	return err
}

// listen calls take with batches of the subscription's messages, until something fails. Meanwhile
// it runs `beside`, unless that is nil.
func (c *conn) listen(
	ctx context.Context, beside func(context.Context) error, take func([]*goredis.Message) error,
) error {
	group, ctx := errgroup.WithContext(ctx)
	defer c.closeOnCancel(ctx)()
	queue := connector.NewQueue[*goredis.Message]()
	group.Go(c.bridge.Guarded(func() error { return queue.Drain(ctx, take) }))
	if c.subscription != nil {
		group.Go(c.bridge.Guarded(func() error { return c.fill(ctx, queue) }))
	}
	if beside != nil {
		group.Go(c.bridge.Guarded(func() error { return beside(ctx) }))
	}
	return group.Wait()
}

func (c *conn) fill(ctx context.Context, queue *connector.Queue[*goredis.Message]) error {
	for pinged := false; ; {
		got, err := c.subscription.ReceiveTimeout(ctx, c.settings.AnswerTimeout())
		pinged = !pinged && errors.Is(err, os.ErrDeadlineExceeded)
		if pinged {
			err = c.subscription.Ping(ctx)
		}
		if err != nil {
			return err
		}
		if m, ok := got.(*goredis.Message); ok {
			queue.Put(ctx, m, len(m.Channel)+len(m.Payload))
		}
	}
}

// whyAborted returns the error of the command that made a transaction fail, since Redis's EXECABORT
// error does not name the cause.
func whyAborted(queued []goredis.Cmder, err error) error {
	for _, command := range queued {
		if cause := command.Err(); cause != nil && !goredis.HasErrorPrefix(cause, "EXECABORT") {
			return cause
		}
	}
	return err
}

// outcome turns a Redis error about one key or channel (wrong type, no access) into a
// connector.Refusal. Other errors stay as they are.
func outcome(err error) error {
	if goredis.HasErrorPrefix(err, "WRONGTYPE") ||
		goredis.HasErrorPrefix(err, "NOPERM") && strings.Contains(err.Error(), "to access") {
		return &connector.Refusal{Reason: err.Error()}
	}
	return err
}
