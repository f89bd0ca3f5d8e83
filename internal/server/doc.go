// Package server makes the parts of a node, connects them, restarts them and stops them. It has no
// rules of its own about messages or logins. Package foxmq is its public face.
//
// A Server lives as long as the node. An Instance holds the parts, which start and stop together;
// the Server makes another one when the node must start again from its disk.
//
// # Files
//
//   - config.go: what the root package hands in.
//   - server.go: the Server, and waiting for its instance. manage.go: calls of the public API.
//   - run.go: one instance after another. restart.go decides what follows an instance's end; join.go
//     and replaced.go do that for a follower.
//   - instance.go: the order in which parts open, run and stop.
//   - wire_*.go: each completes the configuration of some parts, and connects them to the others.
//   - check.go: reads a node's files without starting it.
//
// # Goroutines
//
// The caller of Server.Run opens each instance and decides on restarts. Instance.run starts a
// goroutine for each part, and returns when all have ended. Other goroutines reach an instance only
// through the Server, once it is completely open.
package server
