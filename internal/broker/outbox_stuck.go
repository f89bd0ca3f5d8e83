package broker

import (
	"cmp"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/replica"
)

// A client that withholds acknowledgements can stop its own messages, and still answer the keep
// alive. So a timer runs while messages wait for an acknowledgement.

// stuckCheck is the interval of that timer.
const stuckCheck = 5 * time.Second

// StuckClient is a connected client that has acknowledged nothing for ackPatience, although
// further messages wait for that.
type StuckClient struct {
	Name           string // the client, as reports of lost messages name it
	Awaits         string // a packet that it owes, such as "PUBACK"
	Unacknowledged int
	Worker         bool // it takes jobs from a work queue, and may just need long for them
}

// StuckClients returns the stuck clients of this node, sorted by name.
func (b *Broker) StuckClients() (all []StuckClient) {
	for _, stuck := range b.stuck.Range {
		all = append(all, stuck.(StuckClient))
	}
	slices.SortFunc(all, func(a, b StuckClient) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// watchAcks starts the timer if it is needed. The caller holds mu.
func (o *outbox) watchAcks() {
	if !o.watched && o.awaitsAck() {
		o.watched = true
		o.progressed = false
		o.checkAcksLater(0)
	}
}

// awaitsAck reports whether messages may be waiting for an acknowledgement. A worker's next jobs wait
// in the state machine. The caller holds mu.
func (o *outbox) awaitsAck() bool {
	if o.phase != connected {
		return false
	}
	_, inFlight := o.session.Load()
	return inFlight > 0 && (o.client.isWorker.Load() || o.session.Blocked())
}

func (o *outbox) checkAcksLater(silence time.Duration) {
	time.AfterFunc(stuckCheck, func() { o.checkAcks(silence + stuckCheck) })
}

// checkAcks helps or lists a client that has been silent for so long, unless it has acknowledged
// something since the last check.
func (o *outbox) checkAcks(silence time.Duration) {
	c := o.client
	defer c.exitOnPanic()

	state := c.broker.config.State
	stalled := state.Stalled() // the client may be waiting for the cluster
	jobsWait := false
	if silence >= ackPatience && c.isWorker.Load() {
		_ = state.Do(func(m *replica.Machine) { jobsWait = m.JobsWaitFor(c.id) }) // fails only if the node has stopped
	}

	o.mu.Lock()
	if o.progressed || stalled || !o.awaitsAck() {
		c.broker.stuck.Delete(c)
		o.watched = false
		o.watchAcks()
		o.mu.Unlock()
		return
	}

	o.session.StopWaiting()
	o.wakeWriter()
	if silence >= ackPatience && (jobsWait || o.session.Blocked()) {
		c.broker.stuck.Store(c, o.describeStuck())
	} else {
		c.broker.stuck.Delete(c)
	}
	needsResend := o.session.NeedsResend()
	o.checkAcksLater(silence)
	o.mu.Unlock()

	if needsResend {
		c.close(cause.AckMissing)
	}
}

// describeStuck describes the connected client. The caller holds mu.
func (o *outbox) describeStuck() StuckClient {
	stuck := StuckClient{Name: o.client.lossOwner().String(), Worker: o.client.isWorker.Load()}
	for flight := range o.session.Flights() {
		stuck.Awaits = cmp.Or(stuck.Awaits, flight.Awaits)
		stuck.Unacknowledged++
	}
	return stuck
}
