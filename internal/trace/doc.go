// Package trace follows messages through the cluster, and tells when each node took each step (docs/tracing.md).
//
// A trace is started on all nodes (start.go), and each keeps a recording of its own (recording.go). While one is on, the broker shows
// the Tracer every message (select.go), and marks the steps of those that get a Way (way.go). What happens to their events is known
// from package graph. Whoever reads a trace asks all nodes for their reports (report.go), measures the differences of their clocks
// (clocks.go) and puts the steps in one order (merge.go).
//
// Only a client's own node knows its address, and which messages it gets. So all nodes keep the ways of recent messages for a moment,
// and the node that finds one selected claims it from the others (claims.go).
//
// # Concurrency
//
// Everything is safe for use by many goroutines. Tracer.mu guards recordings and ways. It is held for one message or one bounded list,
// and no other lock is taken under it.
package trace
