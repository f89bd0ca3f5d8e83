package replica_test

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// churn does to a keyed group all that can happen to its members, and checks only what clients and
// operators see. The messages of each key count upwards.
//
// A member that joins may race the previous owner of a key, so all handle their messages first.
type churn struct {
	*replica.Machine
	*rand.Rand
	t       *testing.T
	headers [4]command.Header
	ids     []string
	conns   map[string]command.Conn // of the connected members
	qos     map[string]byte         // of their latest subscriptions
	story   []string                // for the report of a failure

	published, handled map[string]int // the latest message of each key
	open               int            // messages that are neither handled nor counted as dropped
	excused            uint64         // Counts.SharedDiverted when no message was open last
	checked, unchecked int            // handled messages, by whether their order was promised
}

var churnSeeds = flag.Uint64("churn.seeds", 2000, "the number of runs of TestAKeyKeepsItsOrderOrIsCounted")

// firstChurnSeed is chosen so that the usual runs include a rare case: members join while the last
// earlier one waits to be settled.
const firstChurnSeed = 27_000

// The members are connected to the nodes below this one, which never crashes.
const publishingNode = 2

func TestAKeyKeepsItsOrderOrIsCounted(t *testing.T) {
	checked, unchecked := 0, 0
	for i := range *churnSeeds {
		seed := firstChurnSeed + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := newChurn(t, seed)
			for range 10 + c.IntN(140) {
				c.act(c.ids[c.IntN(len(c.ids))])
			}
			c.finish()

			checked += c.checked
			unchecked += c.unchecked
		})
	}

	if unchecked == 0 || unchecked > checked {
		t.Errorf("the order of %d messages was checked, and %d were excused", checked, unchecked)
	}
}

func newChurn(t *testing.T, seed uint64) *churn {
	limits := limit.Defaults
	limits.Queue = []int{8, 24, 1000}[seed%3]
	c := &churn{
		Machine:   replica.New(4, limits),
		Rand:      rand.New(rand.NewPCG(seed, 0)),
		t:         t,
		ids:       series(2+int(seed%4), "w%d"),
		conns:     map[string]command.Conn{},
		qos:       map[string]byte{},
		published: map[string]int{},
		handled:   map[string]int{},
	}
	c.Raise(level.Highest)
	c.RetainAtGreatCost()

	for node := range c.headers {
		c.headers[node].Incarnation = 1
	}
	c.apply(publishingNode, &command.Connect{Connection: 1, ClientID: "publisher"})

	// The oldest sessions are settled first.
	for node := range publishingNode {
		c.connectWills(node)
		c.apply(node, &command.End{Connection: 1})
		c.apply(node, &command.End{Connection: 2})
	}
	return c
}

func (c *churn) tell(words ...any) {
	c.story = append(c.story, strings.TrimSpace(fmt.Sprintln(words...)))
}

func (c *churn) fail(format string, args ...any) {
	c.t.Fatalf("%s\n%s", strings.Join(c.story, "\n"), fmt.Sprintf(format, args...))
}

// apply executes a command. The members handle at once what it sends them at QoS 0.
func (c *churn) apply(node int, cmd command.Command) {
	var res effect.Result
	c.Apply(second, node, nextTransaction(c.Machine, &c.headers, node, cmd), &res)

	for _, e := range unpacked(&res) {
		if e.Kind == effect.Send && e.Delivery.QoS == 0 {
			c.receive(e.ClientID, e.Delivery.Message)
		}
	}
	for _, drop := range res.Drops {
		c.open -= int(drop.Count)
	}
}

// receive checks the order of a message that a member handles.
func (c *churn) receive(id string, msg *command.Message) {
	number, _ := strconv.Atoi(string(msg.Payload))
	c.tell(" ", id, "handles", msg.Topic, number)

	switch {
	case c.Counts().SharedDiverted > c.excused:
		c.unchecked++
	case number <= c.handled[msg.Topic]:
		c.fail("it comes after %d, and nothing is counted as diverted", c.handled[msg.Topic])
	default:
		c.checked++
	}
	c.handled[msg.Topic] = max(c.handled[msg.Topic], number)
	c.open--
}

func (c *churn) act(id string) {
	if c.open == 0 {
		c.excused = c.Counts().SharedDiverted
	}

	_, connected := c.conns[id]
	switch dice := c.IntN(20); {
	case dice < 7:
		c.publish()
	case dice == 7:
		c.crash(c.IntN(publishingNode))
	case dice == 8:
		c.grantBudget()
	case connected:
		c.actConnected(id)
	case dice < 13:
		c.join(id, []byte{1, 1, 1, 1, 2, 0}[c.IntN(6)], []uint32{60, 60, 60, 0}[c.IntN(4)])
	case dice == 13:
		c.tell(id, "loses its session")
		c.apply(publishingNode, &command.Disconnect{ClientID: id, EndSession: true})
	}
}

