package bridges_test

import (
	"testing"

	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/replica/parttest"
	"github.com/foxmq/foxmq/internal/replica/record"
)

const owner, rival = 1, 2 // members

var cloud = command.BridgeSpec{Name: "cloud", Config: "config", Sends: true, Filters: []string{"out/#"}}

// fixture has a table, and is its Host.
type fixture struct {
	*parttest.World
	table bridges.Table

	retained bridges.Value // on every topic
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{World: parttest.New(t)}
	f.table = bridges.New(&f.Step, f)
	f.Watch(&f.table)
	return f
}

// withOwner returns a fixture in which the owner has claimed the bridge, and its term.
func withOwner(t *testing.T) (f *fixture, term uint64) {
	f = newFixture(t)
	parttest.Equal(t, "set", f.set(cloud), effect.Applied)
	parttest.Equal(t, "claim", f.claim(owner), effect.Applied)
	return f, f.bridge().Term
}

func (f *fixture) Retained(string) bridges.Value { return f.retained }
func (f *fixture) DiscardRetained(string)        { f.retained = bridges.Value{} }

func (f *fixture) bridge() bridges.Bridge { return f.table.View().All[0] }

func (f *fixture) set(specs ...command.BridgeSpec) effect.Outcome {
	return f.table.Set(&command.SetBridges{Specs: specs}, f.Next(0))
}

func (f *fixture) steer(member int, c command.SteerBridge) effect.Outcome {
	c.Name = cloud.Name
	return f.table.Steer(&c, f.Next(member))
}

func (f *fixture) claim(member int) effect.Outcome {
	return f.steer(member, command.SteerBridge{Action: command.Claim})
}

func (f *fixture) advance(member int, term, to uint64) effect.Outcome {
	return f.steer(member, command.SteerBridge{Action: command.Advance, Term: term, Index: to})
}

func (f *fixture) importAt(term uint64, source string, offset uint64) effect.Outcome {
	c := &command.Import{Name: cloud.Name, Term: term, Source: source, Offset: command.Offset{0, offset}}
	outcome := f.table.CheckImport(c, f.Next(owner))
	if outcome == effect.Applied {
		f.table.NoteImported(c)
	}
	return outcome
}

func TestABridgeObeysOnlyItsOwnerInItsTerm(t *testing.T) {
	f, term := withOwner(t)
	parttest.Equal(t, "the rival's claim", f.claim(rival), effect.Stale)
	parttest.Equal(t, "the rival's advance", f.advance(rival, term, 3), effect.Stale)
	parttest.Equal(t, "the owner's advance", f.advance(owner, term, 3), effect.Applied)

	f.table.Free(owner)
	parttest.Equal(t, "claim after a restart", f.claim(owner), effect.Applied)
	parttest.Equal(t, "advance in the old term", f.advance(owner, term, 4), effect.Stale)
	parttest.Equal(t, "import in the old term", f.importAt(term, "a", 1), effect.Stale)
}

func TestAPositionMovesNeitherBackNorBeyondTheStream(t *testing.T) {
	f, term := withOwner(t)
	f.advance(owner, term, 1000)
	end := f.Step.Index + 1
	parttest.Equal(t, "position", f.bridge().Position, end)

	f.advance(owner, term, 1)
	parttest.Equal(t, "index that the history must keep", f.table.View().Held, end)
}

func TestSkippedIndexesAreReportedAndJoined(t *testing.T) {
	f, _ := withOwner(t)
	from := f.bridge().Position
	f.steer(owner, command.SteerBridge{Action: command.Skip, Index: from + 1, Cause: command.Gone})
	f.steer(owner, command.SteerBridge{Action: command.Skip, Index: from + 3, Cause: command.Gone})

	drop := loss.Drop{Reason: loss.BridgeGap, Owner: loss.Owner{Kind: loss.Bridge, Name: cloud.Name}, Count: 2}
	parttest.Equal(t, "last report", f.Step.TakeDrops(), []loss.Drop{drop})
	parttest.Equal(t, "losses", f.bridge().Losses, []bridges.Loss{{First: from, Last: from + 2, Cause: command.Gone}})
}

