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
	if name == "" || len(name) > MaxBridgeName {
		return false
	}

	startsWell := name[0] != '-' && name[0] != '_'
	return startsWell && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789-_") == ""
}

// Append implements Command.
func (c *SetBridges) Append(dst []byte) []byte {
	dst = append(dst, kindSetBridges)
	dst = appendNumbers(dst, uint64(len(c.Specs)))
	for i := range c.Specs {
		dst = c.Specs[i].append(dst)
	}
	return dst
}

func (s *BridgeSpec) append(dst []byte) []byte {
	dst = appendString(dst, s.Name)
	dst = appendString(dst, s.Config)
	dst = append(dst, bit(s.Sends, 1))
	dst = appendNumbers(dst, uint64(len(s.Filters)))
	for _, filter := range s.Filters {
		dst = appendString(dst, filter)
	}
	return dst
}

// Append implements Command.
func (c *SteerBridge) Append(dst []byte) []byte {
	dst = append(dst, kindSteerBridge)
	dst = appendString(dst, c.Name)
	dst = appendNumbers(dst,
		uint64(c.Action),
		c.Term,
		c.Index,
		uint64(c.Cause),
	)
	return appendString(dst, c.Note)
}

// Append implements Command.
func (c *Import) Append(dst []byte) []byte {
	dst = appendArrival(dst, c.Arrived, c.Expected)
	dst = append(dst, kindImport)
	dst = appendString(dst, c.Name)
	dst = appendNumbers(dst, c.Term)
	dst = appendOffset(dst, c.Source, c.Offset)
	dst = append(dst, bit(c.IfAbsent, 1)|byte(c.Refresh)<<1)
	if c.Refresh != 0 {
		dst = appendNumbers(dst, c.Since)
	}
	return c.Message.append(dst)
}

func appendOffset(dst []byte, source string, o Offset) []byte {
	dst = appendString(dst, source)
	return appendNumbers(dst, o[0], o[1])
}

func (d *decoder) bridgeCommand(kind byte) Command {
	d.require(level.Bridges)

	switch kind {
	case kindSetBridges:
		return d.setBridges()
	case kindSteerBridge:
		return d.steerBridge()
	}
	return d.bridgeImport()
}

func (d *decoder) steerBridge() *SteerBridge {
	actionsEnd := bridgeActions
	if d.level < level.BridgeRefreshes {
		actionsEnd = InStep
	}

	return &SteerBridge{
		Name:   d.bridgeName(),
		Action: BridgeAction(d.flags(byte(actionsEnd))),
		Term:   d.Uvarint(),
		Index:  d.Uvarint(),
		Cause:  d.lossCause(),
		Note:   string(d.Block(MaxBridgeNote)),
	}
}

func (d *decoder) bridgeImport() *Import {
	// The lowest bit of the flags is IfAbsent, and the others are Refresh.
	end := byte(OwnOnly+1) << 1
	if d.level < level.BridgeRefreshes {
		end = 2
	}

	c := &Import{
		Name: d.bridgeName(),
		Term: d.Uvarint(),
	}
	c.Source, c.Offset = d.offset()
	flags := d.flags(end)
	c.IfAbsent = flags&1 != 0
	c.Refresh = Refresh(flags >> 1)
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
	s := BridgeSpec{
		Name:   d.bridgeName(),
		Config: string(d.Block(MaxBridgeConfig)),
		Sends:  d.bool(),
	}
	for range d.count(MaxBridgeFilters) {
		filter := string(d.Block(MaxBridgeFilter))
		s.Filters = append(s.Filters, filter)
		d.check(s.Sends, "a bridge that does not send has a filter")
		d.check(topic.ValidFilter(filter), "invalid topic filter")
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
	source = string(d.Block(MaxBridgeSource))
	o[0] = d.Uvarint()
	o[1] = d.Uvarint()
	return source, o
}

func (b *bridge) appendKey(dst []byte) []byte {
	dst = append(dst, recordBridge)
	return append(dst, b.Name...)
}

func (b *bridge) appendValue(dst []byte) []byte {
	dst = appendAuthors(dst, b.Author, b.SteeredBy)
	dst = b.append(dst)
	dst = appendString(dst, b.Note)
	dst = append(dst, bit(b.Paused, 1))
	dst = appendNumbers(dst,
		b.Term,
		uint64(b.Owner),
		b.Position,
		b.Lost,
		uint64(len(b.Losses)),
	)
	for _, l := range b.Losses {
		dst = appendNumbers(dst,
			l.First,
			l.Last,
			uint64(l.Cause),
		)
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
	l.require(level.Bridges)
	if !l.check(len(m.bridges.byName) < MaxBridges, "too many bridges") {
		return nil
	}

	b := m.bridges.add(spec.Name)
	m.bridges.specify(b, &spec)
	b.Author = author
	b.SteeredBy = steeredBy

	b.Note = string(l.Block(MaxBridgeNote))
	b.Paused = l.bool()
	b.Term = l.Uvarint()
	b.Owner = l.memberNumber()
	b.Position = l.Uvarint()
	b.Lost = l.Uvarint()

	l.check(b.Term <= m.index, "a bridge's term is in the future")
	l.check(b.Term != 0 || b.Owner == 0, "a bridge has an owner but no term")
	l.check(b.Position <= m.index+1, "a bridge's position is in the future")
	l.check(b.Sends == (b.Position != 0), "a bridge's position does not agree with whether it sends")

	for range l.count(maxLosses) {
		b.Losses = append(b.Losses, Loss{
			First: l.pastIndex(),
			Last:  l.pastIndex(),
			Cause: l.lossCause(),
		})
	}
	l.check((b.Lost == 0) == (b.Losses == nil), "a bridge's count of losses contradicts its list of losses")

	for range l.count(MaxBridgeSources) {
		source, offset := l.offset()
		l.check(source != "", "a bridge has an offset for a source without a name")
		b.setOffset(source, offset)
	}
	l.refresh(b)
	m.bridges.recount(b)
	return b
}
