package status

import (
	"fmt"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// kind is a type of problem, with the function that finds it.
type kind struct {
	name     string // in JSON, in the log and as a label of foxmq_problems; it never changes
	alert    string // its rule in packaging/monitoring/alerts.yml
	severity inspect.Severity
	title    string // the message of its log lines
	remedy   string
	loss     string // the name of the loss.Reason that it reports, if any

	// The problem concerns the whole cluster, so the reports of several nodes are merged into one.
	cluster bool

	after time.Duration // how long the condition must hold to be a problem
	brief bool          // the condition is normal for a moment, as at a start, so it is logged only if it lasts
	find  func(*check)  // nil if a node cannot find the problem in its own status
}

// kinds lists all kinds of problems. The overview page, foxmq status and the log all use it, and
// tests compare the alert rules and docs/reference/problems.md with it. Problems of equal severity
// are shown in this order, which puts causes before their effects.
var kinds = slices.Concat(diskKinds, memoryKinds, loadKinds, configKinds, trustKinds, weakTrustKinds, nodeKinds,
	timeKinds, memberKinds, followerKinds, backupKinds, queueKinds, limitKinds, bridgeKinds, inputKinds,
	lossKinds(), unorderedKinds, stuckKinds, clientKinds, loopKinds)

// kindIndex returns the index of a kind in kinds, or -1 if only a later release knows it.
func kindIndex(name string) int {
	return slices.IndexFunc(kinds, func(k kind) bool { return k.name == name })
}

// kindOf returns the kind of a problem that this program has found.
func kindOf(p *inspect.Problem) *kind { return &kinds[kindIndex(p.Kind)] }

// problem returns a problem of this kind that a node reports.
func (k *kind) problem(node int, subject, text string) inspect.Problem {
	return inspect.Problem{
		Kind: k.name, Severity: k.severity, Subject: printable(subject), Text: printable(text), Remedy: k.remedy,
		Nodes: []int{node}, Cluster: k.cluster,
	}
}

// withCause joins a text and its cause. A cause that comes from another node or from a remote
// system may be empty.
func withCause(text, cause string) string {
	if cause == "" {
		return text
	}
	return text + ": " + cause
}

// printable makes a text safe for a terminal and limits its length. Parts of it may come from
// clients, peers or remote systems.
func printable(text string) string { return bridge.Printable(text, 600) }

// check holds the data that each kind's find function examines, and collects the problems that
// they find.
type check struct {
	*Status
	queues   []replica.QueueView
	now      time.Time
	past     counters // earlier values of the counters; nil if only this one status is known
	shortage shortage
	vacancy  time.Duration // see replica.Machine.LongestVacancy

	clusterLimits []inspect.ClusterLimit // by limit.Limit; nil if they are not known
	scan          inspect.Scan
	unannounced   limit.Values // what the node would ask for at a higher machine level

	found []inspect.Problem

	kind    *kind // the kind that is being checked
	first   int   // the index in found of this kind's first problem
	unnamed int   // how many problems of this kind were left out because of maxSubjects
}

// maxSubjects is how many problems of one kind a node lists. One more entry says how many are
// left out.
const maxSubjects = inspect.MaxNamed

func (l *check) all() []inspect.Problem {
	for i := range kinds {
		l.kind = &kinds[i]
		l.first = len(l.found)
		l.unnamed = 0
		if l.kind.find != nil && (l.past != nil || l.kind.after == 0) {
			l.kind.find(l)
		}
		if l.unnamed > 0 {
			l.found = append(l.found,
				l.kind.problem(l.Member, "others", fmt.Sprintf("%s: %d more of this kind", l.kind.title, l.unnamed)))
		}
	}
	return l.found
}

// mayName reports whether another problem of the current kind may be listed. If not, it only counts
// the problem. A kind that can have thousands of problems calls mayName before formatting a text.
func (l *check) mayName() bool {
	if len(l.found)-l.first < maxSubjects {
		return true
	}
	l.unnamed++
	return false
}

// report adds a problem of the current kind if the condition holds. The subject names what has the
// problem, such as a queue or a member; it is "" for the node itself.
func (l *check) report(holds bool, subject, format string, args ...any) {
	if holds && l.mayName() {
		l.found = append(l.found, l.kind.problem(l.Member, subject, fmt.Sprintf(format, args...)))
	}
}

// growth returns a counter's increase within recentWindow, or its whole value if l.past is nil. The
// name tells a kind's counters apart.
func (l *check) growth(name string, value uint64) uint64 {
	if l.past == nil {
		return value
	}
	return l.past.growth(key{l.kind.name, name}, value, l.now)
}

// reportGrowth reports a problem if a counter has recently grown by more than the tolerated amount.
// The text says what the counter counts.
func (l *check) reportGrowth(subject string, value, tolerated uint64, text string) {
	span := " lately"
	if l.past == nil { // without earlier values, the time of the events is unknown
		span = ""
	}
	n := l.growth(subject, value)
	l.report(n > tolerated, subject, "%s: %d%s", text, n, span)
}

// nearLimit is the percentage of a limit at which its use becomes a problem.
const nearLimit = inspect.NearPercent

// percent returns how much of a limit is used, or 0 if there is no limit.
func percent[N int | int64](used, limit N) int {
	if limit <= 0 {
		return 0
	}
	return int(100 * float64(used) / float64(limit))
}
