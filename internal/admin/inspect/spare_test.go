package inspect

import (
	"errors"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/admin/drain"
	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/util/container"
)

func span(first, last uint64) []history.Range { return []history.Range{{First: first, Last: last}} }

// since returns a ready member whose history reaches from an index to 100.
func since(first uint64, changes ...func(*history.Holdings)) Standing {
	h := &history.Holdings{Keeps: true, Last: 100, Ranges: span(first, 100), Recent: 1}
	for _, change := range changes {
		change(h)
	}
	return Standing{Holdings: h}
}

func fetches(h *history.Holdings)      { h.Fetching = span(1, h.Ranges[0].First-1) }
func isStuck(h *history.Holdings)      { h.Stuck = span(1, h.Ranges[0].First-1) }
func sessionWaits(h *history.Holdings) { h.Sessions = 5 }
func bridgeWaits(h *history.Holdings)  { h.Bridges = 5 }
func isAtLimit(h *history.Holdings)    { h.Recent = 50 }
func keepsNone(h *history.Holdings)    { h.Keeps = false }
func leavesOut(h *history.Holdings)    { h.Except = []string{"camera/#"} }

// mute returns a member that is ready, but fails to report its holdings.
func mute(leaves bool) Standing { return Standing{}.withoutHoldings(errors.New("no answer"), leaves) }

// kindsOf asks about the first member, and returns the kinds of the obstacles.
func kindsOf(t *testing.T, all ...Standing) string {
	for i := range all {
		all[i].Member = i
	}
	answer := JudgeSpare(all, []int{0})
	if answer.Spare != (len(answer.Obstacles) == 0) || answer.DataOnly != (len(all) < 4) {
		t.Errorf("the answer contradicts itself: %+v", answer)
	}
	return strings.Join(container.Map(answer.Obstacles, func(o Obstacle) string { return o.Kind }), " ")
}

func TestSpareCoversQuorumStateAndHistory(t *testing.T) {
	type members = []Standing
	var (
		whole   = since(1)
		wiped   = since(90, fetches)
		stuck   = since(90, isStuck)
		trimmed = since(20)
		without = Standing{Holdings: &history.Holdings{Last: 100}}
		older   = Standing{}
		down    = silentStanding(0)
		behind  = Standing{Unready: "is not ready: behind", Holdings: &history.Holdings{Keeps: true}}
		lagging = Standing{Holdings: &history.Holdings{Keeps: true, Last: 98, Ranges: span(1, 98)}}

		sessions = since(1, sessionWaits)
		bridge   = since(1, bridgeWaits, keepsNone)
		unsent   = since(90, fetches, bridgeWaits, keepsNone)
		sent     = since(90, keepsNone, func(h *history.Holdings) { h.Bridges = 95 })
	)

	for name, c := range map[string]struct {
		all  members
		want string
	}{
		"all is well":                {members{sessions, whole, whole, whole}, ""},
		"others are a moment behind": {members{sessions, lagging, lagging, lagging}, ""},
		"another is down":            {members{whole, down, whole, whole}, "quorum"},
		"another catches up":         {members{whole, behind, whole, whole}, "quorum"},
		"two catch up":               {members{whole, behind, behind, whole}, "quorum catching_up"},
		"one of seven is down":       {members{whole, down, whole, whole, whole, whole, whole}, ""},
		"it is down itself":          {members{down, wiped, wiped, wiped}, ""},

		"a grown cluster":            {members{sessions, wiped, wiped, wiped}, "fetching fetching"},
		"two fetch":                  {members{whole, wiped, wiped, whole}, "fetching"},
		"one fetches":                {members{sessions, wiped, whole, whole}, ""},
		"it fetches itself":          {members{wiped, wiped, wiped, whole}, ""},
		"three of seven fetch":       {members{whole, wiped, wiped, wiped, whole, whole, whole}, ""},
		"four of seven fetch":        {members{whole, wiped, wiped, wiped, wiped, whole, whole}, "fetching"},
		"one fetches, two keep none": {members{whole, wiped, without, without}, "fetching"},

		"nobody keeps a history":      {members{without, without, without, without}, ""},
		"only it keeps one":           {members{whole, without, without, without}, ""},
		"only it keeps a backlog":     {members{sessions, without, without, without}, "backlog"},
		"others leave topics out":     {members{sessions, since(1, leavesOut), since(1, leavesOut), whole}, "backlog"},
		"a gap that nobody can fill":  {members{since(90, isStuck, sessionWaits), stuck, stuck, stuck}, ""},
		"history behind such a gap":   {members{whole, stuck, stuck, stuck}, ""},
		"a backlog behind such a gap": {members{sessions, stuck, stuck, whole}, "backlog"},

		"others have trimmed more":     {members{whole, trimmed, trimmed, trimmed}, ""},
		"a backlog that is ending":     {members{since(1, sessionWaits, isAtLimit), trimmed, trimmed, trimmed}, ""},
		"a backlog and tiny histories": {members{sessions, trimmed, trimmed, trimmed}, "backlog"},

		"a bridge's backlog is fetched": {members{bridge, unsent, unsent, bridge}, "fetching"},
		"a bridge's backlog is copied":  {members{bridge, unsent, bridge, bridge}, ""},
		"the bridge has gone on":        {members{bridge, sent, sent, sent}, ""},

		"others are older":         {members{sessions, older, older, older}, ""},
		"it is older":              {members{older, whole, trimmed, stuck}, ""},
		"it is older, three fetch": {members{older, wiped, wiped, wiped}, "fetching"},

		"it is older, and bridges wait":  {members{older, unsent, unsent, bridge}, "fetching"},
		"it is older, and bridges go on": {members{older, unsent, sent, sent}, ""},

		"it keeps its holdings back": {members{mute(true), wiped, wiped, wiped}, "fetching"},
		"it does, and all is well":   {members{mute(true), whole, whole, whole}, ""},
		"another keeps them back":    {members{whole, mute(false), whole, whole}, "quorum"},

		"alone":                {members{whole}, "alone"},
		"two":                  {members{sessions, whole}, ""},
		"two, and one fetches": {members{whole, wiped}, "fetching"},
		"two, and one is down": {members{whole, down}, "catching_up"},
		"three":                {members{sessions, wiped, whole}, ""},
	} {
		if got := kindsOf(t, c.all...); got != c.want {
			t.Errorf("%s: the obstacles are %q, want %q", name, got, c.want)
		}
	}
}

