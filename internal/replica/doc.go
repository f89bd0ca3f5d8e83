// Package replica implements the replicated state machine. Every node applies the same
// ordered transactions to its own [Machine], so all nodes compute the same state and the same
// effects (docs/reference/semantics.md).
//
// A node's broker creates a [Command], and consensus orders it. On every node, [Machine.Apply]
// turns it into a [Result], whose Effects tell the broker what to do. The transaction's consensus
// time is the only clock.
//
// The files are named for their jobs:
//
//	machine, level      Apply, and upgrades to a higher machine level
//	command*, message   the input: commands, their encoding and their deadlines
//	effect*, drops      the output: effects, and reports of dropped messages
//	publish*, position  the recipients of a message, its age, and its position in the stream
//	instructions        what a client asks the state machine to do with a message
//	condition*, once    publishing only if a condition holds, and only once
//	atomic              publishing several messages together, or not at all
//	timer*              delayed messages
//	owned*              retained messages that end with a connection, a session or a time
//	sender              the publisher of a stored message, and the scope of names that clients choose
//	claim*              lines of connections for names, with tokens and leases
//	session*            connections, sessions and wills, with their subscriptions and queued deliveries;
//	                    presence; late CONNECTs: their rivals, visitors, and departed clients
//	retained*           retained messages, and sending them to new subscriptions
//	shared*             shared subscriptions ($share/)
//	work*               work queues ($queue/)
//	eviction            dropping the oldest messages of a full session or work queue
//	history*            persistent sessions that read the history
//	limits*             limits on the state, the members' votes on them, and the memory bound
//	account*            each user's shares and quotas, and the reserve for connected consumers
//	budget*             counted work, and its limits for each member and each transaction
//	ban*, keyvalue*     bans, and values that operators store, such as users and their ceilings
//	unordered           the list of topics whose messages may bypass the stream
//	author              the member that last changed a user, quota, queue or bridge
//	trust*              which node may speak for whom: the vote, the gate, and the review of sessions
//	bridge*             bridges to remote systems
//	node                what the state has of each member and follower
//	members*            members that join, leave or are declared dead
//	follower*           nodes without a vote: invitations, starts and deaths, their batches and budget
//	clock*              consensus time, expectations, deadlines, and the running clock, which leaves out stalls
//	tree                the Merkle tree over the stream
//	records*            the state as keys and values: [Machine.Flush], [Machine.Hash] and [Load]
//	observe             reports of changes, for the hooks of an embedding program
//	view*               read-only views for operators
//
// A session is local (it ends with its connection) or persistent. For a local session, the state
// machine tracks the connection, the will and the shared subscriptions. The client's node keeps the
// other subscriptions and matches messages to them itself, so a message produces a single Deliver
// effect for all local sessions. Every other recipient gets a Send effect of its own.
//
// Transactions may come from a Byzantine member. A transaction that cannot be decoded or exceeds a
// limit has no effect on any node. An Effect never contains anything that a correct node could not
// have sent.
//
// # Concurrency
//
// A Machine must be used by one goroutine at a time. The Messages that it returns are immutable and
// may be shared.
package replica
