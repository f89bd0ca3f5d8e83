// Package alias assigns the topic aliases that the broker sends to a client.
package alias

import "github.com/foxmq/foxmq/internal/mqtt"

// minTopicLength is the length in bytes of the shortest topic that gets an alias. The alias
// property itself takes three bytes.
const minTopicLength = 4

// Table assigns the topic aliases that are sent to one client. It is not safe for concurrent use. A
// nil or zero Table assigns none.
//
// A new topic gets the next free alias. When none is free, the clock algorithm (as in page
// replacement) picks one to reuse: for each new topic, the next alias in round-robin order is
// examined, and reassigned if it was not used since it was last examined. Otherwise the topic
// is sent without an alias. So busy topics keep their aliases, and finding an alias takes
// constant time.
type Table struct {
	Max   int // the lower of the client's Topic Alias Maximum and the broker's limit
	known map[string]uint16
	cells []cell // the index is the alias minus 1
	hand  int    // the cell that is examined next
}

type cell struct {
	topic string
	used  bool // the alias was used since the cell was last examined
}

// Apply sets the alias in a packet, and removes the topic if the client knows the alias
// [MQTT-3.3.2-12]. Defining an alias makes the packet three bytes longer; if it then exceeds the
// client's Maximum Packet Size, which the function fits checks, it is sent without an alias.
func (t *Table) Apply(p *mqtt.Publish, fits func(size int) bool) {
	if t == nil || t.Max == 0 || len(p.Topic) < minTopicLength {
		return
	}
	if alias, ok := t.known[p.Topic]; ok {
		t.cells[alias-1].used = true
		p.Topic, p.TopicAlias = "", alias
		return
	}
	i, ok := t.free()
	if !ok {
		return
	}
	p.TopicAlias = uint16(i + 1)
	if !fits(p.Size(mqtt.V5)) {
		p.TopicAlias = 0
		return
	}
	t.assign(i, p.Topic)
}

// free returns a cell for a new topic. The index may be len(a.cells), which means a new cell.
func (t *Table) free() (i int, ok bool) {
	if len(t.cells) < t.Max {
		return len(t.cells), true
	}
	i = t.hand
	t.hand = (t.hand + 1) % len(t.cells)
	used := t.cells[i].used
	t.cells[i].used = false
	return i, !used
}

func (t *Table) assign(i int, topic string) {
	if t.known == nil {
		t.known = map[string]uint16{}
	}
	if i == len(t.cells) {
		t.cells = append(t.cells, cell{})
	}
	delete(t.known, t.cells[i].topic)
	t.cells[i] = cell{topic: topic}
	t.known[topic] = uint16(i + 1)
}
