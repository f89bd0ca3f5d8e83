package reference_test

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/consensus/graphtest"
	"github.com/foxmq/foxmq/internal/util/container"
)

// steeredRound is the round whose election is scored. Round 1 would order nothing.
const steeredRound = 2

// trial is the graph of one schedule, with the votes in the steered round's election. It implements
// consensus.Observer.
type trial struct {
	*steering
	engine *consensus.Engine
	events []*event.Event
	tips   [][]*event.Event // by row and chain: the latest event above that row
	err    error            // the first invariant that was violated

	polls     []poll // by distance − 1
	outcomes  []outcome
	followers []*event.Event            // witnesses that have their round from a parent
	strong    map[[3]int64]*event.Event // by pending round, round and creator: the witness strongly seen
	judges    []int                     // their creators
	length    int                       // the distance at which the election ended
}

// poll holds the votes of one round of voters.
type poll struct {
	voters [mostSteered]*event.Event // by member: the voter that is strongly seen, or else the first
	yes    []vote
	row    int // of the last of these voters
}

type vote struct{ voter, candidate *event.Event }

type outcome struct {
	candidate *event.Event
	famous    bool
	distance  int
}

// try builds the graph of a schedule until the given round is decided.
func (s *steering) try(rows schedule, until uint64) *trial {
	t := &trial{steering: s, strong: map[[3]int64]*event.Event{}}
	cfg := s.config
	cfg.Observer = t
	t.engine = consensus.New(cfg)
	t.tips = append(t.tips, make([]*event.Event, s.members*branches))

	inStep := s.rowInStep()
	for at := 0; t.err == nil && t.engine.Pending() <= until; at++ {
		switch {
		case at < len(rows):
			t.addRow(rows[at])
		case at < len(rows)+40:
			t.addRow(inStep)
		default:
			t.fail("members in step do not decide round %d", t.engine.Pending())
		}
	}
	return t
}

func (t *trial) fail(format string, args ...any) { t.err = cmp.Or(t.err, fmt.Errorf(format, args...)) }

// row returns the number of the row that is being added.
func (t *trial) row() int { return len(t.tips) - 1 }

func (t *trial) addRow(row []cell) {
	tips := slices.Clone(t.tips[t.row()])
	for chain := range row {
		if row[chain].present {
			tips[chain] = t.compose(chain, &row[chain])
			t.insert(tips[chain])
		}
	}
	t.tips = append(t.tips, tips)
}

// compose returns the event of a cell.
func (t *trial) compose(chain int, c *cell) *event.Event {
	creator := chain % t.members
	ev := &event.Event{
		Creator: creator, Seq: 1, BirthRound: t.engine.Pending(), Coin: c.coin,
		Time:    t.clocks[creator] + int64(t.row())*1e6 + int64(chain),
		Parents: make([]event.Parent, 0, t.members),
	}

	var own link
	if t.faulty[creator] {
		own = c.links[creator]
		own.branch += uint8(chain / t.members)
	}
	if p := t.parent(creator, own); p != nil {
		ev.Seq = p.Seq + 1
		ev.Parents = append(ev.Parents, p.AsParent())
	}
	for m, l := range c.links[:t.members] {
		if p := t.parent(m, l); p != nil && m != creator {
			ev.Parents = append(ev.Parents, p.AsParent())
		}
	}

	if c.early {
		ev.BirthRound = 1
		for _, p := range ev.Parents {
			ev.BirthRound = max(ev.BirthRound, p.BirthRound)
		}
	}
	if err := ev.Seal(graphtest.Domain); err != nil {
		t.fail("seal an event: %w", err)
	}
	return ev
}

// parent returns the event that a link chooses, or nil. A chain without events stands for
// the first.
func (t *trial) parent(member int, l link) *event.Event {
	tips := t.tips[max(0, t.row()-int(l.age))]
	return cmp.Or(tips[t.chain(member, int(l.branch))], tips[member])
}

func (t *trial) insert(ev *event.Event) {
	t.events = append(t.events, ev)
	for _, r := range t.engine.Insert(ev) {
		if r.Number == steeredRound {
			t.noteJudges()
		}
	}
	if err := t.engine.Err(); err != nil {
		t.fail("ordering stops at round %d: %w", t.engine.Pending(), err)
	}

	round := t.engine.RoundOf(ev.ID())
	sameRound := func(p event.Parent) bool { return t.engine.RoundOf(p.ID) == round }
	if t.engine.Witness(ev.ID()) && slices.ContainsFunc(ev.Parents, sameRound) {
		t.followers = append(t.followers, ev)
	}
}

func (t *trial) noteJudges() {
	for _, o := range t.outcomes {
		if o.famous && !slices.Contains(t.judges, o.candidate.Creator) {
			t.judges = append(t.judges, o.candidate.Creator)
		}
	}
	if t.correctJudges() < graphtest.LeastCorrectJudges(t.members) {
		t.fail("only %d judges are correct", t.correctJudges())
	}
}

func (t *trial) correctJudges() int {
	return container.Count(t.judges, func(m int) bool { return !t.faulty[m] })
}

func (t *trial) StronglySeen(pending uint64, round int64, witness *event.Event) {
	key := [3]int64{int64(pending), round, int64(witness.Creator)}
	if other := t.strong[key]; other != nil && other != witness {
		t.fail("two witnesses of member %d are strongly seen in round %d", witness.Creator, round)
	}
	t.strong[key] = witness

	if d := int(round) - steeredRound; pending == steeredRound && d >= 1 && d <= len(t.polls) {
		t.polls[d-1].voters[witness.Creator] = witness
	}
}

func (t *trial) Tally(_ *event.Event, electors int) {
	if electors < t.quorum {
		t.fail("a voter has only %d electors", electors)
	}
}

func (t *trial) Vote(pending uint64, voter, candidate *event.Event, yes bool, distance int64) {
	if pending != steeredRound {
		return
	}
	for len(t.polls) < int(distance) {
		t.polls = append(t.polls, poll{})
	}

	p := &t.polls[distance-1]
	if p.voters[voter.Creator] == nil {
		p.voters[voter.Creator] = voter
		p.row = int((voter.Time - t.clocks[voter.Creator]) / 1e6)
	}
	if yes {
		p.yes = append(p.yes, vote{voter, candidate})
	}
}

func (t *trial) Fame(pending uint64, candidate *event.Event, famous bool, distance int64) {
	if pending == steeredRound {
		t.outcomes = append(t.outcomes, outcome{candidate, famous, int(distance)})
		t.length = max(t.length, int(distance))
	}
}
