package broker

import (
	"time"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// reportDelay and maxUnreported limit how long, and for how many messages, the stream may not know that a client has
// acknowledged them (docs/semantics.md, "Sessions").
const reportDelay = 100 * time.Millisecond

var maxUnreported = replica.DefaultLimits.Queue / 4

// ackReport receives the result of an Ack command.
type ackReport struct {
	client *client
	report session.Report
}

// reportDue submits a report of the client's acknowledgements, or schedules one for reportDelay after the last report. It submits
// at once if something waits for the report, or if so many messages are done that the session's queue in the state machine might
// overflow. The caller holds mu.
func (o *outbox) reportDue() {
	done, urgent := o.session.Unreported()
	if done == 0 && !urgent {
		return
	}
	wait := reportDelay - time.Duration(o.client.broker.elapsed()-o.lastReport)
	switch {
	case urgent, done >= maxUnreported, wait <= 0:
		o.report()
	case !o.delayed:
		o.delayed = true
		o.client.helpers.Go(func() { o.reportAfter(wait) })
	}
}

func (o *outbox) reportAfter(wait time.Duration) {
	if !pace.Sleep(o.client.ctx, wait) {
		return // outbox.finish has made the last report
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.delayed = false
	if o.phase == connected {
		o.report()
	}
}

// report submits the progress of numbered deliveries, if there is any. The caller holds mu and must not block, so the report goes
// through the backlog. The connection's End command follows it.
func (o *outbox) report() {
	c := o.client
	if done, urgent := o.session.Unreported(); done == 0 && !urgent || c.endedInStream.Load() {
		return
	}
	o.lastReport = c.broker.elapsed()
	r := &ackReport{client: c, report: o.session.Report()}
	c.backlog.add(postponed{
		cmd:   &replica.Ack{Connection: c.number, Received: r.report.Received, Done: r.report.Done, Refused: r.report.Refused},
		token: replica.Token{Owner: r},
	})
}

// sent sends PUBREL for the messages that the stream now knows to be received.
func (r *ackReport) sent() {
	o := &r.client.outbox
	o.whileConnected(func() {
		for _, id := range o.session.Reported(r.report) {
			o.control = (&mqtt.Pubrel{PacketID: id}).Append(o.control, r.client.version)
		}
		o.wakeWriter()
	})
}
