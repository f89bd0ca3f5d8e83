package replica_test

import (
	"fmt"
	"math"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/keyvalue"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// priced is a machine of four members that is built up for one costly command. Connection 1 of
// member 0 belongs to the persistent session "own", and member 1 has the crowd.
type priced struct {
	*replica.Machine
	t       testing.TB
	now     int64
	headers [4]command.Header
	res     effect.Result
	clients uint64
	from    int // the node that submits the costly command
}

func newPriced(t testing.TB) *priced { return newPricedAt(t, 4, level.Highest) }

func newPricedAt(t testing.TB, members, at int) *priced {
	p := &priced{Machine: replica.New(members, limit.Defaults), t: t, now: second}
	p.Raise(at)
	for i := range p.headers {
		p.headers[i].Incarnation = 1
	}
	p.must(0, &command.Connect{Connection: 1, ClientID: "own", User: "ann", Expiry: 3600})
	return p
}

func (p *priced) encode(node int, cmd command.Command) []byte {
	return nextTransaction(p.Machine, &p.headers, node, cmd)
}

func (p *priced) try(node int, cmd command.Command) effect.Outcome {
	p.ApplyFrom(p.now, originOf(node), p.encode(node, cmd), &p.res)
	return p.res.Outcome
}

func (p *priced) must(node int, cmd command.Command) {
	p.t.Helper()
	if outcome := p.try(node, cmd); outcome != effect.Applied {
		p.t.Fatalf("%T has the outcome %d", cmd, outcome)
	}
}

// subscription returns the command that subscribes a connection to filters of one kind.
func subscription(connection uint64, filters ...string) *command.Subscribe {
	cmd := &command.Subscribe{Connection: connection}
	for _, filter := range filters {
		cmd.Subscriptions = append(cmd.Subscriptions, command.Subscription{Filter: filter, QoS: 1})
	}

	switch {
	case strings.HasPrefix(filters[0], "$queue/"):
		cmd.Queues = &command.QueueTerms{Window: 1024, Settings: command.QueueSettings{Prefetch: 1024}}
	case strings.HasPrefix(filters[0], "$foxmq/claim/"):
		cmd.Lease = &command.Lease{}
	}
	return cmd
}

func series(n int, format string) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf(format, i))
	}
	return names
}

// crowd connects n clients to a member, and then calls f, if it is set, with each connection.
func (p *priced) crowd(member, n int, like command.Connect, f func(connection uint64)) {
	for range n {
		p.clients++
		like.Connection = p.clients + 100
		like.ClientID = fmt.Sprint("client", p.clients)
		p.must(member, &like)
		if f != nil {
			f(like.Connection)
		}
	}
}

func (p *priced) subscribers(n int, filter string) {
	p.crowd(1, n, command.Connect{User: "crowd", Expiry: 60}, func(c uint64) { p.must(1, subscription(c, filter)) })
}

func (p *priced) sleepers(n int, filter string) {
	p.crowd(1, n, command.Connect{User: "crowd", Expiry: 60}, func(c uint64) {
		p.must(1, subscription(c, filter))
		p.must(1, &command.End{Connection: c})
	})
}

// news returns a message on the topic t that expires after a second.
func news() *command.Publish {
	return &command.Publish{Connection: 1, Message: command.Message{Topic: "t", QoS: 1, HasExpiry: true, Expiry: 1}}
}

// backlog subscribes the session "own" to a filter, and publishes n messages.
func (p *priced) backlog(n int, filter string) {
	p.must(0, subscription(1, filter))
	for range n {
		p.must(0, news())
	}
}

// keepNewest lets the crowd's sessions keep their newest n messages, and fills them.
func (p *priced) keepNewest(n int) {
	for member := range 3 {
		p.must(member, &command.AskLimits{Values: limit.Values{limit.SessionWaiting: int64(n)}})
	}
	p.must(0, keepNewest("crowd"))
	p.backlog(n, "u")
}

// rejectAll returns the Ack that rejects n jobs of a queue with these settings.
func (p *priced) rejectAll(n int, settings command.QueueSettings) *command.Ack {
	p.backlog(n, "$queue/q/t")
	p.must(0, &command.SetQueue{Name: "q", Settings: settings})

	ack := &command.Ack{Connection: 1}
	for number := range uint64(n) {
		ack.Done = append(ack.Done, number)
	}
	ack.Refused = ack.Done
	return ack
}

