package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
)

const (
	// shortestPause and longestPause are how long a Link waits before it tries again.
	shortestPause = 50 * time.Millisecond
	longestPause  = 5 * time.Second
	// connectTimeout is how long the server may take for one attempt.
	connectTimeout = 30 * time.Second
	// goodbyeTimeout is how long the last packets may take.
	goodbyeTimeout = 5 * time.Second
)

// Link says how to reach a server again and again.
type Link struct {
	// Dial opens a connection, to any of several servers if there are more. An error that wraps net.ErrClosed says that there
	// will be nothing to connect to any more.
	Dial func(ctx context.Context) (net.Conn, error)
	// Options are those of every connection. Who uses the Link sets the callbacks and what concerns the session.
	Options Options
	// Retry, if not nil, is told why a connection has ended or could not be made, unless every further attempt would end alike, and
	// says whether there is to be one. Reached says that a connection has been in use.
	Retry func(err error, reached bool) bool
	Log   *slog.Logger // nil: silent
}

// keep connects, and connects again whenever the connection ends, until ctx ends or there is no use in going on, and returns why.
// Begin makes of a new connection what it is to be.
func (l *Link) keep(ctx context.Context, o *Options, begin func(context.Context, *Client) error) error {
	pause := shortestPause
	for reached := false; ; {
		start := time.Now()
		err := l.once(ctx, o, func(ctx context.Context, c *Client) error {
			err := begin(ctx, c)
			reached = reached || err == nil
			return err
		})
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case hopeless(err, reached) || l.Retry != nil && !l.Retry(err, reached):
			return err
		case time.Since(start) > pause: // it was of some use
			pause = shortestPause
		}
		if l.Log != nil {
			l.Log.Debug("connecting again", "client_id", o.ClientID, "reason", err)
		}
		if !sleep(ctx, pause/2+rand.N(pause)) {
			return ctx.Err()
		}
		pause = min(2*pause, longestPause)
	}
}

var errNoConnack = fmt.Errorf("the server has not answered CONNECT within %v", connectTimeout)

// errGone is what hopeless knows of a server that has gone for good.
var errGone = errors.New("there is no server any more")

// once connects and returns why the connection has ended, or could not be made.
func (l *Link) once(ctx context.Context, o *Options, begin func(context.Context, *Client) error) error {
	c, err := l.connect(ctx, o)
	if err != nil {
		return err
	}
	if err := begin(ctx, c); err != nil {
		c.Close()
		return err
	}
	select {
	case <-c.Done():
	case <-ctx.Done():
		c.leave()
	}
	c.Close()
	return c.Err()
}

func (l *Link) connect(ctx context.Context, o *Options) (*Client, error) {
	conn, err := l.Dial(ctx)
	if errors.Is(err, net.ErrClosed) {
		return nil, fmt.Errorf("%w: %w", errGone, err)
	}
	if err != nil {
		return nil, fmt.Errorf("dial: %w", err)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, connectTimeout, errNoConnack)
	defer cancel()
	return Connect(ctx, conn, *o)
}

// leave is Disconnect that does not wait for ever.
func (c *Client) leave() {
	timer := time.AfterFunc(goodbyeTimeout, func() { c.conn.Close() })
	defer timer.Stop()
	if c.options.farewell != nil {
		c.options.farewell(c)
	}
	c.Disconnect()
}

// hopeless reports whether the same is to be expected of every further attempt. Who has once been let in goes on trying,
// since whoever runs the server may mend what keeps it out; but it does not take its session back from another client, which
// would do the same.
func hopeless(err error, reached bool) bool {
	var refused *RefusedError
	switch {
	case errors.Is(err, errGone), errors.Is(err, ErrNoHistory) && !reached:
		return true
	case !errors.As(err, &refused):
		return false
	case refused.First > 0:
		return true
	case refused.Packet == mqtt.TypeDisconnect:
		return refused.Code == mqtt.SessionTakenOver
	case refused.Packet == mqtt.TypeConnect && refused.Code == mqtt.QuotaExceeded: // the server is full
		return false
	}
	switch refused.Code {
	case mqtt.ServerUnavailable, mqtt.ServerBusy, mqtt.UseAnotherServer, mqtt.ServerMoved, mqtt.ConnectionRateExceeded:
		return false
	}
	return !reached
}

// sleep reports false if ctx ends before.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
