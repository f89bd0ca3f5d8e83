package replica_test

import (
	"fmt"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/keyvalue"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// operate does one of the things that operators and nodes do, if the seed uses it.
func (x *traffic) operate() {
	if check := x.BudgetCheck(); check != nil && x.oneIn(5) {
		answer := anyOf(x, command.Reached, command.GoOn)
		x.vote(&command.CaughtUp{Check: check.Index, Answer: answer, Latency: time.Millisecond})
	}

	operations := []func(){
		x.removeClient, x.removeLeftovers, x.setQuota, x.setPolicy, x.ban, x.putEntry,
		x.setQueue, x.setQueue, x.emptyQueue, x.runBridge,
		x.voteOnLimits, x.offerMemory, x.voteOnTrust, x.changeMembers,
		x.addFollower, x.changeFollower, x.suspect, x.restartMember, x.overload, x.recoverCluster,
		x.correctTime, x.noteRestore, x.setMarks,
	}
	if i := x.IntN(len(operations)); x.uses(fmt.Sprint("operation ", i)) {
		operations[i]()
	}
}

// administer submits one of the commands, as an operator would.
func (x *traffic) administer(choices ...command.Command) {
	cmd := anyOf(x, choices...)
	if x.uses("deadlines") {
		cmd = &command.Before{Deadline: x.now + second, Command: cmd}
	}
	x.submit(orZero(x, x.member()), cmd)
}

// vote has nearly all members submit a command.
func (x *traffic) vote(cmd command.Command) {
	for _, member := range x.members.Members {
		if !x.oneIn(9) {
			x.submit(member.Number, cmd)
		}
	}
}

func (x *traffic) setMarks() {
	member := x.member()
	mark := command.UserMark{Name: anyOf(x, "ann", "bob"), Member: member, Value: anyOf(x, "", "a", "a", "b")}
	if x.oneIn(5) {
		mark.Member = x.IntN(8)
	}
	x.submit(member, &command.SetMarks{Marks: []command.UserMark{mark}})
}

func (x *traffic) correctTime() {
	if x.oneIn(2) {
		x.administer(&command.SetTime{})
	}
	clock := x.ConsensusTime() + anyOf[int64](x, -5000, -30, 0, 30, 5000)*second
	x.vote(&command.ReportClock{Time: clock, Answers: x.Corrections().Asked()})

	if x.oneIn(2) {
		x.load()
	}
}

func (x *traffic) noteRestore() {
	x.now += anyOf[int64](x, 0, 700) * second
	x.administer(&command.Restored{Index: x.pastIndex(), Time: x.now})
}

func (x *traffic) removeClient() {
	c := x.client()
	x.administer(
		&command.Disconnect{ClientID: c.ID, EndSession: x.oneIn(2)},
		&command.RemoveSession{ClientID: c.ID, Connect: c.ConnectedAt},
	)
}

// removeLeftovers removes timers, claims, wills and packet identifiers.
func (x *traffic) removeLeftovers() {
	c := x.client()
	x.administer(
		&command.CancelTimer{ID: x.LastTimerID()},
		&command.ReleaseClaim{Name: anyOf(x, "a", "b")},
		&command.DropWill{ClientID: c.ID, Index: x.Index()},
	)

	if drop := dropOfAVisitor(x.Machine); drop != nil {
		x.administer(drop)
	}
	if free := orZero(x, x.OldPacketIDs(x.Index())...); free != nil {
		x.administer(free)
	}
}

func (x *traffic) setQuota() {
	pool := limit.Pool(x.IntN(int(limit.Pools)))
	x.administer(quotaOf(anyOf(x, x.users...), pool, anyOf[int64](x, 0, 2, 2000, command.NoQuota)))
}

// setPolicy sets how many messages may wait for a user, and what happens to further ones.
func (x *traffic) setPolicy() {
	c := quotaOf(anyOf(x, x.users...), limit.PoolWaiting, anyOf[int64](x, 6, 150, command.NoQuota))
	c.AtLimit = anyOf(x, command.UseHistory, command.DropOldest, command.DropNew)
	x.administer(c)
}

func (x *traffic) ban() {
	whom := anyOf(x,
		target(command.BanClient, anyOf(x, x.clients...)),
		target(command.BanUser, anyOf(x, "ann", "ben", padded(1, 100))),
		target(command.BanAddress, "192.0.2.0/24"),
	)
	x.administer(&command.Ban{Target: whom, Seconds: x.Uint32N(3), Reason: "why"}, &command.Unban{Target: whom})
}

func (x *traffic) putEntry() {
	unordered, _ := keyvalue.NewUnordered(orZero(x, []string{"t/#"})...)
	user := anyOf(x, "user/", "gone/") + anyOf(x, x.users...)
	x.administer(
		unordered.Put(),
		&command.Put{Key: fmt.Sprintf(command.ErasureKey, x.pastIndex(), 0), Value: []byte{1}},
		&command.Put{Key: user, Value: make([]byte, x.IntN(3)), If: command.Always},
	)
}

func (x *traffic) setQueue() {
	x.administer(&command.SetQueue{
		Name:     anyOf(x, "a", "a", "b"),
		Filter:   orZero(x, "#", "t/+"),
		Settings: x.queueSettings(),
		AtLimit:  orZero(x, command.DropNew, command.RefuseNew, command.DropOldest),
	})
}

func (x *traffic) emptyQueue() {
	name := anyOf(x, "a", "a", "a.dead", "b")
	x.administer(
		&command.RemoveQueue{Name: name},
		&command.RepairQueue{Name: name, Resend: x.oneIn(2), Through: orZero[uint64](x, 5)},
	)
}

func (x *traffic) bridgeTerm() uint64 {
	if all := x.Bridges().All; len(all) > 0 {
		return all[0].Term
	}
	return 0
}

func (x *traffic) runBridge() {
	if x.bridgeTerm() == 0 || x.oneIn(9) {
		x.administer(&command.SetBridges{Specs: orZero(x,
			[]command.BridgeSpec{{Name: "q", Sends: true, Filters: []string{"t/+"}}},
			[]command.BridgeSpec{{Name: "q", Config: "c"}},
		)})
		x.administer(&command.SteerBridge{Name: "q", Action: command.Claim})
	}

	for range 3 {
		x.administer(&command.SteerBridge{
			Name:   "q",
			Action: command.BridgeAction(x.IntN(int(command.OutOfStep) + 1)),
			Term:   x.bridgeTerm(),
			Index:  x.Index(),
			Cause:  anyOf(x, command.ByOperator, command.AtLimit, command.Gone),
			Note:   "note",
		})
		x.submit(0, x.bridgeImport())
	}
	x.administer(&command.Resend{Name: "q", ID: "1", Message: *x.message()})
}

func (x *traffic) bridgeImport() command.Command {
	c := &command.Import{
		Name:    "q",
		Term:    x.bridgeTerm(),
		Source:  orZero(x, "source"),
		Offset:  command.Offset{1, x.pastIndex()},
		Refresh: command.Refresh(x.IntN(int(command.OwnOnly) + 1)),
		Since:   x.pastIndex(),
		Message: *x.message(),
	}
	c.IfAbsent = c.Refresh == 0 && x.oneIn(3)
	c.Arrived, c.Expected = x.arrival()

	if x.Level() >= level.TrackedValues && x.oneIn(2) {
		c.Tracked = uint64(1 + x.IntN(3))
		c.IfChanged = x.oneIn(2)
	}
	if x.oneIn(3) {
		c.Message.Topic = bridges.RefusedTopics("q") + "1"
		c.Message.Retain = true
	}
	return c
}

func (x *traffic) voteOnLimits() {
	var values limit.Values
	for l := range limit.Count {
		values[l] = anyOf(x, 0, 0, l.Info().Floor, l.Info().Ceiling)
	}
	x.vote(&command.AskLimits{Values: values})
}

func (x *traffic) offerMemory() {
	x.vote(&command.OfferMemory{Bytes: anyOf[int64](x, 0, 1, 20_000, 100_000, 1<<20, 16<<20)})
}

func (x *traffic) voteOnTrust() {
	all := []string{"*"}
	narrow := trust.Scope{
		Users:   []string{anyOf(x, "ann", "ben", "robot-1")},
		Nodes:   orZero(x, all),
		Clients: orZero(x, all),
		Publish: orZero(x, []string{"t/#"}),
		Take:    orZero(x, []string{"$queue/a", "$share/g/#"}),
	}
	wide := trust.Scope{Users: []string{"*", ""}, Nodes: all, Clients: []string{"*", "$foxmq/durable/*"}}

	x.vote(&command.AskTrust{Rules: testbedRules(x.t, func(s *trust.Spec) {
		s.Off = x.oneIn(5)
		s.Nodes[onSpare].Administrator = x.oneIn(2)
		s.Scopes = []trust.Scope{narrow, wide}
	})})
}

// changeMembers removes or replaces member 1, or adds a member.
func (x *traffic) changeMembers() {
	newcomer := testSecret(4)
	leaves, joins := []int{1}, []membership.Member(nil)
	if x.oneIn(2) {
		leaves, joins = nil, []membership.Member{{Number: anyOf(x, 1, -1), Key: &newcomer.PublicKey}}
	}
	next, err := x.members.Next(leaves, joins)
	if err != nil {
		return
	}

	x.vote(&command.Approve{List: next, Until: x.now + 60*second})
	if joins != nil {
		ready, _ := membership.SignReady(next, newcomer, x.Time())
		x.submit(0, &command.Confirm{List: next.Digest(), Promise: *ready})
	}
}

// rise takes the cluster to the next level, or to the highest.
func (x *traffic) rise() {
	x.replayRetained()
	x.load()

	r := &command.Rise{Level: anyOf(x, max(x.Level()+1, level.Queues), level.Highest)}
	for slot := range x.members.Members {
		r.Promises = append(r.Promises, event.LevelPromise{Creator: slot, Level: r.Level, Time: x.now})
	}
	x.submit(0, r)
	x.load()
}

// trafficAdmissions are signed only once, since that is slow.
var trafficAdmissions = []*command.Admit{
	admissionOf(0, madeUpKey(1)), admissionOf(0, madeUpKey(2)), admissionOf(1, madeUpKey(1)),
}

func (x *traffic) addFollower() {
	x.administer(invitationOf(x.IntN(2), orZero[uint32](x, 5)))
	x.submit(x.node(), anyOf(x, trafficAdmissions...))

	if followers := x.Followers().Followers; len(followers) > 0 {
		number := anyOf(x, followers...).Number
		x.submit(number, &command.StartFollower{Nonce: followerNonce})
		x.submit(number, orZero[command.Command](x, &command.NameFollower{Host: "host"}))
	}
}

func (x *traffic) changeFollower() {
	if node := x.node(); follower.Is(node) {
		x.submit(node, &command.StopFollower{})
		return
	}
	x.administer(&command.RemoveFollower{Key: madeUpKey(1)}, &command.Revoke{Invitation: testToken(0).Invitation()})
}

func (x *traffic) suspect() {
	node := x.node()
	for _, by := range x.members.Members {
		if by.Number == node {
			continue
		}

		x.submit(by.Number, &command.Suspect{Member: node, Incarnation: x.Incarnation(node)})
		if x.oneIn(9) {
			x.submit(by.Number, &command.Suspect{Member: node, Incarnation: x.Incarnation(node), Withdraw: true})
		}
	}
}

func (x *traffic) restartMember() { x.restart(x.member()) }

func (x *traffic) restart(node int) {
	if follower.Is(node) {
		x.order(node, &command.StartFollower{Nonce: followerNonce})
		return
	}
	x.orderAs(node, command.Header{Incarnation: x.Incarnation(node) + 1}, &command.Tick{})
}

// overload uses up a node's budget for timers, which a state this small cannot do by itself.
func (x *traffic) overload() {
	if x.Level() < level.Budgets {
		return
	}

	node := x.node()
	x.beginEvent() // a load may have followed the last one, and dropped its expectation
	x.Overload(node)
	x.twin.Overload(node)
	x.order(0, &command.CaughtUp{Check: 1, Answer: command.Reached}) // any transaction that no budget holds up
}

func (x *traffic) recoverCluster() {
	if x.oneIn(4) {
		x.resettle(anyOf(x, 1, 4))
	}
}
