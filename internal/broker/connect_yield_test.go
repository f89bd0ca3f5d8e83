package broker_test

import (
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

func yielding(what string) func(*mqtt.Connect) {
	return func(c *mqtt.Connect) { c.UserProperties = c.UserProperties.Add(mqtt.YieldProperty, what) }
}

// playAtTwoConnections plays a script in which alice has room for two connections: by a limit of the
// node, or by a quota.
func playAtTwoConnections(t *testing.T, at uint64, byQuota bool, script func(k *kit)) {
	t.Helper()
	limits := &broker.UserLimits{}
	if !byQuota {
		limits.Connections = 2
	}
	config := rich(newTown("alice", "a"), limits)
	config.MaxSessionExpiry = time.Hour
	config.Level = func() uint64 { return at }
	config.NamesUsers = yes

	play(t, config, func(k *kit) {
		k.stream.rise(k.t)
		if byQuota {
			quota := &command.SetQuota{User: "alice", Limits: limit.AllAmounts(command.SameQuota)}
			quota.Limits[limit.PoolConnections] = 2
			k.operate(quota)
		}
		script(k)
	})
}

func (k *kit) refusesAlice(id string, change ...func(*mqtt.Connect)) {
	k.t.Helper()
	k.come(id, mqtt.V5, append(change, as("alice", "a"))...).gets("CONNACK 97", "closed")
}

func TestAConnectionYieldsItsPlace(t *testing.T) {
	alice, yields := as("alice", "a"), yielding(mqtt.YieldConnection)
	for _, byQuota := range []bool{false, true} {
		playAtTwoConnections(t, level.Yields, byQuota, func(k *kit) {
			k.join("main", mqtt.V5, alice)
			member := k.begin("member", mqtt.V5, alice, yields)
			k.refusesAlice("probe", yields)

			worker := k.join("worker", mqtt.V5, alice)
			member.gets("DISCONNECT 97 "+mqtt.Displaced, "closed")
			k.refusesAlice("member", yields)
			k.refusesAlice("fourth")

			worker.hangUp()
			k.settle()
			k.come("member", mqtt.V5, alice, yields).gets(present)
			k.refusesAlice("probe", yields)
		})
	}
}

func TestAConnectionKeepsItsPlaceUnlessItYieldsIt(t *testing.T) {
	for what, at := range map[string]uint64{
		mqtt.YieldConnection: level.Yields - 1,
		mqtt.YieldMessages:   level.Yields,
		"unknown":            level.Yields,
	} {
		playAtTwoConnections(t, at, false, func(k *kit) {
			k.join("main", mqtt.V5, as("alice", "a"))
			k.begin("member", mqtt.V5, as("alice", "a"), yielding(what))
			k.refusesAlice("worker")
		})
	}
}

func TestARefusedConnectionYieldsNoPlaceOfItsNamesake(t *testing.T) {
	playAtTwoConnections(t, level.Yields, false, func(k *kit) {
		quota := &command.SetQuota{User: "alice", Limits: limit.AllAmounts(command.SameQuota)}
		quota.Limits[limit.PoolSessions] = 0
		k.operate(quota)

		for _, id := range []string{"first", "second"} {
			k.join(id, mqtt.V5, as("alice", "a"))
			k.refusesAlice(id, yielding(mqtt.YieldConnection))
		}
		third := k.dial("third", mqtt.V5)
		third.connect(as("alice", "a"))
		third.gets("CONNACK 97", "closed")
	})
}

func TestYieldedMessagesReachTheNextMemberInOrder(t *testing.T) {
	playGroup(t, 100, func(k *groupKit) {
		subscription := mqtt.Subscription{Filter: "$share/g/t/#", QoS: 1}
		dead := k.begin("dead", mqtt.V5, yielding(mqtt.YieldMessages))
		dead.ask(1, subscription)
		dead.gets("SUBACK #1 01")
		dead.hangUp()
		k.settle()
		k.publish(90)

		successor := k.join("successor", mqtt.V5)
		successor.ask(1, subscription)
		k.settle()
		k.publish(20)
		k.expect(successor, 110)
	})
}
