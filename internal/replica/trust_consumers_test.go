package replica_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// consumers is a testbed whose clients work for the queue jobs, and are in a keyed group.
type consumers struct {
	testbed
	connections uint64
	users       map[uint64]string // by connection
	latest      map[string]command.Conn
	unacked     map[string][]effect.Effect // by user
	done        map[string]int             // how often each message was acknowledged
	robotsTake  bool
}

func (c *consumers) note(res *effect.Result) {
	for _, e := range unpacked(res) {
		if e.Kind != effect.Send && e.Kind != effect.Assign {
			continue
		}

		user := c.users[e.Conn.Number]
		if user != "dispatcher" && !c.robotsTake {
			c.t.Errorf("%s gets %s without the right", user, e.Delivery.Message.Payload)
		}
		c.unacked[user] = append(c.unacked[user], e)
	}
}

func (c *consumers) do(node int, cmd command.Command) bool {
	res := c.apply(node, cmd)
	c.note(res)
	return res.Outcome == effect.Applied
}

func (c *consumers) join(node int, user string, expiry uint32) {
	c.connections++
	number := c.connections
	c.users[number] = user
	if !c.do(node, &command.Connect{Connection: number, User: user, ClientID: user, Expiry: expiry}) {
		return
	}
	c.latest[user] = command.Conn{Node: node, Number: number}

	work := subscription(number, "$queue/jobs/job")
	work.Queues.KeepJobs = c.Level() >= level.KeptJobs
	c.do(node, work)
	c.do(node, subscription(number, "$share/foxmq-by-topic.g/key/+"))
}

func (c *consumers) acknowledge(user string) {
	for len(c.unacked[user]) > 0 {
		e := c.unacked[user][0]
		c.unacked[user] = c.unacked[user][1:]
		if c.do(e.Conn.Node, &command.Ack{Connection: e.Conn.Number, Done: []uint64{e.Delivery.Number}}) {
			c.done[string(e.Delivery.Message.Payload)]++
		}
	}
}

// changeRules gives the robots their right, or takes it. In that case their nodes close them.
func (c *consumers) changeRules(robotsTake bool, more func(*trust.Spec)) {
	ask := &command.AskTrust{Rules: testbedRules(c.t, more, func(s *trust.Spec) {
		s.Scopes[0].Take = nil
		if robotsTake {
			s.Scopes[0].Take = []string{"$queue/jobs", "$share/+/key/+"}
		}
	})}
	c.do(onUnnamed, ask)
	c.do(onSpare, ask)
	c.robotsTake = robotsTake
	c.do(onBase, ask)

	if !robotsTake {
		c.interrupt("robot-1")
		c.interrupt("robot-2")
	}
}

func (c *consumers) interrupt(user string) {
	if conn, ok := c.latest[user]; ok {
		c.do(conn.Node, &command.End{Connection: conn.Number, Interrupted: c.Level() >= level.KeptJobs})
	}
}

// Robots move between a member or follower and an administrator, while the level rises, rules change
// and the state is reloaded. Each message must be acknowledged once, by somebody who may take it.
func TestKeptJobsAndKeyedGroupsLoseNothingWhileRulesChange(t *testing.T) {
	for seed := range uint64(8) {
		c := &consumers{
			testbed:    newTestbedAt(t, level.Bounds),
			users:      map[uint64]string{},
			latest:     map[string]command.Conn{},
			unacked:    map[string][]effect.Effect{},
			done:       map[string]int{},
			robotsTake: true,
		}
		c.every = 11
		c.allow(onBase, invitationOf(0, 0), admissionOf(0, madeUpKey(1)),
			&command.SetQueue{Name: "jobs", Filter: "job", Settings: command.QueueSettings{Attempts: 100}})
		c.allow(onRobot2, &command.StartFollower{})
		c.join(onBase, "dispatcher", 3600)

		want := c.play(anyFields{rand.New(rand.NewPCG(seed, 5)), c.Machine})
		c.changeRules(false, unnameRobot1)
		for range 80 { // until kept jobs have returned
			c.now += second / 2
			c.do(onBase, &command.Tick{})
			c.acknowledge("dispatcher")
		}
		if !maps.Equal(c.done, want) || t.Failed() {
			t.Fatalf("seed %d: acknowledged %v, want %v", seed, c.done, want)
		}
	}
}

// play takes random steps, and counts the messages that it has published.
func (c *consumers) play(x anyFields) map[string]int {
	published := map[string]int{}
	for step := range 120 {
		if step == 30 {
			c.raise(level.Checks)
		}
		c.now += anyOf[int64](x, 1e6, 3e8)

		robot := anyOf(x, "robot-1", "robot-2")
		home := map[string]int{"robot-1": onRobot1, "robot-2": onRobot2}[robot]
		switch lot := x.IntN(16); {
		case lot < 3:
			c.join(anyOf(x, home, home, onSpare), robot, anyOf[uint32](x, 0, 3600))
		case lot == 3:
			c.interrupt(robot)
		case lot == 4:
			c.headers[onRobot1] = command.Header{Incarnation: c.headers[onRobot1].Incarnation + 1}
			c.do(onRobot1, &command.Tick{})
		case lot < 7:
			c.acknowledge(anyOf(x, robot, "dispatcher"))
		case lot == 7 && c.Level() >= level.Trust:
			c.changeRules(x.IntN(3) > 0, anyOf(x, unnameRobot1, deposeSpare, promoteRobot1))
		default:
			name := anyOf(x, "job", fmt.Sprint("key/", x.IntN(9)))
			m := command.Message{Topic: name, QoS: 1, Payload: fmt.Append(nil, name, "#", step)}
			c.do(onBase, &command.Publish{Connection: 1, Message: m})
			published[string(m.Payload)]++
		}
	}
	return published
}
