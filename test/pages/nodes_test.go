package pages

import (
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit"
)

// maintenance disconnects all clients of the first node.
func (b tour) maintenance() {
	b.logIn(b.c.Nodes[0].Token())
	for range 12 {
		kit.Dial(b.t, b.c.Nodes[0].MQTT, client.Options{})
	}

	b.open("/nodes")
	b.fill("dry_run", "on")
	b.click("Rebalance")
	b.sees("Would move")
	b.open("/nodes")
	b.await(`!/sent away|lose the quorum/.test(document.body.innerText)`)

	b.eval(`$("#rebalance [name=rate]").value = 1`)
	b.click("Rebalance")
	b.sees("Rebalancing:")
	b.follow("Stop")
	b.sees("Last rebalance:", "0 came back")

	b.fill("wait", "0")
	b.follow("Drain")
	b.sees("Clients left: 0.")
	b.inspect("drained")
	b.follow("Accept clients again")
	b.c.WaitReady(0)
}
