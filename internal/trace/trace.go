// Package trace follows messages through the cluster, and tells when each node took each step (docs/tracing.md).
//
// A trace is started on all nodes (start.go), and each node keeps its own recording (recording.go). While a trace runs, the
// broker passes every message to the Tracer (select.go). A message that may be wanted gets a Timeline, on which the broker
// marks its steps (timeline.go). Package graph supplies the steps of the event that carries it. To read a trace, a node
// collects the reports of all nodes (report.go), estimates the offsets of their clocks, and sorts the steps by time
// (merge.go).
//
// Only the node that a client is connected to knows the client's address and which messages it receives. So all nodes keep the
// timelines of recent messages for a few seconds. The node that finds that a trace selects a message sends the others a claim,
// which asks them to keep their timeline of it (claims.go).
//
// # Concurrency
//
// Everything is safe for use by many goroutines. Tracer.mu guards recordings and timelines. It is held for one message or one
// bounded list, and no other lock is taken under it.
package trace

import (
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/trace/graph"
)

// Spec says what to trace.
type Spec struct {
	Name          string `json:"name,omitempty" jsonschema:"up to 64 letters, digits, - and _. Default: a random one"`
	Type          string `json:"type" jsonschema:"clientid, topic or ip_address: which of these fields selects the messages"`
	ClientID      string `json:"clientid,omitempty" jsonschema:"messages from and to this client"`
	Topic         string `json:"topic,omitempty" jsonschema:"messages whose topic matches this filter"`
	IPAddress     string `json:"ip_address,omitempty" jsonschema:"messages from and to clients at this address, or in this network (10.0.0.0/8)"`
	Seconds       int    `json:"seconds,omitempty" jsonschema:"the trace stops after this time. Default 600, at most 3600"`
	MaxMessages   int    `json:"max_messages,omitempty" jsonschema:"the trace stops after so many ordered messages. Default 100, at most 500"`
	PayloadEncode string `json:"payload_encode,omitempty" jsonschema:"hidden (default), text or hex"`
	PayloadLimit  int    `json:"payload_limit,omitempty" jsonschema:"bytes that are kept of a payload. Default and at most 1024"`
}

// Trace is a trace without its messages.
type Trace struct {
	Spec
	Status  string    `json:"status" jsonschema:"running or stopped"`
	StartAt time.Time `json:"start_at" jsonschema:"when it started"`
	EndAt   time.Time `json:"end_at" jsonschema:"when it stopped, or will stop at the latest"`
	Count   int       `json:"count" jsonschema:"how many messages it has; in a list, on the node that has most"`
}

// Values of Trace.Status.
const (
	Running = "running"
	Stopped = "stopped"
)

// List has the traces of the cluster.
type List struct {
	Data   []Trace      `json:"data" jsonschema:"the newest first"`
	Silent []rpc.Silent `json:"unanswered" jsonschema:"the nodes that did not answer"`
}

// Log is a trace with its messages.
type Log struct {
	Trace
	Messages []Message    `json:"messages" jsonschema:"the oldest first"`
	Silent   []rpc.Silent `json:"unanswered" jsonschema:"the nodes whose steps are missing"`
}

// Message is the path of one message through the cluster.
type Message struct {
	ID    string `json:"id" jsonschema:"unique in the trace. It changes when the message is ordered"`
	Index uint64 `json:"index,omitempty" jsonschema:"its position in the order. Missing if it was refused or still waits"`
	Content
	At      time.Time    `json:"at" jsonschema:"the time of the first step, by the first of the clocks"`
	Event   *graph.Event `json:"event,omitempty" jsonschema:"the event that carries it. /v1/graph?index= shows the events around it"`
	Steps   []Step       `json:"steps" jsonschema:"of all nodes, by time"`
	Clocks  []Clock      `json:"clocks" jsonschema:"one for each node with steps. The first is the reference: the publisher's node, if that answered"`
	Omitted int          `json:"omitted,omitempty" jsonschema:"receivers beyond the limit, whose steps were not recorded"`
}

// Content is what a client has published.
type Content struct {
	Topic    string `json:"topic" jsonschema:"cut after 256 bytes, like all client ids"`
	ClientID string `json:"clientid,omitempty" jsonschema:"the publisher. Missing if the message is older than the trace"`
	QoS      byte   `json:"qos" jsonschema:"as published"`
	Retain   bool   `json:"retain,omitempty" jsonschema:"as published"`
	Size     int    `json:"size" jsonschema:"bytes of the whole payload"`
	Payload  string `json:"payload,omitempty" jsonschema:"its beginning, if the trace asks for payloads and the caller may see them"`
}

// Step is something that a node did with a message.
type Step struct {
	Node     int           `json:"node" jsonschema:"the member that took the step"`
	Kind     Kind          `json:"step" jsonschema:"received, pooled, packed, sent, stored, arrived, decided, applied, answered, queued, written, acknowledged, completed, refused or dropped"`
	At       time.Duration `json:"at_ns" jsonschema:"time since the first step, with the difference of the clocks taken off"`
	Took     time.Duration `json:"took_ns" jsonschema:"time since the step that led to this one"`
	ClientID string        `json:"clientid,omitempty" jsonschema:"the receiver, in the steps from queued on"`
	Detail   string        `json:"detail,omitempty" jsonschema:"for people: the event, the round, the packet or the reason"`
}

// Kind is the kind of a step.
type Kind string

// The steps, in the order in which they are taken.
const (
	Received     Kind = "received"     // the PUBLISH has been read
	Pooled       Kind = "pooled"       // it has passed all checks, and waits to be put into an event
	Packed       Kind = "packed"       // it is in an event
	Sent         Kind = "sent"         // the event is signed, written to the log and being sent
	Stored       Kind = "stored"       // like Sent, in a single-node cluster
	Arrived      Kind = "arrived"      // another node has received and verified the event
	Decided      Kind = "decided"      // a round has ordered the event
	Applied      Kind = "applied"      // the state machine has reached the event
	Answered     Kind = "answered"     // PUBACK or PUBREC is queued for the publisher
	Queued       Kind = "queued"       // the message is in a receiver's queue
	Written      Kind = "written"      // the receiver's socket has taken it
	Acknowledged Kind = "acknowledged" // the receiver has sent PUBACK or PUBREC
	Completed    Kind = "completed"    // the receiver has sent PUBCOMP
	Refused      Kind = "refused"      // nobody gets the message
	Dropped      Kind = "dropped"      // one receiver does not get it
)

var kinds = []Kind{
	Received, Pooled, Packed, Sent, Stored, Arrived, Decided, Applied, Answered, Queued, Written, Acknowledged, Completed, Refused, Dropped,
}

func (k Kind) rank() int { return slices.Index(kinds, k) }

// Clock compares a node's clock with the reference.
type Clock struct {
	Node        int           `json:"node" jsonschema:"the member"`
	Ahead       time.Duration `json:"ahead_ns" jsonschema:"how far its clock was measured to be ahead. This has been taken off"`
	Uncertainty time.Duration `json:"uncertainty_ns" jsonschema:"all its steps together may have been so much earlier or later"`
}
