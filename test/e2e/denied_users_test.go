package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

func subscribeTo(filter string) *mqtt.Subscribe {
	return &mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: filter, QoS: 1}}}
}

func TestNoPrefixReachesADeniedTopic(t *testing.T) {
	t.Parallel()
	const birth = "spBv1.0/g/NBIRTH/n"

	for _, emqx := range []bool{false, true} {
		c := cluster.New(t, cluster.Config{
			Nodes: 1,
			Flags: []string{"--sparkplug", fmt.Sprint("--emqx-topics=", emqx)},
			Files: map[string]string{
				"users.toml":       trustDoor["users.toml"],
				"permissions.toml": "default = 'allow'\npermissions.door.topic = [{ filter = '#' }]",
			},
		})
		awaitFeature(t, c, level.Highest)
		node := c.Nodes[0]
		other := kit.Connect(t, node.MQTT, mqtt.Connect{CleanStart: true})
		door := kit.Connect(t, node.MQTT, mqtt.Connect{CleanStart: true, Username: "door"})
		operate(t, node, "queue", "set", "jobs", "vault/#")

		names := []string{
			"$foxmq/first/vault", "$foxmq/delay/0/vault", "$foxmq/until/session/vault", "$election/a/durable/b",
			"$sparkplug/certificates/" + birth, "$to/other", "$queue/jobs",
		}
		filters := []string{
			"$share/g/vault", "$share/g/#", "$queue/jobs", "$queue/jobs.dead", "$queue/new/vault",
			"$share/$foxmq-exclusive/vault", "$election/a/durable/b", "$share/g/$election/#",
			"$sparkplug/certificates/" + birth, "$foxmq/claim/vault", "$foxmq/presence/#",
		}
		if emqx {
			names = append(names, "$delayed/0/vault")
			filters = append(filters, "$exclusive/vault")
		}

		for _, name := range names {
			door.MustSend(&mqtt.Publish{Topic: name, Payload: []byte("x"), QoS: 1, PacketID: 1})
			if ack, ok := door.MustNext().(*mqtt.Puback); !ok || !ack.Code.Failed() {
				t.Errorf("publish on %s: %+v", name, ack)
			}
		}
		door.Expect("PUBACK 87", kit.Atomic("vault=1"))
		for _, filter := range filters {
			door.Expect("SUBACK 87", subscribeTo(filter))
		}

		// A queue's own filter counts, and not the one that its worker names.
		door.MustSend(subscribeTo("$queue/jobs/$x"))
		if ack, ok := door.MustNext().(*mqtt.Suback); !ok || !ack.Codes[0].Failed() && !emqx {
			t.Errorf("joining with another filter: %+v", ack)
		}

		// Wildcards below a prefix may be granted, but deliver no copy of a denied message.
		for _, filter := range []string{"$sparkplug/#", "$sparkplug/+/#", "$election/#"} {
			door.MustSend(subscribeTo(filter))
			door.MustNext()
		}
		door.Subscribe("$x", 0)
		for _, name := range []string{"vault/open", birth, "$election/a/durable/b", "$x"} {
			expectPuback(t, other, name, mqtt.Success)
		}
		door.Expect(`PUBLISH $x ""`)
	}
}

func TestALaterUserOfANameGetsOnlyWhatItMayRead(t *testing.T) {
	t.Parallel()
	c := cluster.New(t, cluster.Config{Nodes: 1})
	awaitFeature(t, c, level.Highest)
	node := c.Nodes[0]
	add := func(name, rule string) {
		operate(t, node, "user", "add", "--cluster", name, "secret")
		operate(t, node, "user", "permit", "--cluster", name, rule)
	}
	bob := mqtt.Connect{ClientID: "b", Username: "bob", Password: []byte("secret"), SessionExpiry: 3600}

	add("bob", "all #")
	first := kit.Connect(t, node.MQTT, bob)
	first.Subscribe("#", 1)
	operate(t, node, "user", "remove", "--cluster", "bob")
	expectExpelled(t, first)

	other := kit.Connect(t, node.MQTT, mqtt.Connect{CleanStart: true})
	expectPuback(t, other, "vault", mqtt.Success)
	expectPuback(t, other, "news", mqtt.Success)

	add("bob", "all news")
	kit.Connect(t, node.MQTT, bob).Expect(`PUBLISH news "" q1`)
}

