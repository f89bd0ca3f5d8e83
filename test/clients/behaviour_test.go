package clients

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/test/kit/cluster"
)

const (
	scenarioFile = "behaviour/scenarios.txt"

	// today stands for this version, beside the numbers of releases.
	today = "today"
)

// versions says whose packages run on whose node.
type versions struct{ packages, node string }

// TestBehaviour runs one list of scenarios against all clients. A scenario with a peer runs for each
// pair of them.
func TestBehaviour(t *testing.T) {
	t.Parallel()
	needPrograms(t)
	scenarios := readScenarios(t, scenarioFile)
	st := newStage(t, versions{today, today}, loadPackages(t, today), len(scenarios))

	for i, s := range scenarios {
		for _, language := range s.languages {
			if !s.needsPeer() {
				st.play(i, s, language, language)
				continue
			}
			for _, peer := range s.languages {
				st.play(i, s, language, peer)
			}
		}
	}
}

// TestBehaviourOverWebSockets runs JavaScript's scenarios in Chromium, and in Node.js with ws://.
//
// Without FOXMQ_LONG, FOXMQ_SEED chooses a part of those for Node.js, and of those that open more tabs.
func TestBehaviourOverWebSockets(t *testing.T) {
	t.Parallel()
	needBrowser(t)
	scenarios := readScenarios(t, scenarioFile)
	v := versions{today, today}

	isPicked := func(s *scenario) bool { return os.Getenv("FOXMQ_LONG") != "" || isDrawn(s, "javascript", v) }
	play := func(t *testing.T, p packages, isDue func(*scenario) bool) {
		st := newStage(t, v, p, len(scenarios))
		st.scheme = "ws://"
		st.addr = st.node.WebSockets
		for i, s := range scenarios {
			if slices.Contains(s.languages, "javascript") && isDue(s) {
				st.play(i, s, "javascript", "javascript")
			}
		}
	}

	t.Run("chromium", func(t *testing.T) {
		site := serve(t, bundlePage(shell{t: t}, "behaviour/driver_page.js"))
		b := startBrowser(t)
		p := loadPackages(t, today)
		p.openPage = func(t *testing.T) *tab { return b.open(t, site) }
		play(t, p, func(s *scenario) bool { return !s.startsProcesses() || isPicked(s) })
	})
	t.Run("node", func(t *testing.T) { play(t, loadPackages(t, today), isPicked) })
}

// TestBehaviourOfReleases runs the scenarios with each release's packages on today's node, and the
// other way round. They also run on the release alone, which shows whose fault a difference is.
//
// Without FOXMQ_LONG it runs a part of them, which FOXMQ_SEED chooses.
func TestBehaviourOfReleases(t *testing.T) {
	t.Parallel()
	needPrograms(t)
	scenarios := readScenarios(t, scenarioFile)
	loaded := map[string]packages{today: loadPackages(t, today)}

	for _, release := range releases {
		loaded[release] = loadPackages(t, release)
		for _, v := range []versions{{release, today}, {today, release}, {release, release}} {
			t.Run(v.packages+" on "+v.node, func(t *testing.T) {
				st := newStage(t, v, loaded[v.packages], len(scenarios))
				for i, s := range scenarios {
					for _, language := range s.languages {
						if st.packages.commands[language] != nil && isChosen(s, language, v) {
							st.play(i, s, language, language)
						}
					}
				}
			})
		}
	}
}

// isChosen picks the runs of witnesses, and a quarter of those that mix a release with today's version.
func isChosen(s *scenario, language string, v versions) bool {
	if os.Getenv("FOXMQ_LONG") != "" {
		return true
	}
	if v.packages == v.node {
		return s.witness == v.node
	}
	return isDrawn(s, language, v)
}

// isDrawn picks a quarter of the runs.
func isDrawn(s *scenario, language string, v versions) bool {
	// A hash, so that a new scenario does not change the choice among the others.
	seed := cmp.Or(os.Getenv("FOXMQ_SEED"), "1")
	sum := sha256.Sum256(fmt.Append(nil, seed, s.title, language, v))
	return sum[0]%4 == 0
}

// stage is a node, and the drivers that its scenarios share.
type stage struct {
	t        *testing.T
	versions versions
	packages packages
	node     *cluster.Node
	drivers  map[string]*driver // by language

	// The drivers' way to the node. TCP needs no scheme.
	scheme, addr string
}

// onlyOneID binds the login of the user "bound" to the client ID "robot".
const onlyOneID = `
[[access]]
action = "allow"
users = ["bound"]
clients = ["robot"]

[[access]]
action = "deny"
users = ["bound"]
`

func newStage(t *testing.T, v versions, p packages, scenarios int) *stage {
	names := []string{"agent", "bound"}
	for i := range scenarios {
		for _, language := range allLanguages {
			names = append(names, runName(i, language))
		}
	}

	config := withUsers(t, "behaviour/permissions.toml", names...)
	config.Files["users.toml"] += onlyOneID
	config.Flags = append(config.Flags, "--max-packet-size=2MiB")
	if v.node != today {
		config.Programs = []cluster.Program{{Path: cluster.Release(t, v.node)}}
	}

	node := cluster.New(t, config).Nodes[0]
	return &stage{t: t, versions: v, packages: p, node: node, drivers: map[string]*driver{}, addr: node.MQTT}
}

// runName is what ~ stands for in a scenario. It is also the user of the scenario's own processes.
func runName(scenario int, languages string) string {
	return fmt.Sprintf("s%d-%s", scenario, languages)
}

// driver returns a language's driver, with the clients "me" and "peer". The first call starts it.
func (st *stage) driver(t *testing.T, language string) *driver {
	if d := st.drivers[language]; d != nil {
		return d
	}

	d := st.packages.start(st.t, language)
	for _, handle := range []string{"me", "peer"} {
		got := d.do(request{Call: "connect", Keep: handle, values: parseValues(st.login(), strings.NewReplacer())})
		if len(got.Words) > 0 {
			t.Fatalf("%s cannot connect: %v", language, got)
		}
	}
	st.drivers[language] = d
	return d
}

// login returns the fields of a connect that a step does not set. With its long keep alive, a
// connection outlasts the stalls of a busy machine.
func (st *stage) login() string {
	return fmt.Sprintf("server=%s user=agent password=%s keep-alive=60", st.scheme+st.addr, password)
}

// play runs the scenario with the given index as a subtest.
func (st *stage) play(i int, s *scenario, language, peer string) {
	name := language
	if s.needsPeer() {
		name += "-" + peer
	}

	st.t.Run(s.title+"/"+name, func(t *testing.T) {
		r := newRun(t, st, runName(i, name), st.driver(t, language), st.driver(t, peer))
		r.play(s)
	})
}
