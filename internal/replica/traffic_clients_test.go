package replica_test

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// request returns a command of a client's connection, or nil.
func (x *traffic) request(c replica.ClientFacts) command.Command {
	conn := c.Conn.Number
	switch {
	case x.oneIn(15):
		return x.end(c)
	case x.oneIn(7):
		return x.subscribe(conn)
	case x.oneIn(12) && x.uses("unsubscribe"):
		return x.unsubscribe(c)
	case x.oneIn(4) && x.uses("ack"):
		return x.ack(c)
	case x.oneIn(12), x.oneIn(4) && x.uses("recall"):
		return x.recall(c)
	case len(c.Paused) > 0 && (x.oneIn(20) || x.oneIn(2) && x.uses("replay")):
		return &command.Replay{Connection: conn, Index: c.Paused[0].Index}
	case len(c.Jobs) > 0 && x.oneIn(12):
		why := orZero(x, command.JobLate, command.JobUndeliverable)
		return &command.FailJob{Connection: conn, Number: anyOf(x, c.Jobs...), Why: why}
	case x.oneIn(40), len(c.Suspended) > 0 && x.oneIn(4):
		return &command.SteerWorker{Connection: conn, Filter: anyOf(x, x.filters...), Rejoin: !x.oneIn(3)}
	case x.oneIn(60), x.hasBacklog() && x.oneIn(5):
		return x.takeBacklog(c)
	case x.oneIn(15):
		return anyOf[command.Command](x,
			&command.HangUp{Connection: conn},
			&command.ForgetClaims{Connection: conn},
			&command.CheckWill{Connection: conn, Check: *x.willCheck()},
			&command.Release{Connection: conn, PacketID: orZero(x, c.Unreleased...)},
		)
	}
	return x.publish(c)
}

func (x *traffic) connect(id string) command.Command {
	c := &command.Connect{
		Connection: x.Index() + 1,
		ClientID:   id,
		User:       x.users[slices.Index(x.clients, id)%len(x.users)],
		Bound:      x.uses("bound IDs"),
		Clean:      x.uses("clean") && x.oneIn(2),
		Expiry:     anyOf(x, x.expiries...),
		Mark:       x.mark(),
	}
	if x.uses("other users") {
		c.User = anyOf(x, x.users...)
	}
	if x.Level() < level.UserNames {
		c.User = ""
	}
	if x.Level() >= level.Yields && x.uses("yields") {
		c.Yields = x.oneIn(2)
	}

	if x.uses("wills") {
		c.Will = x.message()
		c.WillDelay = anyOf[uint32](x, 0, 0, 1, 30)
		c.WillInstructions = x.instructions(c.Will)
		c.WillCheck = orZero(x, x.willCheck())
		c.WillRules = orZero(x, &command.RulesVersion{Index: x.Index(), Everyone: x.oneIn(4)})
	}
	return c
}

func (x *traffic) mark() *command.Mark {
	switch {
	case x.Level() < level.LateConnects || x.oneIn(10):
		return nil
	case !x.uses("late connects"):
		return &command.Mark{Index: x.Index(), Time: x.now}
	}
	return &command.Mark{
		Index:  x.pastIndex(),
		Time:   x.now - anyOf[int64](x, 0, 0, 1, 9)*second,
		Queued: x.oneIn(3),
		Gone:   !x.oneIn(4),
	}
}

func (x *traffic) willCheck() *command.WillCheck {
	return new(orZero(x,
		command.WillCheck{Topic: "t/0", SentUser: "s", NormalUser: "n", Retain: true},
		command.WillCheck{ByFile: true, Source: "s", Files: 7, Hidden: true, NotCluster: true},
	))
}

func (x *traffic) unsubscribe(c replica.ClientFacts) command.Command {
	return &command.Unsubscribe{
		Connection: c.Conn.Number,
		Filters:    []string{anyOf(x, x.filters...)},
		HasUnsent:  x.Level() >= level.ReturnedShares && x.oneIn(2),
		Unsent:     orZero(x, c.Deliveries...),
	}
}

