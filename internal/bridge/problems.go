package bridge

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/sqlbridge"
)

const (
	maxPartialProblems   = 1000 // further problems of single subjects are ignored until some end
	shownPartialProblems = 3
)

// problem is an ongoing error. It is safe for concurrent use.
type problem struct{ err atomic.Pointer[error] }

// cause returns the error, or nil.
func (p *problem) cause() error {
	if err := p.err.Load(); err != nil {
		return *err
	}
	return nil
}

// get returns the text of the error, or "".
func (p *problem) get() string { return problemText(p.cause()) }

func problemText(err error) string {
	if err == nil {
		return ""
	}
	return printable(strings.ReplaceAll(err.Error(), "\n", "; ")) // joined errors have a line each
}

// set records the error; nil clears it. If the problem has just begun or ended, it logs the message
// for that.
func (p *problem) set(err error, log *zap.Logger, begun, ended string) {
	old := p.err.Swap(&err)
	failed := old != nil && *old != nil

	if err != nil && !failed {
		log.Warn(begun, zap.Error(err))
	} else if err == nil && failed {
		log.Info(ended)
	}
}

// printable shortens a text from a remote system, and makes it safe for a terminal and for an
// MQTT property.
func printable(text string) string { return Printable(text, 400) }

// Printable cuts a text to the given number of characters, and replaces those that are not
// printable by spaces.
func Printable(text string, most int) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, fmt.Sprintf("%.*s", most, text))
}

// partialProblems are the ongoing errors of single filters, topics or keys. It is safe for
// concurrent use.
type partialProblems struct {
	mu     sync.Mutex
	causes map[string]string // by subject
}

// set records the error of a subject (a filter, topic or key); nil clears it. It reports whether
// the problem has just begun or ended.
func (p *partialProblems) set(subject string, cause error) (changed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	before := len(p.causes)
	if _, known := p.causes[subject]; cause == nil {
		delete(p.causes, subject)
	} else if known || before < maxPartialProblems {
		p.causes[subject] = printable(fmt.Sprintf("%.80s: %v", subject, cause))
	}
	return len(p.causes) != before
}

// summary returns the problem of the whole bridge, if there is one, followed by the first few
// partial problems.
func (p *partialProblems) summary(problem string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := slices.Sorted(maps.Values(p.causes))
	if more := len(all) - shownPartialProblems; more > 0 {
		all = append(all[:shownPartialProblems], fmt.Sprintf("and %d more", more))
	}
	if problem != "" {
		all = slices.Insert(all, 0, problem)
	}
	return strings.Join(all, "; ")
}

// ReportProblem implements spec.Owner.
func (o *owner) ReportProblem(subject string, cause error) {
	switch {
	case !o.partial.set(subject, cause):
	case cause != nil:
		o.log.Warn("part of the bridge is failing; the rest goes on",
			zap.String("part", printable(subject)), zap.Error(cause))
	default:
		o.log.Info("part of the bridge works again", zap.String("part", printable(subject)))
	}
}

// lossShown is how long the status shows that the remote system deleted unread records. Meanwhile
// repeats for a subject are not logged.
const lossShown = 10 * time.Minute

// ReportLoss implements spec.Owner.
func (o *owner) ReportLoss(subject string, count uint64) {
	cause := errors.New("the remote system may have deleted records before the bridge read them")
	if count > 0 {
		cause = fmt.Errorf("the remote system deleted up to %d records before the bridge read them", count)
	}
	if o.showLoss(subject, cause) {
		o.log.Warn("bridge missed records on the other side; keep them longer there",
			zap.String("part", printable(subject)), zap.Error(cause))
	}
}

// showLoss makes a loss a problem of the bridge for a while. It returns false if the subject has one.
func (o *owner) showLoss(subject string, cause error) bool {
	part := "loss in " + subject
	if !o.partial.set(part, cause) {
		return false
	}

	time.AfterFunc(lossShown, func() { o.partial.set(part, nil) })
	return true
}

