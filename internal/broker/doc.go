// Package broker speaks MQTT 3.1, 3.1.1 and 5.0 with clients over any net.Listener. It submits what clients ask for as commands
// to the ordered stream, and sends clients what the stream delivers.
//
// A PUBLISH always goes through the Stream, even if the subscriber is on the same node: only when it comes back through
// Applied is it matched with subscriptions and, at QoS 1 and 2, acknowledged (docs/semantics.md, "Publishing"). Local sessions
// are kept here. Lasting sessions are part of the replicated state: the broker sends the deliveries that it has numbered, and
// reports which of them the client has acknowledged (docs/semantics.md, "Sessions").
//
// A client is made of parts with fields of their own: handshake (CONNECT), source (reads packets), publisher, backlog (commands
// that wait for room in the stream), outbox (queue and writer) and observer (hooks). The path of a PUBLISH: source.go reads it,
// publish.go checks and submits it, result.go takes the result, dispatch.go queues the message for matching clients, and
// write.go sends it. Deliveries to lasting sessions and by shared subscriptions come through numbered.go, and report.go
// reports what became of them. trace.go tells traces of each step.
//
// # Concurrency
//
// Each client has a reader goroutine, which exists as long as the connection. A writer goroutine runs while there is something
// to send, and a submitter while the stream is full. Readers handle packets in turns (turn.go), and never block in their turn
// except on a mutex. A hook that takes long ends its reader's turn, and one that does not return costs its client the
// connection (calls.go). Hooks that only observe have a goroutine per client (observe.go).
//
// Applied and the functions given to State.Do run on the node's apply goroutine, which owns the subscriptions and the table of
// client ids. It holds a client's mutex only briefly and never waits for a socket. No mutex is held during I/O or a call of the
// Stream.
package broker
