package mqttbridge

import (
	"hash/maphash"
	"math"
	"sync"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// maxReplayTopics bounds the topics that a replay remembers. It is the most retained messages that a cluster keeps.
const maxReplayTopics = 1 << 20

// replay tells the messages from the broker's retained store from new ones. A bridge gets the retain flag on both, and MQTT
// does not mark the end of the store. But the store has one message for a topic and comes first, so the first retained
// message of each topic counts as stored, from a SUBSCRIBE until no further topics turn up.
type replay struct {
	mu      sync.Mutex
	filters []connector.From    // empty: no replay is under way
	first   map[uint64]sighting // by the hash of the topic
	grown   bool                // since the last call of over
}

// sighting is the first retained message of a topic.
type sighting struct {
	payload uint64 // a hash
	copies  int    // how often it has come; more than any filters bring once another message has followed
}

var seed = maphash.MakeSeed()

// expect begins or extends a replay.
func (r *replay) expect(filters []connector.From) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.filters, r.grown = filters, len(filters) > 0
	if r.first == nil {
		r.first = map[uint64]sighting{}
	}
}

// stored reports whether a message comes from the store.
func (r *replay) stored(p *mqtt.Publish) bool {
	if !p.Retain {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	copies := 0 // each filter brings one, unless it is shared
	for _, from := range r.filters {
		if group, filter, _ := topic.Parse(from.Name); group == "" && topic.Match(filter, p.Topic) {
			copies++
		}
	}
	if copies == 0 {
		return false
	}
	name, payload := maphash.String(seed, p.Topic), maphash.Bytes(seed, p.Payload)
	first, known := r.first[name]
	if !known {
		first.payload = payload
	}
	stored := len(p.Payload) > 0 && first.payload == payload && first.copies < copies
	if first.copies++; !stored {
		first.copies = math.MaxInt32
	}
	if known || len(r.first) < maxReplayTopics {
		r.first[name], r.grown = first, r.grown || !known
	}
	return stored
}

// over ends the replay if no topic has turned up since the last call.
func (r *replay) over() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.grown {
		r.grown = false
		return false
	}
	r.filters, r.first = nil, nil
	return true
}

// end ends the replay in any case.
func (r *replay) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.filters, r.first, r.grown = nil, nil, false
}
