package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/login/removed"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

const stillLimited = "rules of removed users still limit"

func writePermissions(t *testing.T, c *cluster.Cluster, text string) {
	kit.Must(t, os.WriteFile(filepath.Join(c.Dir(), "permissions.toml"), []byte(text), 0o600))
}

// retireDoor takes door out of both files.
func retireDoor(t *testing.T, c *cluster.Cluster) {
	kit.Must(t, users.Remove(filepath.Join(c.Dir(), "users.toml"), "door"))
	writePermissions(t, c, "default = 'allow'")
}

func connectDoor(t *testing.T, c *cluster.Cluster, node int) *kit.Raw {
	c.WaitReady(node)
	return kit.Connect(t, c.Nodes[node].MQTT, mqtt.Connect{CleanStart: true, Username: "door"})
}

func expectDoorIsLimited(t *testing.T, c *cluster.Cluster, nodes ...int) {
	t.Helper()
	for _, node := range nodes {
		awaitSaid(c.Nodes[node], stillLimited)
		door := connectDoor(t, c, node)
		expectPuback(t, door, "door/state", mqtt.Success)
		expectPuback(t, door, "vault/open", mqtt.NotAuthorized)
	}
}

// atBothLevels runs a test with marks in the replicated state, and at a level at which nodes ask each other.
func atBothLevels(t *testing.T, test func(t *testing.T, flags ...string)) {
	t.Parallel()
	t.Run("marks", func(t *testing.T) { t.Parallel(); test(t) })
	t.Run("questions", func(t *testing.T) { t.Parallel(); test(t, "--hold-level") })
}

func TestNewMembersOfALoneMemberGetTheRulesOfRemovedUsers(t *testing.T) {
	t.Parallel()
	_, hash := users.NewSecret()
	c := cluster.New(t, cluster.Config{Nodes: 1, Spares: 3, Files: map[string]string{
		"users.toml":       trustDoor["users.toml"] + users.Record("door", hash),
		"permissions.toml": "[[permissions.door.topic]]\nfilter = 'vault/#'\n",
	}})
	retireDoor(t, c)
	awaitSaid(c.Nodes[0], stillLimited)

	join, addrs := c.Spares(3)
	book := c.Propose([]int{0}, append([]string{"add"}, addrs...)...)
	kit.Must(t, os.WriteFile(filepath.Join(filepath.Dir(book), "users.toml"), []byte(trustDoor["users.toml"]), 0o600))
	c.Join(book, join...)
	expectDoorIsLimited(t, c, join...)

	// The only member that has ever seen the user fails.
	token := c.Invite()
	c.Kill(0)
	expectDoorIsLimited(t, c, c.AddFollower(token))
}

func TestOneIntactMemberIsEnoughForTheRulesOfRemovedUsers(t *testing.T) {
	atBothLevels(t, func(t *testing.T, flags ...string) {
		c, _ := startWithDoor(t, 4, flags...)
		wiped := []int{1, 2, 3}
		c.Kill(wiped...)
		retireDoor(t, c)
		awaitSaid(c.Nodes[0], stillLimited)

		for _, node := range wiped {
			c.Wipe(node)
		}
		c.Restart(wiped...)
		expectDoorIsLimited(t, c, wiped...)
	})
}

func TestANodeThatWasStoppedMeanwhileGetsTheRulesOfRemovedUsers(t *testing.T) {
	atBothLevels(t, func(t *testing.T, flags ...string) {
		c, _ := startWithDoor(t, 4, flags...)
		c.Stop(3)
		stopped := filepath.Join(c.DataDir(3), removed.File)
		kit.Must(t, os.WriteFile(stopped, []byte("{}"), 0o600)) // as if door had been added after the stop

		retireDoor(t, c)
		expectDoorIsLimited(t, c, 0, 1, 2)
		c.Restart(3)
		expectDoorIsLimited(t, c, 3)
	})
}

func TestAnOutdatedEntryReachesOpenLoginsAndIsAProblem(t *testing.T) {
	t.Parallel()
	c, _ := startWithDoor(t, 4)
	awaitFeature(t, c, level.Marks)
	c.Stop(3)

	writePermissions(t, c, "[[permissions.door.topic]]\nfilter = 'safe/#'\n")
	door := connectDoor(t, c, 0)
	mayOpen := func(topic string) bool {
		door.MustSend(&mqtt.Publish{Topic: topic, QoS: 1, PacketID: 1})
		return !door.MustNext().(*mqtt.Puback).Code.Failed()
	}
	kit.Await(t, "the new entry", func() bool { return mayOpen("vault/open") })
	retireDoor(t, c)
	awaitSaid(c.Nodes[0], stillLimited)

	c.Restart(3)
	kit.Await(t, "the problem", func() bool {
		_, status, _ := c.Nodes[0].Get("/status")
		return strings.Contains(string(status), "removed_user_differs")
	})
	if mayOpen("vault/open") || mayOpen("safe/open") || !mayOpen("door/state") {
		t.Error("the two entries do not apply together")
	}

	// A replacement keeps the marks of its number, until it is told to drop them.
	c.Stop(3)
	c.Wipe(3)
	c.Restart(3)
	c.WaitReady(3)
	operate(t, c.Nodes[3], "user", "forget-member", "3")
	kit.Await(t, "the right", func() bool { return mayOpen("vault/open") })
}

func TestDeletingTheEntryOfAnUnlistedNameClosesItsConnection(t *testing.T) {
	t.Parallel()
	c := cluster.New(t, cluster.Config{Nodes: 1, Flags: []string{"--unlisted-names=refuse"}, Files: map[string]string{
		"users.toml":       trustDoor["users.toml"],
		"permissions.toml": "[[permissions.door.topic]]\nfilter = 'vault/#'\n",
	}})
	door := connectDoor(t, c, 0)
	expectPuback(t, door, "door/state", mqtt.Success)

	writePermissions(t, c, "default = 'allow'")
	expectExpelled(t, door)
	again := kit.TryConnect(t, c.Nodes[0].MQTT, mqtt.Connect{CleanStart: true, Username: "door"})
	if again.Connack.Code != mqtt.NotAuthorized {
		t.Errorf("a new login gets %v", again.Connack.Code)
	}
}
