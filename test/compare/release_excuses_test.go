package compare

import (
	"regexp"
	"slices"
	"strings"
)

// These functions recognize the listed differences from releases.

// forgetText excuses what today's FoxMQ adds to an answer or notice.
func forgetText(pattern string) func(outcome) {
	added := regexp.MustCompile(pattern)
	return func(o outcome) {
		o.today.rewrite(func(text string) string { return added.ReplaceAllString(text, "") })
	}
}

// reword excuses changed texts. It takes pairs of today's words and the release's.
func reword(pairs ...string) func(outcome) {
	return func(o outcome) { o.today.rewrite(strings.NewReplacer(pairs...).Replace) }
}

// hasBlamedJob leaves out queues with one attempt, where such a job is a dead letter at once.
func hasBlamedJob(p *player) bool { return len(p.queue.blamed) > 0 && p.queue.state.MaxAttempts > 1 }

func hasBlamedJobOnLastAttempt(p *player) bool {
	for job := range p.queue.blamed {
		if hasBlamedJob(p) && p.queue.failures[job]+1 >= p.queue.state.MaxAttempts {
			return true
		}
	}
	return false
}

func joinsKeyedGroupPersistently(s situation) bool {
	hello := outcome{situation: s, receiver: s.client}.hello()
	return hello.persistent() && s.subscribesTo(isKeyed)
}

func leavesGroupPersistently(s situation) bool {
	hello := s.lastConnect(s.client)
	mayHold := hello.persistent() && hello.has("picky")
	return s.verb == "unsubscribe" && mayHold && slices.ContainsFunc(s.all("filter"), isShared)
}
