package trace

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/trace/graph"
	"github.com/foxmq/foxmq/internal/util/container"
)

// A message on an unordered topic bypasses the stream, so no index identifies it. While it is traced,
// its publisher's node gives it a tag instead, which travels with the message.

// Bypassed is called on the publisher's node for a message that bypasses the stream. It returns the
// message's tag, or 0 if no trace can need the message.
func (t *Tracer) Bypassed(p *Publication) (tag uint32) {
	if p.Timeline == nil && !t.mayWant(p.Message.Topic, p.From) {
		return 0
	}

	p.bypass = t.newBypassKey()
	t.offer(p, p.From)
	p.Timeline.Mark(Bypassed, "")
	return p.bypass.Tag
}

func (t *Tracer) newBypassKey() key {
	return key{Bypass: true, Origin: t.members.Self(), Tag: t.serial.Add(1)}
}

// Routed adds the other nodes that get a copy to the step that Tracer.Bypassed has recorded.
func (t *Timeline) Routed(nodes []int) {
	if t == nil {
		return
	}

	detail := "to no other node"
	if len(nodes) > 0 {
		numbers := container.Map(slices.Sorted(slices.Values(nodes)), strconv.Itoa)
		detail = graph.Clip("to node " + strings.Join(numbers, ", "))
	}

	t.tracer.mu.Lock()
	defer t.tracer.mu.Unlock()
	if i := slices.IndexFunc(t.marks, func(m mark) bool { return m.kind == Bypassed }); i >= 0 {
		t.marks = slices.Clone(t.marks) // a report may be reading the old ones
		t.marks[i].detail = detail
	}
}

// Arrived is called for a message that has come from another node without being ordered. Its tag is 0
// if that node does not trace it. Arrived sets p.Timeline if a trace may need the message.
func (t *Tracer) Arrived(p *Publication, origin int, tag uint32) {
	p.bypass = key{Bypass: true, Origin: origin, Tag: tag}
	if tag == 0 {
		p.bypass = t.newBypassKey()
	}
	if !t.mayWant(p.Message.Topic, p.From) {
		return
	}
	t.offer(p, p.From)

	t.mu.Lock()
	defer t.mu.Unlock()
	if w := p.Timeline; len(w.marks) == 0 { // a faulty origin may repeat a tag without end
		w.marks = append(w.marks, mark{Arrived, time.Now(), fmt.Sprint("from node ", origin), nil})
	}
}

// shiftBypassed is like shift for one node's part of a message that has bypassed the stream. Such a
// message causes no events, so the bounds on the offset may be far apart. The nodes' own clocks are
// then the better estimate, unless the bounds contradict them.
func (c *clocks) shiftBypassed(p, reference *part) (shift, uncertainty time.Duration) {
	arrived := p.Steps[0].At
	most := c.fastest(p.of, reference.of, arrived)
	least := -c.fastest(reference.of, p.of, arrived)
	for _, s := range reference.Steps {
		if s.Kind == Bypassed {
			least = max(least, s.At-arrived) // it has not arrived before it left
		}
	}
	most = max(most, least)

	shift = time.Duration(p.of.Now - reference.of.Now)
	if shift < least || shift > most {
		shift = (most + least) / 2
	}
	return shift, max(most-shift, shift-least)
}
