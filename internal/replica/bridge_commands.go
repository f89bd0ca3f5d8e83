package replica

import (
	"math"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/replica/loss"
)

// The outcome of each command in this file is Unknown if it names a bridge that does not exist.
// It is Full if the bridges would grow, and there is no memory for that.

// SetBridges replaces all bridges. It is an operator's command. A bridge whose name is still
// listed keeps its owner, position and offsets. A new bridge starts to send at the next index of
// the stream.
type SetBridges struct {
	Specs []BridgeSpec // sorted by name
}

// BridgeAction is the action that a SteerBridge command applies to a bridge.
type BridgeAction byte

// Actions on a bridge. Index is SteerBridge.Index, and the submitter is the node that sent the
// command. If the condition of an action is not met, the outcome is Stale.
const (
	// Claim makes the submitter the owner, if the bridge has none. Index is the oldest index in the
	// submitter's history. It must not be above the bridge's position, or the submitter would lack
	// messages that the bridge has to send.
	Claim BridgeAction = iota
	// Advance moves the bridge's position forward to Index, if the submitter owns the bridge. It
	// also renews the owner's lease.
	Advance
	// Yield works like Advance, and then leaves the bridge without an owner.
	Yield
	// Skip moves the position forward to Index and records the skipped range as a loss. Index must
	// be above the position.
	Skip
	// Pause makes the owner stop sending and receiving.
	Pause
	// Resume ends a pause.
	Resume
	// Discard removes the retained messages below RefusedTopics.
	Discard
	// Remember is an Advance that also sets Bridge.Note, the data left for the next owner.
	Remember
	// InStep is an Advance that also reports that the bridge has copied the remote system's
	// retained messages and now receives every change to them. It needs level.BridgeRefreshes.
	InStep
	// OutOfStep is an Advance that also reports that those copies are no longer kept up to date. A
	// Claim implies the same.
	OutOfStep
	bridgeActions
)

// SteerBridge applies an action to one bridge. Index is capped at the stream index that follows
// this command.
type SteerBridge struct {
	Name   string
	Action BridgeAction
	Term   uint64 // the owner's term; for Advance, Yield, Remember, InStep and OutOfStep
	Index  uint64
	Cause  LossCause // for Skip
	Note   string    // for Remember
}

// Import publishes a message that a bridge has received from the remote system. The outcome is
// Stale unless the submitter owns the bridge in the given Term. The outcome is Repeated if a
// condition set by Source, IfAbsent or Refresh is not met.
type Import struct {
	Name string
	Term uint64
	// If Source is set, the message takes effect only if Offset is above the last offset imported
	// from that source. The outcome is Full if the bridge has too many sources.
	Source string
	Offset Offset
	// With IfAbsent, the message takes effect only if its topic has no retained message, and the
	// outcome is Full if it cannot be retained. An ordinary import that cannot be retained is still
	// delivered, since its remote publisher cannot be sent an error.
	IfAbsent bool
	// If Refresh is set, the message takes effect only if that condition is met. The outcome is
	// Full if it cannot be retained, unless it deletes an older value (see removeOutdated).
	Refresh Refresh
	Since   uint64 // with Refresh: the index at which the bridge lost contact with the remote system
	Message Message

	Arrived, Expected int64 // as in Publish
}

// growth returns the counted bytes that the command adds.
func (c *SetBridges) growth(all *bridges) int64 {
	var after int64
	for i := range c.Specs {
		after += c.Specs[i].counted()
		if b := all.byName[c.Specs[i].Name]; b != nil {
			after += b.bytes - b.specBytes
		}
	}
	return after - all.bytes
}

func (c *SetBridges) apply(m *Machine, res *Result) Outcome {
	m.meter.count(len(m.bridges.byName)+len(c.Specs), bridgePrice)
	if !m.settingFits(m.bridges.bytes, c.growth(&m.bridges)) {
		return Full
	}

	old := m.bridges.byName
	m.bridges = bridges{
		byName:        map[string]*bridge{},
		bytes:         m.bridges.bytes,
		filterChanges: m.bridges.filterChanges + 1,
	}
	for i := range c.Specs {
		spec := &c.Specs[i]
		b := old[spec.Name]
		if b == nil {
			b = m.bridges.add(spec.Name)
		}
		delete(old, spec.Name)
		if !b.equal(spec) {
			b.Author = m.author(res.Node)
		}

		switch {
		case !spec.Sends:
			m.loseBacklog(b, m.index, ByOperator)
			b.Position = 0
		case !b.Sends:
			b.Position = m.index + 1
		}
		m.bridges.byName[spec.Name] = b
		m.bridges.specify(b, spec)
		m.changedBridge(b)
	}
	for _, b := range old {
		m.loseBacklog(b, m.index, ByOperator)
		m.bridges.bytes -= b.bytes
		m.changes.drop(b)
	}
	return Applied
}

