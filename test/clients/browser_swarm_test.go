package clients

import (
	"cmp"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// markup is what a hostile agent publishes.
const markup = `<img src=x onerror="alert(1)">`

// burst is the number of clicks in each page before a fault, so that it meets running transactions.
const burst = 5

// TestSwarmPage runs examples/browser in three tabs, with logins and wss. The leader's node is
// killed, the next one freezes, and then the leader's tab does, in two ways.
func TestSwarmPage(t *testing.T) {
	t.Parallel()
	needBrowser(t)
	s := newPageSwarm(t, "ann", "bob", "eve")
	s.tabs["eve"].run(`await swarm.client.first('task/0/winner', %s)`, markup)
	s.postTasks(1)
	s.expectAgreement()

	node := s.nodeOf(s.leader())
	s.postTasks(burst)
	s.cluster.Kill(node)
	s.postTasks(1)
	s.expectAgreement()
	s.cluster.Restart(node)
	s.cluster.WaitReady(node)

	node = s.nodeOf(s.leader())
	s.postTasks(burst)
	s.cluster.Pause(node)
	s.postTasks(1)
	s.expectAgreement()
	s.cluster.Resume(node)

	s.stopLeader((*tab).halt)
	s.expectAgreement()
	s.stopLeader((*tab).freeze)
	s.expectAgreement()
	s.expectOneLeaderAtATime()
}

// pageSwarm is a cluster, and the tabs of the example that use it.
type pageSwarm struct {
	t       *testing.T
	cluster *cluster.Cluster
	tabs    map[string]*tab // those that run, by their agents' names
	posted  int
}

// observer notes by the machine's clock when a page has believed that it leads.
const observer = `
	window.terms = {}
	function look () {
		const before = Date.now()
		if (!swarm.claim?.held) return false
		terms[swarm.claim.token] ??= { from: Date.now() }
		terms[swarm.claim.token].to = before
		return true
	}
	setInterval(look, 10)
	window.look = look
	window.element = (id) => document.getElementById(id)
	window.list = (id) => [...element(id).children].map((item) => item.textContent).sort()`

func newPageSwarm(t *testing.T, names ...string) *pageSwarm {
	config := withUsers(t, root+"/examples/permissions.toml", names...)
	config.Nodes = 4
	config.Doors = true
	s := &pageSwarm{t: t, cluster: cluster.New(t, config), tabs: map[string]*tab{}}

	folder := t.TempDir()
	kit.Must(t, os.CopyFS(folder, os.DirFS(root+"/examples/browser")))
	bundle(shell{t: t, dir: root}, "examples/browser/swarm.js", folder)
	site := serve(t, folder)

	var certificates []*x509.Certificate
	for _, node := range s.cluster.Nodes {
		certificates = append(certificates, certificateOf(t, node))
	}
	b := startBrowser(t, trusting(certificates...))

	for i, name := range names {
		// Each page begins with another node, so that the others see the leader's node fail.
		servers := slices.Concat(s.servers()[i:], s.servers()[:i])

		p := b.open(t, site)
		p.run(observer)
		p.run(`for (const [id, value] of Object.entries(%s)) element(id).value = value
			document.querySelector('#join button').click()`,
			map[string]string{"servers": strings.Join(servers, ","), "name": name, "password": password})
		p.await("element('live').hidden", "false")
		s.tabs[name] = p
	}
	return s
}

func (s *pageSwarm) servers() []string {
	return container.Map(s.cluster.Nodes, func(n *cluster.Node) string { return "wss://" + n.SecureWebSockets })
}

// leader waits for a page that believes that it leads, and returns its name.
func (s *pageSwarm) leader() (leader string) {
	kit.Await(s.t, "a page to lead", slowly(func() bool {
		for name, p := range s.tabs {
			if p.run("return look()") == "true" {
				leader = name
			}
		}
		return leader != ""
	}))
	return leader
}

// nodeOf waits until a page has a connection, and returns the index of its node.
func (s *pageSwarm) nodeOf(name string) (node int) {
	kit.Await(s.t, name+" to be connected", func() bool {
		node = slices.Index(s.servers(), s.tabs[name].run("return swarm.client.server"))
		return node >= 0
	})
	return node
}

// postTasks starts transactions in each page that runs, and does not wait for them.
func (s *pageSwarm) postTasks(clicks int) {
	for _, p := range s.tabs {
		p.run("for (let i = 0; i < %s; i++) element('post').click()", clicks)
		s.posted += clicks
	}
}

// stopLeader stops the leader's tab amid its transactions, until another page leads.
func (s *pageSwarm) stopLeader(stop func(p *tab, statement string) (resume func())) {
	name := s.leader()
	frozen := s.tabs[name]
	s.postTasks(burst)
	resume := stop(frozen, "window.woken = { held: look(), claim: swarm.claim }")
	delete(s.tabs, name)

	s.leader()
	s.postTasks(1)
	for _, p := range s.tabs {
		p.await("list('agents').length", strconv.Itoa(len(s.tabs)))
	}

	resume()
	s.tabs[name] = frozen
	frozen.await("[window.woken?.held, window.woken?.claim.signal.reason?.code]", "false,claim-lost")
	frozen.run("delete window.woken")
}

// expectAgreement waits until each posted task has a winner, and all pages show the cluster's state.
func (s *pageSwarm) expectAgreement() {
	s.t.Helper()
	for _, p := range s.tabs {
		p.await("list('winners').length", strconv.Itoa(s.posted+1))
	}

	leader := s.leader()
	node := s.cluster.Nodes[s.nodeOf(leader)]
	if got := retainedOn(s.t, node, "counter"); got["counter"].Payload != strconv.Itoa(s.posted) {
		s.t.Fatalf("%d tasks were posted, but the cluster has %v", s.posted, got)
	}

	var winners []string
	for topic, winner := range retainedOn(s.t, node, "task/+/winner") {
		winners = append(winners, strings.Split(topic, "/")[1]+": "+winner.Payload)
	}
	slices.Sort(winners)

	for _, p := range s.tabs {
		p.await("list('winners')", strings.Join(winners, ","))
		p.await("list('agents')", "ann: page,bob: page,eve: page")
		p.await("document.images.length", "0")
	}
	kit.Await(s.t, "all pages to name the one that leads", s.agreeOnLeader)
}

func (s *pageSwarm) agreeOnLeader() bool {
	leader := s.leader()
	for name, p := range s.tabs {
		shown := p.run("return [element('leader').textContent, !element('leading').hidden]")
		if shown != fmt.Sprintf("%s,%t", leader, name == leader) {
			return false
		}
	}
	return true
}

func retainedOn(t *testing.T, node *cluster.Node, filter string) map[string]kit.Seen {
	login := mqtt.Connect{Version: mqtt.V5, CleanStart: true, Username: "ann", Password: []byte(password)}
	reader := kit.Connect(t, node.MQTT, login)
	defer reader.Close()

	retained, err := reader.Snapshot(filter)
	kit.Must(t, err)
	return retained
}

func (s *pageSwarm) expectOneLeaderAtATime() {
	type term struct {
		Name     string
		From, To int64
	}

	var terms []term
	for name, p := range s.tabs {
		var own []term
		text := p.run("return JSON.stringify(Object.values(terms).map((term) => ({ ...term, name: %s })))", name)
		kit.Must(s.t, json.Unmarshal([]byte(text), &own))
		terms = append(terms, own...)
	}
	slices.SortFunc(terms, func(a, b term) int { return cmp.Compare(a.From, b.From) })

	// Each of the four faults has ended a term.
	if len(terms) < 5 {
		s.t.Errorf("there were only the terms %v", terms)
	}
	for i := 1; i < len(terms); i++ {
		if terms[i].From < terms[i-1].To {
			s.t.Errorf("two pages have led at once: %v and %v", terms[i-1], terms[i])
		}
	}
}
