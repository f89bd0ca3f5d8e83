package broker

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker/expiry"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/history/receipt"
	"github.com/foxmq/foxmq/internal/listener/repeats"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/keyvalue"
	"github.com/foxmq/foxmq/internal/trace"
	"github.com/foxmq/foxmq/internal/unordered"
	"github.com/foxmq/foxmq/internal/util/cores"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// Stream accepts commands for the ordered stream; *txpool.Pool implements it. Results come back
// through Broker.Applied, in the order of submission for each client. The key identifies the client
// for fair scheduling. A command is encoded before the call returns, so the caller may reuse it.
type Stream interface {
	// Submit adds a command. While too many bytes wait to be ordered, it blocks until there is room
	// or ctx ends.
	Submit(ctx context.Context, from fair.Key, cmd command.Command, token effect.Token) error
	// TrySubmit is like Submit but fails instead of blocking.
	TrySubmit(from fair.Key, cmd command.Command, token effect.Token) error
	// Withdraw removes a CONNECT that has not been sent to other nodes yet, and reports whether
	// it could.
	Withdraw(from fair.Key, token effect.Token) bool
	// Settle is called with the result of each CONNECT. Until then, the Stream keeps the commands that
	// follow a CONNECT that AwaitsVerdict. If first is not nil, it is submitted before them.
	Settle(from fair.Key, token effect.Token, first command.Command)
	// Amend replaces such a CONNECT if it has not been sent to other nodes yet.
	Amend(from fair.Key, token effect.Token, cmd *command.Connect)
}

// State is the replicated state, up to the last transaction applied on this node.
type State interface {
	// Do runs f on the goroutine that applies ordered commands (the apply goroutine), between two
	// calls of Broker.Applied, and returns when f has run. It fails only if the node has stopped.
	Do(f func(*replica.Machine)) error
	// Stalled reports whether nothing can be ordered because too few nodes are connected, and this
	// node has applied every ordered command. A node that has just started and does not know yet
	// whether there is a quorum is not stalled. One that admits clients by Config.EarlyAccess is.
	Stalled() bool
	// Idle reports whether this node has applied all transactions that it knows of.
	Idle() bool
}

// Mesh routes the messages that bypass the stream; *unordered.Mesh implements it, and describes the
// methods. None of them blocks.
type Mesh interface {
	SetList(*keyvalue.Unordered)
	Ready() bool
	DropIfOld() bool
	Subscribe(*unordered.Subscription)
	Unsubscribe(*unordered.Subscription)
	SetFull(s *unordered.Subscription, full bool)
	Confirmation() <-chan struct{}
	NewPublisher(sender *command.Sender, name string) *unordered.Publisher
}

// Config configures a Broker. Broker.config has only the first part, so that no code reads a limit
// there that SetLimits has replaced.
type Config struct {
	Fixed
	Limits
}

