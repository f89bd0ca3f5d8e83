package corrections_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/corrections"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/parttest"
	"github.com/foxmq/foxmq/internal/replica/record"
)

// fixture has a table, and is its Host.
type fixture struct {
	*parttest.World
	table   corrections.Table
	members event.Members
}

func newFixture(t *testing.T, members int) *fixture {
	f := &fixture{World: parttest.New(t), members: event.Members(members)}
	f.table = corrections.New(&f.Step, f)
	f.Watch(f)
	return f
}

func (f *fixture) Members() event.Members             { return f.members }
func (f *fixture) EachRecord(use func(record.Record)) { f.table.EachRecord(use) }
func (f *fixture) CountedBytes() int64                { return 0 }

// report lets members report a clock that is so far ahead, and returns the step that follows.
func (f *fixture) report(ahead time.Duration, members ...int) time.Duration {
	before := f.Step.ConsensusTime()
	for _, member := range members {
		f.Step.Index++
		f.table.Report(member, &command.ReportClock{Time: before + int64(ahead), Answers: f.table.Asked()})

		if f.table.Pending() {
			f.Step.Index++
			f.table.TakeStep()
		}
	}
	return time.Duration(f.Step.ConsensusTime() - before)
}

func (f *fixture) step(by time.Duration) {
	f.table.Ask()
	parttest.Equal(f.T, "step", f.report(by, 0), by)
}

func TestOnlyMoreThanTheFaultyMembersDeclareAStep(t *testing.T) {
	f := newFixture(t, 7)
	steady := f.Step.SteadyTime()

	parttest.Equal(t, "two liars, again and again", f.report(100*time.Hour, 5, 6, 5, 6), 0)
	parttest.Equal(t, "with a right clock", f.report(time.Second, 0), 0)
	parttest.Equal(t, "with a corrected clock", f.report(time.Hour, 1), time.Hour)
	parttest.Equal(t, "the same clock again", f.report(0, 1), 0)
	parttest.Equal(t, "time that has passed", f.Step.SteadyTime()-steady, 0)
}

func TestFaultsAtDifferentTimesDoNotAddUp(t *testing.T) {
	f := newFixture(t, 4)
	f.report(100*time.Hour, 0)
	parttest.Equal(t, "proposed", f.table.Proposed(), true)

	f.Step.Time += int64(time.Minute)
	parttest.Equal(t, "proposed later", f.table.Proposed(), false)
	parttest.Equal(t, "step", f.report(100*time.Hour, 1), 0)
}

func TestAClockRunsOnAfterItsReport(t *testing.T) {
	f := newFixture(t, 4)
	f.report(time.Hour, 0)
	f.Step.Time += int64(4 * time.Second)
	parttest.Equal(t, "step", f.report(time.Hour, 1), time.Hour)
}

func TestTimeGoesBackOnlyForAnOperatorAndASupermajority(t *testing.T) {
	f := newFixture(t, 4)
	parttest.Equal(t, "unasked", f.report(-time.Hour, 0, 1, 2, 3), 0)

	f.table.Ask()
	parttest.Equal(t, "a liar and a wrong clock", f.report(-100*time.Hour, 2, 3), 0)
	parttest.Equal(t, "asked", f.table.Asked() != 0, true)
	f.report(-time.Hour, 2)

	eventTime := f.Step.EventTime()
	parttest.Equal(t, "a liar and three right clocks", f.report(-time.Hour, 0, 1), -time.Hour)
	parttest.Equal(t, "event time", f.Step.EventTime(), eventTime)
	parttest.Equal(t, "once more", f.report(-time.Hour, 0, 1, 2, 3), 0)
}

func TestOneOfTwoOrThreeMembersDeclaresNoStep(t *testing.T) {
	for _, members := range []int{2, 3} {
		f := newFixture(t, members)
		parttest.Equal(t, "one", f.report(time.Hour, 0), 0)
		parttest.Equal(t, "two", f.report(time.Hour, 1), time.Hour)
	}
}

// The other half would declare a step forward again.
func TestHalfOfTheClocksTakeNoTimeBack(t *testing.T) {
	for _, others := range []time.Duration{0, -time.Hour / 2} {
		f := newFixture(t, 4)
		f.table.Ask()
		f.report(-time.Hour, 0, 1)
		parttest.Equal(t, "step", f.report(others, 2, 3), 0)
		parttest.Equal(t, "request", f.table.Asked(), 0)
	}
}