func TestAReloadWarnsOfUsersThatPermissionsDoNotLimit(t *testing.T) {
	t.Parallel()
	_, hash := users.NewSecret()
	passwords := filepath.Join(t.TempDir(), "passwords")
	kit.Must(t, os.WriteFile(passwords, fmt.Appendf(nil, "ann:%s\n", hash), 0o600))
	c := cluster.New(t, cluster.Config{Nodes: 1, Files: map[string]string{
		"foxmq.toml": fmt.Sprintf("[[source]]\ntype = 'mosquitto'\npassword-file = %q", passwords),
	}})

	kit.Must(t, os.WriteFile(filepath.Join(c.Dir(), "permissions.toml"), []byte("default = 'deny'"), 0o600))
	awaitSaid(c.Nodes[0], "its users may do everything")
}

// proposeThreeWithoutDoor starts a lone member that has removed the user "door", and lets it approve
// three newcomers, whose files never had that user.
func proposeThreeWithoutDoor(t *testing.T) (c *cluster.Cluster, book string, join []int) {
	_, hash := users.NewSecret()
	c = cluster.New(t, cluster.Config{Nodes: 1, Spares: 3, Files: map[string]string{
		"users.toml":       trustDoor["users.toml"] + users.Record("door", hash),
		"permissions.toml": "[[permissions.door.topic]]\nfilter = 'vault/#'\n",
	}})
	kit.Must(t, users.Remove(filepath.Join(c.Dir(), "users.toml"), "door"))
	awaitSaid(c.Nodes[0], "rules of removed users still limit")

	join, addrs := c.Spares(3)
	book = c.Propose([]int{0}, append([]string{"add"}, addrs...)...)
	kit.Must(t, os.WriteFile(filepath.Join(filepath.Dir(book), "users.toml"), []byte(trustDoor["users.toml"]), 0o600))
	return c, book, join
}

func expectDoorIsLimited(t *testing.T, c *cluster.Cluster, nodes []int) {
	for _, node := range nodes {
		c.WaitReady(node)
		door := kit.Connect(t, c.Nodes[node].MQTT, mqtt.Connect{CleanStart: true, Username: "door"})
		expectPuback(t, door, "door/state", mqtt.Success)
		expectPuback(t, door, "vault/open", mqtt.NotAuthorized)
	}
}

func TestNewMembersOfALoneMemberFetchTheRulesOfRemovedUsers(t *testing.T) {
	t.Parallel()
	c, book, join := proposeThreeWithoutDoor(t)
	c.Join(book, join...)
	expectDoorIsLimited(t, c, join)
}

func TestNewMembersThatRestartBeforeTheirFetchGetTheRulesOfRemovedUsers(t *testing.T) {
	t.Parallel()
	c, book, join := proposeThreeWithoutDoor(t)

	// The change waits for a second newcomer, and the fetch for the change.
	c.Join(book, join[0])
	kit.Await(t, "the mark", func() bool { return files.Exists(newcomerMark(c, join[0])) })
	c.Join(book, join[1:]...)
	expectDoorIsLimited(t, c, join)

	for _, node := range join {
		stopBeforeTheFetch(t, c, node)
	}
	for _, node := range join {
		c.Restart(node)
	}
	expectDoorIsLimited(t, c, join)
}

