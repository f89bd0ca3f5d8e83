package lives

import (
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

func TestADeadNodesWillFollowsNewRules(t *testing.T) {
	runEven(t, func(c *thinCluster) {
		var received atomic.Int64
		watcher := c.dialWith(c.strong, client.Options{OnMessage: func(p *mqtt.Publish) {
			received.Add(1)
			if p.Topic != "door/gone" {
				c.errorf("the will on %s was published", p.Topic)
			}
		}})
		c.check(watcher.Subscribe(c.ctx, "+/gone", 0))

		for _, topic := range []string{"vault/gone", "door/gone"} {
			device := c.thin.dialRaw(c.ctx, &mqtt.Connect{
				CleanStart: true, HasUsername: true, Username: doorUser, Will: &mqtt.Will{Topic: topic},
			})
			defer device.Close()
			if awaitPacket[*mqtt.Connack](device, kit.Patience) == nil || device.goodbye.Failed() {
				c.fatalf("the will on %s is refused", topic)
			}
		}

		c.kill(c.thin)
		c.addUsers()
		c.sleep(3 * c.options.NodeTimeout)
		if got := received.Load(); got != 1 {
			c.errorf("%d wills have arrived, want 1", got)
		}
	})
}

func TestAStricterMemberSparesTheWillsOfOneThatItReachesThroughPeers(t *testing.T) {
	runEven(t, func(c *thinCluster) { c.expectWillsOfUnlinked(c.thin, 1) })
}

func TestAStricterMemberSparesTheWillsOfAFollowerThatOthersReach(t *testing.T) {
	runEven(t, func(c *thinCluster) {
		c.join(1)
		c.expectWillsOfUnlinked(c.following()[0], 1)
	})
}

// The stricter member hears what it would hear if the node were dead, and one member lied.
func TestOneMembersWordSavesNoDeniedWill(t *testing.T) {
	runEven(t, func(c *thinCluster) {
		c.sever(c.thin, c.hosts[2])
		c.expectWillsOfUnlinked(c.thin, 0)
	})
}

// expectWillsOfUnlinked cuts a node off from a member, which then denies everything. One client
// leaves while the node lives, and another stays until it dies.
func (c *thinCluster) expectWillsOfUnlinked(node *host, whileAlive int64) {
	var received atomic.Int64
	watcher := c.dialWith(c.hosts[1], client.Options{OnMessage: func(*mqtt.Publish) { received.Add(1) }})
	c.check(watcher.Subscribe(c.ctx, "gone", 0))

	connect := func() io.Closer {
		device := node.dialRaw(c.ctx, &mqtt.Connect{CleanStart: true, Will: &mqtt.Will{Topic: "gone"}})
		if awaitPacket[*mqtt.Connack](device, kit.Patience) == nil || device.goodbye.Failed() {
			c.fatalf("the will is refused")
		}
		return device
	}
	leaving, staying := connect(), connect()
	defer staying.Close()

	c.sever(node, c.strong)
	c.sleep(2 * c.options.NodeTimeout)
	c.check(os.WriteFile(filepath.Join(c.strong.dir, "permissions.toml"), []byte(`default = "deny"`), 0o600))
	c.sleep(c.options.NodeTimeout)

	leaving.Close()
	c.sleep(c.options.NodeTimeout)
	if got := received.Swap(0); got != whileAlive {
		c.errorf("%d wills of the living node have arrived, want %d", got, whileAlive)
	}

	c.kill(node)
	c.sleep(3 * c.options.NodeTimeout)
	if received.Load() > 0 {
		c.errorf("the denied will of the dead node was published")
	}
}
