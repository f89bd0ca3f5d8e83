package replica_test

import (
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// rareSequence submits commands that chance would seldom put together, and loads the resulting state.
func (x *traffic) rareSequence() {
	anyOf(x,
		x.visitWithAWill, x.cancelAWill, x.removeAUser, x.beginALongCommand, x.readPartOfABacklog,
		x.setManyTimers, x.floodAQueue, x.claimAsAProgram, x.fallBehind, x.strainFollowers,
		x.crashAKeyedMember, x.blameAJob, x.pardonAJob, x.replaceAYieldingMember,
	)()
	x.Followers() // fills a cache
	x.load()
}

// connectAnew submits a CONNECT under an unused number, and returns that.
func (x *traffic) connectAnew(node int, c command.Connect) (connection uint64) {
	c.Connection = x.Index() + 1
	x.submit(node, &c)
	return c.Connection
}

// visitWithAWill orders a client's CONNECT after a rival, when the client has left already.
func (x *traffic) visitWithAWill() {
	node, before := x.node(), x.Index()
	x.submit(node, &command.Tick{}) // leaves a lower number for the visitor
	x.connectAnew(node, command.Connect{ClientID: "x", Mark: &command.Mark{Index: before, Time: x.now}})

	x.now += second
	mark := &command.Mark{Index: before, Time: x.now, Queued: x.oneIn(2), Gone: true}
	x.submit(node, &command.Connect{Connection: before + 1, ClientID: "x", Will: x.message(), Mark: mark})
	if !mark.Queued {
		x.submit(node, &command.End{Connection: before + 1, PublishWill: true})
	}
}

func (x *traffic) cancelAWill() {
	c := command.Connect{ClientID: "y", Expiry: 99, Will: x.message(), WillDelay: 30}
	c.WillInstructions = &command.Instructions{Timer: x.timer()}

	x.submit(0, &command.End{Connection: x.connectAnew(0, c), PublishWill: true})
	x.administer(&command.CancelTimer{ID: x.FactsOf("y").ConnectedAt, WillOf: "y"})
}

// removeAUser leaves the user's ceiling, and rules for all users.
func (x *traffic) removeAUser() {
	for _, key := range []string{"user/*", "user/ann", "gone/ann"} {
		x.administer(&command.Put{Key: key, Value: []byte{1}, If: command.Always})
	}
}

func (x *traffic) beginALongCommand() {
	x.addFollower()

	node := x.node()
	data := make([]byte, command.PieceSize)
	total := anyOf(x, 3*len(data), 9<<20)
	kind := x.IntN(3)
	for i := range 2 {
		span := command.Span{Total: total, Offset: i * len(data), Data: data}
		x.order(node, []command.Command{
			&command.Piece{Total: total, Number: i, Data: data},
			&command.Fragment{Span: span},
			&command.Part{Span: span},
		}[kind])
	}

	// A restart drops the command, which would slow down all later loads.
	x.load()
	x.restart(node)
}

// setManyTimers sets timers that are due together, and lets time pass.
func (x *traffic) setManyTimers() {
	conn := x.connectAnew(0, command.Connect{ClientID: "x"})
	for range 5 {
		in := &command.Instructions{Timer: &command.Timer{Delay: time.Millisecond}}
		x.order(0, &command.Publish{Connection: conn, Message: *letter("t/1", 1, true), Instructions: in})
	}
	for range 3 {
		x.now += second / 3
		x.order(0, &command.Tick{})
	}
}

func (x *traffic) floodAQueue() {
	conn := x.connectAnew(0, command.Connect{ClientID: "y"})
	x.submit(0, subscription(conn, "$queue/a/#"))
	x.submit(0, oneBlockOfMessages(conn))
}

// blameAJob lets a worker crash, and then a burst of jobs come, while the other worker is busy.
func (x *traffic) blameAJob() {
	var conn uint64
	for _, id := range []string{"x", "y"} {
		conn = x.connectAnew(0, command.Connect{ClientID: id})
		join := subscription(conn, "$queue/a/#")
		join.Queues = &command.QueueTerms{Window: 2, Details: true}
		x.submit(0, join)
		x.submit(0, &command.Publish{Connection: conn, Message: *letter("t/1", 1, false)})
	}
	x.submit(0, &command.Publish{Connection: conn, Message: *letter("t/1", 1, false)})
	x.submit(0, crash(conn))

	x.load()
	x.submit(0, oneBlockOfMessages(x.FactsOf("x").Conn.Number))
}

// pardonAJob lets workers crash until a job has had company on its last attempt.
func (x *traffic) pardonAJob() {
	for crashes := range 3 {
		conn := x.connectAnew(0, command.Connect{ClientID: "x", Clean: true})
		join := subscription(conn, "$queue/p/#")
		join.Queues = &command.QueueTerms{Window: 2, Details: true, Settings: command.QueueSettings{Attempts: 2}}
		x.submit(0, join)

		for range 2 - min(crashes, 2) {
			x.submit(0, &command.Publish{Connection: conn, Message: *letter("t/1", 1, false)})
		}
		for range 20 * (crashes % 2) {
			x.now += second / 3
			x.order(0, &command.Tick{})
		}
		x.submit(0, crash(conn))
	}
}

func (x *traffic) claimAsAProgram() {
	x.voteOnTrust()
	conn := x.connectAnew(onRobot1, command.Connect{ClientID: "$foxmq/durable/d", User: "robot-1"})
	x.submit(onRobot1, subscription(conn, "$foxmq/claim/a"))
}

// fallBehind gives an absent client a backlog in the history.
func (x *traffic) fallBehind() {
	quota := quotaOf("ben", limit.PoolWaiting, 1)
	quota.AtLimit = command.UseHistory
	x.administer(quota)

	absent := x.connectAnew(0, command.Connect{ClientID: "y", User: "ben", Expiry: 99})
	x.submit(0, subscription(absent, "t/#"))
	x.submit(0, &command.End{Connection: absent})

	conn := x.connectAnew(0, command.Connect{ClientID: "x"})
	for i := range 2 {
		x.submit(0, &command.Publish{Connection: conn, Message: *letter("t/1", 1, i > 0)})
	}
}

// strainFollowers starts a follower after another has used up their budget. Both are suspected.
func (x *traffic) strainFollowers() {
	x.administer(invitationOf(0, 0))
	x.submit(0, trafficAdmissions[0])
	x.submit(0, trafficAdmissions[1])

	for _, f := range x.Followers().Followers {
		x.submit(f.Number, &command.StartFollower{Nonce: followerNonce})
		conn := x.connectAnew(f.Number, command.Connect{ClientID: "x"})
		for range 3 {
			x.submit(f.Number, &command.Publish{Connection: conn, Message: *letter("t/1", 1, true)})
		}
		x.submit(0, &command.Suspect{Member: f.Number, Incarnation: x.Incarnation(f.Number)})
	}
}

// replayRetained leaves a retained message in a session, which the first level stores differently.
func (x *traffic) replayRetained() {
	conn := x.connectAnew(0, command.Connect{ClientID: "x", Expiry: 99})
	x.submit(0, &command.Publish{Connection: conn, Message: *letter("t/1", 1, true)})
	x.submit(0, subscription(conn, "t/#"))
}

// readPartOfABacklog empties one of a session's blocks. After a load, a retained message must wait.
func (x *traffic) readPartOfABacklog() {
	x.administer(quotaOf("ann", limit.PoolWaiting, command.NoQuota))
	conn := x.connectAnew(0, command.Connect{ClientID: "x", User: "ann", Clean: true, Expiry: 99})
	x.submit(0, subscription(conn, "t/#"))
	x.submit(0, oneBlockOfMessages(conn))

	read := x.FactsOf("x").Deliveries
	x.submit(0, &command.Publish{Connection: conn, Message: *letter("t/1", 1, true)})
	x.submit(0, &command.Ack{Connection: conn, Done: read})
	x.load()

	x.administer(quotaOf("ann", limit.PoolWaiting, 1))
	x.submit(0, subscription(conn, "t/#"))
}

func oneBlockOfMessages(conn uint64) command.Command {
	return atomicOf(conn, slices.Repeat([]*command.Message{letter("t/1", 1, false)}, 64)...)
}
