package driver

import "testing"

// An own event comes at least two average intervals after the last but one. NextTick must not
// be earlier.
func TestNextTickKeepsTheAverageInterval(t *testing.T) {
	n := start(4, 0)
	n.load.waiting = 1
	n.Submitted(ms)
	n.answerBoot(ms, nil, 1, 2, 3)
	n.handleReady()
	c := &n.creator
	c.made[c.seq%madeKept], c.minAverage, c.interval = n.time, 20*ms, ms
	c.made[(c.seq-1)%madeKept] = n.time
	n.load.waiting = 1
	due := n.NextTick()
	if due != ms+40*ms {
		t.Fatalf("it wants to be called after %d ns", due-ms)
	}
	n.Tick(due)
	if n.handleReady(); len(n.made) != 2 {
		t.Errorf("it made %d events", len(n.made))
	}
}

// A busy member's transactions must not wait for the peers' events, or later transactions of those
// peers would come first.
func TestABusyMemberDoesNotWaitForEchoes(t *testing.T) {
	c := startCluster(t, 4, 40*ms, Limits{})
	c.keepBusy(5000 * ms)
	own := &c.nodes[0].creator
	before := own.seq
	for range 2000 {
		c.submit(0, 1)
		c.run(ms)
	}
	if made, due := int64(own.seq-before), 2000*ms/(own.interval/2); made < due*9/10 {
		t.Errorf("it made %d of the %d events that were due", made, due)
	}
	c.cut[0], before = true, own.seq
	if c.keepBusy(3000 * ms); own.seq-before > 3*defaultMaxUnechoed {
		t.Errorf("it made %d events without a quorum", own.seq-before)
	}
}