func (x *traffic) end(c replica.ClientFacts) command.Command {
	failed := x.uses("failing clients")
	return &command.End{
		Connection:  c.Conn.Number,
		PublishWill: !x.oneIn(3),
		HasExpiry:   x.uses("new expiry"),
		Expiry:      anyOf(x, x.expiries...),
		HasUnsent:   failed || c.Persistent,
		Unsent:      anyOf(x, c.Next, orZero(x, c.Deliveries...)),
		Failed:      failed,
		Interrupted: !failed && x.uses("interruptions"),
		Closure:     orZero(x, &command.Closure{ByClient: x.oneIn(2), Silence: time.Second}),
	}
}

func (x *traffic) message() *command.Message {
	const contentType = "\x03\x00\x01c"

	m := &command.Message{
		Topic:   anyOf(x, x.topics...),
		Payload: make([]byte, anyOf(x, x.sizes...)),
		QoS:     anyOf[byte](x, 0, 1, 1, 1, 2),
		Retain:  x.uses("retain"),
	}
	m.Direct = topic.IsDirect(m.Topic) && x.Level() >= level.DirectMessages

	if x.uses("message expiry") {
		m.HasExpiry = true
		m.Expiry = anyOf[uint32](x, 0, 1, 2, 5, 100)
	}
	if x.oneIn(20) {
		m.Properties = []byte(contentType)
	}
	return m
}

func (x *traffic) publish(c replica.ClientFacts) command.Command {
	p := &command.Publish{Connection: c.Conn.Number, Message: *x.message()}
	switch {
	case x.oneIn(500) && x.uses("long messages"):
		p.Message.Payload = make([]byte, command.PieceSize)
	case p.Message.QoS == 1 && x.oneIn(6) && x.uses("bursts"):
		// Queues of several blocks have states that short ones never reach.
		p.Message.Retain = false
		p.Message.Payload = []byte{1}
		p.Instructions = &command.Instructions{More: slices.Repeat([]command.Message{p.Message}, 63)}
	default:
		p.Instructions = x.instructions(&p.Message)
	}

	if p.Message.QoS == 2 && c.Persistent {
		p.PacketID = uint16(1 + x.IntN(3) + 256*x.IntN(8))
		p.Checksum = x.Uint32N(3)
	}
	if x.uses("links") {
		p.Link.After = orZero(x, c.LastLink, c.LastLink, 7)
		p.Link.Number = c.LastLink + 1
		p.Link.RefuseExpired = x.oneIn(2)
	}
	if p.MayExpire() {
		p.Arrived, p.Expected = x.arrival()
	}
	return p
}

func (x *traffic) arrival() (arrived, expected int64) {
	if x.uses("arrival times") {
		arrived = x.now + anyOf[int64](x, 0, -1, -3, 3)*second
	}
	return arrived, orZero(x, arrived)
}

// instructions returns instructions for a message, or nil. It may change the message to suit them.
func (x *traffic) instructions(m *command.Message) *command.Instructions {
	if !x.uses("instructions") {
		return nil
	}

	in := &command.Instructions{Certify: topic.IsBirth(m.Topic)}
	if x.uses("once") {
		in.Once = fmt.Sprint(x.IntN(9))
	}
	if x.uses("conditions") {
		in.If = []command.Condition{x.condition()}
		in.Quiet = x.oneIn(4)
	}

	switch {
	case x.uses("timers"):
		in.Timer = x.timer()
	case x.uses("owned values"):
		m.Retain = true
		in.Until = anyOf(x, untilConnection, untilSession, untilAfter(time.Second))
	case x.uses("bids"):
		m.Retain = true
		in.If = []command.Condition{{Kind: command.IfAbsent}}
		in.Bid = command.Bid{PacketID: 1, Resent: x.oneIn(2)}
	}

	for len(in.More) < 4 && x.uses("atomic publishes") {
		next := x.message()
		next.QoS = m.QoS
		in.More = append(in.More, *next)
	}
	if reflect.ValueOf(*in).IsZero() {
		return nil
	}
	return in
}

func (x *traffic) condition() command.Condition {
	claim, _ := x.ViewClaim("a")
	version := command.Condition{Kind: command.IfVersion, Index: 1, Number: 1}
	x.Retained("t/1", "", func(r replica.Retained) bool {
		version.Index, version.Number = r.Index, r.Number
		return false
	})

	return anyOf(x, version,
		command.Condition{Kind: command.IfAbsent},
		command.Condition{Kind: command.IfMine},
		command.Condition{Kind: command.IfClaim, Topic: "a", Token: max(claim.Token, 1)},
	)
}

