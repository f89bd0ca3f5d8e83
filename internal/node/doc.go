// Package node runs one node of the cluster: it has its clients' commands ordered by consensus,
// and stores everything on disk.
//
// The loop (loop.go) runs the consensus driver, which packs transactions from the pool (package
// txpool) into events. Events, own and received, are written to the log before anything is sent.
// The rounds that the driver decides go to the applier (package applier), which calls the Consumer;
// apply.go has the node's own reactions to the applied state. Peers' messages arrive through
// Message, which verifies signatures on the peer's goroutine and puts the message into that peer's
// mailbox, a queue that the loop reads. A lone member signs only what leaves it (sign.go).
//
// Every queue on this path is bounded, and a full queue slows down its producer. A full pool blocks
// Pool.Submit. If decided rounds pile up before the applier, the loop first stops packing own
// transactions, and then stops reading mailboxes. A full mailbox blocks only that peer. While the
// log cannot be written, the loop does nothing but retry.
//
// A member may cause only so much work before the others report that they have applied it.
// The loop sends these reports, and submits again what was skipped beyond this member's own
// budget (budget.go).
//
// A node with little free memory makes smaller events, and stops reading mailboxes while its
// checkpoints fall behind (memory.go). Package capacity watches the memory, and announces it and
// the limits that this member asks for (announce.go).
//
// # Health
//
// Whether the node is ready, has a quorum or admits clients follows from one set of facts
// (health*.go). Among them are its proof that the cluster orders its commands (proof.go), and
// whether it has caught up once since its start (caught_up.go). Before that, it may serve clients
// only provisionally (early_access.go).
//
// # Votes and checkpoints
//
// Every snapshotEvery rounds the members compare their states. The driver returns a snapshot of
// consensus as of that round. When the applier has applied the round, the voter (votes.go) signs
// the digest of the state. Equal votes of a supermajority certify the state (package checkpoint).
// In a cluster so small that a supermajority is all members, the votes of all members but one are
// enough. If the votes differ, package dispute says which state leads (split.go). A node that is
// outvoted, or cannot load its state, gets another one before it sets its own aside (replace.go).
//
// Some of these rounds become checkpoints on disk. The loop starts a new log segment (persist.go),
// the applier collects the changes of the state machine up to the round, and the checkpointer
// commits them with the snapshot and the segment's number.
//
// At a start, Run reads the checkpoint and replays the log after it before any other goroutine
// begins (restore.go). Meanwhile it sends nothing but its votes. The driver then makes no events
// until peers have reported the last event that this node signed, directly or through another
// peer (start_relayed.go).
//
// # Catching up
//
// If no peer still has the events that a node missed in memory, the fetcher (fetch*.go) reads them
// from a peer's log. If no log goes back far enough, it fetches a peer's last checkpoint, verifies
// the certificate, and replaces everything on disk with it. Run then returns ErrInstalled, the
// caller starts the node again, and the fetcher reads the log after the checkpoint. The server
// (serve*.go) answers these requests on the peer, and package transfer has the code that fetcher
// and server share.
//
// # Dead members
//
// If a peer with client connections is unreachable for Config.NodeTimeout, or package liveness
// finds that it does not keep up, the loop reports it as possibly dead with a command.Suspect
// command (suspicion.go). It withdraws the report when the peer is back. If others report this
// node, the loop submits a no-op (command.Tick), which clears the suspicion.
//
// # Levels and recovery
//
// New behaviour of the state machine takes effect on all members at once, when all run a program
// that supports it (levels*.go, package level). When too many members have lost events that they
// signed, as after all were restored from backups, they end the epoch (the current hashgraph) and
// continue from the newest state that one of them has (epoch.go, package recovery).
//
// # Changes of members
//
// A Node belongs to one list of members (package membership), and identifies them by their slots,
// their positions in that list. When the state machine has decided on the next list
// (members_approve.go), the applier ends the graph, and the loop syncs the log and votes. With
// enough votes the switcher (members_switch.go) writes the first checkpoint of the next epoch and
// makes the next Node, which the Host then runs. A joining node has no slot yet, and reads events
// from a member (members_learner.go). A node that missed changes asks its peers for the signed
// proof (transition) of each change up to their list (members_transitions.go).
//
// # Followers
//
// What a member and a follower do differently is behind the interface in role.go. A follower
// (follower*.go) runs the same loop, applier, checkpointer and fetcher, but its driver only reads.
// Package relay empties its pool, brings it the members' votes, and chooses whose feed it reads.
// Followers and joining nodes read feeds in the same way (fetch_feed.go).
//
// A member lets followers in (gate.go, package join), answers them apart from its peers
// (serve_followers.go), and takes the operators' commands about them (invitations.go).
//
// # Concurrency
//
// Run reads the disk, starts the goroutines listed in the method work, and returns after all of
// them. The loop owns the driver and appends to the log, the applier owns the state machine, and
// the checkpointer commits one checkpoint at a time. They share the pool, the backlog, the
// mailboxes, the votes and the checkpoints offered to peers, each with its own lock or channel. No
// goroutine holds one of these locks while it takes another, sends on a channel or reads a file.
// Other shared state is in atomic fields.
//
// Every exported method may be called from any goroutine, also before Run and while the disk is
// being read; Message, Connected, Disconnected and Do then wait. Do must not be called from within
// Consumer.Applied or a function given to Do.
package node
