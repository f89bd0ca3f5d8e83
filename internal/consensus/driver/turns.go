package driver

// Members that share too few processors gain nothing by creating events at the same time. If they take turns instead, each event
// descends from all earlier ones, and a round needs half as many. The next one is the member whose latest event is lowest in the
// graph, so no message is needed to agree on it, and after any disorder the turns settle by themselves.
//
// A member that is late is passed over until its next event. If that happens often, the usual rules apply until the next span of
// rounds begins, at which all members try again together.
const (
	turnSpan  = 128 // rounds
	maxMisses = 16  // turns that may be missed in a span
)

// turns is the state needed for taking turns.
type turns struct {
	begun  int64  // when the present turn began, in the driver's own time
	span   uint64 // the span in which misses were counted
	misses int
}

// SetTurn changes Policy.Turn.
func (d *Driver) SetTurn(ns int64) { d.policy.Turn = ns }

// speaker returns the latest event of the member whose turn it is, or nil if the usual rules apply.
func (d *Driver) speaker() (lowest *vertex) {
	t, own := &d.turns, d.creator.own
	if d.policy.Turn == 0 || d.creator.err != nil || own == nil || own.ancient || own.passed || d.creator.vain > maxVain ||
		t.span == d.engine.Pending()/turnSpan && t.misses >= maxMisses {
		return nil
	}
	present := 0
	for member, tips := range d.window.tips {
		latest := own
		if member != d.self {
			if len(tips) == 0 || !d.peers[member].connected {
				continue
			}
			latest = tips[len(tips)-1]
		}
		if latest.ancient || latest.passed {
			continue
		}
		if present++; lowest == nil || latest.height < lowest.height {
			lowest = latest
		}
	}
	if present < d.quorum {
		return nil
	}
	return lowest
}

// turnDue returns when there is something to do about the speaker's turn, in the driver's own time. In an idle cluster, whoever
// has payload goes first.
func (d *Driver) turnDue(speaker *vertex) int64 {
	switch work := d.window.unorderedEvents > 0; {
	case !work && !d.cfg.Source.Waiting():
		return never
	case !work, speaker == d.creator.own && len(d.otherParents()) > 0:
		return d.time
	}
	return d.turns.begun + d.policy.Turn
}

// planTurn is plan for members that take turns. It returns false for taking if they do not.
func (d *Driver) planTurn() (p plan, reason, taking bool) {
	for speaker := d.speaker(); speaker != nil; speaker = d.speaker() {
		if d.time < d.turnDue(speaker) {
			return plan{}, false, true
		}
		if p.others = d.otherParents(); d.window.unorderedEvents == 0 || speaker == d.creator.own && len(p.others) > 0 {
			p.preview = d.preview(p.others)
			return p, true, true
		}
		d.passOver(speaker)
	}
	return plan{}, false, false
}

// passOver ends the turn of a member that is late.
func (d *Driver) passOver(speaker *vertex) {
	t := &d.turns
	if span := d.engine.Pending() / turnSpan; span != t.span {
		t.span, t.misses = span, 0
	}
	t.misses++
	t.begun, speaker.passed = d.time, true
}

// noteTurn is called before an event is inserted. The next turn begins with an event of the speaker or with new work, so no
// other member can prolong a turn by creating events.
func (d *Driver) noteTurn(creator int) {
	if speaker := d.speaker(); speaker == nil || speaker.event.Creator == creator || d.window.unorderedEvents == 0 {
		d.turns.begun = d.time
	}
}

// lateness returns after how many ns an event may be taken for lost on its way to or from the peer. Between processes that
// wait for a processor it is more likely late, as long as its creator is there.
func (d *Driver) lateness(peer int) int64 {
	if d.policy.Turn == 0 {
		return d.peers[peer].delay
	}
	for p := range d.peers {
		if p != d.self && !d.peers[p].connected {
			return d.peers[peer].delay
		}
	}
	return max(d.peers[peer].delay, 3*d.policy.Turn)
}