// A liar asks and reports a low clock. A correct member's report has been on its way for long.
func TestALateReportTakesNoTimeBack(t *testing.T) {
	for _, answers := range []bool{false, true} {
		f := newFixture(t, 4)
		f.table.Ask()
		late := &command.ReportClock{Time: f.Step.ConsensusTime()}
		if answers {
			late.Answers = f.table.Asked()
		}

		f.report(-time.Hour, 0)
		f.Step.Time += int64(20 * time.Second)
		f.table.Report(1, late)
		parttest.Equal(t, "step", f.report(0, 2), 0)
	}
}

func TestARequestEnds(t *testing.T) {
	f := newFixture(t, 1)
	f.table.Ask()
	f.report(0, 0)
	parttest.Equal(t, "after its answer", f.report(-time.Hour, 0), 0)

	f.table.Ask()
	f.Step.Time += int64(time.Minute)
	parttest.Equal(t, "after a minute", f.report(-time.Hour, 0), 0)
}

func TestEventTimeStaysInRange(t *testing.T) {
	f := newFixture(t, 1)
	f.step(-time.Hour)
	parttest.Equal(t, "step", f.report(time.Duration(command.MaxTime-f.Step.ConsensusTime()), 0), 0)
}

// Whatever liars report or ask for, consensus time only moves towards the correct members' clocks.
func TestLiarsCannotMoveTheTime(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		f := newFixture(t, 1+random.IntN(10))
		wrong := time.Duration(random.Int64N(int64(200*time.Hour))) - 100*time.Hour
		ahead := wrong

		for range 200 {
			f.Step.Time += random.Int64N(int64(3 * time.Second))
			switch member := random.IntN(int(f.members)); {
			case member >= f.members.Faulty():
				ahead += f.report(-ahead, member)
			case random.IntN(9) == 0:
				f.table.Ask()
			default:
				ahead += f.report(time.Duration(random.Int64N(int64(2000*time.Hour)))-1000*time.Hour, member)
			}

			// A report that is older than its estimate understates the clock.
			if ahead > max(wrong, 0) || ahead < min(wrong, -30*time.Second) {
				t.Fatalf("seed %d: the time is %v ahead, and was %v", seed, ahead, wrong)
			}
		}
	}
}

func TestTheListConvertsTheTimesOfEarlierIndexes(t *testing.T) {
	type transaction struct {
		index                    uint64
		consensus, steady, event int64
	}

	f := newFixture(t, 1)
	var past []transaction
	for _, by := range []time.Duration{time.Hour, -5 * time.Hour, time.Minute, -time.Minute} {
		f.step(by)
		f.Step.Time += int64(time.Second)
		past = append(past, transaction{f.Step.Index, f.Step.ConsensusTime(), f.Step.SteadyTime(), f.Step.EventTime()})
	}

	for _, p := range past {
		parttest.Equal(t, "steady time", f.table.List().Steady(p.index, p.consensus), p.steady)
		parttest.Equal(t, "event time", f.table.List().Event(p.index, p.consensus), p.event)
		byLaterIndex := f.table.List().Steady(f.Step.Index, p.consensus)
		parttest.Equal(t, "too early by a later index", byLaterIndex < p.steady, false)
	}
}

func TestALongListForgetsOnlyStepsForward(t *testing.T) {
	f := newFixture(t, 1)
	f.step(-time.Hour)
	index, consensus, steady := f.Step.Index, f.Step.ConsensusTime(), f.Step.SteadyTime()
	for range 1000 {
		f.step(time.Minute)
	}

	list := f.table.List()
	parttest.Equal(t, "length", len(list), 256)
	parttest.Equal(t, "steady time", list.Steady(index, consensus), steady)
	parttest.Equal(t, "shift", list.Last().Shift, int64(1000*time.Minute-time.Hour))
}

func TestAStartMeansThePresentScaleUnlessThatIsYetToCome(t *testing.T) {
	const hour = int64(time.Hour)
	f := newFixture(t, 1)
	f.step(-5 * time.Hour)
	now := f.Step.ConsensusTime() + hour

	want := map[int64]int64{-2 * hour: 0, -hour / 2: 5 * hour, 1e9: 5 * hour, hour: 0, 9 * hour: 5 * hour}
	for ahead, added := range want {
		parttest.Equal(t, time.Duration(ahead).String(), f.table.List().Start(now+ahead, now), now+ahead+added)
	}
}

func TestOnlyTheFirstMemberNotesARestore(t *testing.T) {
	f := newFixture(t, 4)
	f.Step.Index = 9
	restored := command.Restored{Index: 8, Time: 1}

	parttest.Equal(t, "future", f.table.NoteRestore(&command.Restored{Index: 9}), effect.Unknown)
	parttest.Equal(t, "first", f.table.NoteRestore(&restored), effect.Applied)
	parttest.Equal(t, "second", f.table.NoteRestore(&restored), effect.Unknown)
	parttest.Equal(t, "restore", f.table.LastRestore().Restored, restored)
}