var (
	errWentBack = errors.New("the remote system went back in time, and may have lost messages")

	// MySQL has no identity of a table that survives a rebuild, but not a restore.
	errNewTable = fmt.Errorf("%w; an ALTER or OPTIMIZE of an emptied table also causes this, and loses nothing; "+
		"the report ends after %.0f minutes", errWentBack, lossShown.Minutes())
)

// ReportRollback implements spec.Owner.
func (o *owner) ReportRollback(subject string) {
	cause := errWentBack
	if o.plan.SQL != nil && o.plan.SQL.Type != sqlbridge.PostgreSQL {
		cause = errNewTable
	}

	if o.plan.MQTT != nil {
		o.noteSessionLoss(cause)
	} else if !o.showLoss(subject, cause) {
		return
	}
	o.log.Warn("remote system went back in time; messages may be lost", zap.String("part", printable(subject)))
}

// sessionLoss says that another broker has lost the bridge's session, or returned with an older copy.
// The bridge does not count as failing for that, since many brokers keep no session through a restart.
type sessionLoss struct {
	cause error
	at    time.Time
}

func (r *runner) noteSessionLoss(cause error) { r.sessionLoss.Store(&sessionLoss{cause, time.Now()}) }

// recentSessionLoss describes the latest sessionLoss, or returns "" if there was none for a while.
func (r *runner) recentSessionLoss() string {
	if l := r.sessionLoss.Load(); l != nil && time.Since(l.at) < lossShown {
		return l.cause.Error()
	}
	return ""
}

// Warn implements spec.Owner.
func (o *owner) Warn(message, subject string) {
	o.log.Warn(message, zap.String("part", printable(subject)))
}

var errLostSession = errors.New("the other broker has lost the session, and the messages that waited in it")

// ReportLostSession implements spec.Owner.
func (o *owner) ReportLostSession() {
	o.noteSessionLoss(errLostSession)
	o.log.Warn("the other broker has no session of the bridge any more; messages that waited there are missing",
		zap.String("cause", "the session expired or was deleted, that broker lost its data, or the client ID changed"),
		zap.String("remedy", "if the client ID changed, set client-id to the old one; otherwise publish the "+
			"messages again, and let that broker store sessions for longer"))
}

// targetClause introduces the quoted target of the message that an error is about.
const targetClause = "; the message was for "

// withTarget adds a message's target to an error, if it has one.
func withTarget(err error, target string) error {
	if target == "" {
		return err
	}
	return fmt.Errorf("%w%s%.80q", err, targetClause, target)
}

// Redact truncates an error text where a quotation begins. It serves users who may not see
// payloads, since the remote system may quote a message in its error. A quotation begins with a
// double quote or, in errors of Redis, with "with args beginning with".
//
// A clause that only introduces the quotation goes with it. A cut within a sentence is marked
// "[hidden]". So put quotations last in errors, after a colon.
func Redact(text string) string {
	kept := text
	for _, quotation := range []string{targetClause, `"`, "with args beginning with"} {
		kept, _, _ = strings.Cut(kept, quotation)
	}
	if kept == text {
		return text
	}

	sentence := strings.TrimRight(kept, ":;, ")
	removed := text[len(sentence):]
	if sentence != "" && strings.IndexAny(removed, ":;,") == 0 {
		return sentence
	}
	return kept + "[hidden]"
}

// RedactedStatus returns Status with the remote system's texts redacted.
func (b *Bridges) RedactedStatus() []Status {
	all := b.Status()
	for i := range all {
		if s := &all[i]; s.Running {
			s.Problem, s.LastRefusal = Redact(s.Problem), Redact(s.LastRefusal)
		}
	}
	return all
}

// Redacted redacts the remote systems' texts in place, and returns the overview.
func (o Overview) Redacted() Overview {
	for i := range o.Bridges {
		b := &o.Bridges[i]
		b.Problem, b.LastRefusal = Redact(b.Problem), Redact(b.LastRefusal)
	}
	return o
}
