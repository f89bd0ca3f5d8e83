package broker

import (
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// A loss with an old date would raise no problem.
func TestALossHasItsTrueDateAfterAStepOfTheClocks(t *testing.T) {
	date := time.Date(2020, time.May, 1, 12, 0, 0, 0, time.UTC)
	for _, step := range []time.Duration{0, 24 * time.Hour, -time.Hour} {
		var b Broker
		b.RecordLosses(&effect.Result{
			Index: 1, Time: date.Add(-time.Minute).UnixNano(), Gaps: int64(time.Minute), Shift: int64(step),
			Drops: []loss.Drop{{Reason: loss.QueueFull, Count: 1}},
		})

		if got := b.Losses().Snapshot()[loss.QueueFull].Last; !got.Equal(date) {
			t.Errorf("after a step of %v the loss is dated %v, want %v", step, got, date)
		}
	}
}
