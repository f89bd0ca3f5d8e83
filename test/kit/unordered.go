package kit

import (
	"encoding/binary"
	"sync"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// Sequences is a subscriber to topics on each of which one connection publishes rising numbers. It
// fails the test if a message is repeated, or two are reversed that are both ordered or both unordered.
type Sequences struct {
	t      testing.TB
	mu     sync.Mutex
	topics map[string]*sequence // guarded by mu
}

type sequence struct {
	seen               []bool // by number
	ordered, unordered struct{ count, latest int }
}

// Numbered returns a payload for Sequences, of at least four bytes.
func Numbered(number, size int) []byte {
	payload := make([]byte, size)
	binary.BigEndian.PutUint32(payload, uint32(number))
	return payload
}

// WatchSequences subscribes at QoS 0 on the node at addr.
func WatchSequences(t testing.TB, addr, filter string) *Sequences {
	t.Helper()
	s := &Sequences{t: t, topics: map[string]*sequence{}}
	Subscribe(t, Dial(t, addr, client.Options{OnMessage: s.receive}), filter, 0)
	return s
}

func (s *Sequences) receive(p *mqtt.Publish) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.topics[p.Topic] == nil {
		s.topics[p.Topic] = &sequence{}
	}
	q := s.topics[p.Topic]

	kind := &q.ordered
	forwarded, _ := mqtt.ParseForward(p.Forward) // the packet decoder has checked the properties
	if forwarded.UserProperties.Get("foxmq-unordered") == "1" {
		kind = &q.unordered
	}

	number := int(binary.BigEndian.Uint32(p.Payload))
	q.seen = append(q.seen, make([]bool, max(0, number+1-len(q.seen)))...)
	if (q.seen[number] || number < kind.latest) && !s.t.Failed() {
		s.t.Errorf("message %d on %s comes after %d; repeated: %t", number, p.Topic, kind.latest, q.seen[number])
	}
	q.seen[number] = true
	kind.latest = number
	kind.count++
}

// Count returns how many messages have arrived on a topic.
func (s *Sequences) Count(topic string) (ordered, unordered int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if q := s.topics[topic]; q != nil {
		return q.ordered.count, q.unordered.count
	}
	return 0, 0
}
