package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	mqttclient "github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/client/endpoint"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// DialOptions say which cluster Dial connects to, and as whom. Only Servers must be set.
type DialOptions struct {
	// Servers are the URLs of members or followers of one cluster, in the order in which to try
	// them. The schemes are mqtt, mqtts, ws, wss, quic and unix; "host:port" means mqtt.
	//
	// Each address of a name is a server, and they are tried in random order. The name is looked up
	// again for each connection. TLS checks the name, not the address.
	Servers []string

	// Name appears in the log and in client ids. It need not be unique. The default is "go".
	Name string

	// User and Password are the login. Without them the client is anonymous, or is known by its
	// certificate.
	User, Password string

	// GetPassword replaces Password, for one that changes, such as a token. It is called for each
	// connection, also concurrently, and must return when its context ends. An error counts as a
	// failed attempt to connect.
	GetPassword func(context.Context) (string, error)

	// ClientID names the connection that publishes, for presence and senders. Subscribe to
	// "$to/ID/#" for its direct messages. The other connections, also those that hold claims, add a
	// slash and a random part. If another client connects with this id, further calls fail with the
	// code 0x8E, and subscriptions, watchers and the claims' contexts end; Close is still needed.
	// The default is a random id below Prefix.
	//
	// Permissions by client id do not reach the other connections. If that may hide topics, Subscribe,
	// Watch and List fail with the code 0x87. NoLocal subscribes under this id.
	ClientID string

	// Will is published if the connection that publishes ends without Close, unless the client is
	// back within WillDelay. So without a delay, a failover publishes it too.
	Will      *Message
	WillDelay time.Duration

	// TLS applies to mqtts, wss and quic. If it is nil, the system's authorities are trusted.
	TLS *tls.Config

	// Prefix begins the client's ids, its reply topics and the topics on which programs decide who
	// gets a Durable subscription. It ends with a slash. The default is "foxmq/" + User + "/", so
	// set it if User is a secret, or if a certificate or token names the user. A prefix that begins
	// with $, such as "$bots/", hides the replies from subscribers to "#".
	Prefix string

	// Log gets warnings about failed connections and handlers, dropped jobs, ignored queue settings
	// and lost permissions. If it is nil, nothing is logged.
	Log *slog.Logger
}

