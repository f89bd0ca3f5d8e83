package replica_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// slowWork says what work queues do with plain lists. Times are in seconds.
type slowWork struct {
	now     int64
	queues  map[string]*slowQueue
	jobs    []*slowJob        // oldest first
	members []*slowMember     // in turn
	lost    map[string]uint64 // by reason and name

	remembers bool // the level has rejecters, rests and suspended workers
	suspended []*slowMember
	running   int64 // the running clock, in ns
	rests     int

	arrived    []*slowMember // have joined or were resumed in this transaction
	handedBack int           // kept jobs that their workers got again

	isolates bool // the level has isolated jobs
	spared   int  // how often a worker was passed over so that it runs empty
	gaveUp   int  // how often an isolated job has stopped waiting for that

	shortens bool // isolation is only for the last attempt, and ends
	lapsed   int  // how often it has ended

	separated int // how often an isolated job was taken from the others for its last attempt
}

type slowQueue struct {
	command.QueueSettings
	filter  string
	used    int64 // when it last had a member, or was set
	dropped uint64
	serial  uint64 // counts new jobs and the members' turns
	refuses bool
	evicts  bool
}

type slowJob struct {
	lane, payload string
	ends          int64 // 0: never
	failures      uint32
	holder        *slowClient
	number        uint64
	why           command.Failure
	rejecters     []string
	wakes         int64 // on the running clock
	rested        bool
	keptFor       *slowClient // matters only while it rests
	isolated      bool
	blamed        bool
	pardons       int
	spare         int
	aloneUntil    int64 // on the running clock; matters only while it is isolated
	serial        uint64
}

type slowMember struct {
	lane   string
	client *slowClient
	filter string
	turn   uint64 // the queue's serial when it went to the back
	*command.QueueTerms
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

func (o *slowWork) forget(gone func(*slowJob) bool) { o.jobs = slices.DeleteFunc(o.jobs, gone) }
func (o *slowWork) expired(j *slowJob) bool         { return j.ends != 0 && j.ends <= o.now }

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
	o.run(seconds)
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
	o.suspend(func(m *slowMember) bool { return queueOf(m.lane) == name })
}

func (o *slowWork) set(name, filter string, s command.QueueSettings, p command.QueuePolicy) {
	o.queues[name] = cmp.Or(o.queues[name], &slowQueue{filter: filter})
	if q := o.queues[name]; q.filter == filter {
		q.QueueSettings, q.used = s, o.now
		q.refuses = p == command.RefuseNew || p == 0 && q.refuses
		q.evicts = p == command.DropOldest || p == 0 && q.evicts
	}
}

func (o *slowWork) join(c *slowClient, lane, filter string, terms *command.QueueTerms) {
	if lane == queueOf(lane) && o.queues[lane] == nil {
		o.set(lane, filter, terms.Settings, 0)
	}
	if q := o.queues[queueOf(lane)]; q != nil && q.filter == filter {
		o.leave(func(m *slowMember) bool { return m.client == c && m.lane == lane })
		o.lineUp(&slowMember{lane: lane, client: c, filter: filter, QueueTerms: terms})
		o.arrived = append(o.arrived, o.members[len(o.members)-1])
	}
}

func (o *slowWork) nextSerial(lane string) uint64 {
	q := o.queues[queueOf(lane)]
	q.serial++
	return q.serial
}

func (o *slowWork) lineUp(m *slowMember) {
	m.turn = o.nextSerial(m.lane)
	o.members = append(o.members, m)
}