func (p *priced) retain(n int, format string) {
	for _, name := range series(n, format) {
		cmd := news()
		cmd.Message.Topic = name
		cmd.Message.Retain = true
		cmd.Message.Payload = []byte("x")
		p.must(0, cmd)
	}
}

// bridge makes the bridge b, which member 0 owns, and returns its term.
func (p *priced) bridge() uint64 {
	p.must(0, &command.SetBridges{Specs: []command.BridgeSpec{{Name: "b"}}})
	p.must(0, &command.SteerBridge{Name: "b", Action: command.Claim})
	return p.Index()
}

// later returns a command that is applied after everything has expired.
func (p *priced) later(cmd command.Command) command.Command {
	p.idle(100 * second)
	return cmd
}

func (p *priced) idle(ns int64) {
	p.now += ns
	p.Idle(ns)
}

// nextList gives the members keys, and returns a list with n more, and the last one's statement.
func (p *priced) nextList(n int) (*membership.List, *event.LevelPromise) {
	book, keys, err := addressbook.Generate(series(4+n, "host%d:1"))
	if err != nil {
		p.t.Fatal(err)
	}
	present := membership.Founding(book.Keys()[:4])
	p.SetMembers(present)

	var joining []membership.Member
	for _, key := range book.Keys()[4:] {
		joining = append(joining, membership.Member{Number: -1, Key: key})
	}
	next, err := present.Next(nil, joining)
	if err != nil {
		p.t.Fatal(err)
	}
	ready, err := membership.SignReady(next, keys[3+n], p.now)
	if err != nil {
		p.t.Fatal(err)
	}
	return next, ready
}

func takeover(user string, clean bool) command.Command {
	return &command.Connect{Connection: 2, ClientID: "own", User: user, Expiry: 3600, Clean: clean}
}

// costlyCommand prepares a state of size n, and returns the command that is costly in it.
type costlyCommand func(p *priced, n int) command.Command