// Fixed is the part of a Config that never changes. New replaces zero fields by their defaults.
type Fixed struct {
	Stream Stream // required
	State  State  // required
	Logins Logins // required
	// Watch blocks addresses after too many offences, such as invalid packets or wrong passwords;
	// nil blocks none.
	Watch Watch
	// Repeats is told why each connection ends. If it is nil, the broker makes its own.
	Repeats *repeats.Tracker
	// Hooks are functions that may accept or refuse clients, messages and subscriptions, and
	// observe them.
	Hooks Hooks
	// Expiry gives an expiry interval to messages that have none. It may be nil.
	Expiry *expiry.Setting
	// Admit is called for each publish after the hooks. If it returns false, the publish is
	// acknowledged with the returned code and is not submitted to the stream. If Admit is nil, all
	// publishes are submitted.
	Admit func(*command.Message) (code mqtt.ReasonCode, order bool)
	// Hurry is called when a client waits for its publishes, which Stream may be holding back. It
	// may be nil.
	Hurry func()
	// BridgeSkips reports whether a message on an unordered topic may bypass the stream although a
	// bridge's rule matches it. It must not block, and may be nil.
	BridgeSkips func(bridge, topic string) bool
	// CountSkipped is called for a message that bypasses the stream, if a bridge's rule may match it.
	// It must not block, and may be nil.
	CountSkipped func(topic string)
	// Greet returns the user properties for a client's CONNACK. It may be nil.
	Greet func(clientID string) mqtt.UserProperties
	// Admits reports whether the node accepts a new client; embedded is true for a client of an
	// embedding program. It must not block. Nil accepts all.
	Admits func(embedded bool) bool
	// Refusal returns why a node that has caught up accepts no such client, or "". It must not
	// block, and may be nil.
	Refusal func(embedded bool) string
	// Redirect is called for each client that has logged in; nil redirects none.
	Redirect Redirect
	// History stores past messages, which subscribers may read. It is nil if the node has
	// no history.
	History *history.Store
	// Mesh carries unordered messages to and from other nodes; nil means that there are no others.
	Mesh Mesh
	// Tracer follows messages while a trace is on; nil disables tracing.
	Tracer *trace.Tracer
	Alone  func() bool // reports whether this is the only node; nil means no
	Log    *zap.Logger // nil logs nothing
	// NamesUsers reports whether the machine level is high enough for Connect commands to carry the
	// user name; nil means no.
	NamesUsers func() bool
	// CaughtUp returns a channel that is closed once the node has caught up since its start, so that
	// the broker knows the cluster's users, bans and level. Nil means that it has.
	CaughtUp func() <-chan struct{}
	// EarlyAccess returns whom the node admits before it has caught up. It must not block. Nil admits
	// nobody; otherwise CaughtUp and the next two are required.
	EarlyAccess func() EarlyAccess
	// DecidedByFiles reports whether a login is anonymous, or rests on a password of users.toml.
	DecidedByFiles func(*Attempt) bool
	// Keep has the Stream keep all further commands with a key, until Settle is called with the token.
	Keep func(from fair.Key, token effect.Token)
	// BackupIndex is the index of the backup that the cluster went back to, or 0. If it is set,
	// FinishRestore is called once later starts no longer need it.
	BackupIndex   uint64
	FinishRestore func()
	// ClusterIndex returns the highest index that a correct member is known to have applied. It must
	// not block, and may be nil.
	ClusterIndex func() uint64
	// Receipts answers requests for receipts, which prove that a message was ordered; nil
	// refuses them.
	Receipts *receipt.Issuer
	// Level returns the level of the state machine; nil means level 1.
	Level func() uint64
	// Trust returns the rules of trust.toml, at least as new as the results that Applied has got. It
	// must not block. Nil means that there are none.
	Trust func() *replica.Trust
	// Node returns this node's number; nil means 0.
	Node func() int
	// BanEnd converts the end of a ban to a time on the system's clock; nil leaves
	// it unchanged.
	BanEnd func(int64) time.Time

	// BindClientIDs refuses a client whose id belongs to another user's session (0x85), once the
	// state machine's level is level.BoundClientIDs or higher.
	BindClientIDs bool
	// DropDenied acknowledges and drops a forbidden or invalid message where the connection would
	// be closed. IgnoreDenied grants forbidden subscriptions without making them.
	DropDenied   bool
	IgnoreDenied bool
	// StrictText keeps control characters and non-characters from subscribers (text.go).
	StrictText bool
	// EMQXTopics gives network clients the special topics of EMQX (emqx.go).
	EMQXTopics bool
	// Sparkplug retains the birth messages of Sparkplug B below topic.CertificatePrefix, once the
	// level is level.Sparkplug or higher.
	Sparkplug bool

	// ConnectTimeout limits three waits: for CONNECT to arrive, for CONNECT to be ordered (reason
	// code 0x88), and for a publish to find room in a stream that does not move (0x97). A login may
	// take loginTimeouts times as long (0x97). Default 10 s.
	ConnectTimeout time.Duration
	// WriteTimeout disconnects a client when the network accepts no data for this duration. Default
	// 30 s.
	WriteTimeout time.Duration

	// StallDispatchLocal applies while the node has no quorum. Messages are then delivered at
	// once to this node's local (not persistent) sessions, at QoS 0, and not again when they
	// are ordered.
	StallDispatchLocal bool
	// StallDispatchPass needs StallDispatchLocal. Messages at QoS 0 then reach persistent sessions and
	// shared subscriptions too, and are ordered only to be retained (publish_pass.go).
	StallDispatchPass bool

	// SysInterval is the time between updates of the $SYS topics; 0 turns them off. The command
	// line's default is 10 s. System, if not nil, returns further values for these topics. It is
	// called on the apply goroutine and must not block.
	SysInterval time.Duration
	System      func() []SystemValue
	// MosquittoStatistics adds Mosquitto's $SYS topics (stats_mosquitto.go).
	MosquittoStatistics bool

	// Readers limits how many clients' packets are handled at the same time. Default GOMAXPROCS-1,
	// at least 1.
	Readers int
}

// withDefaults returns a copy in which zero fields have their defaults.
func (c Config) withDefaults() Config {
	if c.Mesh == nil {
		c.Mesh = unordered.New(unordered.Config{})
	}
	c.Repeats = cmp.Or(c.Repeats, &repeats.Tracker{})
	if c.BanEnd == nil {
		c.BanEnd = orderTime
	}
	c.ConnectTimeout = cmp.Or(c.ConnectTimeout, 10*time.Second)
	c.Hooks.Timeout = cmp.Or(c.Hooks.Timeout, 5*time.Second)
	c.WriteTimeout = cmp.Or(c.WriteTimeout, 30*time.Second)
	c.Readers = cmp.Or(c.Readers, max(1, cores.Count()-1))
	c.MaxIncomingBytes = cmp.Or(c.MaxIncomingBytes, DefaultIncomingBytes)
	c.Log = cmp.Or(c.Log, zap.NewNop())
	for _, f := range []*func() bool{&c.Alone, &c.NamesUsers} {
		if *f == nil {
			*f = func() bool { return false }
		}
	}
	if c.Trust == nil {
		c.Trust = func() *replica.Trust { return nil }
	}
	if c.Node == nil {
		c.Node = func() int { return 0 }
	}
	c.Watch = cmp.Or[Watch](c.Watch, noWatch{})
	return c
}

// validate checks a Config whose defaults have been filled in.
func (c *Config) validate() error {
	if c.Stream == nil || c.State == nil || c.Logins == nil {
		return errors.New("broker: stream, state and logins are required")
	}

	err := checkBounds([]bounded{
		{"connect timeout", int64(c.ConnectTimeout), math.MaxInt64},
		{"hook timeout", int64(c.Hooks.Timeout), math.MaxInt64},
		{"write timeout", int64(c.WriteTimeout), math.MaxInt64},
		{"readers", int64(c.Readers), math.MaxInt},
	})
	return cmp.Or(err, c.Limits.validate())
}
