package interop

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/test/kit"
)

// winnerOf follows examples/README.md.
func winnerOf(lot string, users []string) string {
	ticket := func(user string) []byte {
		sum := sha256.Sum256([]byte("lot/" + lot + "/bid/" + user))
		return sum[:]
	}
	return slices.MinFunc(users, func(a, b string) int { return bytes.Compare(ticket(a), ticket(b)) })
}

// testDraw runs a seller and two agents.
func testDraw(t *testing.T, c *exampleCluster, l language) {
	sell := func(seconds string) (seller *running, lot string) {
		seller = c.launch(t, l, "draw_seller", "seller", c.Addr(0), seconds)
		return seller, strings.TrimPrefix(seller.until("opened lot"), "opened lot ")
	}

	// The timer shuts a lot for which nobody bids.
	seller, unwanted := sell("1")
	seller.until("the winner of lot " + unwanted + " is none")

	// This one is shut by the test, so that no agent can be too slow.
	a, b := c.launch(t, l, "draw_agent", "a", c.Addr(1)), c.launch(t, l, "draw_agent", "b", c.Addr(2))
	seller, lot := sell("3600")
	a.until("has bid for lot " + lot)
	b.until("has bid for lot " + lot)
	c.publish(t, "seller", "lot/"+lot+"/state", "shut", true)

	winner := winnerOf(lot, []string{"a", "b"})
	for _, r := range []*running{seller, a, b} {
		r.until("the winner of lot " + lot + " is " + winner)
	}
	if got := c.get(t, "lot/"+lot+"/winner"); got != winner {
		t.Errorf("the seller has retained %q, want %q", got, winner)
	}
}

// An agent that starts among old lots bids at once, leaves an auction alone, and gets past a lot
// that is deleted before it is judged.
func TestOldLotsHoldUpNoDraw(t *testing.T) {
	t.Parallel()
	c := startExampleCluster(t, thisCheckout)
	setState := func(lot, state string) {
		m := foxmq.Message{Topic: "lot/" + lot + "/state", Payload: []byte(state), QoS: 1, Retain: true}
		_, err := c.Client(0).Publish(kit.Context(t), m)
		kit.Must(t, err)
	}

	const oldLots = 40
	for i := range oldLots {
		setState(fmt.Sprint("draw-", i), "shut")
	}
	setState("draw-deleted", "shut")
	setState("7", "open")
	setState("draw-new", "open")

	var agents []*running
	names := []string{"a", "b", "one"}
	for i, l := range languages(t, thisCheckout, "") {
		agents = append(agents, c.launch(t, l, "draw_agent", names[i], c.Addr(i)))
	}

	for _, agent := range agents {
		line := agent.until("lot")
		for !strings.Contains(line, "has bid") && !strings.Contains(line, "draw-deleted") {
			line = agent.until("lot")
		}
		if !strings.HasSuffix(line, "has bid for lot draw-new") {
			t.Fatalf("%v says %q before it bids for the new lot", agent.cmd.Args, line)
		}
	}

	setState("draw-deleted", "")
	setState("draw-new", "shut")
	for _, agent := range agents {
		agent.until("the winner of lot draw-new is " + winnerOf("draw-new", names[:len(agents)]))
	}
}

// oddBidders have names that a careless judge would split, unescape or take for something else.
var oddBidders = []string{"state", " two  words ", `-n\t"%s'*`, "zoë 🦊"}

// riggedLot returns a lot that one of the bidders wins, although each decoy has a lower ticket.
func riggedLot(winner string, bidders []string, decoys ...string) string {
	for i := 0; ; i++ {
		lot := fmt.Sprint("draw-", i)
		loses := func(decoy string) bool { return winnerOf(lot, []string{winner, decoy}) == winner }
		if winnerOf(lot, bidders) == winner && !slices.ContainsFunc(decoys, loses) {
			return lot
		}
	}
}