func TestNewMembersGetTheRulesOfRemovedUsersWhenTheOldMemberReturns(t *testing.T) {
	t.Parallel()
	c, book, join := proposeThreeWithoutDoor(t)
	c.Join(book, join...)
	expectDoorIsLimited(t, c, join)
	token := c.Invite()
	c.Kill(0)
	for _, node := range join {
		stopBeforeTheFetch(t, c, node)
	}
	c.Restart(join...)

	var doors []*kit.Raw
	for _, node := range join {
		awaitSaid(c.Nodes[node], "too few members confirm them")
	}
	for _, node := range join {
		c.WaitReady(node)
		doors = append(doors, kit.Connect(t, c.Nodes[node].MQTT, mqtt.Connect{CleanStart: true, Username: "door"}))
	}

	// This follower hears only from members that lack the rules.
	follower := c.AddFollower(token)
	awaitSaid(c.Nodes[follower], "too few members confirm them")
	c.WaitReady(follower)
	followersDoor := kit.Connect(t, c.Nodes[follower].MQTT, mqtt.Connect{CleanStart: true, Username: "door"})

	c.Restart(0)
	for slot, node := range join {
		kit.Await(t, "the fetch", func() bool { return !files.Exists(newcomerMark(c, node)) })
		expectPuback(t, doors[slot], "vault/open", mqtt.NotAuthorized)
	}
	awaitSaid(c.Nodes[follower], "rules of removed users still limit")
	expectPuback(t, followersDoor, "vault/open", mqtt.NotAuthorized)
}

func TestOneIntactMemberIsEnoughForTheRulesOfRemovedUsers(t *testing.T) {
	t.Parallel()
	c, _ := startWithDoor(t, 4)
	kit.Must(t, users.Remove(filepath.Join(c.Dir(), "users.toml"), "door"))
	awaitSaid(c.Nodes[0], "rules of removed users still limit")

	wiped := []int{1, 2, 3}
	c.Kill(wiped...)
	kit.Must(t, os.WriteFile(filepath.Join(c.Dir(), "permissions.toml"), []byte("default = 'allow'"), 0o600))
	for _, node := range wiped {
		c.Wipe(node)
	}
	c.Restart(wiped...)
	expectDoorIsLimited(t, c, wiped)
}

func TestANodeThatWasStoppedMeanwhileFetchesTheRulesOfRemovedUsers(t *testing.T) {
	t.Parallel()
	c, _ := startWithDoor(t, 4)
	c.Stop(3)
	stopped := filepath.Join(c.DataDir(3), users.RosterFile)
	kit.Must(t, os.WriteFile(stopped, []byte("{}"), 0o600)) // as if door had been added after the stop

	kit.Must(t, users.Remove(filepath.Join(c.Dir(), "users.toml"), "door"))
	for _, n := range c.Nodes[:3] {
		awaitSaid(n, "rules of removed users still limit")
	}

	c.Restart(3)
	awaitSaid(c.Nodes[3], "rules of removed users still limit")
	kit.Must(t, os.WriteFile(filepath.Join(c.Dir(), "permissions.toml"), []byte("default = 'allow'"), 0o600))
	c.Stop(3)
	c.Restart(3)
	expectDoorIsLimited(t, c, []int{3})
}

// stopWithOutdatedRosters returns four stopped nodes. The given ones missed door's rules before its removal.
func stopWithOutdatedRosters(t *testing.T, outdated ...int) *cluster.Cluster {
	c, _ := startWithDoor(t, 4)
	kit.Must(t, users.Remove(filepath.Join(c.Dir(), "users.toml"), "door"))
	for _, n := range c.Nodes {
		awaitSaid(n, "rules of removed users still limit")
	}
	for node := range c.Nodes {
		c.Stop(node)
	}

	kit.Must(t, os.WriteFile(filepath.Join(c.Dir(), "permissions.toml"), []byte("default = 'allow'"), 0o600))
	open := []byte(`{"door":{"entry":{"open":true},"removed":true}}`)
	for _, node := range outdated {
		kit.Must(t, os.WriteFile(filepath.Join(c.DataDir(node), users.RosterFile), open, 0o600))
	}
	return c
}

func awaitNewerRoster(t *testing.T, c *cluster.Cluster, node int) {
	kit.Await(t, "the members' rules", func() bool {
		stored, _ := os.ReadFile(filepath.Join(c.DataDir(node), users.RosterFile)) // a failure shows as a time-out
		return strings.Contains(string(stored), "vault/#")
	})
}

