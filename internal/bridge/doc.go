// Package bridge runs the cluster's bridges on one node (docs/bridges.md).
//
// The replicated state says which bridges there are, who owns each, and its place in the stream. Every node has a runner for every
// bridge, which claims it when it is free (runner.go) and enforces its limit (limit.go). An owner lasts for one term. It keeps its
// lease and its connection (owner.go), and moves messages:
//
//	out: history → read.go → window.go → send.go → side
//	in:  side → inbox.go → the ordered stream
//
// What cannot pass is retained on topics of its own (refused.go). Operators look through status.go and act through operator.go.
// Package plan reads the configuration, and package side is the interface to the kinds of other sides.
//
// # Concurrency
//
// The methods of Bridges may be called from any goroutine. Only Observe runs on the apply goroutine, and it never waits.
package bridge
