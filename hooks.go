package foxmq

import (
	"context"
	"net/netip"
	"time"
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