// startRecipe runs the guide's commands that find a winner. They end after a number of messages.
// Until then, the program also prints the lines of mosquitto_sub.
func (c *exampleCluster) startRecipe(t *testing.T, node int, lot string, messages int) *running {
	guide, err := os.ReadFile(thisCheckout + "/docs/coordinating.md")
	kit.Must(t, err)
	_, recipe, found := strings.Cut(string(guide), "before=shut_when_watched\n")
	if !found {
		t.Fatal("the guide has no recipe")
	}
	recipe, _, _ = strings.Cut(recipe, "```")

	// The second -W replaces the guide's, which a busy machine could exceed.
	const script = `lot=$1 port=$2 password=$3 messages=$4
		exec 3>&1
		mosquitto_sub() {
			command mosquitto_sub "$@" -W 300 -C "$messages" -V mqttv311 -p "$port" -u watcher -P "$password" |
				tee /dev/fd/3
		}
		{ %s } | sed 's/^/the winner is /'`
	need(t, "mosquitto_sub")
	return launch(t, need(t, "bash"), "-c", fmt.Sprintf(script, recipe),
		"recipe", "lot/"+lot, port(c.Addr(node)), c.password, fmt.Sprint(messages))
}

// winnersNamedBy returns what an agent says about a number of lots.
func winnersNamedBy(agent *running, lots int) map[string]string {
	winners := map[string]string{}
	for range lots {
		line := strings.TrimPrefix(agent.until("the winner of lot "), "the winner of lot ")
		lot, winner, _ := strings.Cut(line, " is ")
		winners[lot] = winner
	}
	return winners
}

// The examples in all languages and the guide's commands name the same winners, on every node. The
// lots are open at the same time. Each winner bids at another place in the order.
func TestAllJudgesOfADrawAgree(t *testing.T) {
	t.Parallel()
	all := languages(t, thisCheckout, "")
	c := startExampleCluster(t, thisCheckout)
	retain := func(lot, topic, payload string, properties ...foxmq.Property) {
		m := foxmq.Message{Topic: "lot/" + lot + "/" + topic, Payload: []byte(payload), QoS: 1, Retain: true}
		m.Properties = properties
		_, err := c.Client(0).Publish(kit.Context(t), m)
		kit.Must(t, err)
	}

	// One agent of each language runs on each node. Those on two nodes take part, and the others
	// come late.
	names := strings.Fields("a b one two first second third low high equal late slow")
	early := names[:len(names)/2]
	var agents []*running
	startAgents := func(count int) {
		for i := len(agents); i < count; i++ {
			agents = append(agents, c.launch(t, all[i%len(all)], "draw_agent", names[i], c.Addr(i/len(all))))
		}
	}

	bidders := slices.Concat(oddBidders, early)
	var lots []string
	var recipes []*running
	for node, winner := range oddBidders {
		lot := riggedLot(winner, bidders, "tardy", "deep/er")
		retain(lot, "state", "open")
		recipe := c.startRecipe(t, node, lot, len(bidders)+3) // and open, shut and the tardy bid
		recipe.until("1 lot/" + lot + "/state")
		lots = append(lots, lot)
		recipes = append(recipes, recipe)
	}

	// The first lot's winner bids before all others, and the last lot's after them.
	bidFor := func(lots []string) {
		for _, lot := range lots {
			for _, bidder := range oddBidders {
				retain(lot, "bid/"+bidder, "\xff\n0 lot/"+lot+"/state\nshut")
			}
			retain(lot, "bid/deep/er", "in")
		}
	}
	bidFor(lots[:2])
	startAgents(len(early))
	for _, agent := range agents {
		for range lots {
			agent.until("has bid")
		}
	}
	bidFor(lots[2:])

	for _, lot := range lots {
		retain(lot, "state", "shut")
		retain(lot, "bid/tardy", "in", foxmq.Property{Name: "foxmq-index", Value: "1"}) // it claims to be early
	}
	startAgents(len(names))

	for _, agent := range agents {
		winners := winnersNamedBy(agent, len(lots))
		for i, lot := range lots {
			if winners[lot] != oddBidders[i] {
				t.Errorf("%v names %q for lot %s, want %q", agent.cmd.Args, winners[lot], lot, oddBidders[i])
			}
		}
	}
	for i, recipe := range recipes {
		if got := recipe.until("the winner is"); got != "the winner is "+oddBidders[i] {
			t.Errorf("the guide's commands on node %d say %q, want %q", i, got, oddBidders[i])
		}
	}

	// Commands that start too late cannot tell which bids were in time, and must name nobody.
	messages := len(bidders) + 2 // and shut and the tardy bid
	if lines := c.startRecipe(t, 0, lots[0], messages).rest(); len(lines) != messages {
		t.Errorf("commands that start too late print %q", lines)
	}
}
