package replica_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
)

// slowWork says what work queues do with plain lists. Times are in seconds.
type slowWork struct {
	now     int64
	queues  map[string]*slowQueue
	jobs    []*slowJob        // oldest first
	members []*slowMember     // in turn
	lost    map[string]uint64 // by reason and name
}

type slowQueue struct {
	replica.QueueSettings
	filter  string
	used    int64 // when it last had a member, or was set
	dropped uint64
	refuses bool
}

type slowJob struct {
	lane, payload string
	ends          int64 // 0: never
	failures      uint32
	holder        *slowClient
	number        uint64
}

type slowMember struct {
	lane   string
	client *slowClient
	window int
}

type slowClient struct {
	id      string
	node    int
	conn    uint64 // 0: not connected
	lasting bool
	next    uint64
}

func queueOf(lane string) string { return strings.TrimSuffix(lane, ".dead") }

func where[T any](list []T, holds func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), func(item T) bool { return !holds(item) })
}

func (o *slowWork) forget(gone func(*slowJob) bool)   { o.jobs = slices.DeleteFunc(o.jobs, gone) }
func (o *slowWork) leave(gone func(*slowMember) bool) { o.members = slices.DeleteFunc(o.members, gone) }
func (o *slowWork) expired(j *slowJob) bool           { return j.ends != 0 && j.ends <= o.now }

func (o *slowWork) lose(why string, gone func(*slowJob) bool) {
	for _, j := range where(o.jobs, gone) {
		o.lost[why+" "+j.lane]++
	}
	o.forget(gone)
}

func (o *slowWork) full(lane string) bool {
	return len(where(o.jobs, func(j *slowJob) bool { return j.lane == lane })) >= int(o.queues[queueOf(lane)].Messages)
}

func (o *slowWork) refusing(name string) bool {
	return o.queues[name].refuses && (o.full(name) || o.full(name+".dead"))
}

func (o *slowWork) pass(seconds int64) {
	o.now += seconds
	o.lose("message_expired", func(j *slowJob) bool { return j.holder == nil && o.expired(j) })
	for _, m := range o.members {
		o.queues[queueOf(m.lane)].used = o.now
	}
	for name, q := range o.queues {
		if q.used+int64(q.Expiry) <= o.now {
			o.remove(name, "queue_expired")
		}
	}
}

func (o *slowWork) remove(name, why string) {
	delete(o.queues, name)
	o.lose(why, func(j *slowJob) bool { return j.lane == name || queueOf(j.lane) == name })
	o.leave(func(m *slowMember) bool { return queueOf(m.lane) == name })
}

func (o *slowWork) set(name, filter string, s replica.QueueSettings, p replica.QueuePolicy) {
	o.queues[name] = cmp.Or(o.queues[name], &slowQueue{filter: filter})
	if q := o.queues[name]; q.filter == filter {
		q.QueueSettings, q.used = s, o.now
		q.refuses = p == replica.RefuseNew || p == 0 && q.refuses
	}
}

func (o *slowWork) join(c *slowClient, lane, filter string, terms *replica.QueueTerms) {
	if lane == queueOf(lane) && o.queues[lane] == nil {
		o.set(lane, filter, terms.Settings, 0)
	}
	if q := o.queues[queueOf(lane)]; q != nil && q.filter == filter {
		o.leave(func(m *slowMember) bool { return m.client == c && m.lane == lane })
		o.members = append(o.members, &slowMember{lane, c, int(terms.Window)})
	}
}

func (o *slowWork) publish(name, payload string, ends int64) {
	for lane, q := range o.queues {
		if topic.Match(q.filter, name) && o.refusing(lane) {
			o.lost["refused"]++
			return
		}
	}
	for lane, q := range o.queues {
		if topic.Match(q.filter, name) {
			o.add(&slowJob{lane: lane, payload: payload, ends: ends})
		}
	}
}

func (o *slowWork) add(j *slowJob) {
	if q := o.queues[queueOf(j.lane)]; q.refuses || !o.full(j.lane) {
		o.jobs = append(o.jobs, j)
	} else {
		q.dropped++
		o.lost[map[bool]string{true: "queue_full ", false: "dead_letters_full "}[j.lane == queueOf(j.lane)]+
			queueOf(j.lane)]++
	}
}

func (o *slowWork) held(c *slowClient) []*slowJob {
	held := where(o.jobs, func(j *slowJob) bool { return j.holder == c })
	slices.SortFunc(held, func(a, b *slowJob) int { return cmp.Compare(a.number, b.number) })
	return held
}

func (o *slowWork) finish(j *slowJob) { o.forget(func(other *slowJob) bool { return other == j }) }

func (o *slowWork) giveBack(j *slowJob, failed bool) {
	if j.holder = nil; o.expired(j) {
		o.lose("message_expired", func(other *slowJob) bool { return other == j })
	} else if q := o.queues[j.lane]; failed && q != nil {
		if j.failures++; j.failures >= q.Attempts {
			o.finish(j)
			j.lane += ".dead"
			o.add(j)
		}
	}
}

// disconnect counts a failure for the first job of each lane, if its number is below blamed.
func (o *slowWork) disconnect(c *slowClient, blamed uint64) {
	seen := map[string]bool{}
	for _, j := range o.held(c) {
		first := !seen[j.lane]
		seen[j.lane] = true
		o.giveBack(j, first && j.number < blamed)
	}
	if c.conn = 0; !c.lasting {
		c.next = 0
		o.leave(func(m *slowMember) bool { return m.client == c })
	}
}

// assign ends a transaction, and returns who gets what.
func (o *slowWork) assign() (lines []string) {
	waiting := where(o.jobs, func(j *slowJob) bool { return j.holder == nil })
	slices.SortStableFunc(waiting, func(a, b *slowJob) int { return strings.Compare(a.lane, b.lane) })
	for _, j := range waiting {
		i := slices.IndexFunc(o.members, func(m *slowMember) bool {
			load := len(where(o.held(m.client), func(other *slowJob) bool { return other.lane == j.lane }))
			return m.lane == j.lane && m.client.conn != 0 &&
				load < min(m.window, int(o.queues[queueOf(j.lane)].Prefetch))
		})
		if i >= 0 {
			m := o.members[i]
			o.members = append(slices.Delete(o.members, i, i+1), m)
			j.holder, j.number = m.client, m.client.next
			m.client.next++
			lines = append(lines, fmt.Sprintln(m.client.id, j.number, j.payload))
		}
	}
	return lines
}

func (o *slowWork) describe() (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(o.queues)) {
		for _, lane := range []string{name, name + ".dead"} {
			jobs := where(o.jobs, func(j *slowJob) bool { return j.lane == lane })
			members := where(o.members, func(m *slowMember) bool { return m.lane == lane })
			lines = append(lines, fmt.Sprintln(name, len(jobs), len(members), o.queues[name].dropped, o.refusing(name)))
		}
	}
	return lines
}