// Dial returns a client of a cluster that runs elsewhere. The cluster needs machine level 7. Dial
// returns after one login, and ctx limits only that. It fails when each server has failed once,
// with a *ReasonError if one has refused the login. A server that is silent for a second is skipped
// if another one works. So is a node that trust.toml does not let serve the user, but it has then
// seen the password.
//
// From then on the client reconnects across the servers until Close is called, and calls wait
// meanwhile. It also leaves a node that answers pings but orders nothing, if another server does
// better. It never returns ErrStopped.
//
// A server that refuses the login twice in a row gets it again only after a pause, which grows to 30
// seconds, so that it does not ban the host. New calls meanwhile fail with that refusal. The pause ends
// when GetPassword replaces a password that was refused twice.
//
// The keep alive is 10 seconds, so each message must reach the node within 15. If the uplink is too
// slow for that, the error names the keep alive; split the message.
//
// The methods keep their contracts, with these differences from a client of foxmq.Server.Client:
//
//   - The user's permissions and quotas, and the cluster's hooks, apply. Request and Durable need
//     a rule that allows publishing and subscribing below the prefix. Reply needs one for the
//     requester's prefix, which is $foxmq/client/ for an embedding program.
//   - At QoS 0, Publish and Pending.Wait mean only that the message is sent. They return the zero
//     Place, and report neither a refusal by the server nor NoRecipient. Instructions, such as
//     conditions and timers, are refused at QoS 0.
//   - The cluster keeps the client's sessions for a minute after a lost connection. Within that
//     time a message at QoS 2 is sent again and takes effect once. If only its acknowledgement was
//     lost, it has no ID, and the node no longer remembers it, its Place is zero. Messages at QoS 1
//     and 2 wait for every subscription, not only for a Durable one. Since those at QoS 0 do not,
//     Delivery.Gap is still set and retained messages come again.
//   - The names of Durable and Forget belong to the prefix. Those of Once and Timer belong to the
//     user, or without a user to this client. None are shared with embedding programs.
//   - The client uses one connection to publish. Each subscription, watcher and claim costs another
//     connection and login. Reads share up to 64, and Receipt and Forget 16. If no server has
//     room for a connection, the call fails with the code 0x97.
//   - The holder of a lost Claim has its 5 seconds to stop, unless a proxy closes only the node's
//     side of the connection. So fence with Claim.Token or Claim.IfHeld.
//   - From, After, FromTime and receipts need a history on every server.
//   - The client trusts the node that it is connected to. Only a receipt proves more.
func Dial(ctx context.Context, o DialOptions) (*Client, error) {
	servers, err := o.endpoints()
	if err != nil {
		return nil, err
	}
	prefix, err := o.prefix()
	if err != nil {
		return nil, err
	}
	c, err := newClientBelow(prefix, cmp.Or(o.Name, "go"), o.Log)
	if err != nil {
		return nil, err
	}
	c.remote = newRemote(servers, &o, c.log)
	c.chosenID = o.ClientID

	config, err := c.publisherConfig(&o)
	if err != nil {
		return nil, err
	}
	first := &firstLogin{servers: c.remote.servers, hasWill: o.Will != nil, retry: config.Retry}
	config.Retry = first.retries
	config.RetryLogin = true
	config.Deadline, _ = ctx.Deadline()
	c.publisher = mqttclient.NewPublisher(config)

	if err := c.publisher.Connected(ctx); err != nil {
		_ = c.Close() // this is its first call
		return nil, first.explain(err)
	}

	// A client that can no longer publish must not go on leading, or fail one job after another.
	if o.ClientID != "" {
		c.background(func() {
			<-c.publisher.Done()
			c.cancel()
		})
	}
	return c, nil
}

// publisherConfig returns the parameters of the connection on which a dialled client publishes.
func (c *Client) publisherConfig(o *DialOptions) (config mqttclient.DialConfig, err error) {
	config = c.resumable(c.drawnConfig())
	if o.ClientID != "" {
		if err := checkName("ClientID", o.ClientID); err != nil {
			return config, err
		}
		config.Options.ClientID = o.ClientID
		config.NewID = nil
	}
	if o.Will == nil {
		return config, nil
	}

	will, err := o.Will.asWill(o.WillDelay)
	if err != nil {
		return config, fmt.Errorf("foxmq: Will: %w", innerError{err})
	}
	config.Options.Will = will

	// The end of the session would cut the delay short.
	config.Options.SessionExpiry = max(config.Options.SessionExpiry, will.Delay)
	return config, nil
}

// endpoints parses the servers' URLs.
func (o *DialOptions) endpoints() (all []*endpoint.Endpoint, err error) {
	if len(o.Servers) == 0 {
		return nil, errors.New("foxmq: Servers is empty: want a URL such as mqtt://localhost:1883")
	}

	config := o.TLS.Clone()
	for i, server := range o.Servers {
		if strings.Contains(server, ",") && strings.Count(server, "://") > 1 {
			return nil, fmt.Errorf("foxmq: Servers[%d] is a list: split it at its commas", i)
		}
		e, err := endpoint.Parse(server)
		if err != nil {
			return nil, fmt.Errorf("foxmq: Servers[%d]: %w", i, err)
		}

		// Either mistake would otherwise pass unnoticed: as an anonymous login, or as a password
		// that is sent in the clear.
		switch {
		case e.URL.User != nil:
			return nil, fmt.Errorf("foxmq: Servers[%d] has a login: move it to User and Password", i)
		case config != nil && slices.Contains([]string{"mqtt", "ws"}, e.URL.Scheme):
			return nil, fmt.Errorf("foxmq: TLS is set, but %s would not use it: want mqtts, wss or quic", e)
		}

		e.TLS = config
		all = append(all, e)
	}
	return all, nil
}

