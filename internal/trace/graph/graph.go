// Package graph shows the recent hashgraph as one node sees it. The node reports its events to a
// Recorder (record.go). Recording is only on for a while after a query (query.go) or during a
// trace; otherwise each report costs one atomic load.
package graph

import (
	"strings"
	"time"
)

// Graph is a part of the hashgraph.
type Graph struct {
	Node   int       `json:"node" jsonschema:"the node that answered; the graph is as this node sees it"`
	Now    time.Time `json:"now" jsonschema:"the node's clock when it answered"`
	Round  uint64    `json:"round" jsonschema:"the round that is being decided"`
	Events []Event   `json:"events" jsonschema:"in the order in which the node added them to its graph, so parents come first"`
}

// Ref identifies an event. Two events have the same Ref only if their creator is faulty and has
// used a sequence number twice (a fork).
type Ref struct {
	Creator int    `json:"creator" jsonschema:"the member that made the event"`
	Seq     uint64 `json:"seq" jsonschema:"the event's sequence number among that member's events"`
}

// Event is an event with its consensus results. For an event from before recording began, it has
// only the data that the consensus engine still held.
type Event struct {
	Ref
	Parents      []Ref     `json:"parents" jsonschema:"the events that it refers to, the creator's previous event first; they may be older than the events listed"`
	Created      time.Time `json:"created" jsonschema:"the time that its creator gave it"`
	Seen         time.Time `json:"seen,omitzero" jsonschema:"when this node created or received it; absent if that was before recording began"`
	Transactions int       `json:"transactions" jsonschema:"how many transactions it carries: messages, connects, acknowledgements and others"`

	BirthRound uint64 `json:"birth_round" jsonschema:"the round that its creator was deciding when it created the event"`
	Round      uint64 `json:"round,omitempty" jsonschema:"the event's round, which may change until that round is decided; absent if unknown"`
	Witness    bool   `json:"witness,omitempty" jsonschema:"it is its creator's first event in that round"`
	Judge      bool   `json:"judge,omitempty" jsonschema:"it was elected a judge (famous witness) of its round; a round orders the events that are ancestors of all its judges"`
	Ordered    bool   `json:"ordered,omitempty" jsonschema:"consensus has ordered it"`
	Stale      bool   `json:"stale,omitempty" jsonschema:"it came too late to be ordered. Another event carries its transactions"`

	OrderedIn     uint64    `json:"ordered_in,omitempty" jsonschema:"the round that ordered it; this and the following fields are absent if that was before recording began"`
	Decided       time.Time `json:"decided,omitzero" jsonschema:"when this node decided that round"`
	ConsensusTime time.Time `json:"consensus_time,omitzero" jsonschema:"the time that all nodes agree on for the event; it increases along the order"`
	FirstIndex    uint64    `json:"first_index,omitempty" jsonschema:"the stream index of its first transaction, once that is applied"`
	LastIndex     uint64    `json:"last_index,omitempty" jsonschema:"the stream index of its last transaction"`
	Messages      []Message `json:"messages,omitempty" jsonschema:"its first three messages, once they are applied"`
}

// Message is a message in an event.
type Message struct {
	Index    uint64 `json:"index" jsonschema:"the message's index in the stream"`
	Topic    string `json:"topic" jsonschema:"cut after 256 bytes"`
	ClientID string `json:"clientid" jsonschema:"the publisher's client id, cut after 256 bytes"`
}

// Clip shortens a topic or client ID, which may have 64 KiB, to the 256 bytes that are recorded.
func Clip(name string) string {
	const most = 256
	if len(name) <= most {
		return name
	}
	return strings.ToValidUTF8(name[:most], "") + "…"
}