func (o *slowWork) store(j *slowJob) {
	j.serial = o.nextSerial(j.lane)
	o.jobs = append(o.jobs, j)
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
	waiting := where(o.jobs, func(other *slowJob) bool { return other.lane == j.lane && other.holder == nil })
	if q := o.queues[j.lane]; q != nil && q.evicts && o.full(j.lane) && len(waiting) > 0 {
		q.dropped++
		o.lose("queue_evicted", func(other *slowJob) bool { return other == waiting[0] })
		o.store(j)
		return
	}

	if q := o.queues[queueOf(j.lane)]; q.refuses || !o.full(j.lane) {
		o.store(j)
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

// giveBack takes a job from its worker. The argument why is 0 unless the attempt has failed.
func (o *slowWork) giveBack(j *slowJob, why command.Failure) {
	worker := j.holder.id
	j.holder = nil
	defer o.renewIsolation(j)
	if o.expired(j) {
		o.lose("message_expired", func(other *slowJob) bool { return other == j })
		return
	}
	if why == 0 {
		return
	}

	if o.remembers {
		j.rejecters = append(j.rejecters, worker)
		j.rested = false
	}
	q := o.queues[j.lane]
	if q == nil {
		return // it is a dead letter
	}

	repeats := j.failures+1 >= q.Attempts && j.spare > 0 && why != command.JobDisconnected
	if repeats {
		j.spare--
	} else {
		j.failures++
	}

	if j.failures >= q.Attempts && !repeats {
		o.finish(j)
		o.add(&slowJob{lane: j.lane + ".dead", payload: j.payload, ends: j.ends, why: why})
	} else if o.remembers && q.Backoff != command.Off {
		o.rest(j, q.Backoff, q.MaxBackoff)
	}
}

func (o *slowWork) rest(j *slowJob, seconds, longest uint32) {
	for i := uint32(1); i < j.failures; i++ {
		seconds *= 2
	}
	j.wakes = o.running + int64(min(seconds, longest))*second
	j.rested = true
	j.keptFor = nil
	o.renewIsolation(j)
	o.rests++
}

func (o *slowWork) resting(j *slowJob) bool { return j.wakes > o.running }

// run advances the running clock after a pause. A pause beyond the beat and its slack is a stall.
func (o *slowWork) run(seconds int64) {
	passed := seconds * second
	resting := where(o.jobs, o.resting)
	isolated := where(o.jobs, func(j *slowJob) bool { return j.isolated && o.shortens })
	beat := func(left int64) { passed = min(passed, min(left, max(left/16, second/10))+3*second/10) }
	for _, j := range resting {
		beat(j.wakes - o.running)
	}
	for _, j := range isolated {
		beat(j.aloneUntil - o.running)
	}
	o.running += passed

	for _, j := range resting {
		o.renewIsolation(j)
	}
	for _, j := range isolated {
		if j.aloneUntil <= o.running {
			j.isolated = false
			o.lapsed++
		}
	}
}

func (o *slowWork) deservesIsolation(j *slowJob) bool {
	return j.blamed && j.failures+1 >= o.queues[j.lane].Attempts && j.pardons < 3
}

// renewIsolation is called when a job begins to wait, rest or run.
func (o *slowWork) renewIsolation(j *slowJob) {
	if !o.shortens {
		return
	}
	if j.isolated = !o.resting(j) && o.deservesIsolation(j); j.isolated {
		j.aloneUntil = o.running + []int64{5, 120, 3600}[j.pardons]*second
	}
}

func (o *slowWork) purge(lane string) {
	o.lose("queue_removed", func(j *slowJob) bool { return j.lane == lane && j.holder == nil })
}

func (o *slowWork) resend(name string) {
	for _, j := range where(o.jobs, func(j *slowJob) bool { return j.lane == name+".dead" && j.holder == nil }) {
		if !o.full(name) {
			o.finish(j)
			o.add(&slowJob{lane: name, payload: j.payload, ends: j.ends})
		}
	}
}

func (o *slowWork) leave(gone func(*slowMember) bool) {
	o.members = slices.DeleteFunc(o.members, gone)
	o.suspended = slices.DeleteFunc(o.suspended, gone)
}

func (o *slowWork) suspend(gone func(*slowMember) bool) {
	if o.remembers {
		o.suspended = append(o.suspended, where(o.members, gone)...)
	}
	o.members = slices.DeleteFunc(o.members, gone)
}

func (o *slowWork) steer(c *slowClient, lane, filter string, rejoin bool) {
	if q := o.queues[queueOf(lane)]; q == nil || q.filter != filter {
		return
	}

	fits := func(m *slowMember) bool {
		return m.client == c && m.lane == lane && (m.filter == filter || len(m.AnyFilter) > 0)
	}
	if rejoin {
		o.arrived = where(o.suspended, fits)
		for _, m := range o.arrived {
			o.lineUp(m)
		}
		o.suspended = slices.DeleteFunc(o.suspended, fits)
	} else {
		o.suspend(fits)
	}
}

func (o *slowWork) pardon(j *slowJob) {
	if o.deservesIsolation(j) {
		j.pardons++
	}
}

// disconnect counts a failure for the first job of each lane, if its number is below blamed.
func (o *slowWork) disconnect(c *slowClient, blamed uint64, interrupted bool) {
	seen := map[string]bool{}
	for _, j := range o.held(c) {
		first := !seen[j.lane]
		seen[j.lane] = true
		before := *j
		keeps := func(m *slowMember) bool { return m.client == c && m.lane == j.lane && m.KeepJobs }
		kept := interrupted && slices.ContainsFunc(o.members, keeps)
		if first && j.number < blamed {
			asks := func(m *slowMember) bool { return m.client == c && m.lane == j.lane && m.Details }
			beside := func(other *slowJob) bool { return other != j && other.lane == j.lane }
			wouldDie := j.isolated && j.failures+1 >= o.queues[j.lane].Attempts || o.deservesIsolation(j)
			if wouldDie && slices.ContainsFunc(o.members, asks) && slices.ContainsFunc(o.held(c), beside) {
				o.pardon(j)
				o.giveBack(j, 0)
				o.separated++
				continue
			}

			if j.blamed && slices.ContainsFunc(o.held(c), beside) {
				j.spare++
			}
			if o.isolates && j.lane == queueOf(j.lane) && slices.ContainsFunc(o.members, asks) {
				j.isolated, j.blamed = true, o.shortens
			}
			o.giveBack(j, command.JobDisconnected)
		} else {
			if j.number < blamed && !kept {
				o.pardon(j)
			}
			o.giveBack(j, 0)
		}

		if kept {
			j.rejecters, j.rested = before.rejecters, before.rested
			j.keptFor, j.wakes = c, o.running+30*second
			o.renewIsolation(j)
		}
	}
	if c.conn = 0; !c.lasting {
		c.next = 0
		o.leave(func(m *slowMember) bool { return m.client == c })
	}
}

// choose returns the index of the member that gets a job, or -1. It may let the job rest.
func (o *slowWork) choose(j *slowJob) int {
	connected := func(m *slowMember) bool { return m.lane == j.lane && m.client.conn != 0 }
	untried := func(m *slowMember) bool {
		return connected(m) && !m.Stopping && !slices.Contains(j.rejecters, m.client.id)
	}
	load := func(m *slowMember) []*slowJob {
		return where(o.held(m.client), func(other *slowJob) bool { return other.lane == j.lane })
	}
	hasRoom := func(m *slowMember) bool {
		return connected(m) && len(load(m)) < min(int(m.Window), int(o.queues[queueOf(j.lane)].Prefetch))
	}

	var spared *slowMember
	ready := func(m *slowMember) bool {
		clashes := slices.ContainsFunc(load(m), func(other *slowJob) bool { return other.isolated || j.isolated })
		return hasRoom(m) && !m.Stopping && (!m.Details || !clashes) && m != spared
	}

	if o.resting(j) {
		return slices.IndexFunc(o.members, func(m *slowMember) bool {
			return hasRoom(m) && m.client == j.keptFor && slices.Contains(o.arrived, m)
		})
	}

	needsEmpty := func(other *slowJob) bool {
		return other.lane == j.lane && other.isolated && other.holder == nil && !o.resting(other)
	}
	if i := slices.IndexFunc(o.members, ready); i >= 0 && !j.isolated && slices.ContainsFunc(o.jobs, needsEmpty) {
		spared = o.members[i]
		o.spared++
	}

	if i := slices.IndexFunc(o.members, func(m *slowMember) bool { return ready(m) && untried(m) }); i >= 0 {
		return i
	}
	i := slices.IndexFunc(o.members, ready)
	if i >= 0 && !j.rested && slices.ContainsFunc(o.members, untried) {
		o.rest(j, 1, 30)
		return -1
	}

	if i < 0 && j.isolated {
		isIsolated := func(other *slowJob) bool { return other.isolated }
		busy := where(o.members, func(m *slowMember) bool {
			return hasRoom(m) && !m.Stopping && !slices.ContainsFunc(load(m), isIsolated)
		})
		if len(busy) > 1 && o.seemsHung(busy[0]) {
			o.gaveUp++
			return slices.Index(o.members, busy[1])
		}
		if len(busy) == 1 && o.stopsTheQueue(busy[0]) {
			return slices.Index(o.members, busy[0])
		}
	}
	return i
}

// seemsHung reports whether the next ordinary job is much newer than the member's last turn.
func (o *slowWork) seemsHung(m *slowMember) bool {
	waiting := where(o.jobs, func(j *slowJob) bool {
		return j.lane == m.lane && j.holder == nil && !j.isolated && !o.resting(j)
	})
	return len(waiting) > 0 && waiting[0].serial > o.patientUntil(m)
}

// stopsTheQueue reports whether a member works alone, and its queue is full or has got many jobs
// since its last turn.
func (o *slowWork) stopsTheQueue(m *slowMember) bool {
	return o.working(m.lane) == 1 && (o.full(m.lane) || o.queues[m.lane].serial > o.patientUntil(m))
}

func (o *slowWork) patientUntil(m *slowMember) (serial uint64) {
	room := o.working(m.lane) * min(int(m.Window), int(o.queues[m.lane].Prefetch))
	return m.turn + 16*uint64(room)
}

func (o *slowWork) working(lane string) int {
	works := func(m *slowMember) bool { return m.lane == lane && m.client.conn != 0 && !m.Stopping }
	return len(where(o.members, works))
}

// assign ends a transaction, and returns who gets what.
func (o *slowWork) assign() (lines []string) {
	waiting := where(o.jobs, func(j *slowJob) bool { return j.holder == nil && !o.resting(j) })
	isolated := where(waiting, func(j *slowJob) bool { return j.isolated })
	others := where(waiting, func(j *slowJob) bool { return !j.isolated })
	waiting = slices.Concat(where(o.jobs, o.resting), isolated, others)
	slices.SortStableFunc(waiting, func(a, b *slowJob) int { return strings.Compare(a.lane, b.lane) })
	for _, j := range waiting {
		i := o.choose(j)
		if i >= 0 {
			if o.resting(j) {
				j.wakes = 0
				o.handedBack++
			}
			m := o.members[i]
			o.members = slices.Delete(o.members, i, i+1)
			o.lineUp(m)
			j.holder, j.number = m.client, m.client.next
			m.client.next++
			o.renewIsolation(j)
			lines = append(lines, fmt.Sprintln(m.client.id, j.number, j.payload))
			if m.Details {
				lines = append(lines, fmt.Sprintln(j.failures+1, j.why))
			}
		}
	}
	o.arrived = nil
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