// constantCommands cost the same in a state of any size.
var constantCommands = map[string]costlyCommand{
	"Connect beside followers": func(p *priced, n int) command.Command {
		p.followers(n / 10)
		p.from = 256
		return takeover("ann", false)
	},
	"StartFollower beside followers": func(p *priced, n int) command.Command {
		p.followers(n / 10)
		p.from = 256
		return &command.StartFollower{}
	},
	"NameFollower beside followers": func(p *priced, n int) command.Command {
		p.followers(n / 10)
		p.from = 256
		return &command.NameFollower{Host: "edge-1"}
	},
	"Admit verifies a forgery": func(p *priced, n int) command.Command {
		p.followers(n / 10)
		cmd := admissionOf(0, testKey(0))
		cmd.Proof.Joiner = testKey(1)
		return cmd
	},
	"CheckWill beside wills": func(p *priced, n int) command.Command {
		for i := range n {
			p.must(0, leaving("t", connectAs(uint64(i+9), "ann", fmt.Sprint(i))))
		}
		return &command.CheckWill{Connection: 9, Check: command.WillCheck{Topic: "sent"}}
	},
	"DropWill beside wills": func(p *priced, n int) command.Command {
		for i := range n {
			p.must(1, &command.Connect{
				Connection: uint64(i + 1), ClientID: fmt.Sprint(i), User: "ann",
				Will: &command.Message{Topic: "t"}, WillCheck: &command.WillCheck{},
			})
		}
		return &command.DropWill{ClientID: "0", Index: p.Index()}
	},
	"FreePacketID among many": func(p *priced, n int) command.Command {
		p.must(1, &command.Connect{Connection: 1, ClientID: "c", Expiry: 60})
		msg := command.Message{Topic: "t", QoS: 2}
		for i := range min(n, 65535) {
			p.must(1, &command.Publish{Connection: 1, PacketID: uint16(1 + i), Checksum: 1, Message: msg})
		}
		return p.OldPacketIDs(p.Index())[0]
	},
	"FailJob beside workers": func(p *priced, n int) command.Command {
		p.backlog(1, "$queue/q/t")
		p.subscribers(n, "$queue/q/t")
		return &command.FailJob{Connection: 1, Why: command.JobLate}
	},
	"SteerWorker beside workers": func(p *priced, n int) command.Command {
		p.backlog(1, "$queue/q/t")
		p.subscribers(n, "$queue/q/t")
		return &command.SteerWorker{Connection: 1, Filter: "$queue/q/t"}
	},
	"TakeBacklog of a keyed group": func(p *priced, n int) command.Command {
		p.sleepers(1, byTopic)
		p.backlog(4*n, "u")
		p.must(0, subscription(1, byTopic))
		cmd, _ := p.SearchBacklog("own", p.FactsOf("own").Conn, byTopic, new(replica.BacklogSearch))
		cmd.Deliveries = cmd.Deliveries[:100]
		return cmd
	},
	"Connect resumes a backlog": func(p *priced, n int) command.Command {
		p.backlog(n, "t")
		return takeover("ann", false)
	},
	"End leaves a backlog": func(p *priced, n int) command.Command {
		p.backlog(n, "$share/g/t")
		return &command.End{Connection: 1, HasUnsent: true}
	},
	"End leaves owned values": func(p *priced, n int) command.Command {
		for _, name := range series(n, "%d") {
			p.must(0, ownedValue(1, name, untilConnection))
		}
		return &command.End{Connection: 1}
	},
	"Publish beside other subscriptions": func(p *priced, n int) command.Command {
		p.subscribers(n, "u")
		return news()
	},
	"Publish to a large group": func(p *priced, n int) command.Command {
		p.subscribers(n, "$share/g/t")
		return news()
	},
	"Release among many": func(p *priced, n int) command.Command {
		for id := range uint16(n) {
			p.must(0, &command.Publish{Connection: 1, PacketID: id + 1, Message: command.Message{Topic: "t", QoS: 2}})
		}
		return &command.Release{Connection: 1, PacketID: 1}
	},
	"SteerBridge jumps with an index that exists": func(p *priced, n int) command.Command {
		p.bridge()
		p.retain(n, bridges.RefusedTopics("b")+"%d/x")
		cmd := &command.SteerBridge{Name: "b", Action: command.Discard}
		p.must(0, cmd)
		return cmd
	},
	"Subscribe jumps with an index that exists": func(p *priced, n int) command.Command {
		cmd := firstJump(p, n)
		p.must(0, cmd)
		return cmd
	},
	"Subscribe to more than a batch of retained messages": func(p *priced, n int) command.Command {
		p.retain(20*n, "r/%05d")
		return subscription(1, "#")
	},
	"Replay of a batch": func(p *priced, n int) command.Command {
		p.retain(20*n, "r/%05d")
		p.must(0, subscription(1, "#"))
		return &command.Replay{Connection: 1, Index: p.Index()}
	},
	"Unban among many": func(p *priced, n int) command.Command {
		for _, user := range series(n, "%d") {
			p.must(0, &command.Ban{Target: command.BanTarget{Kind: command.BanUser, Value: user}})
		}
		return &command.Unban{Target: command.BanTarget{Kind: command.BanUser, Value: "0"}}
	},
	"Publish evicts from a long queue": func(p *priced, n int) command.Command {
		p.sleepers(1, "t")
		p.keepNewest(n)
		return news()
	},
	"AskLimits lowers a limit below its use": func(p *priced, n int) command.Command {
		p.sleepers(n, "t")
		cmd := &command.AskLimits{Values: limit.Values{limit.Sessions: 10}}
		p.must(1, cmd)
		p.must(2, cmd)
		return cmd
	},
	"OfferMemory lowers the bound below its use": func(p *priced, n int) command.Command {
		p.sleepers(n, "t")
		cmd := &command.OfferMemory{Bytes: 1}
		p.must(1, cmd)
		return cmd
	},
	"SetQuota beside clients": func(p *priced, n int) command.Command {
		p.subscribers(n, "t")
		return &command.SetQuota{User: "crowd"}
	},
	"ReleaseClaim among many": func(p *priced, n int) command.Command {
		for i := range n {
			p.must(0, claimOf(1, command.Lease{Length: time.Hour}, fmt.Sprint(i%1000)))
		}
		p.must(0, &command.End{Connection: 1})
		return &command.ReleaseClaim{Name: "0"}
	},
	"CancelTimer among many": func(p *priced, n int) command.Command {
		cmd := news()
		cmd.Instructions = &command.Instructions{Timer: &command.Timer{Delay: time.Hour}}
		for range n {
			p.must(0, cmd)
		}
		return &command.CancelTimer{ID: 1}
	},
	"Confirm with a wrong signature": func(p *priced, n int) command.Command {
		list, ready := p.nextList(n / 10)
		p.must(0, &command.Approve{List: list, Until: math.MaxInt64})
		ready.Time--
		return &command.Confirm{List: list.Digest(), Promise: *ready}
	},
}