// prefix returns the prefix or its default.
func (o *DialOptions) prefix() (string, error) {
	prefix := cmp.Or(o.Prefix, mqttclient.DialledIDs+o.User+"/")
	err := checkName("Prefix", prefix)

	reserved := []string{topic.ProgramPrefix, topic.DirectPrefix, topic.QueuePrefix, topic.SharePrefix, "$SYS/"}
	switch {
	case err != nil && o.Prefix == "":
		return "", errors.New("foxmq: User cannot be part of a topic: set Prefix")
	case err != nil:
		return "", err
	case !strings.HasSuffix(prefix, "/"):
		return "", fmt.Errorf("foxmq: Prefix %.100q: want a slash at its end", prefix)
	case slices.ContainsFunc(reserved, func(r string) bool { return strings.HasPrefix(prefix, r) }):
		return "", fmt.Errorf("foxmq: Prefix %.100q is reserved: want one such as foxmq/USER/", prefix)
	}
	return prefix, nil
}

// levelPatience is how long Dial waits for the machine level to rise. A new cluster admits clients
// a moment before it raises its level.
const levelPatience = 5 * time.Second

// firstLogin decides when Dial gives up. The goroutine that connects owns it.
type firstLogin struct {
	servers *endpoint.Rotation
	hasWill bool
	retry   func(err error, reached bool) bool // the DialConfig's own Retry

	failures []error   // at most one for each server
	lowSince time.Time // when a server first reported a level that is too low
}

// retries implements mqttclient.DialConfig.Retry.
func (f *firstLogin) retries(err error, reached bool) bool {
	if reached || errors.Is(err, mqttclient.ErrSkipped) {
		return f.retry(err, reached)
	}

	low := errors.As(err, new(*mqttclient.LevelError))
	if low && f.lowSince.IsZero() {
		f.lowSince = time.Now()
	}

	// While the level may still rise, the other servers' failures do not count either.
	if f.lowSince.IsZero() || time.Since(f.lowSince) > levelPatience {
		f.failures = append(f.failures, err)
	}
	return len(f.failures) < f.servers.Len() && f.retry(err, reached)
}

// explain returns the error of Dial, given the one that has ended the attempts.
func (f *firstLogin) explain(last error) error {
	all := f.failures
	if len(all) == 0 || !errors.Is(last, all[len(all)-1]) {
		all = append(all, last)
	}

	for i, err := range all {
		all[i] = f.withAdvice(err)
	}
	return fmt.Errorf("foxmq: cannot connect: %w", errors.Join(all...))
}

// withAdvice adds a remedy to the failure of a login, and makes a refusal a *ReasonError.
func (f *firstLogin) withAdvice(err error) error {
	foreign := errors.As(err, new(*mqttclient.ForeignError)) || errors.As(err, new(tls.RecordHeaderError))
	if errors.Is(err, io.EOF) {
		return fmt.Errorf("%w: closed without an answer; check the URL's scheme and port (TLS needs mqtts://)", err)
	}
	if foreign {
		return fmt.Errorf("%w; check the URL's scheme and port", err)
	}
	refused, ok := errors.AsType[*mqttclient.RefusedError](err)
	if !ok {
		return err
	}

	server := strings.TrimSuffix(err.Error(), refused.Error()) // such as "connect to ADDRESS: "
	public := fmt.Errorf("%s%w", server, innerError{publicError(refused)})
	switch {
	case refused.Trust != "":
	case refused.Code == mqtt.NotAuthorized && f.hasWill:
		return fmt.Errorf("%w; check User and Password, and that the user may publish the Will", public)
	case refused.Code == mqtt.BadUserNameOrPassword, refused.Code == mqtt.NotAuthorized:
		return fmt.Errorf("%w; check User and Password", public)
	}
	return public
}
