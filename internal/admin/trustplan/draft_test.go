package trustplan

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/cluster/trust/trustfile"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/users"
)

func key(name string) trust.Fingerprint { return trust.FingerprintOf([]byte(name)) }

// permit returns permissions for rules such as "deny publish a/#".
func permit(t testing.TB, open bool, lines ...string) *users.Rules {
	t.Helper()
	var list []users.Rule
	for _, line := range lines {
		line, denies := strings.CutPrefix(line, "deny ")
		action, filter, _ := strings.Cut(line, " ")
		list = append(list, users.Rule{
			Allow: !denies, Filter: filter, Retained: action == "retain",
			Publish: action == "publish" || action == "retain",
			First:   action == "first", Subscribe: action == "subscribe",
		})
	}

	rules, err := users.NewRules(list, open)
	if err != nil {
		t.Fatal(err)
	}
	return rules
}

// fleet returns two members, a dispatcher, and robots that each have a follower.
func fleet(t testing.TB, robots int) *Cluster {
	c := &Cluster{
		Nodes:  []Node{{key("base"), true, 0, "base"}, {key("spare"), true, 1, "spare"}},
		Queues: []Queue{{Name: "jobs", Filter: "jobs/#"}},
		Users:  map[string]*users.Rules{"dispatcher": permit(t, true)},

		OtherPrograms: permit(t, false),
	}
	for i := range robots {
		name := fmt.Sprint("robot-", i+1)
		c.Nodes = append(c.Nodes, Node{Fingerprint: key(name), Host: "raspberrypi"})
		c.Users[name] = permit(t, false, "publish state/"+name, "first task/+/winner", "subscribe $queue/jobs/#")
		c.Sessions = append(c.Sessions, Session{ClientID: name + "-arm", User: name, Node: key(name), Connected: true})
	}
	return c
}

func parse(t *testing.T, text string) *trustfile.File {
	t.Helper()
	file, err := trustfile.Parse([]byte(text))
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return file
}

// draft returns a draft, which must cost nobody anything.
func draft(t *testing.T, c *Cluster, administrators ...string) Drafted {
	t.Helper()
	d, err := c.Draft(administrators)
	if err != nil {
		t.Fatal(err)
	}
	if trial, err := c.Try(parse(t, d.File)); err != nil || len(trial.Losses) > 0 {
		t.Fatalf("%v, %+v under\n%s", err, trial.Losses, d.File)
	}
	return d
}

func wantParts(t *testing.T, got any, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(fmt.Sprint(got), part) {
			t.Errorf("no %q in\n%v", part, got)
		}
	}
}

func TestADraftGivesAFleetOneScope(t *testing.T) {
	const want = `
users = ["robot-*"]
nodes = ["%u"]
clients = ["%u-arm"]
publish = ["state/%u"]
first = ["task/+/winner"]
take = ["$queue/jobs", "$queue/jobs.dead"]

# The nodes' own programs and HTTP API, which connect as the user named like their node.
[[scope]]
users = ["spare"]
nodes = ["%u"]
# draft: if programs need more, give their node's name an entry in permissions.toml, and renew this file
publish = []

# All other users connect only to administrators.
[[scope]]
users = ["dispatcher", "*"]
# draft: a client without a session now needs its ID in clients, unless that is USER or USER/…
`
	c := fleet(t, 200)
	d := draft(t, c, "0")
	if _, scopes, _ := strings.Cut(d.File, "[[scope]]"); scopes != want {
		t.Errorf("got%s", scopes)
	}
	wantParts(t, d, `administrators = ["base"]`, trustfile.NodeLine("robot-200", key("robot-200")))
	if renewed, err := c.Renew([]byte(d.File)); renewed.File != d.File {
		t.Errorf("renewing changes a draft: %v\n%s", err, renewed.File)
	}

	wantParts(t, draft(t, c), `administrators = ["base", "spare"]`, "every member is an administrator")
	_, err := c.Draft([]string{"robot-1"})
	wantParts(t, err, "no named member")

	c.Users["robot-boss"] = permit(t, true)
	wantParts(t, draft(t, c).File, `"robot-1", "robot-10"`)
}

func TestADraftKeepsUsersOfAdministratorsToTheirIDs(t *testing.T) {
	withDesks := func(count int) *Cluster {
		c := fleet(t, 1)
		for i := range count {
			user := fmt.Sprint("clerk-", i)
			c.Users[user] = permit(t, true)
			c.Sessions = append(c.Sessions, Session{ClientID: fmt.Sprint("desk-", i), User: user, Node: key("base")})
		}
		return c
	}

	for count, foreign := range map[int][]string{2: {"robot-1", "desk-1"}, 100: {"robot-1", "robot-1-arm"}} {
		c := withDesks(count)
		for range 2 { // the second draft finds the clients offline
			c.Rules = parse(t, draft(t, c, "0").File).Rules
			c.Sessions = nil

			clerk := c.Rules.For("clerk-0")
			for _, id := range append(foreign, "desk-0") {
				if got := clerk.Client(id); (got == trust.Allowed) != (id == "desk-0") {
					t.Errorf("one of %d clerks gets %v for the ID %s", count, got, id)
				}
			}
		}
	}
	wantParts(t, draft(t, withDesks(1000), "0"), "these users can occupy others' IDs", `clients = ["%u-arm"]`)
}