func TestEachOffsetOfASourceIsImportedOnce(t *testing.T) {
	f, term := withOwner(t)
	parttest.Equal(t, "first", f.importAt(term, "a", 5), effect.Applied)
	parttest.Equal(t, "the same", f.importAt(term, "a", 5), effect.Repeated)
	parttest.Equal(t, "an earlier one", f.importAt(term, "a", 4), effect.Repeated)
	parttest.Equal(t, "another source", f.importAt(term, "b", 4), effect.Applied)
}

func TestARefreshReplacesALocalValueOnlyIfTheRemoteOneHasChanged(t *testing.T) {
	f, term := withOwner(t)
	value := func(payload string) *command.Message { return &command.Message{Topic: "t", Payload: []byte(payload)} }
	f.table.NoteReplaced(bridges.Value{Message: value("remote"), ClientID: bridges.Client(cloud.Name)}, "client")
	f.retained = bridges.Value{Message: value("local"), ClientID: "client", Index: f.Step.Index}

	c := &command.Import{Name: cloud.Name, Term: term, Refresh: command.OneWay, Since: f.Step.Index + 1}
	c.Message = *value("remote")
	parttest.Equal(t, "the same value", f.table.CheckImport(c, f.Next(owner)), effect.Repeated)

	c.Message = *value("changed")
	parttest.Equal(t, "another value", f.table.CheckImport(c, f.Next(owner)), effect.Applied)
}

func TestTheOldestTrackedValueMakesRoom(t *testing.T) {
	f, term := withOwner(t)
	bring := func(id uint64, renewed bool) effect.Outcome {
		c := &command.Import{Name: cloud.Name, Term: term, Tracked: id, IfChanged: renewed}
		c.Message.Payload = []byte("x")
		outcome := f.table.CheckImport(c, f.Next(owner))
		if outcome == effect.Applied {
			f.table.NoteImported(c)
		}
		return outcome
	}

	for id := uint64(bridges.MaxTracked + 1); id > 0; id-- {
		bring(id, false)
	}

	// The renewal of a forgotten value must not push out the next one.
	parttest.Equal(t, "the oldest", bring(bridges.MaxTracked+1, true), effect.Applied)
	parttest.Equal(t, "the second oldest", bring(bridges.MaxTracked, true), effect.Repeated)
}

func TestWithoutMemoryBridgesWorkButDoNotGrow(t *testing.T) {
	f, term := withOwner(t)
	f.importAt(term, "a", 1)

	f.Full = true
	parttest.Equal(t, "known source", f.importAt(term, "a", 2), effect.Applied)
	parttest.Equal(t, "new source", f.importAt(term, "b", 1), effect.Full)
	parttest.Equal(t, "known bridge", f.set(cloud), effect.Applied)
	parttest.Equal(t, "new bridge", f.set(cloud, command.BridgeSpec{Name: "edge"}), effect.Full)

	parttest.Equal(t, "removal", f.set(), effect.Applied)
	parttest.Equal(t, "counted bytes", f.table.CountedBytes(), 0)
	parttest.Equal(t, "is bridged", f.table.Bridged("out/1"), false)
}

func TestALoadedBridgeKeepsItsOwnerFiltersAndOffsets(t *testing.T) {
	old, term := withOwner(t)
	old.importAt(term, "a", 5)
	old.steer(owner, command.SteerBridge{Action: command.Remember, Term: term, Note: "note"})
	old.steer(rival, command.SteerBridge{Action: command.Skip, Index: 4})

	f := newFixture(t)
	f.Load(old.World, parttest.Loaders{record.KindBridge: f.table.Load})
	parttest.Equal(t, "bridge", f.bridge(), old.bridge())
	parttest.Equal(t, "is bridged", f.table.Bridged("out/1"), true)
	parttest.Equal(t, "old offset", f.importAt(term, "a", 5), effect.Repeated)
	parttest.Equal(t, "new offset", f.importAt(term, "a", 6), effect.Applied)
}
