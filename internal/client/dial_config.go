package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	// shortestPause and longestPause limit the back-off between attempts to connect.
	shortestPause = 50 * time.Millisecond
	longestPause  = 5 * time.Second
	// ConnectTimeout is how long the server may take to answer CONNECT.
	ConnectTimeout = 30 * time.Second
	// closeTimeout limits the wait for the last packets when a client disconnects.
	closeTimeout = 5 * time.Second
)

// Dialer opens a connection to a server.
type Dialer = func(ctx context.Context) (net.Conn, error)

// DialConfig describes how to connect and reconnect to a server.
type DialConfig struct {
	// Dial opens a connection, possibly to one of several servers. An error that wraps
	// net.ErrClosed means that the server is gone permanently.
	Dial Dialer
	// Servers, if not nil, returns all servers, beginning with the one that Dial uses now. If there
	// are several, the client leaves one that is cut off from its cluster.
	Servers func() []Dialer
	// Alternatives, if not nil, are tried while a server is slow to accept the client (scout.go).
	Alternatives Alternatives
	// Deadline, if set, is when the user stops waiting. If it is near, Alternatives are tried sooner.
	Deadline time.Time
	// NewID draws another client id. It is nil if the user has chosen the id. A client changes its
	// id between attempts where it can, or a CONNECT that is ordered late would disconnect it.
	NewID func() string
	// SideID draws the client id of an extra connection, such as one that probes a server or
	// watches an election. If it is nil, the server assigns the id. If it is set, a client that
	// outlives an upgrade also opens one to learn the machine level; Dial must then be safe for
	// concurrent use.
	SideID func() string
	// Options apply to every connection. The Publisher or Subscriber sets the callbacks and the
	// session options.
	Options Options
	// Retry, if not nil, is called when a connection has ended or could not be made, and decides
	// whether to try again. It is not called for permanent errors. The parameter "reached" is true
	// if an earlier connection succeeded.
	Retry func(err error, reached bool) bool
	// RetryLogin leaves a refused first login to Retry too, since another server may accept it.
	RetryLogin bool
	// OnConnect, if not nil, is called for each connection that a server has accepted.
	OnConnect func()
	Log       *slog.Logger // nil logs nothing

	unwatchedServers int // how many servers a claim has, which sets Servers to nil
}

// Link is the name by which the API tests of release 0.4.0 know DialConfig.
//
// Deprecated: Use DialConfig. A link is a connection between nodes.
type Link = DialConfig

// hasSeveral reports whether there are several servers now. A name may gain or lose addresses.
func (d *DialConfig) hasSeveral() bool { return d.Servers != nil && len(d.Servers()) > 1 }

// sideID returns the client id for an extra connection.
func (d *DialConfig) sideID() string {
	if d.SideID == nil {
		return ""
	}
	return d.SideID()
}

// sideOptions returns the options for an extra connection, which shares only the login with the
// client's own.
func (d *DialConfig) sideOptions() *Options {
	o := &d.Options
	return &Options{
		ClientID:    d.sideID(),
		Username:    o.Username,
		Password:    o.Password,
		GetPassword: o.GetPassword,
		Logins:      o.Logins,
		Prepare:     o.Prepare,
		side:        true,
	}
}

// askLevel returns the cluster's present machine level. Only a CONNACK names the level, so it takes
// a second connection to learn that the level has risen since the first one began.
func (d *DialConfig) askLevel(ctx context.Context) (int, error) {
	c, err := d.open(ctx, d.sideOptions())
	if err != nil {
		return 0, err
	}
	defer c.leave()
	return c.level(), nil
}

