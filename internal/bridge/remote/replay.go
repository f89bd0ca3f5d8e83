package remote

import (
	"hash/maphash"
	"sync"

	"github.com/foxmq/foxmq/internal/bridge/side"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// maxReplayTopics bounds the topics that a replay remembers. It is the most retained messages that a cluster keeps.
const maxReplayTopics = 1 << 20

// replay tells the messages from the broker's retained store from new ones. A bridge gets the retain flag on both, and MQTT
// does not mark the end of the store. But the store has one message for a topic and comes first, so the first retained
// message of each topic counts as stored, from a SUBSCRIBE until no further topics turn up.
type replay struct {
	mu      sync.Mutex
	filters []side.From       // empty: no replay is under way
	first   map[uint64]uint64 // hashes: from a topic to its stored payload, or to 0 once another has followed
	grown   bool              // since the last call of over
}

var seed = maphash.MakeSeed()

// expect begins or extends a replay.
func (r *replay) expect(filters []side.From) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.filters, r.grown = filters, len(filters) > 0
	if r.first == nil {
		r.first = map[uint64]uint64{}
	}
}

// stored reports whether a message comes from the store.
func (r *replay) stored(p *mqtt.Publish) bool {
	if !p.Retain || len(p.Payload) == 0 {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if match(r.filters, p.Topic) < 0 {
		return false
	}
	name, payload := maphash.String(seed, p.Topic), maphash.Bytes(seed, p.Payload)
	first, known := r.first[name]
	if known && first != payload { // overlapping filters bring the same payload twice
		r.first[name] = 0
		return false
	}
	if !known && len(r.first) < maxReplayTopics {
		r.first[name], r.grown = payload, true
	}
	return true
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