// linearCommands cost in proportion to the size of the state.
var linearCommands = map[string]costlyCommand{
	"Publish of several messages to subscribers": func(p *priced, n int) command.Command {
		p.subscribers(n, "t")
		return atomicOf(1, letter("t", 1, true), letter("t", 1, false))
	},
	"Publish of several messages to queues that refuse": func(p *priced, n int) command.Command {
		for _, name := range series(n, "%d") {
			p.must(0, &command.SetQueue{Name: name, Filter: "t", AtLimit: command.RefuseNew})
		}
		return atomicOf(1, letter("t", 1, true), letter("t", 1, false))
	},
	"Connect discards a backlog": func(p *priced, n int) command.Command {
		p.backlog(n, "t")
		return takeover("ann", true)
	},
	"Connect of another user": func(p *priced, n int) command.Command {
		p.backlog(n, "t")
		return takeover("bob", false)
	},
	"Connect of another user is refused": func(p *priced, n int) command.Command {
		p.backlog(n, "t")
		p.must(0, &command.SetQuota{User: "bob"})
		return takeover("bob", false)
	},
	"Connect with shared subscriptions": func(p *priced, n int) command.Command {
		p.must(0, subscription(1, series(n, "$share/g/%d")...))
		return takeover("ann", false)
	},
	"End keeps jobs": func(p *priced, n int) command.Command {
		p.backlog(n, "$queue/q/t")
		p.must(0, keeping(1))
		return &command.End{Connection: 1, Interrupted: true}
	},
	"Subscribe gets kept jobs": func(p *priced, n int) command.Command {
		p.must(0, &command.Connect{Connection: 2, ClientID: "worker"})
		p.must(0, keeping(2))
		for range n {
			p.must(0, news())
		}
		p.must(0, &command.Connect{Connection: 3, ClientID: "worker"})
		return keeping(3)
	},
	"End isolates jobs": func(p *priced, n int) command.Command {
		join := subscription(1, series(n, "$queue/%d/t")...)
		join.Queues.Details = true
		p.must(0, join)
		p.must(0, news())
		return crash(1)
	},
	"Connect with jobs": func(p *priced, n int) command.Command {
		p.backlog(n, "$queue/q/t")
		return takeover("ann", false)
	},
	"End with claims": func(p *priced, n int) command.Command {
		p.must(0, subscription(1, series(n, "$foxmq/claim/%d")...))
		return &command.End{Connection: 1}
	},
	"End with a will": func(p *priced, n int) command.Command {
		p.subscribers(n, "t")
		p.must(0, &command.Connect{Connection: 2, ClientID: "other", Will: &news().Message})
		return &command.End{Connection: 2, PublishWill: true}
	},
	"TakeBacklog of a group that takes turns": func(p *priced, n int) command.Command {
		p.crowd(1, n, command.Connect{User: "crowd", Expiry: 60, Yields: true}, func(c uint64) {
			p.must(1, subscription(c, inTurns))
			p.must(1, &command.Publish{Connection: c, Message: *letter("t", 1, false)})
			p.must(1, &command.End{Connection: c})
		})
		p.must(0, subscription(1, inTurns))
		return &command.TakeBacklog{Connection: 1, Filter: inTurns}
	},
	"End moves shared deliveries": func(p *priced, n int) command.Command {
		p.backlog(n, "$share/g/t")
		p.subscribers(n, "$share/g/t")
		return &command.End{Connection: 1}
	},
	"Disconnect ends subscriptions": func(p *priced, n int) command.Command {
		p.must(0, subscription(1, series(n, "%d")...))
		return &command.Disconnect{ClientID: "own", EndSession: true}
	},
	"RemoveSession ends subscriptions": func(p *priced, n int) command.Command {
		p.must(0, subscription(1, series(n, "%d")...))
		p.must(0, &command.End{Connection: 1})
		own, _ := p.ViewSession("own")
		return &command.RemoveSession{ClientID: "own", Connect: own.Connect}
	},
	"ForgetClaims": func(p *priced, n int) command.Command {
		names := subscription(1, series(n, "$foxmq/claim/%d")...)
		names.Lease = nil
		p.must(0, names)
		return &command.ForgetClaims{Connection: 1}
	},
	"Publish to sleepers": func(p *priced, n int) command.Command {
		p.sleepers(n, "t")
		return news()
	},
	"Publish at QoS 0 to sleepers": func(p *priced, n int) command.Command {
		p.sleepers(n, "t")
		return &command.Publish{Connection: 1, Message: command.Message{Topic: "t"}}
	},
	"Publish to full sessions": func(p *priced, n int) command.Command {
		p.sleepers(n, "t")
		p.must(0, &command.SetQuota{User: "crowd"})
		return news()
	},
	"Publish evicts from sessions": func(p *priced, n int) command.Command {
		p.sleepers(n, "t")
		p.keepNewest(100)
		return news()
	},
	"Publish evicts many jobs": func(p *priced, n int) command.Command {
		settings := command.QueueSettings{Bytes: 256 * int64(n)}
		p.must(0, &command.SetQueue{Name: "q", Filter: "t", Settings: settings, AtLimit: command.DropOldest})
		p.backlog(n, "u")

		cmd := news()
		cmd.Message.Payload = make([]byte, 200*n)
		return cmd
	},
	"Publish to a full group": func(p *priced, n int) command.Command {
		p.subscribers(n, "$share/g/t")
		p.must(0, &command.SetQuota{User: "crowd"})
		return news()
	},
	"Publish to a full keyed group": func(p *priced, n int) command.Command {
		p.subscribers(n/4, byTopic)
		p.must(0, &command.SetQuota{User: "crowd"})
		return news()
	},
	"Publish with a long key to keyed groups": func(p *priced, n int) command.Command {
		p.must(0, subscription(1, series(n, "$share/foxmq-by-topic.%d/#")...))
		return publishOn(1, strings.Repeat("t", 60*n))
	},
	"End moves keyed deliveries": func(p *priced, n int) command.Command {
		p.backlog(n, byClient)
		p.subscribers(replica.MaxKeyedMembers-1, byClient)
		return &command.End{Connection: 1}
	},
	"Unsubscribe moves keyed deliveries": func(p *priced, n int) command.Command {
		p.backlog(n, byClient)
		p.subscribers(replica.MaxKeyedMembers-1, byClient)
		return &command.Unsubscribe{Connection: 1, Filters: []string{byClient}, HasUnsent: true}
	},
	"Publish to groups": func(p *priced, n int) command.Command {
		p.must(0, subscription(1, series(n, "$share/%d/t")...))
		return news()
	},
	"Publish to queues": func(p *priced, n int) command.Command {
		p.must(0, subscription(1, series(n, "$queue/%d/t")...))
		return news()
	},
	"Publish to bookmarks": func(p *priced, n int) command.Command {
		p.crowd(1, n, command.Connect{Expiry: 60}, func(c uint64) {
			cmd := subscription(c, "t")
			cmd.From = &command.Start{}
			p.must(1, cmd)
			p.must(1, &command.Recall{Connection: c, Version: p.Index(), Near: true})
		})
		return news()
	},
	"Publish nearly matches wildcards": func(p *priced, n int) command.Command {
		levels := strings.NewReplacer("0", "a/", "1", "+/")
		for _, bits := range series(n, "%011bx") {
			p.must(0, subscription(1, levels.Replace(bits)))
		}
		return &command.Publish{Connection: 1, Message: command.Message{Topic: strings.Repeat("a/", 11)}}
	},
	"Publish finds expired deliveries": func(p *priced, n int) command.Command {
		p.sleepers(1, "t")
		p.backlog(n, "u")
		p.now += 2 * second
		return news()
	},
	"Piece completes a broadcast": func(p *priced, n int) command.Command {
		p.sleepers(10*n, "t")
		cmd := news()
		cmd.Message.Payload = make([]byte, command.PieceSize)
		p.must(0, new(command.PieceOf(cmd.Append(nil), 0)))
		return new(command.PieceOf(cmd.Append(nil), 1))
	},
	"Piece begins a long message": func(_ *priced, n int) command.Command {
		return &command.Piece{Total: n << 14, Data: make([]byte, command.PieceSize)}
	},
	"Fragment begins a long command": func(_ *priced, n int) command.Command {
		return &command.Fragment{Span: command.Span{Total: n << 14, Data: []byte{1}}}
	},
	"Part begins a long command": func(_ *priced, n int) command.Command {
		return &command.Part{Span: command.Span{Total: n << 14, Data: []byte{1}}}
	},
	"Fragment completes many filters": func(p *priced, n int) command.Command {
		whole := subscription(1, series(n, "%d")...).Append(nil)
		p.must(0, fragmentOf(whole, 0, len(whole)-1))
		return fragmentOf(whole, len(whole)-1, len(whole))
	},
	"Import to sleepers": func(p *priced, n int) command.Command {
		p.sleepers(n, "t")
		return &command.Import{Name: "b", Term: p.bridge(), Message: news().Message}
	},
	"Resend to sleepers": func(p *priced, n int) command.Command {
		p.sleepers(n, "t")
		p.retain(1, bridges.RefusedTopics("b")+"%d")
		return &command.Resend{Name: "b", ID: "0", Message: news().Message}
	},
	"Subscribe to many filters": func(_ *priced, n int) command.Command {
		return subscription(1, series(n, "%d")...)
	},
	"Subscribe passes over retained messages": func(p *priced, n int) command.Command {
		p.retain(n, "%d/a/x")
		p.retain(n, "%d/b/y")
		return subscription(1, "+/a/y")
	},
	"Unsubscribe from groups": func(p *priced, n int) command.Command {
		p.must(0, subscription(1, series(n, "$share/%d/t")...))
		return &command.Unsubscribe{Connection: 1, Filters: series(n, "$share/%d/t")}
	},
	"Recall sends parked messages": func(p *priced, n int) command.Command {
		cmd := subscription(1, "t")
		cmd.From = &command.Start{}
		p.must(0, cmd)
		version := p.Index()
		p.must(0, &command.Recall{Connection: 1, Version: version, Near: true})
		p.backlog(n, "u")
		return &command.Recall{Connection: 1, Version: version, To: command.Start{Index: version + 2}}
	},
	"Ack gets a large job": func(p *priced, n int) command.Command {
		p.backlog(1024, "$queue/q/t")
		cmd := news()
		cmd.Message.Payload = make([]byte, n<<10)
		p.must(0, cmd)
		return &command.Ack{Connection: 1, Done: []uint64{0}}
	},
	"SetQueue with workers": func(p *priced, n int) command.Command {
		p.subscribers(n, "$queue/q/t")
		return &command.SetQueue{Name: "q"}
	},
	"SetQueue takes over jobs": func(p *priced, n int) command.Command {
		p.backlog(n, "$queue/q/t")
		return &command.SetQueue{Name: "q", AtLimit: command.RefuseNew}
	},
	"RemoveQueue with jobs": func(p *priced, n int) command.Command {
		p.backlog(n, "$queue/q/t")
		return &command.RemoveQueue{Name: "q"}
	},
	"RemoveQueue with workers": func(p *priced, n int) command.Command {
		p.subscribers(n, "$queue/q/t")
		return &command.RemoveQueue{Name: "q"}
	},
	"SetQueue that workers wait for": func(p *priced, n int) command.Command {
		p.subscribers(n, "$queue/q/t")
		p.must(0, &command.RemoveQueue{Name: "q"})
		return &command.SetQueue{Name: "q", Filter: "t"}
	},
	"Ack lets jobs rest": func(p *priced, n int) command.Command {
		return p.rejectAll(n, command.QueueSettings{JobTimes: command.JobTimes{Backoff: 1}})
	},
	"RepairQueue purges": func(p *priced, n int) command.Command {
		p.backlog(1024+n, "$queue/q/t")
		return &command.RepairQueue{Name: "q"}
	},
	"RepairQueue resends": func(p *priced, n int) command.Command {
		p.must(0, p.rejectAll(n, command.QueueSettings{Attempts: 1}))
		return &command.RepairQueue{Name: "q", Resend: true}
	},
	"Ban beside clients": func(p *priced, n int) command.Command {
		p.subscribers(4*n, "t")
		return &command.Ban{Target: command.BanTarget{Kind: command.BanUser, Value: "crowd"}}
	},
	"Put beside clients": func(p *priced, n int) command.Command {
		p.subscribers(4*n, "t")
		return &command.Put{Key: "user/crowd", Value: []byte("{}"), If: command.Always}
	},
	"Put of unordered topics": func(_ *priced, n int) command.Command {
		filter := "%d" + strings.Repeat("/+/a-longer-name", n/16)
		list, _ := keyvalue.NewUnordered(series(keyvalue.MaxUnorderedFilters, filter)...)
		return list.Put()
	},
	"SetBridges": func(_ *priced, n int) command.Command {
		cmd := &command.SetBridges{}
		for _, name := range series(n/10, "b%03d") {
			cmd.Specs = append(cmd.Specs, command.BridgeSpec{Name: name})
		}
		return cmd
	},
	"SteerBridge changes a large record": func(p *priced, n int) command.Command {
		term := p.bridge()
		for _, source := range series(n, "%0500d") {
			p.must(0, &command.Import{Name: "b", Term: term, Source: source, Message: news().Message})
		}
		return &command.SteerBridge{Name: "b", Action: command.Pause}
	},
	"Approve a long list": func(p *priced, n int) command.Command {
		list, _ := p.nextList(n / 4)
		return &command.Approve{List: list, Until: math.MaxInt64}
	},
	"Rise with many promises": func(_ *priced, n int) command.Command {
		return &command.Rise{Level: 99, Promises: slices.Repeat([]event.LevelPromise{{Level: 99}}, n/4)}
	},
	"Suspect ends connections": func(p *priced, n int) command.Command {
		p.subscribers(n, "t")
		cmd := &command.Suspect{Member: 1, Incarnation: 1}
		p.must(2, cmd)
		p.must(3, cmd)
		return cmd
	},
	"Invite beside invitations": func(p *priced, n int) command.Command {
		for range n {
			p.must(0, &command.Invite{Key: madeUpKey(p.Index())})
		}
		return invitationOf(0, 0)
	},
	"Revoke removes followers": func(p *priced, n int) command.Command {
		p.followers(n / 5)
		return &command.Revoke{Invitation: testToken(0).Invitation()}
	},
	"RemoveFollower ends connections": func(p *priced, n int) command.Command {
		p.followers(1)
		p.crowd(256, n, command.Connect{Will: &news().Message}, nil)
		return &command.RemoveFollower{Key: p.follower(256).Key}
	},
	"StartFollower ends connections": func(p *priced, n int) command.Command {
		p.followers(1)
		p.crowd(256, n, command.Connect{Will: &news().Message}, nil)
		p.from = 256
		return &command.StartFollower{}
	},
	"StopFollower ends connections": func(p *priced, n int) command.Command {
		p.followers(1)
		p.crowd(256, n, command.Connect{Will: &news().Message}, nil)
		p.from = 256
		return &command.StopFollower{}
	},
	"Suspect ends a follower's connections": func(p *priced, n int) command.Command {
		p.followers(1)
		p.crowd(256, n, command.Connect{Will: &news().Message}, nil)
		p.suspect(256, 1, 2)
		return &command.Suspect{Member: 256, Incarnation: p.Incarnation(256)}
	},
	"Tick after a restart withdraws suspicions of followers": func(p *priced, n int) command.Command {
		p.followers(n / 5)
		for i := range n / 5 {
			p.suspect(256+i, 0)
		}
		p.headers[0] = command.Header{Incarnation: 2}
		return &command.Tick{}
	},
	"AskTrust ends connections": func(p *priced, n int) command.Command {
		p.subscribers(n, "$share/g/t")
		return p.lastVote()
	},
	"AskTrust keeps sessions": func(p *priced, n int) command.Command {
		p.sleepers(n, "t")
		return p.lastVote(func(s *trust.Spec) { s.Scopes = nil })
	},
	"AskTrust with many scopes": func(p *priced, n int) command.Command {
		scopes := slices.Repeat([]trust.Scope{{Users: []string{"*"}}}, 3*n)
		return &command.AskTrust{Rules: testbedRules(p.t, func(s *trust.Spec) { s.Scopes = scopes })}
	},
	"Publish in a large scope": func(p *priced, n int) command.Command {
		p.limitAnn(n)
		return publishOn(1, padded(0, 1000)+"/x")
	},
	"Subscribe in a large scope": func(p *priced, n int) command.Command {
		p.limitAnn(n)
		return subscription(1, "$share/g/x")
	},
	"Tick after a restart": func(p *priced, n int) command.Command {
		p.crowd(0, n, command.Connect{Will: &news().Message}, nil)
		p.headers[0] = command.Header{Incarnation: 2}
		return &command.Tick{}
	},
	"Tick when sessions expire": func(p *priced, n int) command.Command {
		p.sleepers(n, "t")
		return p.later(&command.Tick{})
	},
	"Tick when retained messages expire": func(p *priced, n int) command.Command {
		p.retain(n, "%d")
		return p.later(&command.Tick{})
	},
	"CaughtUp when jobs expire": func(p *priced, n int) command.Command {
		p.must(0, &command.SetQueue{Name: "q", Filter: "t"})
		p.backlog(n, "u")
		return p.later(&command.CaughtUp{Check: 1, Answer: command.Reached})
	},
}

