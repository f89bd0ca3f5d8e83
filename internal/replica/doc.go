// Package replica implements the replicated state machine. Every node applies the same
// ordered transactions to its own [Machine], so all nodes compute the same state and the same
// effects (docs/reference/semantics.md).
//
// A node's broker creates a [command.Command], and consensus orders it. On every node,
// [Machine.Apply] turns it into an [effect.Result], whose Effects tell the broker what to do. The
// transaction's consensus time is the only clock.
//
// # Packages
//
// All parts stand on these packages. Each imports only those before it.
//
//	limit       limits, pools and prices
//	command     the input: commands, their encoding, and the table of who may submit them
//	effect      the output: results, outcomes, effects and their digest
//	record      the state as keys and values, and its hash
//	step        the current transaction: index, times, level, limits, counted work, changed records
//	account     what each user holds, with its shares and quotas
//
// A part has private state, writes and loads its own records, and imports no other part. What it
// needs from the Machine is in its interface Host. Its tests use package parttest.
//
//	admission   invitations, and former followers
//	bans        bans
//	bridges     the owners and positions of bridges
//	claims      lines of connections for names, with tokens and leases
//	keyvalue    users, ceilings, erasures, and the list of unordered topics
//	marks       what each member has seen of the users of users.toml
//	once        the IDs of recent messages
//	timers      delayed messages
//
// # Files
//
// This package has the order of a transaction's phases, and all that needs sessions.
//
//	machine, level       Apply, and upgrades to a higher machine level
//	dispatch             from each command to the code that executes it
//	host                 what the parts can reach of the Machine
//	command*             decoding, and commands that arrive in pieces, fragments or parts
//	publisher            the origin of a message
//	publish*, position   the recipients of a message; direct, delayed and imported messages
//	instructions         what a client asks the state machine to do with a message
//	condition*, atomic   publishing only if a condition holds, and several messages or none
//	owned*               retained messages that end with a connection, a session or a time
//	session*             connections, sessions and wills, with their subscriptions and queued deliveries;
//	                     their timers; presence; late CONNECTs: their rivals, visitors, and departed clients
//	retained*            retained messages, and sending them to new subscriptions
//	shared*              shared subscriptions ($share/): keys, backlogs, and suspended members
//	work*                work queues ($queue/)
//	eviction, drops      dropping the oldest messages of a full session or queue; reports of losses
//	history*             persistent sessions that read the history
//	limits*              the members' votes on limits, and the memory bound
//	account*             charging sessions and jobs, and the reserve for connected consumers
//	budget*              the limits on each member's and each transaction's counted work
//	author               since when the authors of changes are known
//	trust*               which node may speak for whom: the vote, the gate, and the review of sessions
//	node                 what the state has of each member and follower
//	members*, resettle   members that join, leave or are declared dead; moving to another cluster
//	follower*            nodes without a vote: their starts and deaths, batches and budget
//	clock*               consensus time, gaps, outages, expectations, deadlines, and the running clock
//	tree                 the Merkle tree over the stream
//	records*             [Machine.Flush], [Machine.Hash] and [Load]
//	task                 what a panic has interrupted
//	observe              reports of changes, for the hooks of an embedding program
//	*view*               read-only views for brokers and operators
//
// # Sessions and faults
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
