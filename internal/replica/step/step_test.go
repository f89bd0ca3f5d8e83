package step_test

import (
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/replica/parttest"
	"github.com/foxmq/foxmq/internal/replica/step"
)

func TestAMeterBillsWorkOnce(t *testing.T) {
	var m step.Meter
	m.Count(3, limit.StepPrice)
	parttest.Equal(t, "first bill", m.Take(), 3*limit.StepPrice)

	m.Count(1, limit.RecordPrice)
	parttest.Equal(t, "total", m.Total(), 3*limit.StepPrice+limit.RecordPrice)
	parttest.Equal(t, "second bill", m.Take(), limit.RecordPrice)
	parttest.Equal(t, "unbilled", m.Unbilled(), 0)
}

func TestBeatsShortenAsADeadlineNears(t *testing.T) {
	for left, want := range map[time.Duration]time.Duration{
		time.Hour:        10 * time.Second,
		16 * time.Second: time.Second,
		time.Second:      100 * time.Millisecond,
		time.Millisecond: time.Millisecond,
	} {
		parttest.Equal(t, "beat at "+left.String(), time.Duration(step.Beat(int64(left))), want)
	}
}

func TestSurelyAfterAllowsForAJumpOfTheClock(t *testing.T) {
	s := step.Step{Running: int64(time.Hour)}
	for _, wait := range []time.Duration{0, time.Second, time.Minute, command.MaxLease} {
		left := s.SurelyAfter(wait) - s.Running
		jump := step.Beat(left) + step.BeatSlack
		if rest := time.Duration(left - jump); rest < wait {
			t.Errorf("a jump leaves %v of %v", rest, wait)
		}
	}
}

func TestConsensusTimeIncludesTheGaps(t *testing.T) {
	s := step.Step{Time: 1000, Gaps: 200, Running: 30}
	parttest.Equal(t, "now", s.ConsensusTime(), 1200)
	parttest.Equal(t, "at a deadline", s.SteadyTimeOf(34), 1204)
}

func TestPositionsAndAuthorsNeedTheirLevels(t *testing.T) {
	at := func(l uint64) *step.Step { return &step.Step{Level: l, Index: 7, Gaps: 8, Messages: 9} }
	parttest.Equal(t, "early position", at(level.Positions-1).Position(), command.Position{})
	parttest.Equal(t, "position", at(level.Positions).Position(), command.Position{Index: 7, Gaps: 8, Number: 9})
	parttest.Equal(t, "early author", at(level.Authors-1).Author(0).Member(), nil)
	parttest.Equal(t, "author", at(level.Authors).Author(0).Member(), new(0))
}

func TestALimitIsLoweredIfItWasEverHigher(t *testing.T) {
	s := step.New(limit.Defaults)
	s.Limits.Bans--
	s.HighestAgreed[limit.Timers] = int64(s.Limits.Timers + 1)

	parttest.Equal(t, "unchanged", s.IsLowered(limit.Claims), false)
	parttest.Equal(t, "below the first value", s.IsLowered(limit.Bans), true)
	parttest.Equal(t, "below an agreed value", s.IsLowered(limit.Timers), true)
}

func TestManyLossesMakeAShortReportWithTheSameSums(t *testing.T) {
	a, b := loss.Owner{Name: "a"}, loss.Owner{Name: "b"}
	s := step.Step{LooseEffects: 4, Messages: 1}

	for range 2 { // the second report must have nothing of the first
		for range 100 {
			s.Lose(loss.QuotaFull, a, 1)
			s.Lose(loss.QuotaFull, b, 1)
			s.Lose(loss.QuotaFull, b, 2)
			s.Lose(loss.QuotaFull, loss.Owner{Name: "c"}, 0)
		}

		drops := s.TakeDrops()
		sums := map[loss.Owner]uint64{}
		for _, d := range drops {
			sums[d.Owner] += d.Count
		}
		parttest.Equal(t, "sums", sums, map[loss.Owner]uint64{a: 100, b: 300})
		parttest.Equal(t, "length", len(drops), s.LooseEffects+len(sums))
	}
}
