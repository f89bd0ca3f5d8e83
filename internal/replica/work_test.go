package replica_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// workDraw draws commands, and tells the oracle of them.
type workDraw struct {
	*rand.Rand
	slowWork
	m        *reloaded
	clients  []*slowClient
	reported map[string]uint64 // as slowWork.lost, by the machine
}

func newWorkDraw(t *testing.T, seed uint64, at int) *workDraw {
	d := &workDraw{
		Rand:     rand.New(rand.NewPCG(seed, 0)),
		m:        newReloaded(t, at, limit.Defaults),
		clients:  []*slowClient{{id: "x"}, {id: "y"}, {id: "z"}},
		reported: map[string]uint64{},
	}
	d.slowWork = slowWork{
		now:       1,
		queues:    map[string]*slowQueue{},
		lost:      map[string]uint64{},
		remembers: at >= level.RestingJobs,
		isolates:  at >= level.IsolatedJobs,
		shortens:  at >= level.ShortIsolation,
	}
	return d
}

func (d *workDraw) of(list ...string) string { return list[d.IntN(len(list))] }
func (d *workDraw) lane() string             { return d.of("a", "a", "b", "b", "a.dead", "b.dead") }
func (d *workDraw) filter() string           { return d.of("t/#", "t/#", "t/#", "t/1") }

func (d *workDraw) settings() command.QueueSettings {
	s := command.QueueSettings{
		Messages: 1 + d.Uint32N(8),
		Expiry:   1 + d.Uint32N(9),
		Attempts: 1 + d.Uint32N(3),
		Prefetch: 1 + d.Uint32N(3),
	}
	if d.remembers {
		s.Backoff = []uint32{command.Off, command.Off, 1, 2}[d.IntN(4)]
		s.MaxBackoff = 1 + d.Uint32N(3)
	}
	return s
}

// repair draws one of the commands that came with level.RestingJobs.
func (d *workDraw) repair(c *slowClient) command.Command {
	switch n, held := d.IntN(10), d.held(c); {
	case n < 1:
		cmd := &command.RepairQueue{Name: d.lane()}
		d.purge(cmd.Name)
		return cmd
	case n < 3:
		cmd := &command.RepairQueue{Name: d.of("a", "b"), Resend: true}
		d.resend(cmd.Name)
		return cmd
	case n < 6 && len(held) > 0:
		why := []command.Failure{0, command.JobLate, command.JobUndeliverable}[d.IntN(3)]
		d.giveBack(held[0], why)
		return &command.FailJob{Connection: c.conn, Number: held[0].number, Why: why}
	}

	lane, filter := d.lane(), d.filter()
	cmd := &command.SteerWorker{Connection: c.conn, Filter: "$queue/" + lane + "/" + filter, Rejoin: d.IntN(4) > 0}
	d.steer(c, lane, filter, cmd.Rejoin)
	return cmd
}

func (d *workDraw) command(c *slowClient) command.Command {
	switch n := d.IntN(40); {
	case c.conn == 0 || n < 2:
		return d.connect(c)
	case d.remembers && d.IntN(5) == 0:
		return d.repair(c)
	case n < 4:
		e := &command.End{
			Connection: c.conn, HasUnsent: true, Unsent: c.next - min(c.next, d.Uint64N(2)), Failed: n == 2,
		}
		e.Interrupted = !e.Failed && d.m.Level() >= level.KeptJobs && d.IntN(2) == 0
		d.disconnect(c, map[bool]uint64{true: e.Unsent}[e.Failed], e.Interrupted)
		return e
	case n < 5:
		for _, other := range where(d.clients, func(other *slowClient) bool { return other.node == c.node }) {
			d.disconnect(other, 0, true)
		}
		d.m.headers[c.node] = command.Header{Incarnation: d.m.headers[c.node].Incarnation + 1}
		return &command.Tick{}
	case n < 6:
		cmd := &command.RemoveQueue{Name: d.lane()}
		d.remove(cmd.Name, "queue_removed")
		return cmd
	case n < 7:
		cmd := &command.SetQueue{Name: d.of("a", "b"), Filter: d.filter(), Settings: d.settings()}
		if d.m.Level() >= level.Shares {
			cmd.AtLimit = []command.QueuePolicy{0, command.DropNew, command.RefuseNew, command.RefuseNew}[d.IntN(4)]
		}
		if d.m.Level() >= level.KeepNewest && d.IntN(3) == 0 {
			cmd.AtLimit = command.DropOldest
		}
		d.set(cmd.Name, cmd.Filter, cmd.Settings, cmd.AtLimit)
		return cmd
	case n < 9:
		lane := d.lane()
		d.leave(func(m *slowMember) bool { return m.client == c && m.lane == lane })
		return &command.Unsubscribe{Connection: c.conn, Filters: []string{"$queue/" + lane}}
	case n < 17:
		lane, filter := d.lane(), d.filter()
		cmd := joining(c.conn, "$queue/"+lane+"/"+filter)
		cmd.Queues, cmd.ID = &command.QueueTerms{Settings: d.settings(), Window: uint16(1 + d.IntN(3))}, d.Uint32N(2)
		if d.remembers {
			cmd.Queues.Details = d.IntN(2) == 0
			cmd.Queues.AnyFilter = make([]uint64, d.IntN(2))
		}
		cmd.Queues.KeepJobs = d.m.Level() >= level.KeptJobs && d.IntN(3) > 0
		cmd.Queues.Stopping = cmd.Queues.KeepJobs && d.m.Level() >= level.StoppingWorkers && d.IntN(3) == 0
		d.join(c, lane, filter, cmd.Queues)
		return cmd
	case n < 30 && len(d.held(c)) > 0:
		return d.ack(c)
	}
	m := command.Message{
		Topic: d.of("t/1", "t/2", "u"), Payload: fmt.Append(nil, d.m.Index()), QoS: byte(d.IntN(3)), Expiry: 4,
	}
	m.HasExpiry = d.IntN(4) == 0
	d.publish(m.Topic, string(m.Payload), map[bool]int64{true: d.now + 4}[m.HasExpiry])
	return &command.Publish{Connection: c.conn, Message: m}
}

