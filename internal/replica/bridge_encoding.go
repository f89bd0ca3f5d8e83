package replica

import (
	"maps"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// ValidBridgeName reports whether a name consists of lower-case letters, digits, "-" and "_", and
// begins with a letter or digit.
func ValidBridgeName(name string) bool {
	return name != "" && len(name) <= MaxBridgeName && name[0] != '-' && name[0] != '_' &&
		strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789-_") == ""
}

// Append implements Command.
func (c *SetBridges) Append(dst []byte) []byte {
	dst = appendNumbers(append(dst, kindSetBridges), uint64(len(c.Specs)))
	for i := range c.Specs {
		dst = c.Specs[i].append(dst)
	}
	return dst
}

func (s *BridgeSpec) append(dst []byte) []byte {
	dst = appendString(appendString(dst, s.Name), s.Config)
	dst = appendNumbers(append(dst, bit(s.Sends, 1)), uint64(len(s.Filters)))
	for _, filter := range s.Filters {
		dst = appendString(dst, filter)
	}
	return dst
}

// Append implements Command.
func (c *SteerBridge) Append(dst []byte) []byte {
	dst = appendString(append(dst, kindSteerBridge), c.Name)
	return appendString(appendNumbers(dst, uint64(c.Action), c.Term, c.Index, uint64(c.Cause)), c.Note)
}

// Append implements Command.
func (c *Import) Append(dst []byte) []byte {
	dst = appendNumbers(appendString(append(dst, kindImport), c.Name), c.Term)
	dst = append(appendOffset(dst, c.Source, c.Offset), bit(c.IfAbsent, 1)|byte(c.Refresh)<<1)
	if c.Refresh != 0 {
		dst = appendNumbers(dst, c.Since)
	}
	return c.Message.append(dst)
}

func appendOffset(dst []byte, source string, o Offset) []byte {
	return appendNumbers(appendString(dst, source), o[0], o[1])
}

func (d *decoder) bridgeCommand(kind byte) Command {
	d.require(level.Bridges)
	actions, conditions := bridgeActions, byte(OwnOnly+1)<<1
	if d.level < level.BridgeRefreshes {
		actions, conditions = InStep, 2
	}
	switch kind {
	case kindSetBridges:
		return d.setBridges()
	case kindSteerBridge:
		return &SteerBridge{
			Name: d.bridgeName(), Action: BridgeAction(d.flags(byte(actions))), Term: d.Uvarint(), Index: d.Uvarint(),
			Cause: d.lossCause(), Note: string(d.Block(MaxBridgeNote)),
		}
	}
	c := &Import{Name: d.bridgeName(), Term: d.Uvarint()}
	c.Source, c.Offset = d.offset()
	flags := d.flags(conditions)
	c.IfAbsent, c.Refresh = flags&1 != 0, Refresh(flags>>1)
	if c.Refresh != 0 {
		c.Since = d.Uvarint()
	}
	d.message(&c.Message)
	if topic.IsDirect(c.Message.Topic) || strings.HasPrefix(c.Message.Topic, topic.QueuePrefix) {
		d.Fail("reserved topic") // no client could delete a retained message on such a topic
	}
	return c
}

func (d *decoder) setBridges() *SetBridges {
	c := &SetBridges{}
	for i := range d.count(MaxBridges) {
		c.Specs = append(c.Specs, d.bridgeSpec())
		d.check(i == 0 || c.Specs[i-1].Name < c.Specs[i].Name, "bridges out of order")
	}
	return c
}

func (d *decoder) bridgeSpec() BridgeSpec {
	s := BridgeSpec{Name: d.bridgeName(), Config: string(d.Block(MaxBridgeConfig)), Sends: d.flags(2) != 0}
	for range d.count(MaxBridgeFilters) {
		filter := string(d.Block(MaxBridgeFilter))
		s.Filters = append(s.Filters, filter)
		d.check(s.Sends && topic.ValidFilter(filter),
			"invalid topic filter, or a filter in a bridge that does not send")
	}
	return s
}

func (d *decoder) bridgeName() string {
	name := string(d.Block(MaxBridgeName))
	d.check(ValidBridgeName(name), "invalid bridge name")
	return name
}

func (d *decoder) lossCause() LossCause { return LossCause(d.flags(byte(lossCauses))) }

func (d *decoder) offset() (source string, o Offset) {
	return string(d.Block(MaxBridgeSource)), Offset{d.Uvarint(), d.Uvarint()}
}

func (b *bridge) appendKey(dst []byte) []byte { return append(append(dst, recordBridge), b.Name...) }

func (b *bridge) appendValue(dst []byte) []byte {
	dst = appendAuthors(dst, b.Author, b.SteeredBy)
	dst = append(appendString(b.append(dst), b.Note), bit(b.Paused, 1))
	dst = appendNumbers(dst, b.Term, uint64(b.Owner), b.Position, b.Lost, uint64(len(b.Losses)))
	for _, l := range b.Losses {
		dst = appendNumbers(dst, l.First, l.Last, uint64(l.Cause))
	}
	dst = appendNumbers(dst, uint64(len(b.offsets)))
	for _, source := range slices.Sorted(maps.Keys(b.offsets)) {
		dst = appendOffset(dst, source, b.offsets[source])
	}
	return b.appendRefresh(dst)
}

func (l *loader) bridge() record {
	var author, steeredBy Author
	l.authors(&author, &steeredBy)

	m := l.machine
	spec := l.bridgeSpec()
	if !l.check(m.level >= level.Bridges && len(m.bridges.byName) < MaxBridges,
		"too many bridges, or a bridge below machine level 6") {
		return nil
	}
	b := m.bridges.add(spec.Name)
	m.bridges.specify(b, &spec)
	b.Author = author
	b.SteeredBy = steeredBy
	b.Note = string(l.Block(MaxBridgeNote))
	b.Paused = l.flags(2) != 0
	b.Term = l.Uvarint()
	b.Owner = l.node()
	b.Position = l.Uvarint()
	b.Lost = l.Uvarint()
	l.check(b.Term <= m.index && (b.Term != 0 || b.Owner == 0),
		"a bridge's term is in the future, or it has an owner but no term")
	l.check(b.Position <= m.index+1 && b.Sends == (b.Position != 0),
		"a bridge's position is in the future, or does not agree with whether it sends")
	for range l.count(maxLosses) {
		b.Losses = append(b.Losses, Loss{l.pastIndex(), l.pastIndex(), l.lossCause()})
	}
	l.check((b.Lost == 0) == (b.Losses == nil), "a bridge's count of losses contradicts its list of losses")
	for range l.count(MaxBridgeSources) {
		source, offset := l.offset()
		l.check(source != "", "a bridge has an offset for a source without a name")
		b.offsets[source] = offset
	}
	l.refresh(b)
	return b
}
