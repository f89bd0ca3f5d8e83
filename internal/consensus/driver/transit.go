package driver

import "github.com/foxmq/foxmq/internal/consensus/event"

// A heavy event takes longer to arrive than the delay to a peer, which is measured by the quickest echoes, and light events of
// other members overtake it. If it were forwarded or requested as early as a light one, it would be sent several times, and the
// copies would delay the next ones.
const (
	// heavyPayload is from how many bytes of payload on an event is heavy: about QUIC's initial congestion window.
	heavyPayload = 16 << 10
	// heavyGap is for how many ns after a heavy event another one is assumed to be in transit.
	heavyGap = 150e6
	// maxTransit bounds, in ns, how much later an event is forwarded or requested for this reason.
	maxTransit = 200e6
)

// transit returns how many ns more than the delay an event may need to reach a peer.
func transit(e *event.Event) int64 {
	if len(e.Payload) < heavyPayload {
		return 0
	}
	return maxTransit
}

// noteTransit records the insertion of an event.
func (d *Driver) noteTransit(a arrival) {
	if a.from == a.event.Creator && transit(a.event) > 0 {
		d.wants.heavyTill = d.time + heavyGap
	}
}

// askAt returns when to request w, in the driver's own time. A request waits while heavy events keep coming from their
// creators. That also holds if w is light, since the answer would include its ancestors.
func (d *Driver) askAt(w *want) int64 {
	if w.last >= 0 && w.asked == 0 { // see askOn
		return w.due
	}
	return max(w.due, min(d.wants.heavyTill, w.due+maxTransit))
}
