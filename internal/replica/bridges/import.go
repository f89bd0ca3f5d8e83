package bridges

import (
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// Client returns the client ID under which a bridge publishes. No client on the network can
// have it.
func Client(name string) string { return topic.ProgramPrefix + "bridge/" + name }

// ClientID is like the function Client, but does not allocate for a bridge that exists.
func (all *Table) ClientID(name string) string {
	if b := all.byName[name]; b != nil {
		return b.sender.ClientID
	}
	return Client(name)
}

// Sender returns the Sender of an existing bridge's messages, or nil below level.Senders.
func (all *Table) Sender(name string) *command.Sender {
	if all.step.Level < level.Senders {
		return nil
	}
	return all.byName[name].sender
}

// A message that a bridge cannot pass on is retained on a topic below RefusedPrefix. Its first user
// property named RefusedFrom has the original topic.
const (
	RefusedPrefix = "$foxmq/refused/"
	RefusedFrom   = "foxmq-topic"
)

// RefusedTopics returns the prefix of the topics that retain the messages that a bridge could not
// pass on.
func RefusedTopics(name string) string { return RefusedPrefix + name + "/" }

// CheckImport returns Applied if the message is to be published. The caller must then call
// NoteImported or NoteUnretained.
func (all *Table) CheckImport(c *command.Import, res *effect.Result) effect.Outcome {
	b := all.byName[c.Name]
	if b == nil {
		return effect.Unknown
	}
	last, known := b.offsets[c.Source]
	switch {
	case !b.OwnedBy(res.Node) || c.Term != b.Term:
		return effect.Stale
	case known && slices.Compare(c.Offset[:], last[:]) <= 0:
		return effect.Repeated
	case c.IfAbsent && all.host.Retained(c.Message.Topic).Message != nil:
		return effect.Repeated
	case !known && c.Source != "" && !all.roomForSource(b, c.Source):
		return effect.Full
	case c.Refresh != 0 && !all.refreshes(b, c):
		return effect.Repeated
	case c.IfChanged && !all.isChanged(b, c):
		return effect.Repeated
	}
	return effect.Applied
}

func (all *Table) roomForSource(b *bridge, source string) bool {
	return len(b.offsets) < MaxSources && all.host.SettingFits(all.bytes, offsetCost(source))
}

// NoteImported advances the offset of an import's source, and tracks its value if it asks for that.
func (all *Table) NoteImported(c *command.Import) {
	if strings.HasPrefix(c.Message.Topic, RefusedPrefix) {
		all.step.Lose(loss.BridgeRefused, all.byName[c.Name].owner(), 1)
	}

	b := all.byName[c.Name]
	if c.Source != "" {
		b.setOffset(c.Source, c.Offset)
	}
	if c.Tracked != 0 {
		all.track(b, c)
	}
	if c.Source != "" || c.Tracked != 0 {
		all.touch(b)
	}
}

// unretainedImport identifies a bridge's latest import that was Full because it could not be retained.
type unretainedImport struct {
	index   uint64
	topic   uint64 // its shortHash
	payload int    // its length
}

func unretainedAt(c *command.Import, index uint64) unretainedImport {
	return unretainedImport{index, shortHash([]byte(c.Message.Topic)), len(c.Message.Payload)}
}

// NoteUnretained notes an import that is Full because it could not be retained.
func (all *Table) NoteUnretained(c *command.Import) {
	all.byName[c.Name].unretained = unretainedAt(c, all.step.Index)
}

// RefusedToRetain reports whether the store of retained messages has refused this import after the
// given index. A long import is also Full if its fragments find no room. The answer is false once the
// store has refused a later import of the same bridge.
func (all *Table) RefusedToRetain(c *command.Import, after uint64) bool {
	b := all.byName[c.Name]
	return b != nil && b.unretained.index > after && b.unretained == unretainedAt(c, b.unretained.index)
}
