package bridge

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"go.uber.org/zap"
)

const (
	maxTroubles   = 1000 // further ones are left out until some end
	shownTroubles = 3
)

// troubles are the lasting ones with single filters, topics or keys. It is safe for concurrent use.
type troubles struct {
	mu     sync.Mutex
	causes map[string]string // by subject
}

// set reports whether the trouble with a subject has begun or ended.
func (t *troubles) set(subject string, cause error) (turned bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	before := len(t.causes)
	if _, known := t.causes[subject]; cause == nil {
		delete(t.causes, subject)
	} else if known || before < maxTroubles {
		t.causes[subject] = printable(fmt.Sprintf("%.80s: %v", subject, cause))
	}
	return len(t.causes) != before
}

// after returns the problem of the whole bridge, if there is one, followed by the first troubles.
func (t *troubles) after(problem string) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := slices.Sorted(maps.Values(t.causes))
	if more := len(all) - shownTroubles; more > 0 {
		all = append(all[:shownTroubles], fmt.Sprintf("and %d more", more))
	}
	if problem != "" {
		all = slices.Insert(all, 0, problem)
	}
	return strings.Join(all, "; ")
}

// Tell implements plan.Owner.
func (o *owner) Tell(subject string, cause error) {
	switch {
	case !o.partial.set(subject, cause):
	case cause != nil:
		o.log.Warn("part of the bridge is failing; the rest goes on", zap.String("part", printable(subject)), zap.Error(cause))
	default:
		o.log.Info("part of the bridge works again", zap.String("part", printable(subject)))
	}
}
