// Package node runs one member of the cluster: it has the commands of its clients ordered by consensus, and stores everything on
// disk.
//
// The loop (loop.go) is this package's part in the path of a command. It runs the consensus driver, which packs transactions from
// the pool (package pending) into events. Events, own and received, are written to the log before anything is sent, and the rounds
// that the driver decides go to the applier (package apply), which calls the Consumer. Messages of peers arrive through Message,
// which verifies signatures on the peer's own goroutine and then puts the message into the peer's mailbox for the loop. What the
// node does about the applied state is in state.go.
//
// Every queue on this path is bounded, and a full one slows down whoever fills it. A full pool blocks Pool.Submit. A growing
// backlog first stops the packing of own transactions, then the reading of mailboxes. A full mailbox blocks that peer alone.
// While the log cannot be written, the loop does nothing but retry, and reads no mailbox.
//
// # Checkpoints
//
// Every snapshotEvery rounds the members compare their states. The driver returns a snapshot of consensus as of that round;
// when the applier has applied the round, it votes on the hash of its position. Equal votes of a supermajority certify the
// position (package checkpoint), or those of all other members in a cluster so small that a supermajority is everybody. A node
// that is outvoted stops with ErrDiverged.
//
// Some of these rounds become checkpoints on disk: the loop starts a new log segment before it writes the events that came
// with the snapshot, the applier collects the changes of the machine up to the round, and the checkpointer commits both with
// the number of the segment. The snapshot, the records and the log from that segment on restore the node's state.
//
// At a start, Run reads the checkpoint and replays the log before any other goroutine begins. It sends nothing but its votes
// meanwhile. Consensus then observes until peers have told it the last event that this node signed.
//
// If no peer has the events that a node missed, the node fetches the last checkpoint of a peer, checks its certificate, and
// replaces everything on disk with it. Run returns ErrInstalled, and the caller starts the node again from disk. Then the node
// reads the log that follows the checkpoint, which the peer has kept. A node whose events are missing does the same without a
// checkpoint if a peer's log begins early enough. It sends no events while it reads. Serve is the peer's side.
//
// # Dead members
//
// The applier publishes what the machine knows of each member: its boot, whether it has connections, and whether it is
// suspected. If a peer with connections is unreachable for Config.NodeTimeout, or package liveness finds that it does not keep up
// (liveness.go), the loop submits a replica.Suspect, and withdraws it when the peer is back.
// If this node itself is suspected, the loop submits a replica.Tick, which ends that.
//
// # Levels and epochs
//
// New behaviour of the machine takes effect on all members at once, when all run a program that supports it (levels*.go,
// package level). When too many members have forgotten what they signed, as after a restore of all, they end the epoch and
// continue from the newest state that one of them has (epoch.go, packages assembly and epoch).
//
// # Members
//
// A Node belongs to one list of members (package membership), and names them by their places in it. When the machine has decided
// on the next list, the applier ends the graph, the loop syncs the log and votes, and with enough votes Run stops all goroutines,
// writes the new beginning and makes the next Node, which a Host then runs (members_switch.go, host.go). A newcomer is a Node
// without a place: it reads the feed of a member (members_learner.go, members_feed.go). A node that was away asks its peers for
// the links to their list (members_links.go).
//
// # Concurrency
//
// Run reads the disk, then starts eight goroutines and returns after all of them: the loop owns the driver and appends to the
// log; the applier owns the machine; the checkpointer commits, one checkpoint at a time; one fetches checkpoints and logs; one
// asks peers for their machine levels; one compares states when an epoch ends; one runs the clock; and one waits for errors
// that end Run from outside of these. Under a Host there are more: one that waits for the switch, one that reads feeds, and one
// for each peer that asks it for links. They share the pool, the backlog, the mailboxes, the ballots and the views that peers are
// served from, each with its own lock or channel. No lock is held while another is taken, a channel is sent on or a file is
// read. Everything else that is shared is published in atomic fields.
//
// Every exported method may be called from any goroutine, also before Run and while the disk is being read; Message, Connected,
// Disconnected and Do then wait. Do must not be called from within Consumer.Applied or a function given to Do.
package node