func (x *traffic) timer() *command.Timer {
	return &command.Timer{
		Name:       orZero(x, "n", "o"),
		Cancel:     x.oneIn(6),
		Delay:      orZero(x, time.Second, time.Minute),
		Address:    orZero(x, netip.MustParseAddr("192.0.2.7")),
		At:         orZero(x, 0, x.ConsensusTime()+second, x.ConsensusTime()+3600*second),
		NormalUser: orZero(x, "ben"),
	}
}

func (x *traffic) subscribe(conn uint64) command.Command {
	s := &command.Subscribe{Connection: conn, ID: x.Uint32N(3)}
	plain := true
	for i := range anyOf[uint64](x, 1, 1, 2, 3) {
		one := x.subscription()
		s.Subscriptions = append(s.Subscriptions, one)
		plain = plain && one.Filter[0] != '$'

		if topic.IsQueue(one.Filter) {
			s.Queues = &command.QueueTerms{
				Settings:  x.queueSettings(),
				Window:    anyOf[uint16](x, 1, 2, 9),
				Details:   x.uses("job details"),
				AnyFilter: orZero(x, []uint64{i}),
				KeepJobs:  x.uses("kept jobs"),
			}
			s.Queues.Stopping = s.Queues.KeepJobs && x.uses("stopping workers")
		}
		if strings.HasPrefix(one.Filter, topic.ClaimPrefix) {
			s.Lease = &command.Lease{
				Length: anyOf(x, time.Second, time.Minute),
				Fixed:  x.oneIn(2),
				Key:    orZero(x, keyed.Key),
				Hasty:  x.uses("hasty claims"),
			}
		}
	}

	if plain && x.uses("history") {
		s.From = anyOf(x, &command.Start{Index: x.pastIndex() + 1}, &command.Start{Time: x.now - second})
	}
	return s
}

func (x *traffic) subscription() command.Subscription {
	s := command.Subscription{
		Filter:            anyOf(x, x.filters...),
		QoS:               anyOf[byte](x, 0, 1, 1, 2, 2),
		NoLocal:           x.uses("no local"),
		RetainAsPublished: x.oneIn(2),
		Order:             x.uses("positions"),
		Sender:            x.uses("senders"),
		RetainHandling:    anyOf[byte](x, 0, 0, 1, 2),
	}
	s.Snapshot = s.Order && s.RetainHandling == 0 && x.oneIn(3)
	return s
}

func (x *traffic) queueSettings() command.QueueSettings {
	s := command.QueueSettings{
		Messages: orZero[uint32](x, 1, 3),
		Bytes:    anyOf[int64](x, 0, 0, 3000),
		Expiry:   orZero[uint32](x, 2, command.Never),
		Attempts: x.Uint32N(3),
		Prefetch: x.Uint32N(3),
	}
	if x.uses("job times") {
		s.Backoff = orZero[uint32](x, 1, command.Off)
		s.MaxBackoff = x.Uint32N(3)
		s.AckDeadline = x.Uint32N(3)
	}
	return s
}

func (x *traffic) ack(c replica.ClientFacts) command.Command {
	oldest := c.Deliveries[:x.IntN(len(c.Deliveries)+1)]
	scattered := x.halfOf(slices.Concat(c.Deliveries, c.Jobs))
	slices.Sort(scattered)

	a := &command.Ack{Connection: c.Conn.Number, Received: x.halfOf(c.Deliveries), Done: anyOf(x, oldest, scattered)}
	if x.uses("refusals") {
		a.Refused = x.halfOf(a.Done)
	}
	return a
}

// recall returns some of the messages that a session has yet to read, or nil if it reads no history.
func (x *traffic) recall(c replica.ClientFacts) command.Command {
	reading, version := x.Reading(c.ID)
	if reading == nil {
		return nil
	}

	end := command.Start{Index: x.Index() + 1}
	r := &command.Recall{Connection: c.Conn.Number, Version: version, To: end, Near: true}
	for _, past := range x.history {
		if _, matches := reading.Match(c.ID, &past, x.Corrections().List()); !matches {
			continue
		}
		if x.oneIn(12) {
			r.To = past.Start()
			r.Near = x.oneIn(2)
			break
		}
		r.Messages = append(r.Messages, past)
	}
	return r
}
