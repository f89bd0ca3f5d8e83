package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"go.uber.org/zap"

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
	// whether there is a quorum is not stalled.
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

// Config configures a Broker. New replaces zero fields by their defaults.
type Config struct {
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
	// MaxKeepAlive is the longest keep alive of MQTT 5 clients, and is also given to clients that
	// ask for no keep alive. 0 means no limit. New sets no default; the command line's default is
	// 3,600 s.
	MaxKeepAlive time.Duration
	// MaxSessionExpiry limits how long a session may outlive its connection. It is also the expiry
	// of MQTT 3 sessions that do not start clean. With 0, every session ends with its connection.
	// New sets no default; the command line's default is 7 days.
	MaxSessionExpiry time.Duration
	// WriteTimeout disconnects a client when the network accepts no data for this duration. Default
	// 30 s.
	WriteTimeout time.Duration

	// StallDispatchLocal applies while the node has no quorum. Messages are then delivered at
	// once to this node's local (not persistent) sessions, at QoS 0, and not again when they
	// are ordered.
	StallDispatchLocal bool

	// SysInterval is the time between updates of the $SYS topics; 0 turns them off. The command
	// line's default is 10 s. System, if not nil, returns further values for these topics. It is
	// called on the apply goroutine and must not block.
	SysInterval time.Duration
	System      func() []SystemValue

	// Readers limits how many clients' packets are handled at the same time. Default GOMAXPROCS-1,
	// at least 1.
	Readers int
	// MaxConnections limits open connections, including those without CONNECT. Further ones are
	// closed at once. Default 100,000.
	MaxConnections int
	// MaxConnectionsPerUser limits the clients of a user whose UserLimits set no such limit.
	// Further clients are refused (0x97). 0 means no limit, the default.
	MaxConnectionsPerUser int
	// MaxPublishRate and MaxPublishBytes limit the publishes, and their bytes, that a client may
	// send per second. The broker delays reading from a faster client, and disconnects it if it
	// stays too fast for a minute (0x96). 0 means no limit, the default.
	MaxPublishRate  int
	MaxPublishBytes int
	// MaxPayloadSize limits the payload of a publish (reason code 0x83) or a will (0x95), in bytes.
	// 0 means no limit, the default.
	MaxPayloadSize int
	// MaxPacketSize is the longest packet accepted from a client, in bytes, header included (reason
	// code 0x95). Default 8 MiB plus 128 KiB, so that a payload of 8 MiB fits with any topic.
	MaxPacketSize int
	// MaxInflight limits a client's unacknowledged publishes at QoS 1 and 2. Reading pauses at the
	// limit; if only a PUBREL could make room, an MQTT 5 client is disconnected (reason code 0x93).
	// Default 1,024, at most 65,535.
	MaxInflight int
	// SendMaximum limits the publishes at QoS 1 and 2 that wait for the client's acknowledgement. A
	// client may ask for a lower limit with its Receive Maximum. Default 1,024, at most 65,535.
	SendMaximum int
	// MaxTopicAliases limits the topic aliases that a client may define (reason code 0x94), and
	// those that the broker defines for it. Default 32, at most 65,535.
	MaxTopicAliases int
	// MaxTopicLength (in bytes) and MaxTopicLevels limit topic names, including those of wills
	// (reason code 0x90), and filters (0x8F). Filters never have more than topic.MaxLevels. The
	// defaults, 65,535 and 65,536, allow every valid topic.
	MaxTopicLength int
	MaxTopicLevels int
	// MaxSubscriptions limits the subscriptions of one local (not persistent) session (reason code
	// 0x97). The state machine has its own limits for persistent sessions and for shared
	// subscriptions. Default 10,000.
	MaxSubscriptions int
	// MaxSubscriptionBytes limits the memory for all local sessions' subscriptions (reason code
	// 0x97). Default 2,000 MiB.
	MaxSubscriptionBytes int
	// MaxIncomingBytes limits the memory for incoming packets. It must be many times MaxPacketSize.
	// Default 1 GiB.
	MaxIncomingBytes int
	// MaxQueuedMessages and MaxQueuedBytes limit what is queued for one client. When the queue is
	// full, a message at QoS 0 is dropped, and one at QoS 1 or 2 disconnects the client (0x97).
	// Default 65,536 and 32 MiB.
	MaxQueuedMessages int
	MaxQueuedBytes    int
	// MaxQueuedBytesTotal limits what is queued for all clients together. A message for several
	// clients counts once. See queueTotal for which clients are refused first. Default 1 GiB.
	MaxQueuedBytesTotal int
}

