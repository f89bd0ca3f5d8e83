// Package graph shows the recent hashgraph as one node sees it. The node reports its events to a Recorder (record.go).
// Recording is only on for a while after a query (query.go) or during a trace; otherwise each report costs one atomic load.
package graph

import (
	"strings"
	"time"
)

// Graph is a part of the hashgraph.
type Graph struct {
	Node   int       `json:"node" jsonschema:"the member whose view this is"`
	Now    time.Time `json:"now" jsonschema:"what its clock showed when it answered"`
	Round  uint64    `json:"round" jsonschema:"the round that is being decided"`
	Events []Event   `json:"events" jsonschema:"in the order in which the node inserted them, so parents come first"`
}

// Ref identifies an event. Only a member that forks has two events with the same Ref.
type Ref struct {
	Creator int    `json:"creator" jsonschema:"the member that made the event"`
	Seq     uint64 `json:"seq" jsonschema:"its number among that member's events"`
}

// Event is an event with its consensus results. For events from before recording began, it has only what the engine still
// knew.
type Event struct {
	Ref
	Parents      []Ref     `json:"parents" jsonschema:"the creator's previous event first. They may be older than the events listed"`
	Created      time.Time `json:"created" jsonschema:"the time that its creator gave it"`
	Seen         time.Time `json:"seen,omitzero" jsonschema:"when this node made or received it. Missing before the first look"`
	Transactions int       `json:"transactions" jsonschema:"how many it carries: messages, connects, acknowledgements and others"`

	BirthRound uint64 `json:"birth_round" jsonschema:"the round that its creator was deciding"`
	Round      uint64 `json:"round,omitempty" jsonschema:"its own round, which may change until that is decided. Missing if unknown"`
	Witness    bool   `json:"witness,omitempty" jsonschema:"it is its creator's first event in that round"`
	Judge      bool   `json:"judge,omitempty" jsonschema:"it is a famous witness. A round orders what all its judges descend from"`
	Ordered    bool   `json:"ordered,omitempty" jsonschema:"it has its position in the order"`
	Stale      bool   `json:"stale,omitempty" jsonschema:"it came too late to be ordered. Another event carries its transactions"`

	OrderedIn     uint64    `json:"ordered_in,omitempty" jsonschema:"the round that ordered it. Missing before the first look, like all that follows"`
	Decided       time.Time `json:"decided,omitzero" jsonschema:"when this node decided that round"`
	ConsensusTime time.Time `json:"consensus_time,omitzero" jsonschema:"the same on all nodes. It ascends with the order"`
	FirstIndex    uint64    `json:"first_index,omitempty" jsonschema:"the index of its first transaction, once that is applied"`
	LastIndex     uint64    `json:"last_index,omitempty" jsonschema:"the index of its last transaction"`
	Messages      []Message `json:"messages,omitempty" jsonschema:"its first three messages, once they are applied"`
}

// Message is a message in an event.
type Message struct {
	Index    uint64 `json:"index" jsonschema:"its position in the order"`
	Topic    string `json:"topic" jsonschema:"cut after 256 bytes"`
	ClientID string `json:"clientid" jsonschema:"its publisher, cut after 256 bytes"`
}

// Clip shortens a topic or client ID, which may have 64 KiB, to the 256 bytes that are recorded.
func Clip(name string) string {
	const most = 256
	if len(name) <= most {
		return name
	}
	return strings.ToValidUTF8(name[:most], "") + "…"
}
