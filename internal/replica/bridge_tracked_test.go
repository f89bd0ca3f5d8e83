package replica_test

import (
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// tracked returns the import of a value that a remote topic retains, by a rule that clears the flag.
func (b *bridged) tracked(remoteTopic uint64, payload string) *command.Import {
	c := b.value(0, "a", payload, 0)
	c.Message.Retain = false
	c.Tracked = remoteTopic
	return c
}

func (b *bridged) renewed(remoteTopic uint64, payload string) *command.Import {
	c := b.tracked(remoteTopic, payload)
	c.IfChanged = true
	return c
}

func TestTrackingWaitsForItsLevel(t *testing.T) {
	b := refreshed(t, level.TrackedValues-1)
	b.expect(effect.Invalid, 0, b.tracked(1, "open"))
}

func TestARenewedValueIsImportedOnlyIfItHasChanged(t *testing.T) {
	b := refreshed(t, level.Highest)
	b.expect(effect.Invalid, 0, b.renewed(0, "open"))

	b.expect(effect.Applied, 0, b.tracked(1, "open"))
	b.expect(effect.Applied, 0, b.tracked(1, "open")) // published again
	b.expect(effect.Repeated, 0, b.renewed(1, "open"))
	b.expect(effect.Applied, 0, b.renewed(2, "open")) // another remote topic with the same local one

	b.expect(effect.Applied, 0, b.renewed(1, "shut"))
	b.expect(effect.Repeated, 0, b.renewed(1, "shut"))

	b.expect(effect.Applied, 0, b.tracked(1, ""))
	b.expect(effect.Applied, 0, b.renewed(1, "shut"))

	// The bridge may have sent what is retained here.
	b.expect(effect.Applied, 0, b.value(1, "a", "ours", 0))
	b.expect(effect.Repeated, 0, b.renewed(1, "ours"))
}