// measure applies the command in a state of size n. It returns the counted work, and the bytes that
// were allocated, which do not depend on what the machine counts.
func (c costlyCommand) measure(t *testing.T, n int) (price time.Duration, allocated uint64) {
	p := newPriced(t)
	cmd := c(p, n)
	tx := p.encode(p.from, cmd)

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	p.ApplyFrom(p.now, originOf(p.from), tx, &p.res)
	p.res.AppendDigest(nil)
	runtime.ReadMemStats(&after)
	return p.Price(), after.TotalAlloc - before.TotalAlloc
}

// The worst case of each command is counted, and grows no faster than the state.
func TestWorstPrices(t *testing.T) {
	const small, large = 250, 1000
	check := func(commands map[string]costlyCommand, least, most float64) {
		for name, command := range commands {
			t.Run(name, func(t *testing.T) {
				base, _ := command.measure(t, small)
				price, allocated := command.measure(t, large)

				if growth := float64(price) / float64(base); growth < least || growth > most {
					t.Errorf("the price grows from %v to %v, want by a factor of %v to %v", base, price, least, most)
				}
				if allocated > 8*uint64(price)+64<<10 {
					t.Errorf("it allocates %d bytes, but counts only %v", allocated, price)
				}
			})
		}
	}

	check(constantCommands, 0.99, 1.01)
	check(linearCommands, 2.5, 4.5)
}