// run connects, and reconnects whenever the connection ends. It returns when ctx ends, after a
// permanent error, or when Retry returns false. The function begin sets up each new connection.
func (d *DialConfig) run(ctx context.Context, o *Options, begin func(context.Context, *Client) error) error {
	backoff := d.backoff()
	late := 0 // how many of this client's own CONNECTs may still take its id over
	for reached := false; ; {
		start, pause := time.Now(), backoff.Next()
		o.changesID = !reached && d.NewID != nil // later, the session and the IDs of messages depend on the id
		err := d.runOnce(ctx, o, func(ctx context.Context, c *Client) error {
			err := begin(ctx, c)
			reached = reached || err == nil
			return err
		})

		permanent := d.isPermanent(err, reached)
		mayHaveSession := o.endsSession() && !mayConnectLate(err) // another id would leave it behind
		switch {
		case o.changesID && !reached && !mayHaveSession:
			o.ClientID = d.NewID()
		case d.hasSeveral() && mayConnectLate(err):
			late = min(late+1, len(d.Servers())) // a node orders all that it has at once
		case errors.Is(err, ErrSkipped): // with Alternatives, but without Servers
			late = 1
		case d.NewID != nil && hasCode(err, mqtt.SessionTakenOver):
			permanent = false // the id is random, so the other connection was an earlier attempt of this client
		case late > 0 && hasCode(err, mqtt.SessionTakenOver):
			late--
			permanent = false
		}

		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case permanent || !d.retries(err, reached):
			return err
		case time.Since(start) > pause: // the connection outlasted the pause, so start the back-off over
			backoff.Reset()
			pause = backoff.Next()
		}
		if d.Log != nil {
			d.Log.Debug("connecting again", "client_id", o.ClientID, "reason", err)
		}
		if errors.Is(err, ErrSkipped) { // the client has waited already, and knows a server that answers
			continue
		}
		if !pace.Sleep(ctx, pause/2+rand.N(pause)) {
			return ctx.Err()
		}
	}
}

// backoff returns the pauses between attempts. The servers share the longest pause, or a long list
// would keep the client from the one that works for longer than a claim's lease.
func (d *DialConfig) backoff() pace.Backoff {
	servers := max(1, d.unwatchedServers)
	if d.Servers != nil {
		servers = len(d.Servers())
	}
	return pace.Backoff{Min: shortestPause, Max: max(shortestPause, longestPause/time.Duration(servers))}
}

// retries reports whether to connect again after an error that is not permanent.
func (d *DialConfig) retries(err error, reached bool) bool {
	return d.Retry == nil || d.Retry(err, reached)
}

var errNoConnack = fmt.Errorf("the server has not answered CONNECT within %v", ConnectTimeout)

// errGone means that the server is gone permanently, so the client does not reconnect.
var errGone = errors.New("there is no server any more")

// runOnce connects and returns why the connection has ended, or could not be made.
func (d *DialConfig) runOnce(ctx context.Context, o *Options, begin func(context.Context, *Client) error) error {
	c, err := d.connect(ctx, o)
	if err != nil {
		return err
	}
	if err := begin(ctx, c); err != nil {
		if ctx.Err() != nil {
			c.leave() // messages may have come before the SUBACK, and been acknowledged
		}
		c.Close()
		return err
	}
	if !pace.Await(ctx, c.Done()) {
		c.leave()
	}
	c.Close()
	return c.Err()
}

// DialAny opens a connection to the first server that takes it, for a caller that logs in by itself.
func (d *DialConfig) DialAny(ctx context.Context) (conn net.Conn, err error) {
	err = d.attempt(ctx, func() (_ bool, err error) {
		conn, err = d.Dial(ctx)
		return false, err
	})
	return conn, err
}

// open dials the present server and logs in.
func (d *DialConfig) open(ctx context.Context, o *Options) (*Client, error) {
	login, err := o.withPassword(ctx)
	if err != nil {
		return nil, fmt.Errorf("get the password: %w", err)
	}

	conn, err := d.Dial(ctx)
	if errors.Is(err, net.ErrClosed) {
		return nil, fmt.Errorf("%w: %w", errGone, err)
	}
	if err != nil {
		return nil, fmt.Errorf("dial: %w", err)
	}

	report, err := o.Logins.enter(ctx, d.loginKey(conn, o), login.Password)
	if err != nil {
		conn.Close()
		return nil, err
	}

	connecting, cancel := context.WithTimeoutCause(ctx, ConnectTimeout, errNoConnack)
	defer cancel()
	c, err := Connect(connecting, conn, login)
	report(err)
	return c, err
}

// loginKey identifies the login that a connection is about to try.
func (d *DialConfig) loginKey(conn net.Conn, o *Options) loginKey {
	key := loginKey{server: fmt.Sprint(conn.RemoteAddr()), hasWill: o.Will != nil}
	if d.NewID == nil && !o.side {
		key.clientID = o.ClientID
	}
	return key
}

// withPassword returns a copy of the options that has the present password.
func (o *Options) withPassword(ctx context.Context) (login Options, err error) {
	login = *o
	if o.GetPassword != nil {
		ctx, cancel := context.WithTimeout(ctx, ConnectTimeout)
		defer cancel()
		login.Password, err = o.GetPassword(ctx)
	}
	return login, err
}