func TestADraftWidensUntilItFitsAndSaysSo(t *testing.T) {
	c := fleet(t, 1024)
	for i := range c.Sessions {
		c.Sessions[i].ClientID = fmt.Sprint("serial", i)
	}
	wantParts(t, draft(t, c).Warnings, "share their client IDs")

	for i, s := range c.Sessions {
		c.Sessions[i].ClientID = s.Node.String()
	}
	wantParts(t, draft(t, c), "any client ID", "can occupy others' IDs", `publish = ["state/%u"]`)

	for _, s := range c.Sessions {
		c.Users[s.User] = permit(t, false, "publish "+s.ClientID)
	}
	wantParts(t, draft(t, c).Warnings, "any client ID and any topic")

	for _, s := range c.Sessions {
		c.Users[s.ClientID] = nil
		c.Sessions = append(c.Sessions, Session{ClientID: s.ClientID + "/a", User: s.ClientID, Node: s.Node})
	}
	wantParts(t, draft(t, c).Warnings, "every named node")
}

func TestADraftDoesNotNameANodeThatWasShutOut(t *testing.T) {
	c := fleet(t, 2)
	text, _ := trustfile.RemoveNode([]byte(draft(t, c).File), "spare")
	c.Rules = parse(t, string(text)).Rules
	c.Sessions = nil

	file := draft(t, c).File
	wantParts(t, file, "\n# "+trustfile.NodeLine("spare", key("spare")))
	if !parse(t, file).Rules.Equal(c.Rules) {
		t.Errorf("got\n%s\nwant the rules of\n%s", file, text)
	}
}

func TestADraftKeepsOddNamesAsText(t *testing.T) {
	for _, odd := range []string{"a\"]\n[[scope]]", `a\`, "zoë", "foxmq", "a/b", "$a", "", "%c", "a*b", "%u", "*"} {
		c := fleet(t, 2)
		c.Nodes[2].Host = odd
		user := odd
		if strings.Contains(odd, "*") || odd == "%u" {
			user = "ann" // no file can list the others
		}
		c.Users[user] = permit(t, false, "deny publish a/"+odd, "publish a/#", "publish b/%u")
		for _, node := range []string{"base", "robot-1"} {
			s := Session{ClientID: node + odd, User: user, Node: key(node), Will: "w/" + odd}
			s.Taken = []string{"$queue/q" + odd}
			c.Sessions = append(c.Sessions, s, Session{ClientID: durablePrefix + node, Node: key(node)})
		}
		draft(t, c)
	}
}

func TestADraftAllowsAllThatThePermissionsAllow(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	const user, client = "robot-1", "c"

	for range 500 {
		var lines []string
		for range random.IntN(7) {
			filter := pick("", "a/", "+/", "%u/", "%c/", "$to/", "$queue/", "$foxmq/claim/")
			filter += pick("a", "+", "#", "%u", "%c")
			lines = append(lines, pick("", "", "deny ")+pick("publish ", "retain ", "first ", "subscribe ")+filter)
		}
		c := fleet(t, 1)
		c.Queues = []Queue{{Name: "a", Filter: "a/#"}, {Name: "b", Filter: user + "/c"}, {Name: "c", Filter: "c/a"}}
		c.Users[user] = permit(t, random.IntN(4) == 0, lines...)
		file := draft(t, c).File
		rules := parse(t, file).Rules

		for range 100 {
			name := pick("", "a/", "c/", user+"/") + pick("a", "b", "c", user)
			queue := c.Queues[random.IntN(len(c.Queues))]
			q := users.Question{User: user, Client: client, Retain: true}
			q.Topic = pick("", "$to/", topic.FirstPrefix) + name
			if random.IntN(2) == 0 {
				q.Subscribe = true
				joined := "$queue/" + queue.Name + pick("/", ".dead/") + queue.Filter
				q.Topic = pick("$share/g/"+name, topic.ClaimPrefix+name, joined)
			}

			permitted := q.Decide(c.Users[user]).May
			q.Client = ""
			if ruling := May(rules, &q); permitted && !ruling.May {
				t.Fatalf("%q permit %+v, but %s\n%s", lines, q, ruling.Why, file)
			}
		}
	}
}

func TestRenewChangesOnlyTopicsAndSaysWhereItWidens(t *testing.T) {
	head := "administrators = ['base'] # ours\n[nodes]\n" + trustfile.NodeLine("base", key("base")) +
		"\n[[scope]]\nusers = ['dispatcher']\n[[scope]]\nusers = ['robot-*']\nnodes = ['%u']\n"

	for want, permissions := range map[string]*users.Rules{
		"publish = []": permit(t, false, "deny publish a/#", "publish a/b", "publish $foxmq/#"),
		`# draft: widened "a/#": a scope cannot deny "a/b"` + "\npublish = [\"a/#\", \"b\"]": permit(
			t, false, "deny publish a/b", "publish a/#", "publish b"),
		`# draft: widened "a/%c" to "a/+"`:                        permit(t, false, "publish a/%c"),
		`# draft: widened "a": a scope has no qos, retain`:        permit(t, false, "retain a"),
		`# draft: widened "#": a scope cannot keep "a" to the`:    permit(t, false, "first a", "publish #"),
		"# draft: widened to any topic, since the permissions":    permit(t, true),
		"# draft: widened to any topic, since another source has": nil,
	} {
		c := fleet(t, 1)
		c.Users["robot-1"] = permissions
		d, err := c.Renew([]byte(head + "# draft: stale\nfirst = ['stale']\n"))
		if !strings.HasPrefix(d.File, head+want) || strings.Contains(d.File, "stale") {
			t.Errorf("got %v\n%s\nwant %s", err, d.File, want)
		}
		if again, _ := c.Renew([]byte(d.File)); again.File != d.File {
			t.Errorf("renewed twice:\n%s", again.File)
		}
	}
}
