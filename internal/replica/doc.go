// Package replica implements the replicated state machine. Every node applies the same ordered transactions to its own
// [Machine], so all nodes compute the same state and the same effects (docs/semantics.md).
//
// A command takes this path: a node's broker creates a [Command]. The node package encodes it after a [Header] with the
// transaction's number and submits it. Consensus orders it. On every node, [Machine.Apply] turns it into a [Result],
// whose Effects tell the broker what to do.
//
// Apply decodes a command (decode.go) and executes it:
//
//   - connections, sessions and wills: session.go
//   - publishing and delivery: publish.go; what waits for a session: queue.go, made of block.go and pending.go
//   - subscriptions: subscribe.go, and group.go for shared ones
//   - retained messages: retained.go; sending them to new subscriptions: replay.go, cursor.go
//   - who holds how much: account*.go; who may have more: pool.go, quota.go
//   - reports of dropped messages: drops.go
//   - bans: bans.go
//   - what operators keep in the state: entries.go
//   - bridges to other systems: bridge.go
//   - members that are declared dead: suspicion.go
//   - members that come and go: members.go
//
// Before that, it runs the timers (schedule.go) that have expired by the transaction's consensus time, which is the
// machine's only clock. Periods in which the cluster was down do not count (gap.go).
//
// A session is local or lasting. For a local session, the machine tracks the connection, the will and the shared
// subscriptions. Its node keeps the other subscriptions and matches messages to them itself, so a message produces a
// single Deliver effect for all local sessions. All other messages produce a Send effect for each recipient.
//
// The state can be stored as a set of records, which are keys and values in a canonical encoding (records.go).
// [Machine.Flush] returns the changed records (flush.go), and [Load] restores a machine from all records (load.go).
// [Machine.Hash] is maintained incrementally and reports whether two nodes have the same state. [Result.AppendDigest]
// does the same for effects (digest.go).
//
// Transactions may come from a Byzantine member. Those that cannot be decoded or exceed a limit have no effect on any
// node. An Effect never contains anything that a correct node could not have sent.
//
// # Concurrency
//
// A Machine must be used by one goroutine at a time. The Messages that it returns are immutable and may be shared and kept.
package replica
