package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// lossMetrics are the metrics of each reason to drop a message. The label "reason" has its name.
var lossMetrics = []metric{
	{"Count", "lost_messages_total", "Acknowledged messages that were dropped. All nodes count most of them: take the maximum, not the sum."},
	{"Last", "lost_message_timestamp_seconds", "When the last of them was dropped; 0 if none was."},
}

// lossKinds returns a kind for each reason to drop an acknowledged message. The kind's name begins with dropped_ for an unwanted loss,
// and with discarded_ for an intended one, such as an expiry. The name of a refusal has no prefix.
func lossKinds() (all []kind) {
	for _, reason := range loss.Reasons() {
		d := reason.Describe()
		k := kind{
			name: "discarded_" + d.Name, alert: "FoxMQMessagesDiscarded", severity: inspect.Info, cluster: true,
			title: clause(d.Cause), remedy: clause(d.Remedy), find: func(l *check) { l.losses(d) },
		}
		if d.Fault {
			k.name, k.alert, k.severity = "dropped_"+d.Name, "FoxMQMessagesDropped", inspect.Warning
		}
		if d.Refusal {
			k.name, k.alert = d.Name, "FoxMQLimitReached"
		}
		all = append(all, k)
	}
	return all
}

// clause turns a Markdown sentence into plain text that fits inside another sentence.
func clause(sentence string) string {
	return strings.ToLower(sentence[:1]) + strings.ReplaceAll(strings.TrimSuffix(sentence[1:], "."), "`", "")
}

// losses reports each queue, session or other owner that has recently lost messages for this reason.
func (l *check) losses(d loss.Description) {
	i := slices.IndexFunc(l.Losses, func(t loss.Total) bool { return t.Reason == d.Name })
	if i < 0 {
		return
	}
	report := func(owner string, count uint64) {
		if d.Refusal {
			l.report(true, owner, "%s: %s (%s, refusals: %d)", owner, l.kind.title, d.Name, count)
			return
		}
		amount := fmt.Sprintf("%d messages", count)
		switch {
		case count == 1:
			amount = "1 message"
		case d.AtMost:
			amount = "up to " + amount
		}
		l.report(true, owner, "%s lost %s (%s): %s", owner, amount, d.Name, l.kind.title)
		l.found[len(l.found)-1].Lost = count
	}
	others, recent := l.Losses[i].Count, 0
	for _, t := range l.Losses[i].Owners {
		if others -= t.Count; l.now.Sub(t.Last) < recentWindow {
			recent++
			report(t.String(), t.Count)
		}
	}
	if recent == loss.MaxOwners && others > 0 { // the list of owners is full, so unlisted losses may be recent, too
		report("others", others)
	}
}
