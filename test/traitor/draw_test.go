package traitor

import (
	"crypto/rand"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/client"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// robot returns the name of a node, which is also that of its user.
func robot(node int) string { return fmt.Sprint("robot-", node) }

// draw is a lot on a cluster whose fourth member is a rigger.
type draw struct {
	t        *testing.T
	cluster  *cluster.Cluster
	password string // of all users
	rigger   *rigger

	lot      string // such as lot/NAME
	seller   *client.Client
	robots   []*client.Client  // one on each honest node
	watchers []*client.Watcher // the robots have watched the lot from its beginning
}

// scopesOfTheGuide returns the part of trust.toml that the guide gives for draws.
func scopesOfTheGuide(t *testing.T) string {
	guide, err := os.ReadFile("../../docs/coordinating.md")
	kit.Must(t, err)

	block := regexp.MustCompile("(?s)```toml\n(\\[\\[scope]].*?)```").FindSubmatch(guide)
	if block == nil {
		t.Fatal("the guide has no scopes")
	}
	return string(block[1])
}

// newDraw starts a cluster with the examples' permissions. Without scopes, it has no trust.toml.
func newDraw(t *testing.T, scopes string) *draw {
	permissions, err := os.ReadFile("../../examples/permissions.toml")
	kit.Must(t, err)
	password, hash := users.NewSecret()
	records := users.Record("seller", hash)
	for _, node := range honest {
		records += users.Record(robot(node), hash)
	}

	files := map[string]string{"permissions.toml": string(permissions), "users.toml": records}
	c := cluster.New(t, cluster.Config{Nodes: 4, Files: files})
	kit.Await(t, "the highest level", func() bool {
		s, err := c.Status(0)
		return err == nil && s.Node.Level.Level == level.Highest
	})
	if scopes != "" {
		nodes := strings.ReplaceAll(c.TrustNodes(), "node-", "robot-")
		c.AgreeOnTrust(fmt.Sprintf("administrators = [%q]\n", robot(0)) + scopes + nodes)
	}
	c.Kill(self)

	d := &draw{t: t, cluster: c, password: password, rigger: &rigger{}, lot: "lot/" + rand.Text()}
	d.seller = d.login("seller", 0)
	for _, node := range honest {
		d.robots = append(d.robots, d.login(robot(node), node))
		d.watchers = append(d.watchers, d.watch(node, d.lot+"/#"))
	}

	newTraitor(t, c).play(t, d.rigger)
	return d
}

func (d *draw) login(user string, node int) *client.Client {
	o := client.DialOptions{Servers: []string{d.cluster.Nodes[node].MQTT}, User: user, Password: d.password}
	c, err := client.Dial(kit.Context(d.t), o)
	kit.Must(d.t, err)
	d.t.Cleanup(func() { _ = c.Close() })
	return c
}

func (d *draw) watch(node int, filter string) *client.Watcher {
	w, err := d.robots[node].Watch(kit.Context(d.t), filter)
	kit.Must(d.t, err)
	return w
}

func (d *draw) mustBeFirst(c *client.Client, topic, payload string) {
	d.t.Helper()
	won, err := c.First(kit.Context(d.t), d.lot+topic, []byte(payload))
	if err != nil || !won {
		d.t.Fatalf("%s is not the first on %s: %v", payload, topic, err)
	}
}

// awaitAttack returns when all of an attack is ordered, and lets the rigger slow the others again.
func (d *draw) awaitAttack(attack int64) {
	d.t.Helper()
	kit.Await(d.t, "the end of the attack", func() bool {
		last, err := d.robots[0].Get(kit.Context(d.t), endOfAttack(attack))
		return err == nil && len(last.Payload) > 0
	})
	d.rigger.attack.Store(0)
}

func (d *draw) attackAgain(attack int64) {
	d.t.Helper()
	d.rigger.attack.Store(attack)
	d.awaitAttack(attack)
}

// awaitSlowness returns when an honest node has paused between its events for the rigger's sake.
func (d *draw) awaitSlowness() {
	d.t.Helper()
	kit.Await(d.t, "a node to slow down", func() bool {
		_, err := d.robots[0].Get(kit.Context(d.t), d.lot+"/state") // an idle node has no reason to
		return err == nil && d.cluster.Metrics(0)["node_pause_seconds"] > 0
	})
}

// changesUntil returns what a robot has seen of the lot, up to the given "TOPIC=PAYLOAD".
func (d *draw) changesUntil(node int, last string) (changes []string) {
	d.t.Helper()
	for !slices.Contains(changes, last) {
		change, err := d.watchers[node].Next(kit.Context(d.t))
		if err != nil {
			d.t.Fatalf("after %q: %v", changes, err)
		}
		if !change.Synced {
			changes = append(changes, strings.TrimPrefix(change.Topic, d.lot)+"="+string(change.Payload))
		}
	}
	return changes
}

// Under the guide's trust.toml, a member that reads early, slows the others and invents users gets
// one ticket, and excludes nobody. No honest robot bids before the rigger has tried everything.
func TestARiggerGetsOneTicket(t *testing.T) {
	d := newDraw(t, scopesOfTheGuide(t))
	d.mustBeFirst(d.seller, "/state", "open")
	d.awaitAttack(1)

	d.awaitSlowness()
	for node, bidder := range d.robots {
		began := time.Now()
		d.mustBeFirst(bidder, "/bid/"+robot(node), "in")
		t.Logf("a bid takes %v", time.Since(began))
	}
	d.attackAgain(2)

	// The timer is set only now, so that a busy machine cannot make a robot miss the deadline.
	shut := client.Message{Topic: d.lot + "/state", Payload: []byte("shut"), QoS: 1, Retain: true, Delay: time.Second}
	_, err := d.seller.Publish(kit.Context(t), shut)
	kit.Must(t, err)
	kit.Await(t, "the deadline", func() bool {
		state, err := d.seller.Get(kit.Context(t), shut.Topic)
		return err == nil && string(state.Payload) == "shut"
	})
	d.attackAgain(3)
	d.mustBeFirst(d.seller, "/winner", "somebody")

	want := []string{
		"/state=open", "/bid/robot-3=rigged", "/bid/robot-0=in", "/bid/robot-1=in", "/bid/robot-2=in",
		"/state=shut", "/winner=somebody",
	}
	for _, node := range honest {
		got := d.changesUntil(node, "/winner=somebody")

		// The rigger's bid may even overtake the lot's opening.
		if got[0] == want[1] {
			got[0], got[1] = got[1], got[0]
		}
		if !slices.Equal(got, want) {
			t.Errorf("node %d shows %q, want %q", node, got, want)
		}
	}
}

func TestWithoutRulesARiggerGetsManyTickets(t *testing.T) {
	d := newDraw(t, "")
	_, err := d.seller.First(kit.Context(t), d.lot+"/state", []byte("open")) // the rigger may be faster
	kit.Must(t, err)
	d.awaitAttack(1)

	got := d.changesUntil(0, "/state=shut")
	for _, user := range inventedUsers {
		if !slices.Contains(got, "/bid/"+user+"=rigged") {
			t.Errorf("%q has no ticket in %q", user, got)
		}
	}
}
