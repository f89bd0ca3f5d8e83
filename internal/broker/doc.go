// Package broker serves MQTT 3.1, 3.1.1 and 5.0 clients over any net.Listener. It submits clients'
// requests as commands to the stream, which the cluster puts into one order. Every node applies the
// stream to its state machine (package replica), and the broker sends the results to its clients.
//
// A PUBLISH goes through the stream, even if the subscriber is on the same node: only when
// it comes back through Applied is it matched with subscriptions and acknowledged
// (docs/reference/semantics.md, "Publishing"). Local sessions end with their connection and are
// kept here. Persistent sessions are part of the state machine, which numbers their deliveries; the
// broker sends these, and reports which of them the client has acknowledged
// (docs/reference/semantics.md, "Sessions"). Only messages on unordered topics may bypass the stream.
//
// # Files, by prefix
//
//	broker, config  the Broker, its listeners, its table of connections and its settings
//	level           which features the state machine's level has
//	client          one connection: its state, last answers, end and log lines; the cause of its end,
//	                and whether that repeats; panics in its work; clients of an embedding program
//	connect         CONNECT: checks, takeover, waiting for a starting node, its mark and verdict,
//	                admission, also provisional or without a quorum; withdrawal, resuming a session,
//	                redirection
//	auth            logins, authentication methods (AUTH), permissions, denials, bans, offences;
//	                the wills of connected clients when rules change
//	trust           trust.toml: asking the gate's functions before a command is submitted, the
//	                reasons of refusals, and changes of the rules
//	receive         the reader's loop, and acknowledgements from the client
//	publish         PUBLISH on its way into the stream, permissions and hooks for its instructions,
//	                pauses, message-expiry, delivery during a stall, and the publisher's result
//	notice          messages from the cluster to one connection
//	claim           claims on names; a node that is cut off disconnects their holders
//	subscribe       SUBSCRIBE and UNSUBSCRIBE: retained messages and the marker after the last one
//	                (foxmq-snapshot), notices that a snapshot is stale (foxmq-resync), the topics that
//	                show who holds a claim and who is connected, backlogs of groups, work
//	                queues, what a suspended member gives back to its group, receipts, $SYS
//	work            jobs of work queues: their details and deadlines, purges and resends; suspending
//	                and rejoining, also for members of shared subscriptions
//	history         subscriptions that read old messages; checks of what another node has read
//	dispatch        results of the stream on their way into clients' queues; the expiry of messages
//	                by the stream clock
//	outbox          all that happens under the lock of a client's sending side: opening and closing,
//	                its two queues and their writer, answers and acknowledgements, the limit on all
//	                queues together, full sessions, and clients that stop acknowledging
//	unordered       messages that bypass the stream: the rules and fallbacks, a publisher's batch, the
//	                index of subscriptions, answers that await other nodes, delivery
//	limits          the limits that operators can change; users' shares of the node, memory for long
//	                packets, refusals for lack of memory; publish rates, and reading ahead of a
//	                slowed publisher
//	emqx            EMQX's special topics, translated into our own
//	ineffective     warnings of rules and subscriptions without effect
//	text            control characters and non-characters in topics and properties
//	hooks           functions of an embedding program
//	admin           commands and views for operators; submitting commands and waiting for them
//	stats, trace    counters, lost messages, traces
//
// # Packages below it
//
//	netio        reading sockets, scheduling readers
//	session      QoS state
//	rights       what a user may do with a client ID
//	wills        reviews of the wills in the replicated state when rules change
//	instruction  the parser of conditions, timers, owned values and atomic publishes
//	expiry       the rules of the setting message-expiry
//	quota        users' shares and rates
//	throttle     processor time for history readers
//	hookcall     slow and stuck hooks
//	streamclock  the estimate of consensus time, and the ticks that check it
//	ban, alias   lookup tables
//
// # Concurrency
//
// Each client has a reader goroutine, except while it rests after a silence (netio/rest.go). A
// writer goroutine runs while there is something to send, and another goroutine submits the
// commands that had to wait because the stream was full. Only a few readers may handle packets at a
// time (package netio), so a reader that is doing so must block on nothing but a mutex. The hooks
// that observe a client run on one more goroutine per client.
//
// Applied and the functions given to State.Do run on the node's apply goroutine, which owns the
// subscriptions and the table of client ids. It holds a client's mutex only briefly and never waits
// for a socket. No mutex is held during I/O or a call of the Stream.
//
// Unordered messages never reach the apply goroutine. The readers of clients and of links match them in
// an index with a mutex of its own, and then lock each recipient's outbox, both once for a batch.
package broker
