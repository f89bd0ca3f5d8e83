// Package unordered carries the messages that bypass the ordered stream, from the node of their
// publisher to the nodes that have a subscriber. It knows neither clients nor sockets: the broker
// gives it subscriptions and messages, and gossip gives it a Bypass to each linked node.
//
// Who wants what:
//
//   - subscribe.go: this node's subscriptions, and the bounds on announcing them
//   - interest.go: one node's subscriptions, with a log of their changes
//   - announce.go: sending and receiving these changes
//   - memory.go: the bound on the subscriptions of all other nodes
//   - confirm.go: when the other nodes know a subscription
//   - index.go: finding the nodes and shared subscribers for a topic
//   - route.go: the link that leads to each node
//
// The way of a message:
//
//   - publish.go, batch.go: a client's reader copies it into a batch for each link
//   - queue.go: batches wait for their link, or are dropped
//   - pause.go: publishers wait for a fast link, so that it need not drop
//   - link.go, send.go: the link's writer puts batches into frames (frame.go)
//   - receive.go, serial.go, check.go: the other node's reader checks, forwards and delivers them
//   - thaw.go: a node that was frozen drops what has waited for it
//
// The format is in docs/internals/wire.md, and the reasons are in decision 0026.
//
// # Concurrency
//
// Each link has a reader and a writer. Mesh.mu guards subscriptions and routes, queue.mu one link's
// batches, and origin.mu what was received from one node. They are taken in the order origin, Mesh,
// queue, and none is held while a goroutine waits.
package unordered
