package status

import (
	"time"

	"github.com/foxmq/foxmq/internal/admin/inspect"
)

// longVacancy is well above the leases that usual keep alives give.
const longVacancy = 10 * time.Minute

var stuckKinds = []kind{{
	name: "client_stuck", alert: "FoxMQClientStuck", severity: inspect.Warning,
	title:  "a client gets no messages because it does not acknowledge",
	remedy: "let the client acknowledge every message, also one that it cannot process",
	find:   func(l *check) { l.stuckClients(false) },
}, {
	// Only Info: a job may well take that long.
	name: "worker_holds_jobs", alert: "FoxMQWorkerHoldsJobs", severity: inspect.Info,
	title:  "a worker acknowledges no job while others wait",
	remedy: "let it acknowledge every job, or give the queue an ack-deadline; if jobs take that long, add workers",
	find:   func(l *check) { l.stuckClients(true) },
}, {
	name: "client_bug", alert: "FoxMQClientBug", severity: inspect.Warning,
	title:  "a bug in FoxMQ has closed a client",
	remedy: "report the stack that the log has; if a waiting message causes it, remove the client's session",
	find: func(l *check) {
		l.report(l.growth("", l.Broker.Bugs) > 0, "", "%s", withCause(l.kind.title, l.Broker.LastBug))
	},
}, {
	name: "claim_vacant", alert: "FoxMQClaimVacant", severity: inspect.Warning, cluster: true,
	title:  "clients wait for a claim whose last holder has a long lease",
	remedy: "foxmq claims lists it; once that holder has stopped or is fenced, run foxmq claims --release NAME",
	find: func(l *check) {
		l.report(l.vacancy > longVacancy, "", "%s; %.0f minutes are left", l.kind.title, l.vacancy.Minutes())
	},
}}

// stuckClients reports either the stuck workers or the other stuck clients.
func (l *check) stuckClients(workers bool) {
	for _, c := range l.Stuck {
		if c.Worker == workers && l.mayName() {
			l.report(true, c.Name, "%s gets no more messages until it sends %s (unacknowledged messages: %d)",
				c.Name, c.Awaits, c.Unacknowledged)
		}
	}
}
