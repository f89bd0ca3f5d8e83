package broker

import "github.com/foxmq/foxmq/internal/mqtt"

// leastAliased is the length in bytes from which a topic gets an alias: the alias property itself takes three.
const leastAliased = 4

// aliases assigns the topic aliases that are sent to one client. It is not safe for concurrent use. The zero value assigns none.
//
// A new topic gets the next free alias. When none is free, the clock algorithm picks one to reuse: each new topic examines one
// alias, round robin, and takes it over if it was not used since it was last examined. Otherwise the topic is sent in full. So
// busy topics keep their aliases, and finding an alias takes constant time.
type aliases struct {
	most  int // the lower of the client's Topic Alias Maximum and the broker's limit
	known map[string]uint16
	slots []aliasSlot // by alias - 1
	hand  int         // the cell that is examined next
}

type aliasSlot struct {
	topic string
	used  bool // since the cell was last examined
}

// apply sets the alias in a packet, and removes the topic if the client knows the alias [MQTT-3.3.2-12]. Defining an
// alias makes the packet three bytes longer; if that does not fit, it is sent without one.
func (a *aliases) apply(p *mqtt.Publish, fits func(size int) bool) {
	if a.most == 0 || len(p.Topic) < leastAliased {
		return
	}
	if alias, ok := a.known[p.Topic]; ok {
		a.slots[alias-1].used = true
		p.Topic, p.TopicAlias = "", alias
		return
	}
	slot, ok := a.free()
	if !ok {
		return
	}
	p.TopicAlias = uint16(slot + 1)
	if !fits(p.Size(mqtt.V5)) {
		p.TopicAlias = 0
		return
	}
	a.assign(slot, p.Topic)
}

// free returns a cell for a new topic. The index may be len(a.cells), which means a new cell.
func (a *aliases) free() (slot int, ok bool) {
	if len(a.slots) < a.most {
		return len(a.slots), true
	}
	slot = a.hand
	a.hand = (a.hand + 1) % len(a.slots)
	used := a.slots[slot].used
	a.slots[slot].used = false
	return slot, !used
}

func (a *aliases) assign(slot int, topic string) {
	if a.known == nil {
		a.known = map[string]uint16{}
	}
	if slot == len(a.slots) {
		a.slots = append(a.slots, aliasSlot{})
	}
	delete(a.known, a.slots[slot].topic)
	a.slots[slot] = aliasSlot{topic: topic}
	a.known[topic] = uint16(slot + 1)
}
