// Package bridge runs the cluster's bridges on one node (docs/bridges.md).
//
// The replicated state says which bridges there are, which node owns each, and its position in the stream. Every node has a runner for
// every bridge, which claims it when it has no owner (runner.go) and enforces its backlog limit (limit.go). An owner exists for one term,
// from the claim until the node gives the bridge up. It keeps its lease and its connection (owner.go), and moves messages:
//
//	out: history → read.go → window.go → send.go → connector
//	in:  connector → inbox.go, retained.go → the ordered stream
//
// A message that cannot be delivered becomes a dead letter, which is retained below $foxmq/refused/ (deadletter.go) until an operator
// sends it again (resend.go). suspect.go finds messages that break the connection. Operators see status.go and problems.go, and act
// through operator.go. Package spec reads the configuration, and package connector is the interface to the remote systems.
//
// # Concurrency
//
// The methods of Bridges may be called from any goroutine. Only Observe runs on the apply goroutine, and it never waits.
package bridge
