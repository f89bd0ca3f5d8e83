package connector

import (
	"context"
	"encoding/hex"
	"fmt"
	"strconv"
	"time"

	"github.com/foxmq/foxmq/internal/replica/command"
)

// RecordID identifies a record by its position in the ordered stream.
type RecordID struct {
	Index  uint64
	Number uint32 // the record's number within the index: one transaction can send several messages

	// Prefix of the consensus event's ID; needed because indexes are reused after all machines have
	// lost power.
	Event [8]byte
}

// String returns INDEX-NUMBER-EVENT, the record's idempotency key.
func (id RecordID) String() string {
	b := strconv.AppendUint(make([]byte, 0, 48), id.Index, 10)
	b = strconv.AppendUint(append(b, '-'), uint64(id.Number), 10)
	return string(hex.AppendEncode(append(b, '-'), id.Event[:]))
}

// ParseRecordID is the inverse of RecordID.String.
func ParseRecordID(s string) (p RecordID, err error) {
	var event []byte
	_, err = fmt.Sscanf(s, "%d-%d-%x", &p.Index, &p.Number, &event)
	copy(p.Event[:], event)
	if err != nil || p.String() != s {
		return RecordID{}, fmt.Errorf("not a position in the stream: %.60q", s)
	}
	return p, nil
}

// MarshalText implements encoding.TextMarshaler.
func (id RecordID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *RecordID) UnmarshalText(text []byte) (err error) {
	*id, err = ParseRecordID(string(text))
	return err
}

// Message is an MQTT message. Its fields Sender and Direct are not set.
type Message command.Message

// The names of client events, which are the same as in the EMQX broker.
const (
	Connected    = "client.connected"
	Disconnected = "client.disconnected"
)

// Record is an outgoing message or client event. Connectors do not change it.
type Record struct {
	Message // with its topic in this cluster

	Event string // Connected or Disconnected for a client event; empty for a message
	ID    RecordID
	Time  time.Time // consensus time
	Key   string    // records with the same key keep their order

	// The Kafka topic, MQTT topic, stream, channel or table; for a webhook or Redis workers, the
	// topic named in the request.
	Target string

	Node     string // the node that the client is connected to
	ClientID string
	Username string // empty if it is not known
	Reason   string // why the client was disconnected

	// The rule's max-age, and when it ends on this node's clock; zero if the rule has none.
	MaxAge   time.Duration
	Deadline time.Time

	Resent      bool // it was a dead letter, and an operator has asked to send it again
	WasRetained bool // it was published with the retain flag, which the rule may have cleared
}

// Overdue reports whether the record is too old to be sent. A connector may then give it the outcome
// ErrUnsent, and go on with later records of its key.
func (r *Record) Overdue() bool { return r.MaxAge > 0 && !time.Now().Before(r.Deadline) }

// Offset is a position in a Kafka partition or a Redis stream, compared element by element:
// {offset, 0} in Kafka, an entry's ID in Redis.
type Offset = command.Offset

// Incoming is a message from the remote system.
type Incoming struct {
	Message // Topic is the MQTT topic that the message carries, or else Name

	From int    // the index of the matching rule in Bridge.In; -1 if none matches, as for a Redis worker's reply
	Name string // the Kafka topic, MQTT topic, stream or channel
	Key  string // the key of a Kafka record

	// Source names the Kafka partition or Redis stream that Offset refers to. If it is set, the
	// message takes effect only if Offset is higher than the last offset imported from that source.
	Source string
	Offset Offset
	// Stored marks a retained message that the remote broker sent on subscribing. It is ignored if
	// this cluster has a newer or equal value.
	Stored bool
	// Renewed marks a Stored message that has come only because a subscription was repeated. A rule
	// that clears the retain flag ignores it.
	Renewed bool
	// Tracked marks a retained message whose topic may be Renewed later, or is now, while new messages
	// look the same. A Renewed one is then ignored only if it equals the last one of its topic.
	Tracked bool
	// Cluster is the remote system's ID, if that is a FoxMQ cluster and has sent it.
	Cluster string
	// Invalid, if set, is why the message must be set aside. From is then -1.
	Invalid error
	// Received is when the connector got the message, if it may have waited since; otherwise zero.
	Received time.Time
}

// Passer is an Inbox that can deliver some messages while Take would have to wait.
type Passer interface {
	// PassOn reports whether it has delivered the message, which Take must then not get. It may be
	// called while Take runs.
	PassOn(m *Incoming) (passed bool)
}

// Mirror is an Inbox that can bring retained messages up to date after an outage.
type Mirror interface {
	// Begin is called before the first Take, and again once the messages queued in the remote
	// session have arrived. If it returns false, Stored messages are imported only on topics
	// without a retained message, and the other methods must not be called.
	Begin() bool
	// Retains reports whether the messages of Bridge.In[from] are retained here.
	Retains(from int) bool
	// Unconfirmed returns the remote topics of retained messages that the bridge once imported, and
	// for which no Stored message has come.
	Unconfirmed() []string
	// Finish deletes the local retained message for each remote topic in `asked` for which still no
	// Stored message has come. It then records that both brokers have the same retained messages
	// again. The argument cluster is the remote cluster's ID, or "".
	Finish(ctx context.Context, asked []string, cluster string) error
}

// ByKey returns the slice indexes of the records, grouped by key, in the order in which the keys
// first appear.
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