func (c *SteerBridge) apply(m *Machine, res *Result) Outcome {
	b := m.bridges.byName[c.Name]
	if b == nil {
		return Unknown
	}
	to := min(c.Index, m.index+1)
	if !b.Sends {
		to = 0
	}
	switch c.Action {
	case Claim:
		if b.Term != 0 || to > b.Position {
			return Stale
		}
		b.Term = m.index
		b.Owner = res.Node
		b.inStep = false
	case Advance, Yield, Remember, InStep, OutOfStep:
		if !b.OwnedBy(res.Node) || c.Term != b.Term {
			return Stale
		}
		if c.Action == Remember && !m.settingFits(m.bridges.bytes, int64(len(c.Note)-len(b.Note))) {
			return Full
		}
		if b.inStep || c.Action == InStep {
			b.InStepAt, b.inStep = m.index, c.Action != OutOfStep
		}
		switch b.Position = max(b.Position, to); c.Action {
		case Yield:
			b.Term, b.Owner = 0, 0
		case Remember:
			b.Note = c.Note
		}
	case Skip:
		if to <= b.Position {
			return Stale
		}
		m.loseBacklog(b, to, c.Cause)
		b.skip(to, c.Cause)
	case Pause, Resume:
		if pause := c.Action == Pause; pause != b.Paused {
			b.Paused = pause
			b.SteeredBy = m.author(res.Node)
		}
	case Discard:
		m.discardRetained(RefusedTopics(b.Name) + "+")
	}
	return m.changedBridge(b)
}

// skip moves the position forward and records the loss. It extends the last loss if that one is
// adjacent and has the same cause.
func (b *Bridge) skip(to uint64, cause LossCause) {
	loss, kept := Loss{b.Position, to - 1, cause}, b.Losses
	if n := len(kept) - 1; n >= 0 && kept[n].Cause == cause && kept[n].Last+1 == loss.First {
		loss.First, kept = kept[n].First, kept[:n]
	}

	// A copy: results of Machine.Bridges share the old list.
	b.Losses = slices.Concat(kept[max(0, len(kept)+1-maxLosses):], []Loss{loss})
	b.Lost, b.Position = b.Lost+to-b.Position, to
}

func (m *Machine) discardRetained(filter string) {
	var found []*retainedEntry
	steps := math.MaxInt
	m.retained.topics.MatchSome(filter, "", &steps, func(_ string, e *retainedEntry) bool {
		found = append(found, e)
		return true
	})
	m.meter.count(math.MaxInt-steps, deliveryPrice)

	for _, e := range found {
		m.retained.remove(e)
	}
}

func (c *Import) apply(m *Machine, res *Result) Outcome {
	b := m.bridges.byName[c.Name]
	if b == nil {
		return Unknown
	}
	last, known := b.offsets[c.Source]
	switch {
	case !b.OwnedBy(res.Node) || c.Term != b.Term:
		return Stale
	case known && slices.Compare(c.Offset[:], last[:]) <= 0, c.IfAbsent && m.retains(c.Message.Topic):
		return Repeated
	case !known && c.Source != "" && !m.roomForSource(b, c.Source):
		return Full
	case c.Refresh != 0 && !m.refreshes(b, c):
		return Repeated
	}
	b.publisher.conn = Conn{Node: res.Node, Incarnation: res.Header.Incarnation}
	b.publisher.account = m.accounts.pin(Holder{BridgeHolder, b.Name})
	defer m.accounts.unpin(b.publisher.account)
	c.Message.Sender = m.senderOf(&b.publisher)
	m.deductWait(&c.Message, c.Arrived, c.Expected)
	msg := new(c.Message) // a stored pointer into c would keep the whole command in memory
	if msg.Retain && !m.retain(&b.publisher, msg, 0) {
		if m.removeOutdated(&b.publisher, msg.Topic) {
			m.forgetRemote(b, msg.Topic) // so that the next refresh imports it
		} else if c.IfAbsent || c.Refresh != 0 {
			b.unretained = c.unretainedAt(m.index)
			return Full
		}
		m.lose(loss.RetainedFull, b.owner(), 1)
	} else if c.Message.Retain {
		m.forgetRemote(b, c.Message.Topic)
	}
	if strings.HasPrefix(c.Message.Topic, RefusedPrefix) {
		m.lose(loss.BridgeRefused, b.owner(), 1)
	}
	if c.Source != "" {
		b.setOffset(c.Source, c.Offset)
		m.touchBridge(b)
	}
	m.deliver(&b.publisher, msg, res)
	return Applied
}

// unretainedImport identifies a bridge's latest import that was Full because it could not be retained.
type unretainedImport struct {
	index   uint64
	topic   uint64 // its shortHash
	payload int    // its length
}

func (c *Import) unretainedAt(index uint64) unretainedImport {
	return unretainedImport{index, shortHash([]byte(c.Message.Topic)), len(c.Message.Payload)}
}

// RefusedToRetain reports whether the store of retained messages has refused this import after the
// given index. A long import is also Full if its fragments find no room. The answer is false once the
// store has refused a later import of the same bridge.
func (m *Machine) RefusedToRetain(c *Import, after uint64) bool {
	b := m.bridges.byName[c.Name]
	return b != nil && b.unretained.index > after && b.unretained == c.unretainedAt(b.unretained.index)
}

func (m *Machine) roomForSource(b *bridge, source string) bool {
	return len(b.offsets) < MaxBridgeSources && m.settingFits(m.bridges.bytes, offsetCost(source))
}

func (m *Machine) retains(name string) bool {
	_, ok := m.retained.topics.Get(name)
	return ok
}