func (d *workDraw) connect(c *slowClient) command.Command {
	node, cmd := d.IntN(2), &command.Connect{Connection: d.m.Index() + 1, ClientID: c.id, Clean: d.IntN(3) == 0}
	c.lasting = c.lasting && !cmd.Clean
	d.disconnect(c, map[bool]uint64{true: c.next}[node == c.node], true)
	d.arrived = where(d.members, func(m *slowMember) bool { return m.client == c })
	if c.node, c.conn, c.lasting = node, cmd.Connection, d.IntN(3) > 0; c.lasting {
		cmd.Expiry = command.Never
	}
	return cmd
}

func (d *workDraw) ack(c *slowClient) command.Command {
	a, held := &command.Ack{Connection: c.conn}, d.held(c)
	held = held[d.IntN(len(held)):]
	refused := d.IntN(len(held) + 1)
	for i, j := range held {
		if a.Done = append(a.Done, j.number); i < refused {
			a.Refused = append(a.Refused, j.number)
			d.giveBack(j, command.JobRejected)
		} else {
			d.finish(j)
		}
	}
	return a
}

func joining(conn uint64, filter string) *command.Subscribe {
	return &command.Subscribe{
		Connection:    conn,
		Subscriptions: []command.Subscription{{Filter: filter, QoS: 2}},
		Queues:        &command.QueueTerms{Window: 9},
	}
}

// step applies the command that draw returns, and describes the machine and the oracle.
func (d *workDraw) step(draw func(*slowClient) command.Command) (got, want []string) {
	d.pass(d.Int64N(3) / 2)
	d.m.now = d.now * 1e9
	c := d.clients[d.IntN(len(d.clients))]
	cmd := draw(c)
	res := d.m.apply(c.node, cmd)
	if res.Outcome == effect.Refused {
		d.reported["refused"]++
	}
	for _, drop := range res.Drops {
		d.reported[drop.Reason.String()+" "+drop.Owner.Name] += drop.Count
	}
	for _, e := range res.Effects {
		if e.Kind == effect.Assign {
			got = append(got, fmt.Sprintln(e.ClientID, e.Delivery.Number, string(e.Delivery.Message.Payload)))
			if e.Delivery.Attempt > 0 {
				got = append(got, fmt.Sprintln(e.Delivery.Attempt, e.Delivery.DeadReason))
			}
		}
	}
	for _, q := range d.m.ViewWorkQueues() {
		for _, l := range []replica.LaneView{q.Live, q.Dead} {
			got = append(got, fmt.Sprintln(q.Name, l.Waiting+l.Assigned, l.Members, q.Dropped, q.Refusing))
		}
	}
	return append(got, fmt.Sprint(d.reported)), slices.Concat(d.assign(), d.describe(), []string{fmt.Sprint(d.lost)})
}

