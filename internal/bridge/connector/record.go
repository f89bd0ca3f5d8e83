package connector

import (
	"context"
	"encoding/hex"
	"fmt"
	"strconv"
	"time"
)

// Place identifies a record in the ordered stream.
type Place struct {
	Index  uint64
	Number uint32  // within the index: one transaction can send several messages
	Event  [8]byte // from the event's ID: indexes are given anew after a power loss of all machines
}

// String returns INDEX-NUMBER-EVENT, the record's idempotency key.
func (p Place) String() string {
	b := strconv.AppendUint(make([]byte, 0, 48), p.Index, 10)
	b = strconv.AppendUint(append(b, '-'), uint64(p.Number), 10)
	return string(hex.AppendEncode(append(b, '-'), p.Event[:]))
}

// ParsePlace is the inverse of Place.String.
func ParsePlace(s string) (p Place, err error) {
	var event []byte
	_, err = fmt.Sscanf(s, "%d-%d-%x", &p.Index, &p.Number, &event)
	if copy(p.Event[:], event); err != nil || p.String() != s {
		return Place{}, fmt.Errorf("%.60q is not a place in the stream", s)
	}
	return p, nil
}

// Message is an MQTT message. It converts to and from replica.Message.
type Message struct {
	Topic      string
	Payload    []byte
	Properties []byte // in wire form; see mqtt.ParseForward
	Expiry     uint32 // seconds that are left; only with HasExpiry
	HasExpiry  bool
	QoS        byte
	Retain     bool
}

// The client events, by EMQX's names.
const (
	Connected    = "client.connected"
	Disconnected = "client.disconnected"
)

// Record is a message or a client event on its way out. Sides do not change it.
type Record struct {
	Message // with its topic in this cluster

	Event  string // empty for a message
	Place  Place
	Time   time.Time // consensus time
	Key    string    // records with the same key keep their order
	Target string    // the Kafka topic, MQTT topic, stream or channel; for a webhook or workers, the topic to report

	Node     string // the client's node
	ClientID string
	Username string // empty if it is not known
	Reason   string // of Disconnected
}

// Offset is a position in a source, compared element by element: {offset, 0} in Kafka, an entry's ID in Redis.
type Offset [2]uint64

// Incoming is a message on its way in.
type Incoming struct {
	Message // Topic is the MQTT topic that the message carries, or else Name

	From int    // the position in Bridge.In of what it came from; -1 for a reply
	Name string // the Kafka topic, MQTT topic, stream or channel
	Key  string // of a Kafka record

	// With a Source, the message only takes effect if Offset is above the last one of that source.
	Source string
	Offset Offset
	// Stored marks a message from another broker's retained store. It only takes effect if it is news here.
	Stored bool
	// Cluster is the ID of the other side, if that is a cluster and has told it.
	Cluster string
}

// Mirror is an Inbox that can bring retained messages up to date after an outage.
type Mirror interface {
	// Begin comes before the first Take, and again after a backlog. If it returns false, Stored messages only fill topics on which
	// nothing is retained, and the other methods must not be called.
	Begin() bool
	// Retains reports whether the messages of a position in Bridge.In are retained here.
	Retains(from int) bool
	// Unconfirmed returns the other side's names of the values that came from there, and that no Stored message has confirmed.
	Unconfirmed() []string
	// Finish deletes the values that were asked for by these names and are still unconfirmed. It records that the sides are in step.
	// The cluster is as in Incoming.
	Finish(ctx context.Context, asked []string, cluster string) error
}

// ByKey returns the positions of the records, grouped by key, in the order in which the keys first appear.
func ByKey(records []Record) (groups [][]int) {
	groupOf := map[string]int{}
	for i := range records {
		g, known := groupOf[records[i].Key]
		if !known {
			g, groups = len(groups), append(groups, nil)
			groupOf[records[i].Key] = g
		}
		groups[g] = append(groups[g], i)
	}
	return groups
}
