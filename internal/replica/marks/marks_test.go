package marks_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/marks"
	"github.com/foxmq/foxmq/internal/replica/parttest"
	"github.com/foxmq/foxmq/internal/replica/record"
)

// fixture has a table, and is its Host.
type fixture struct {
	*parttest.World
	table marks.Table
	left  int // a member that has left, or 0
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{World: parttest.New(t)}
	f.table = marks.New(&f.Step, f)
	f.Watch(&f.table)
	return f
}

func (f *fixture) MemoryBound() int64      { return 16 << 20 }
func (f *fixture) MayMark(number int) bool { return f.left == 0 || number != f.left }

func (f *fixture) submit(from int, all ...command.UserMark) effect.Outcome {
	return f.table.Set(&command.SetMarks{Marks: all}, f.Next(from))
}

func (f *fixture) set(member int, name, value string) effect.Outcome {
	return f.submit(member, command.UserMark{Name: name, Member: member, Value: value})
}

func (f *fixture) all() map[string]marks.List {
	all := map[string]marks.List{}
	f.table.Each(func(e *effect.KeyValue) { all[e.Key] = marks.Decode(e.Value) })
	return all
}

// fill returns how many marks a member can add.
func (f *fixture) fill(member int) (count int) {
	for ; ; count++ {
		m := command.UserMark{Name: fmt.Sprintf("%d %d", member, count), Member: member}
		m.Value = strings.Repeat("x", 100_000)
		if f.submit(member, m) == effect.Full {
			return count
		}
	}
}

func TestANewerMarkReplacesOnlyTheMembersOwn(t *testing.T) {
	f := newFixture(t)
	f.set(0, "door", "a")
	f.set(1, "door", "a")
	f.set(2, "door", "a")
	f.set(1, "door", "b")
	f.set(2, "door", "")
	parttest.Equal(t, "marks", f.all(), map[string]marks.List{"door": {0: "a", 1: "b"}})

	f.set(0, "door", "")
	f.set(1, "door", "")
	parttest.Equal(t, "names", len(f.all()), 0)
	parttest.Equal(t, "bytes", f.table.CountedBytes(), 0)
}

func TestEqualMarksAreStoredOnce(t *testing.T) {
	f := newFixture(t)
	value := strings.Repeat("x", 1000)
	f.set(0, "door", value)
	one := f.table.CountedBytes()

	f.set(1, "door", value)
	parttest.Equal(t, "bytes", f.table.CountedBytes(), one+1)
}

func TestOthersCanOnlyWithdrawTheMarksOfAMemberThatHasLeft(t *testing.T) {
	f := newFixture(t)
	f.set(2, "door", "a")
	withdrawal := command.UserMark{Name: "door", Member: 2}
	parttest.Equal(t, "of a member", f.submit(1, withdrawal), effect.Invalid)

	f.left = 2
	parttest.Equal(t, "forgery", f.submit(1, command.UserMark{Name: "door", Member: 2, Value: "b"}), effect.Invalid)
	parttest.Equal(t, "marks", f.all(), map[string]marks.List{"door": {2: "a"}})
	parttest.Equal(t, "of a former member", f.submit(1, withdrawal), effect.Applied)
	parttest.Equal(t, "names", len(f.all()), 0)
}

func TestAMemberFillsOnlyItsOwnRoomAlsoAfterALoad(t *testing.T) {
	old := newFixture(t)
	parttest.Equal(t, "marks that fit", old.fill(1), 20)

	f := newFixture(t)
	f.Load(old.World, parttest.Loaders{record.KindMarks: f.table.Load})
	parttest.Equal(t, "marks", f.all(), old.all())
	parttest.Equal(t, "bytes", f.table.CountedBytes(), old.table.CountedBytes())
	parttest.Equal(t, "one more", f.set(1, "door", strings.Repeat("x", 100_000)), effect.Full)
	parttest.Equal(t, "marks of another member", f.fill(2), 20)

	f.Full = true
	parttest.Equal(t, "without memory", f.set(0, "door", "a"), effect.Full)
	parttest.Equal(t, "withdrawal", f.set(1, "1 0", ""), effect.Applied)
}
