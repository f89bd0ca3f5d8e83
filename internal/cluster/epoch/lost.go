package epoch

import "github.com/foxmq/foxmq/internal/consensus/event"

// AnyForgotten reports whether the latest report of a member says that it has lost events.
func (r *Recovery) AnyForgotten(now int64) bool {
	forgotten := r.where(now, func(_ int, report *event.RecoveryReport, known bool) bool {
		return known && report.Forgotten
	})
	return len(forgotten) > 0
}
