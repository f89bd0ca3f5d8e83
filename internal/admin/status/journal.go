package status

import (
	"regexp"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/util/logging"
)

const (
	// settle is how long a problem of a brief kind must last before it is logged, and how long any problem must be gone before its
	// end is. So one that keeps coming and going makes two lines.
	settle = 10 * time.Second

	// Of one kind, logBurst beginnings are logged at once, and then one in logEvery. An end is logged if its beginning was.
	logBurst = maxSubjects + 1
	logEvery = 30 * time.Second
)

// journal logs when problems begin and end. One goroutine uses it.
type journal struct {
	log    *zap.Logger
	open   map[key]*entry       // the problems whose beginning is logged, and whose end is not
	rested map[string]time.Time // by kind, when it may log a whole burst again
}

type entry struct {
	last                inspect.Problem
	began, seen, logged time.Time
	lost                uint64 // as it was logged last
}

func newJournal(log *zap.Logger) *journal {
	return &journal{log: log, open: map[key]*entry{}, rested: map[string]time.Time{}}
}

// note takes all problems that there are now.
func (j *journal) note(problems []inspect.Problem, now time.Time) {
	for _, p := range problems {
		k, id := kindOf(&p), key{p.Kind, p.Subject}
		switch e := j.open[id]; {
		case e != nil:
			e.last, e.seen = p, now
			// A loss that has grown is logged again, ever more rarely: the end with its total may never be logged.
			if p.Lost > e.lost && p.Severity != inspect.Info && now.Sub(e.logged) >= max(settle, e.logged.Sub(e.began)) {
				j.write(e, now)
			}
		case (!k.brief || now.Sub(p.Since) >= settle) && j.mayLog(k, now):
			j.open[id] = &entry{last: p, began: p.Since, seen: now}
			j.write(j.open[id], now)
		}
	}
	for id, e := range j.open {
		if now.Sub(e.seen) >= settle {
			delete(j.open, id)
			j.log.Info("problem ended: "+kindOf(&e.last).title, logFields(&e.last, zap.Duration("lasted", e.seen.Sub(e.began).Round(time.Second)))...)
		}
	}
}

func (j *journal) write(e *entry, now time.Time) {
	p, level := &e.last, zap.WarnLevel
	if p.Severity == inspect.Info {
		level = zap.InfoLevel
	}
	e.logged, e.lost = now, p.Lost
	j.log.Log(level, "problem: "+kindOf(p).title, logFields(p, optional("hint", p.Remedy))...)
}

// mayLog reports whether a problem of the kind may be logged now, and if so, counts that.
func (j *journal) mayLog(k *kind, now time.Time) bool {
	wait := max(j.rested[k.name].Sub(now), 0)
	if wait > (logBurst-1)*logEvery {
		return false
	}
	j.rested[k.name] = now.Add(wait + logEvery)
	return true
}

func logFields(p *inspect.Problem, last zap.Field) []zap.Field {
	return []zap.Field{zap.String("kind", p.Kind), optional("subject", hideTokens(p.Subject)), zap.String("detail", hideTokens(p.Text)), last}
}

// ownerName matches a client id or user name in the text of a loss.Owner.
var ownerName = regexp.MustCompile(`\b(client|user) "((?:[^"\\]|\\.)*)`)

// hideTokens replaces names that could be tokens. Only the node at which a client has logged in could tell whether they are.
func hideTokens(text string) string {
	return ownerName.ReplaceAllStringFunc(text, func(match string) string {
		kind, name, _ := strings.Cut(match, `"`)
		return kind + `"` + logging.HideRandom(name)
	})
}

func optional(name, value string) zap.Field {
	if value == "" {
		return zap.Skip()
	}
	return zap.String(name, value)
}
