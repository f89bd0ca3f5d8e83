package replica_test

import (
	"slices"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
)

func (x *traffic) hasBacklog() bool { return slices.ContainsFunc(x.filters, x.HasBacklog) }

// takeBacklog returns what the client's node would ask for, or else a guess.
func (x *traffic) takeBacklog(c replica.ClientFacts) command.Command {
	for _, filter := range x.filters {
		if cmd, _ := x.SearchBacklog(c.ID, c.Conn, filter, new(replica.BacklogSearch)); cmd != nil {
			return cmd
		}
	}

	guess := command.HeldDelivery{Member: x.Uint64N(x.Index() + 1), Number: x.Uint64N(4)}
	return &command.TakeBacklog{
		Connection: c.Conn.Number,
		Filter:     anyOf(x, byClient, byTopic, "$share/g/#"),
		Deliveries: []command.HeldDelivery{guess},
	}
}

// crashAKeyedMember restarts the node of a member that has the keys of an absent one. The third member
// may come too late to take them, and the budget too late to settle the session.
func (x *traffic) crashAKeyedMember() {
	join := func(node int, c command.Connect) uint64 {
		conn := x.connectAnew(node, c)
		cmd := subscription(conn, byTopic)
		cmd.Subscriptions[0].QoS = 1
		x.submit(node, cmd)
		return conn
	}
	publish := func(node int, conn uint64) {
		for _, name := range series(8, "t/%d") {
			x.submit(node, &command.Publish{Connection: conn, Message: *letter(name, anyOf(x, x.sizes...), false)})
		}
	}

	x.submit(0, &command.End{Connection: join(0, command.Connect{ClientID: "v", Expiry: 99})})
	for _, id := range []string{"z", "w"} { // RetainAtGreatCost lets these wills use up the budget
		x.connectAnew(0, command.Connect{ClientID: id, Will: letter("t/1", 1, true)})
	}
	publish(0, join(0, command.Connect{ClientID: "x", Clean: true, Expiry: anyOf[uint32](x, 0, 99)}))

	other := x.member()
	if x.oneIn(2) {
		join(other, command.Connect{ClientID: "y"})
	}
	x.restart(0)
	publish(other, join(other, command.Connect{ClientID: "y"}))
}

// replaceAYieldingMember leaves a backlog in a group that takes turns, and lets a successor begin to take it.
func (x *traffic) replaceAYieldingMember() {
	var conn uint64
	for _, id := range []string{"v", "y"} {
		conn = x.connectAnew(0, command.Connect{ClientID: id, Expiry: 99, Yields: true})
		cmd := subscription(conn, inTurns)
		cmd.Subscriptions[0].QoS = 1
		x.submit(0, cmd)

		for range 3 {
			x.submit(0, &command.Publish{Connection: conn, Message: *letter("t", anyOf(x, x.sizes...), false)})
		}
		if id == "v" {
			x.submit(0, &command.End{Connection: conn})
		}
	}

	x.load()
	x.submit(0, &command.TakeBacklog{Connection: conn, Filter: inTurns})
}
