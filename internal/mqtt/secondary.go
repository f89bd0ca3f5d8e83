package mqtt

// SecondaryProperty in CONNECT says that the connection subscribes for a program whose main
// connection has another client id.
const SecondaryProperty = "foxmq-secondary"

// YieldProperty in CONNECT says that no later process may resume the session. So while it is
// disconnected, what waits for it in shared subscriptions goes to the connected members.
const YieldProperty = "foxmq-yield"

// SecondaryRefusal is the reason string for a subscription that would leave out topics on such a
// connection.
const SecondaryRefusal = SecondaryProperty + ": this connection has another client ID, and may not read all " +
	"of the filter; narrow the filter, or permit all of it by user (%u), not by client ID (%c)"

// MissingQueue is in the reason string with which such a connection is refused until a queue exists.
// The clients for Go, Python and JavaScript look for it.
const MissingQueue = "the queue does not exist, and the client may only join it"