func TestOneReadyMemberCannotForceAnAnswerByItsHoldings(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	index := func() uint64 { return []uint64{0, 1, random.Uint64N(120), math.MaxUint64}[random.IntN(4)] }
	ranges := func() []history.Range { return append(span(index(), index()), span(index(), index())...) }

	for range 2000 {
		liar := Standing{Holdings: &history.Holdings{
			Keeps: random.IntN(4) > 0, Last: index(), Bridges: index(), Sessions: index(), Recent: index(),
			Ranges: ranges(), Fetching: ranges(), Stuck: ranges(),
		}}

		// The correct members have trimmed at different moments.
		if got := kindsOf(t, since(1, sessionWaits, isAtLimit), liar, since(10), since(20)); got != "" {
			t.Fatalf("%+v forces a no: %s", liar.Holdings, got)
		}
		if kindsOf(t, since(1, sessionWaits), liar, since(90, fetches), since(90, fetches)) == "" {
			t.Fatalf("%+v forces a yes", liar.Holdings)
		}
	}
}

func TestStandingsCountADrainedMemberButNoUnresponsiveOne(t *testing.T) {
	all := Standings(Nodes{
		Data: []Node{{Node: 0, Reason: drain.Reason}, {Node: 2, Ready: true}, {Node: 3, Reason: "joining"}},
		Meta: Origin{Silent: []rpc.Silent{{Node: 1}}},
	}, []int{2})

	got := strings.Join(container.Map(all, func(s Standing) string { return s.Unready }), ";")
	if want := ";does not answer;does not keep up;is not ready: joining"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestARemovedMemberIsNoSpareWhileItRuns(t *testing.T) {
	var members []Standing
	for number := range 4 {
		members = append(members, silentStanding(number))
		if answer := JudgeSpare(members, []int{7}); answer.Spare {
			t.Errorf("with %d members left: %+v", len(members), answer)
		}
	}
}