// connect returns a connection to the present server, if that is fit for the client.
func (d *DialConfig) connect(ctx context.Context, o *Options) (*Client, error) {
	c, err := d.openOrSkip(ctx, o)
	if err != nil {
		return nil, err
	}

	switch {
	case o.Agreement && c.level() == 0:
		err = ErrNoAgreement
	case c.level() < o.MinLevel:
		err = &LevelError{Level: c.level(), Needed: o.MinLevel}
	case d.hasSeveral() && c.level() > 0:
		err = cutOffWatch{c, d}.start(ctx)
	}
	if err != nil {
		c.leave()
		return nil, err
	}

	if d.OnConnect != nil {
		d.OnConnect()
	}
	return c, nil
}

// LevelError means that a server's machine level is below Options.MinLevel.
type LevelError struct {
	Level, Needed int
}

// Error implements error.
func (e *LevelError) Error() string {
	return fmt.Sprintf("the client needs machine level %d, and the cluster is at level %d", e.Needed, e.Level)
}

// attempt calls try, which uses one connection, until it succeeds, ctx ends, or another attempt is
// not worthwhile. Each further attempt gets a new client id in d.Options, if d.NewID is set.
func (d *DialConfig) attempt(ctx context.Context, try func() (reached bool, err error)) error {
	backoff := d.backoff()
	for reached := false; ; {
		start := time.Now()
		now, err := try()
		reached = reached || now
		if err == nil || ctx.Err() != nil || d.isPermanent(err, reached) || !d.retries(err, reached) {
			return err
		}

		if d.NewID != nil {
			d.Options.ClientID = d.NewID()
		}
		if time.Since(start) >= longestPause {
			backoff.Reset()
		}
		if !errors.Is(err, ErrSkipped) && !pace.Sleep(ctx, backoff.Next()) {
			return ctx.Err()
		}
	}
}

// leave disconnects, and closes the connection if that takes longer than closeTimeout.
func (c *Client) leave() {
	timer := time.AfterFunc(closeTimeout, func() { c.conn.Close() })
	defer timer.Stop()
	if c.options.beforeDisconnect != nil {
		c.options.beforeDisconnect(c)
	}
	c.Disconnect()
}

// isPermanent reports whether every further attempt to connect would fail in the same way. A client
// that was accepted earlier ("reached") keeps trying after a refusal, since the operator may fix
// the cause. But it does not take its session back from another client, because the two would then
// disconnect each other forever.
func (d *DialConfig) isPermanent(err error, reached bool) bool {
	refused, isRefusal := errors.AsType[*RefusedError](err)
	switch {
	case errors.Is(err, errGone), errors.Is(err, ErrNoHistory) && !reached:
		return true
	case !isRefusal, IsWrongNode(err) && d.Alternatives != nil: // Retry counts the servers
		return false
	case refused.Packet == mqtt.TypeConnect && d.RetryLogin:
		return false
	case refused.First > 0, strings.HasPrefix(refused.Reason, mqtt.SecondaryProperty):
		return true
	case d.Options.Secondary && refused.Packet == mqtt.TypeSubscribe && refused.Code == mqtt.NotAuthorized:
		// The program wants to know of a lost permission.
		return !reached || !strings.Contains(refused.Reason, mqtt.MissingQueue)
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

// Fetch connects, subscribes to a topic, and returns the payload of the first message on it. Other
// messages of a resumed session stay unacknowledged. If the connection fails, it begins again.
func Fetch(ctx context.Context, config DialConfig, topic string) (payload []byte, err error) {
	err = config.attempt(ctx, func() (_ bool, err error) {
		payload, err = fetchOnce(ctx, &config, topic)
		return false, err
	})
	return payload, err
}

func fetchOnce(ctx context.Context, config *DialConfig, topic string) ([]byte, error) {
	o, first := config.Options, make(chan []byte, 1)
	o.ManualAck = true
	o.OnMessage = func(p *mqtt.Publish) {
		if p.Topic == topic && len(first) == 0 {
			first <- bytes.Clone(p.Payload)
		}
	}
	c, err := config.connect(ctx, &o)
	if err != nil {
		return nil, err
	}
	defer c.leave()
	if err := c.Subscribe(ctx, topic, 0); err != nil {
		return nil, err
	}
	select {
	case payload := <-first:
		return payload, nil
	case <-c.Done():
		return nil, c.Err()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