func (c *churn) actConnected(id string) {
	conn := c.conns[id]
	member, suspended := c.Member(id, byTopic)

	switch dice := c.IntN(12); {
	case dice < 3:
		c.take(id, 1+c.IntN(8))
	case dice < 6:
		c.handle(id, 1+c.IntN(8))
	case dice == 6:
		c.tell(id, "unsubscribes")
		c.apply(conn.Node, &command.Unsubscribe{Connection: conn.Number, Filters: []string{byTopic}, HasUnsent: true})
		if !slices.ContainsFunc(c.ids, c.isMember) {
			c.handleAll() // the group has ended, and the next one of its name knows nothing of these
		}
	case dice == 7 && member:
		if suspended {
			c.handleAll()
		}
		c.tell(id, "is steered; it rejoins:", suspended)
		c.apply(conn.Node, &command.SteerWorker{Connection: conn.Number, Filter: byTopic, Rejoin: suspended})
	default:
		c.tell(id, "disconnects")
		delete(c.conns, id)
		c.apply(conn.Node, &command.End{Connection: conn.Number})
	}
}

// publish sends some messages, if a member is promised them.
func (c *churn) publish() {
	for range 3 {
		c.apply(publishingNode, &command.Tick{}) // a session may end first
		if !slices.ContainsFunc(c.ids, c.subscribesReliably) {
			return
		}

		key := fmt.Sprint("key-", c.IntN(4))
		c.published[key]++
		c.open++
		c.tell("published", key, c.published[key])

		msg := command.Message{Topic: key, Payload: fmt.Append(nil, c.published[key]), QoS: 1}
		c.apply(publishingNode, &command.Publish{Connection: 1, Message: msg})
	}
}

func (c *churn) isMember(id string) bool {
	member, _ := c.Member(id, byTopic)
	return member
}

func (c *churn) subscribesReliably(id string) bool { return c.isMember(id) && c.qos[id] > 0 }

// crash restarts a node. Half of the time, wills use up the budget before its members are settled.
func (c *churn) crash(node int) {
	hasWills := c.IntN(2) == 0
	c.tell("node", node, "crashes; it has wills:", hasWills)
	if hasWills {
		c.connectWills(node)
	}

	maps.DeleteFunc(c.conns, func(_ string, conn command.Conn) bool { return conn.Node == node })
	c.headers[node] = command.Header{Incarnation: c.headers[node].Incarnation + 1}
	c.apply(node, &command.Tick{})
}

// connectWills connects two clients that are settled before the members: one uses up the budget of the
// crash, and the other that of the timers.
func (c *churn) connectWills(node int) {
	for i := range uint64(2) {
		id := fmt.Sprintf("will-%d-%d", node, i)
		c.apply(node, &command.Connect{Connection: 1 + i, ClientID: id, Expiry: 60, Will: letter("$will", 1, true)})
	}
}

func (c *churn) grantBudget() {
	for check := c.BudgetCheck(); check != nil; check = c.BudgetCheck() {
		c.tell("the budget is renewed")
		for node := range 3 {
			c.apply(node, &command.CaughtUp{Check: check.Index, Answer: command.GoOn})
		}
	}
}

// join connects a member and subscribes it. It may have messages whose keys others win.
func (c *churn) join(id string, qos byte, expiry uint32) {
	c.handleAll()
	conn := command.Conn{Node: c.IntN(publishingNode), Number: 10 + c.Index()}
	conn.Incarnation = c.headers[conn.Node].Incarnation
	c.tell(id, "joins on node", conn.Node, "at QoS", qos, "with the expiry", expiry)

	// The CONNECT may settle the old connection, and pass messages on.
	c.apply(conn.Node, &command.Connect{Connection: conn.Number, ClientID: id, Expiry: expiry})
	c.handleAll()
	c.conns[id] = conn
	if len(c.conns) > 1 || qos == 0 {
		c.handleAll()
	}

	cmd := subscription(conn.Number, byTopic)
	cmd.Subscriptions[0].QoS = qos
	c.qos[id] = qos
	c.apply(conn.Node, cmd)
}

// take asks for the beginning of a member's next batch, and reports whether there was one.
func (c *churn) take(id string, most int) bool {
	cmd, _ := c.SearchBacklog(id, c.conns[id], byTopic, &replica.BacklogSearch{})
	if cmd == nil {
		return false
	}

	cmd.Deliveries = cmd.Deliveries[:min(most, len(cmd.Deliveries))]
	c.tell(id, "takes", len(cmd.Deliveries))
	c.apply(c.conns[id].Node, cmd)
	return true
}

// handle lets a member acknowledge its oldest messages.
func (c *churn) handle(id string, most int) {
	ack := &command.Ack{Connection: c.conns[id].Number}
	for d := range c.ViewQueue(id) {
		if len(ack.Done) < most {
			c.receive(id, d.Message)
			ack.Done = append(ack.Done, d.Number)
		}
	}
	if len(ack.Done) > 0 {
		c.apply(c.conns[id].Node, ack)
	}
}

func (c *churn) handleAll() {
	for _, id := range slices.Sorted(maps.Keys(c.conns)) {
		c.handle(id, c.open)
	}
}

// finish lets all members return one after another, and handle all that they can get.
func (c *churn) finish() {
	c.grantBudget()
	for _, id := range c.ids {
		if _, connected := c.conns[id]; !connected {
			c.join(id, 1, 60)
		}

		c.handleAll()
		for c.take(id, command.MaxTaken) {
			c.handleAll()
		}
	}

	if c.open != 0 {
		c.fail("%d messages are neither handled nor counted as dropped", c.open)
	}
}