// firstJump is a search that builds three columns of the index of retained messages.
func firstJump(p *priced, n int) command.Command {
	p.retain(n, "d/%d/k%[1]d")
	return subscription(1, "d/+/k200", "+/+/k200/#", "d/+")
}

// The exception to TestWorstPrices: only some nodes may have to build the index, so no price can
// include that work. It grows with the retained messages (decision 0016).
func TestBuildingTheIndexHasNoPrice(t *testing.T) {
	const small, large = 250, 4000
	base, _ := costlyCommand(firstJump).measure(t, small)
	price, allocated := costlyCommand(firstJump).measure(t, large)
	if price != base {
		t.Errorf("the price grows from %v to %v", base, price)
	}
	if each := allocated / large; each < 16 || each > 128 {
		t.Errorf("the first search allocates %d bytes for each retained message", each)
	}

	_, allocated = constantCommands["Subscribe jumps with an index that exists"].measure(t, large)
	if allocated > 4*large {
		t.Errorf("the second search allocates %d bytes", allocated)
	}
}

// BenchmarkPrices compares the time that each costly command takes with its price.
func BenchmarkPrices(b *testing.B) {
	for _, commands := range []map[string]costlyCommand{constantCommands, linearCommands} {
		for name, command := range commands {
			b.Run(name, func(b *testing.B) {
				fastest := math.Inf(1)
				for b.Loop() {
					p := newPriced(b)
					cmd := command(p, 1000)
					tx := p.encode(p.from, cmd)

					began := time.Now()
					p.ApplyFrom(p.now, originOf(p.from), tx, &p.res)
					p.res.AppendDigest(nil)
					fastest = min(fastest, float64(time.Since(began))/float64(p.Price()))
				}
				b.ReportMetric(fastest, "time/price")
			})
		}
	}
}
