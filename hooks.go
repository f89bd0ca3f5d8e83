package foxmq

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/users"
)

// Hooks are functions of the program that decide about clients at the door, and see what happens. Each may be nil. After the order
// nothing can be changed any more, since all nodes must do the same: so give the same Hooks to all nodes that clients may use.
//
// A function is called for one client at a time, but for many clients at once. It has HookTimeout, then its context ends. If it does
// not return, or panics, the server closes that client's connection, and all others go on. The program's own clients pass no hooks.
type Hooks struct {
	// Authenticate decides whether a client may log in, and what it may do from then on. A nil Grant lets it in with the
	// permissions that the configuration has for Login.User. ErrPass leaves the decision to the next Hooks, and in the end to
	// users.toml. Any other error refuses the client; a *ReasonError says with which code.
	Authenticate func(ctx context.Context, l *Login) (*Grant, error)

	// Publish sees each message before it is ordered, and the will of a client when that connects. It may change everything but
	// the QoS, replacing slices and not writing into them. An error refuses the message; a *ReasonError says with which code.
	// The message and its payload are valid until the function returns.
	Publish func(ctx context.Context, from *ClientInfo, m *Message) error

	// Subscribe sees each subscription before it begins. It may change it, always in the same way, or refuse it with an error.
	Subscribe func(ctx context.Context, from *ClientInfo, s *SubscribeRequest) error

	// Connected, Disconnected and Delivered only look, some time after what they tell of. Why is nil if the client said goodbye.
	Connected    func(ctx context.Context, c *ClientInfo)
	Disconnected func(ctx context.Context, c *ClientInfo, why error)
	Delivered    func(ctx context.Context, to *ClientInfo, m *Message)
}

// HookTimeout is how long a call of a hook may take.
const HookTimeout = 5 * time.Second

// ClientInfo says who an MQTT client is.
type ClientInfo struct {
	ID      string
	User    string     // "" for an anonymous client
	Address netip.Addr // zero if it comes from none, as through a Unix socket
	Version byte       // of MQTT: 3 is 3.1, 4 is 3.1.1, and 5 is 5.0
}

// Login is a client's attempt to log in.
type Login struct {
	ClientInfo      // User is whom the client says that it is
	Certified  bool // it has proven User with a certificate
	Password   []byte
}

// Grant is what a client may do that was let in. It is checked locally from then on, until the connection ends.
type Grant struct {
	User    string    // who the client is, if not Login.User
	Rules   []Rule    // the first that matches decides; nil: the configuration decides, unless Open is set
	Open    bool      // allows what no rule matches, which is denied otherwise; alone it makes a superuser, who may do everything
	Expires time.Time // the connection ends then; zero: never

	// Limits of the user on this node, all its connections together; 0: those of the Options.
	MaxConnections int
	PublishRate    int // publishes a second
	PublishBytes   int // bytes a second of these
}

// Rule allows or denies something. A zero field narrows nothing, but a rule that allows needs Publish or Subscribe. Placeholders of other
// brokers, such as ${username}, are not filled in; in a rule that denies, a level that has one matches every level.
type Rule struct {
	Allow      bool
	Publish    bool    // it is about publishing
	Subscribe  bool    // it is about subscribing
	Filter     string  // of the topics; %u and %c stand for the client's user name and id
	Exact      bool    // a/# is a subscription to a/#, and not one to a/b; %u and %c are no placeholders
	QoS        [3]bool // only at these
	Retained   bool    // only publishes with RETAIN
	Unretained bool    // only publishes without
}

// SubscribeRequest is a subscription that a client asks for.
type SubscribeRequest struct {
	Filter string
	QoS    byte // at most this
}

// hooked has the broker call several sets of hooks. What no set has, the broker does not call.
func hooked(all []Hooks) broker.Hooks {
	var h Hooks
	for i := range all {
		h = h.and(&all[i])
	}
	to := broker.Hooks{Timeout: HookTimeout}
	if h.Authenticate != nil {
		to.Authenticate = h.authenticate
	}
	if h.Publish != nil {
		to.Publish = h.publish
	}
	if h.Subscribe != nil {
		to.Subscribe = h.subscribe
	}
	if h.Connected != nil {
		to.Connected = func(ctx context.Context, c *broker.ClientInfo) { h.Connected(ctx, (*ClientInfo)(c)) }
	}
	if h.Disconnected != nil {
		to.Disconnected = func(ctx context.Context, c *broker.ClientInfo, why error) {
			h.Disconnected(ctx, (*ClientInfo)(c), reasonOf(why))
		}
	}
	if h.Delivered != nil {
		to.Delivered = h.delivered
	}
	return to
}

