package status

import (
	"regexp"
	"strings"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/util/logging"
)

const (
	// debounce is how long a problem that is normal for a moment (kind.brief) must last before it
	// is logged, and how long any problem must be gone before its end is logged. So a problem that
	// keeps coming and going makes only two log lines.
	debounce = 10 * time.Second

	// For each kind, up to logBurst new problems are logged at once, and after that one every
	// logEvery. The end of a problem is logged only if its beginning was logged.
	logBurst = maxSubjects + 1
	logEvery = 30 * time.Second
)

// journal logs when problems begin and end. One goroutine uses it.
type journal struct {
	log    *zap.Logger
	open   map[key]*entry           // the problems whose beginning is logged, and whose end is not
	limits map[string]*rate.Limiter // by kind
}

type entry struct {
	last                inspect.Problem
	began, seen, logged time.Time
	lost                uint64 // the number of lost messages in the last log line
}

func newJournal(log *zap.Logger) *journal {
	return &journal{log: log, open: map[key]*entry{}, limits: map[string]*rate.Limiter{}}
}

// update takes all current problems, and logs those that have begun or ended.
func (j *journal) update(problems []inspect.Problem, now time.Time) {
	for _, p := range problems {
		k, id := kindOf(&p), key{p.Kind, p.Subject}
		switch e := j.open[id]; {
		case e != nil && ranks[p.Severity] > ranks[e.last.Severity]:
			e.last, e.seen = p, now
			j.write(e, now)
		case e != nil:
			e.last, e.seen = p, now
			// Log the problem again if more messages were lost, at growing intervals: the node may
			// be killed before it logs the final total.
			if p.Lost > e.lost && p.Severity != inspect.Info &&
				now.Sub(e.logged) >= max(debounce, e.logged.Sub(e.began)) {
				j.write(e, now)
			}
		case (!k.brief || now.Sub(p.Since) >= debounce) && j.mayLog(k, now):
			j.open[id] = &entry{last: p, began: p.Since, seen: now}
			j.write(j.open[id], now)
		}
	}
	for id, e := range j.open {
		if now.Sub(e.seen) >= debounce {
			delete(j.open, id)
			j.log.Info("problem ended: "+kindOf(&e.last).title,
				logFields(&e.last, zap.Duration("lasted", e.seen.Sub(e.began).Round(time.Second)))...)
		}
	}
}

// finish logs the problems again whose counts of lost messages have grown since their last line.
func (j *journal) finish(problems []inspect.Problem, now time.Time) {
	for _, p := range problems {
		if e := j.open[key{p.Kind, p.Subject}]; e != nil && p.Lost > e.lost {
			e.last = p
			j.write(e, now)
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

// mayLog reports whether the kind's rate limit allows another log line, and if so, counts it.
func (j *journal) mayLog(k *kind, now time.Time) bool {
	if j.limits[k.name] == nil {
		j.limits[k.name] = rate.NewLimiter(rate.Every(logEvery), logBurst)
	}
	return j.limits[k.name].AllowN(now, 1)
}

func logFields(p *inspect.Problem, last zap.Field) []zap.Field {
	return []zap.Field{
		zap.String("kind", p.Kind),
		optional("subject", hideTokens(p.Subject)),
		zap.String("detail", hideTokens(p.Text)),
		last,
	}
}

// ownerName matches a client id or user name in the text of a loss.Owner.
var ownerName = regexp.MustCompile(`\b(client|user) "((?:[^"\\]|\\.)*)`)

// hideTokens masks client ids and user names that look like access tokens. It must guess, since
// only the node that the client logged in to knows whether a name is a secret.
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
