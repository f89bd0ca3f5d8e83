package replica_test

import (
	"pgregory.net/rapid"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
)

// drawPut draws a change of one of a few entries, often on the condition that it holds.
func drawPut(t *rapid.T, o *oracle) replica.Command {
	p := &replica.Put{
		Key:   rapid.SampledFrom([]string{"user/alice", "user/bob", "bridge/a", "bridge/b"}).Draw(t, "key"),
		Value: []byte(rapid.SampledFrom([]string{"", "x", "a longer value", "a value that is longer than others"}).Draw(t, "value")),
		If:    replica.Always,
	}
	switch rapid.IntRange(0, 3).Draw(t, "condition") {
	case 0:
		p.If = uint64(rapid.IntRange(0, 9).Draw(t, "index"))
	case 1:
		p.If = 0
		for _, e := range o.entries {
			if e.Key == p.Key {
				p.If = e.Index
			}
		}
	}
	return p
}

func (o *oracle) put(node int, p *replica.Put) (outcome string) {
	if o.level < level.Queues {
		return "invalid"
	}
	last, size := uint64(0), len(p.Key)+len(p.Value)
	var others []*replica.KeyValue
	for _, e := range o.entries {
		if e.Key == p.Key {
			last = e.Index
		} else {
			others = append(others, e)
			size += len(e.Key) + len(e.Value)
		}
	}
	changed := &replica.KeyValue{Key: p.Key, Value: p.Value, Node: node, Index: o.index}
	switch {
	case last == 0 && (p.If != replica.Always && p.If != 0 || len(p.Value) == 0):
		return "unknown"
	case last != 0 && p.If != replica.Always && p.If != last:
		return "stale"
	case len(p.Value) == 0:
		o.entries = others
	case len(others) == scriptLimits.Entries || size > scriptLimits.EntryBytes:
		return "full"
	default:
		o.entries = append(others, changed)
	}
	o.effects += "  changed " + showEntry(changed) + "\n"
	return "applied"
}