// and returns hooks that call those of one set and then those of another.
func (h Hooks) and(next *Hooks) Hooks {
	first := h
	h.Authenticate = or(first.Authenticate, next.Authenticate, func(ctx context.Context, l *Login) (*Grant, error) {
		if g, err := first.Authenticate(ctx, l); !errors.Is(err, ErrPass) {
			return g, err
		}
		return next.Authenticate(ctx, l)
	})
	h.Publish = or(first.Publish, next.Publish, func(ctx context.Context, c *ClientInfo, m *Message) error {
		if err := first.Publish(ctx, c, m); err != nil {
			return err
		}
		return next.Publish(ctx, c, m)
	})
	h.Subscribe = or(first.Subscribe, next.Subscribe, func(ctx context.Context, c *ClientInfo, s *SubscribeRequest) error {
		if err := first.Subscribe(ctx, c, s); err != nil {
			return err
		}
		return next.Subscribe(ctx, c, s)
	})
	h.Connected = or(first.Connected, next.Connected, func(ctx context.Context, c *ClientInfo) {
		first.Connected(ctx, c)
		next.Connected(ctx, c)
	})
	h.Disconnected = or(first.Disconnected, next.Disconnected, func(ctx context.Context, c *ClientInfo, why error) {
		first.Disconnected(ctx, c, why)
		next.Disconnected(ctx, c, why)
	})
	h.Delivered = or(first.Delivered, next.Delivered, func(ctx context.Context, c *ClientInfo, m *Message) {
		first.Delivered(ctx, c, m)
		next.Delivered(ctx, c, m)
	})
	return h
}

// or returns the one of two functions that is not nil, or both in turn.
func or[F func(context.Context, *Login) (*Grant, error) | func(context.Context, *ClientInfo, *Message) error |
	func(context.Context, *ClientInfo, *SubscribeRequest) error | func(context.Context, *ClientInfo) |
	func(context.Context, *ClientInfo, error) | func(context.Context, *ClientInfo, *Message)](first, next, both F) F {
	switch {
	case first == nil:
		return next
	case next == nil:
		return first
	}
	return both
}

func (h *Hooks) authenticate(ctx context.Context, a *broker.Attempt) (*broker.Grant, error) {
	g, err := h.Authenticate(ctx, &Login{ClientInfo: ClientInfo(a.ClientInfo), Certified: a.Certified, Password: a.Password})
	if errors.Is(err, ErrPass) {
		return nil, broker.ErrPass
	}
	if err != nil || g == nil {
		return nil, refusal(err)
	}
	granted := &broker.Grant{
		User: g.User, Open: g.Open, Expires: g.Expires,
		Limits: broker.UserLimits{Connections: g.MaxConnections, PublishRate: g.PublishRate, PublishBytes: g.PublishBytes},
	}
	if g.Rules != nil {
		granted.Rules = make([]users.Rule, len(g.Rules))
		for i, r := range g.Rules {
			granted.Rules[i] = users.Rule(r)
		}
	} else if g.Open { // a superuser
		granted.Rules = []users.Rule{users.AddressAll}
	}
	return granted, nil
}

// messages are reused by publish, which most often needs one for a moment.
var messages = sync.Pool{New: func() any { return new(Message) }}

func (h *Hooks) publish(ctx context.Context, from *broker.ClientInfo, r *replica.Message) error {
	var before Message // its properties and expiry; most messages have none
	if len(r.Properties) > 0 || r.HasExpiry {
		before, _ = messageOf(&mqtt.Publish{HasExpiry: r.HasExpiry, Expiry: r.Expiry, Forward: r.Properties})
	}
	m := messages.Get().(*Message)
	defer messages.Put(m)
	*m = before
	m.Topic, m.Payload, m.QoS, m.Retain = r.Topic, r.Payload, r.QoS, r.Retain
	if err := h.Publish(ctx, (*ClientInfo)(from), m); err != nil {
		return refusal(err)
	}
	r.Payload, r.Topic, r.Retain = m.Payload, m.Topic, m.Retain
	if m.sameProperties(&before) && m.Expiry == before.Expiry {
		return nil
	}
	p, err := m.packet()
	if err != nil {
		return err
	}
	r.Properties, r.HasExpiry, r.Expiry = p.Forward, p.HasExpiry, p.Expiry
	return nil
}

// sameProperties reports whether nothing has changed of what MQTT calls the properties of a message.
func (m *Message) sameProperties(other *Message) bool {
	return m.Text == other.Text && m.ContentType == other.ContentType && m.ResponseTopic == other.ResponseTopic &&
		sameSlice(m.CorrelationData, other.CorrelationData) && sameSlice(m.Properties, other.Properties)
}

// sameSlice reports whether two slices are one.
func sameSlice[E any](a, b []E) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

func (h *Hooks) subscribe(ctx context.Context, from *broker.ClientInfo, s *mqtt.Subscription) error {
	request := SubscribeRequest{Filter: s.Filter, QoS: s.QoS}
	err := h.Subscribe(ctx, (*ClientInfo)(from), &request)
	s.Filter, s.QoS = request.Filter, request.QoS
	return refusal(err)
}

func (h *Hooks) delivered(ctx context.Context, to *broker.ClientInfo, d broker.Delivered) {
	m, _ := messageOf(&mqtt.Publish{
		Topic: d.Topic(), Payload: d.Payload(), QoS: d.QoS, Retain: d.Retain, Forward: d.Properties(),
	})
	h.Delivered(ctx, (*ClientInfo)(to), &m)
}

// refusal turns the error of a hook into one that the broker knows.
func refusal(err error) error {
	if coded, ok := errors.AsType[*ReasonError](err); ok {
		return &mqtt.Error{Code: mqtt.ReasonCode(coded.Code), Detail: err.Error()}
	}
	return err
}

// reasonOf is the other way round.
func reasonOf(err error) error {
	if coded, ok := errors.AsType[*mqtt.Error](err); ok {
		return &ReasonError{Code: byte(coded.Code)}
	}
	return err
}