// Node 1 stands for a liar that repeats node 0's outdated rules.
func TestARestartedNodeDoesNotVoteForItsOutdatedRulesOfRemovedUsers(t *testing.T) {
	t.Parallel()
	c := stopWithOutdatedRosters(t, 0, 1)
	others := []int{1, 2, 3}
	c.Restart(others...)
	for _, node := range others {
		c.WaitReady(node)
	}
	c.Restart(0)

	awaitNewerRoster(t, c, 0)
	expectDoorIsLimited(t, c, []int{0})
}

func TestAWipedNodeGetsTheRulesOfRemovedUsersThatTwoMembersMissed(t *testing.T) {
	t.Parallel()
	c := stopWithOutdatedRosters(t, 0, 1)
	c.Restart(0, 1, 2, 3)
	awaitNewerRoster(t, c, 0)
	awaitNewerRoster(t, c, 1)

	c.Stop(3)
	c.Wipe(3)
	c.Restart(3)
	expectDoorIsLimited(t, c, []int{3})
}

// One member's word is not enough, and the node's own answer must not count as a second.
func TestANodeThatRestartsWithOneLinkFetchesTheRulesOfRemovedUsersLater(t *testing.T) {
	t.Parallel()
	_, hash := users.NewSecret()
	c := cluster.New(t, cluster.Config{Nodes: 4, Behind: true, Files: map[string]string{
		"users.toml":       trustDoor["users.toml"] + users.Record("door", hash),
		"permissions.toml": "[[permissions.door.topic]]\nfilter = 'vault/#'\n",
	}})
	c.Stop(3)
	stopped := filepath.Join(c.DataDir(3), users.RosterFile)
	kit.Must(t, os.WriteFile(stopped, []byte("{}"), 0o600)) // as if door had been added after the stop

	kit.Must(t, users.Remove(filepath.Join(c.Dir(), "users.toml"), "door"))
	for _, n := range c.Nodes[:3] {
		awaitSaid(n, "rules of removed users still limit")
	}

	for _, other := range []int{1, 2} {
		c.Network.Set(3, other, cluster.Link{Cut: true})
		c.Network.Set(other, 3, cluster.Link{Cut: true})
	}
	c.Restart(3)
	c.WaitReady(3)
	time.Sleep(20 * time.Second) // longer than the node waits for missing answers

	c.Network.Heal()
	awaitSaid(c.Nodes[3], "rules of removed users still limit")
}

// The replacement has the old member's number. Its own silence would be a second one, beside node 0's.
func TestAReplacementDoesNotWaitForItsOwnRulesOfRemovedUsers(t *testing.T) {
	t.Parallel()
	c, _ := startWithDoor(t, 4)
	kit.Must(t, users.Remove(filepath.Join(c.Dir(), "users.toml"), "door"))
	for _, n := range c.Nodes {
		awaitSaid(n, "rules of removed users still limit")
	}

	book := c.Propose(c.Present(), "replace", "3")
	kit.Must(t, os.WriteFile(filepath.Join(filepath.Dir(book), "users.toml"), []byte(trustDoor["users.toml"]), 0o600))
	c.AwaitRemoved(3)
	c.Wipe(3)
	c.Join(book, 3)
	expectDoorIsLimited(t, c, []int{3})

	stopBeforeTheFetch(t, c, 3)
	c.Kill(0)
	c.Restart(3)
	expectDoorIsLimited(t, c, []int{3})
}

// stopBeforeTheFetch stops a new member, and puts back what a kill just after its admission leaves.
func stopBeforeTheFetch(t *testing.T, c *cluster.Cluster, node int) {
	c.Stop(node)
	kit.Must(t, os.Remove(filepath.Join(c.DataDir(node), users.RosterFile)))
	kit.Must(t, os.WriteFile(newcomerMark(c, node), nil, 0o600))
}

func newcomerMark(c *cluster.Cluster, node int) string {
	return filepath.Join(c.DataDir(node), users.RosterFile+".newcomer")
}