// DefaultIncomingBytes is the default of Config.MaxIncomingBytes.
const DefaultIncomingBytes = 1 << 30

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
	c.MaxConnections = cmp.Or(c.MaxConnections, 100_000)
	c.MaxPacketSize = cmp.Or(c.MaxPacketSize, 8<<20+128<<10)
	c.MaxInflight = cmp.Or(c.MaxInflight, 1024)
	c.SendMaximum = cmp.Or(c.SendMaximum, 1024)
	c.MaxTopicAliases = cmp.Or(c.MaxTopicAliases, 32)
	c.MaxTopicLength = cmp.Or(c.MaxTopicLength, math.MaxUint16)
	c.MaxTopicLevels = cmp.Or(c.MaxTopicLevels, math.MaxUint16+1)
	c.MaxSubscriptions = cmp.Or(c.MaxSubscriptions, 10_000)
	c.MaxSubscriptionBytes = cmp.Or(c.MaxSubscriptionBytes, 2000<<20)
	c.MaxIncomingBytes = cmp.Or(c.MaxIncomingBytes, DefaultIncomingBytes)
	c.MaxQueuedMessages = cmp.Or(c.MaxQueuedMessages, 1<<16)
	c.MaxQueuedBytes = cmp.Or(c.MaxQueuedBytes, 32<<20)
	c.MaxQueuedBytesTotal = cmp.Or(c.MaxQueuedBytesTotal, 1<<30)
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
	for _, f := range []struct {
		name  string
		value int64
		most  int64
	}{
		{"connect timeout", int64(c.ConnectTimeout), math.MaxInt64},
		{"maximum session expiry", int64(c.MaxSessionExpiry/time.Second) + 1, math.MaxUint32 + 1},
		{"hook timeout", int64(c.Hooks.Timeout), math.MaxInt64},
		{"write timeout", int64(c.WriteTimeout), math.MaxInt64},
		{"readers", int64(c.Readers), math.MaxInt},
		{"maximum connections", int64(c.MaxConnections), math.MaxInt},
		{"maximum connections per user", int64(c.MaxConnectionsPerUser) + 1, math.MaxInt},
		{"maximum publish rate", int64(c.MaxPublishRate) + 1, math.MaxInt},
		{"maximum publish bytes", int64(c.MaxPublishBytes) + 1, math.MaxInt},
		{"maximum packet size", int64(c.MaxPacketSize), 1 << 28},
		{"maximum inflight", int64(c.MaxInflight), math.MaxUint16},
		{"send maximum", int64(c.SendMaximum), math.MaxUint16},
		{"maximum topic aliases", int64(c.MaxTopicAliases), math.MaxUint16},
		{"maximum topic length", int64(c.MaxTopicLength), math.MaxUint16},
		{"maximum topic levels", int64(c.MaxTopicLevels), math.MaxUint16 + 1},
		{"maximum subscriptions", int64(c.MaxSubscriptions), math.MaxInt},
		{"maximum subscription bytes", int64(c.MaxSubscriptionBytes), math.MaxInt},
		{"maximum incoming bytes", int64(c.MaxIncomingBytes), math.MaxInt},
		{"maximum queue messages", int64(c.MaxQueuedMessages), math.MaxInt},
		{"maximum queue bytes", int64(c.MaxQueuedBytes), math.MaxInt},
		{"maximum queue bytes in total", int64(c.MaxQueuedBytesTotal), math.MaxInt},
	} {
		if f.value < 1 || f.value > f.most {
			return fmt.Errorf("broker: %s %d is not between 1 and %d", f.name, f.value, f.most)
		}
	}
	return nil
}
