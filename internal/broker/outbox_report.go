package broker

import (
	"time"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// The state machine keeps some messages, such as those of persistent sessions, until it learns that
// the client has acknowledged them. The broker reports that in batches: after reportDelay, or when
// maxUnreported acknowledgements wait (docs/reference/semantics.md, "Sessions").
const reportDelay = 100 * time.Millisecond

// worthReporting is how many acknowledgements are reported at once, unless an earlier report is
// still being ordered. A delivery that is done before the nodes next vote is never hashed or
// stored, and under load they vote several times in a reportDelay.
const worthReporting = 32

// maxUnreported returns how many acknowledgements may wait for a report. Their deliveries still take
// room in the session.
func (o *outbox) maxUnreported() int {
	if o.crowded.Load() {
		return 1
	}

	// A raised limit must not make the reports longer.
	most := int(o.client.broker.sessionLimit.Load())
	return min(most, limit.Defaults.Queue) / 4
}

// ackReport receives the result of an Ack command.
type ackReport struct {
	client *client
	report session.Report
}

// reportDue submits a report of the client's acknowledgements, or schedules one for reportDelay
// after the last report. It submits at once if the session marks the report as urgent, or if so
// many acknowledgements are unreported that the session's queue in the state machine might
// overflow. The caller holds mu.
func (o *outbox) reportDue() {
	done, urgent := o.session.Unreported()
	if done == 0 && !urgent {
		return
	}

	wait := reportDelay - time.Duration(o.client.broker.elapsed()-o.lastReport)
	switch {
	case urgent, done >= o.maxUnreported(), wait <= 0, done >= worthReporting && o.reports == 0:
		o.report()
	case !o.delayed:
		o.delayed = true
		o.client.goHelper(func() { o.reportAfter(wait) })
	}
}

func (o *outbox) reportAfter(wait time.Duration) {
	if !pace.Sleep(o.client.ctx, wait) {
		return // outbox.finish has made the last report
	}
	o.whileConnected(func() {
		o.delayed = false
		o.report()
	})
}

// report submits an Ack command that lists the messages that the client has acknowledged, if any,
// by their numbers in the state machine. The caller holds mu and must not block, so the command
// goes into the client's backlog, from which another goroutine submits commands in order. That also
// keeps the report ahead of the connection's End command.
func (o *outbox) report() {
	c := o.client
	done, urgent := o.session.Unreported()
	nothingNew := done == 0 && !urgent
	if nothingNew || c.endedInStream.Load() {
		return
	}
	o.submitReport(o.session.Report())
}

// reportUnqueued reports deliveries as done that were never queued. The numbers must be sorted.
func (o *outbox) reportUnqueued(numbers []uint64) {
	o.whileConnected(func() { o.submitReport(session.Report{Done: numbers}) })
}

// submitReport submits the Ack command for a report. The caller holds mu.
func (o *outbox) submitReport(report session.Report) {
	c := o.client
	o.reports++
	o.reporting += int32(len(report.Done))
	o.lastReport = c.broker.elapsed()

	r := &ackReport{client: c, report: report}
	c.backlog.add(postponed{
		cmd: &command.Ack{
			Connection: c.number,
			Received:   r.report.Received,
			Done:       r.report.Done,
			Refused:    r.report.Refused,
			Prompt:     int(o.reporting) >= o.maxUnreported(), // earlier reports may still linger
		},
		token: effect.Token{Owner: r},
	})
}

// applied runs when the report has been ordered. It sends PUBREL for the messages whose PUBREC was
// in the report.
func (r *ackReport) applied(d *dispatcher, result *effect.Result) {
	d.effects(result, result.Effects)
	if result.Outcome == effect.Stale || r.client.closeIfLost(result) {
		return
	}

	r.client.outbox.reported(r.report)
	r.client.resumed.acknowledged(d, r.report.Done)
	if len(r.report.Done) > 0 {
		r.client.routes.acknowledged.Raise()
	}
}

// reported queues the PUBRELs that have waited for a report, and makes the next one if it is due.
func (o *outbox) reported(report session.Report) {
	o.whileConnected(func() {
		for _, id := range o.session.Reported(report) {
			o.control = (&mqtt.Pubrel{PacketID: id}).Append(o.control, o.client.version)
		}
		o.wakeWriter()

		o.reports--
		o.reporting -= int32(len(report.Done))
		o.reportDue()
	})
}

// hurryReports has each acknowledgement reported at once, to make room in the session.
func (o *outbox) hurryReports() {
	o.crowded.Store(true)
	o.whileConnected(o.reportDue)
}

// reportNow reports the client's acknowledgements, ahead of the command that is submitted next.
func (o *outbox) reportNow() { o.whileConnected(o.report) }