func TestWorkQueuesAgainstTheOracle(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}
	dead, refused := 0, uint64(0)
	rests, handedBack := 0, 0
	for seed := range uint64(80) {
		d := newWorkDraw(t, seed, levels[1+int(seed)%(len(levels)-1)])
		d.m.every = 1 + seed%7
		for step := range 300 {
			if got, want := d.step(d.command); !slices.Equal(got, want) {
				t.Fatalf("seed %d, step %d: got %q, want %q", seed, step, got, want)
			}
		}
		dead, refused = dead+d.m.Counts().WorkDead, refused+d.lost["refused"]
		rests += d.rests
		handedBack += d.handedBack
		damageWorkRecords(t, d.m, d.Rand)
		d.m.Resettle(4) // as a backup is restored
		d.m.reload()
		got, want := d.m.Counts().Queued, len(where(d.jobs, func(j *slowJob) bool { return !d.expired(j) }))
		if got != want {
			t.Fatalf("seed %d: %d jobs in another cluster, want %d", seed, got, want)
		}
		d.m.headers[0].Number = 0
		d.m.apply(0, &command.RemoveQueue{Name: "a"})
		d.m.apply(0, &command.RemoveQueue{Name: "b"})
		c := d.m.Counts()
		remains := [6]int{c.Queued, int(c.QueuedBytes), c.Subscriptions, c.WorkMessages, c.WorkDead, c.WorkRefusing}
		if remains != [6]int{} {
			t.Fatalf("seed %d: left without queues: %+v", seed, c)
		}
	}
	if rests == 0 || handedBack == 0 {
		t.Errorf("%d jobs have rested, and %d kept ones were handed back", rests, handedBack)
	}
	if dead == 0 || refused == 0 {
		t.Errorf("the runs ended with %d dead letters, and %d messages were refused", dead, refused)
	}
}

// damageWorkRecords alters a byte of each record of the queues. Load must refuse that, or arrive at
// another hash.
func damageWorkRecords(t *testing.T, r *reloaded, random *rand.Rand) {
	r.reload()
	for key, value := range r.disk.sorted() {
		if key[0] < 40 {
			continue
		}
		damaged, value := maps.Clone(r.disk), bytes.Clone(value)
		value[random.IntN(len(value))] ^= 1 << random.IntN(8)
		damaged[string(key)] = value
		if m, err := replica.Load(4, r.limits, damaged.sorted()); err == nil && m.Hash() == r.Hash() {
			t.Fatalf("damage to record %x goes unnoticed", key)
		}
	}
}

func TestWorkQueuesKeepTheLimits(t *testing.T) {
	limits := limit.Defaults
	limits.WorkQueues, limits.Queued = 2, 4
	r := newReloaded(t, level.Queues, limits)
	r.apply(0, &command.Connect{Connection: 1, ClientID: "x"})
	r.apply(0, &command.SetQueue{Name: "a", Filter: "t", Settings: command.QueueSettings{Bytes: 1000}})
	r.apply(0, &command.SetQueue{Name: "b", Filter: "t", Settings: command.QueueSettings{Expiry: 60}})
	if at, _, _ := r.Deadline(); at != r.now+60e9 {
		t.Errorf("the next transaction is needed at %d", at)
	}
	if r.apply(0, &command.SetQueue{Name: "c", Filter: "t"}).Outcome != effect.Full ||
		r.apply(0, joining(1, "$queue/c/t")).Effects[0].Codes[0] != mqtt.QuotaExceeded {
		t.Error("a third queue is not refused")
	}
	for range 5 {
		r.apply(0, &command.Publish{Connection: 1, Message: command.Message{Topic: "t", Payload: make([]byte, 500)}})
	}
	if q := r.ViewWorkQueues(); q[0].Dropped != 4 || q[1].Dropped != 2 {
		t.Errorf("the queues are %+v", q)
	}
	if got := r.apply(0, joining(1, "$queue/b/t")).Effects; len(got) != 1+3 {
		t.Errorf("a member of a full queue gets %+v", got)
	}
}

func TestWorkQueuesWaitForTheirLevel(t *testing.T) {
	r := newReloaded(t, level.First, limit.Defaults)
	r.apply(0, &command.Connect{Connection: 1, ClientID: "x", Expiry: 9})
	for _, cmd := range []command.Command{
		joining(1, "$queue/a/t"),
		&command.SetQueue{Name: "a", Filter: "t"},
		&command.RemoveQueue{Name: "a"},
		&command.Ack{Connection: 1, Done: []uint64{0}, Refused: []uint64{0}},
		&command.End{Connection: 1, HasUnsent: true, Failed: true},
	} {
		if got := r.apply(0, cmd).Outcome; got != effect.Invalid {
			t.Errorf("%+v has the outcome %d", cmd, got)
		}
	}
}
