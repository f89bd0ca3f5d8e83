package pages

import (
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit"
)

// agreement leaves one claim and no timer.
func (b tour) agreement() {
	b.open("/agreement", "No claims", "No timers")
	holder := kit.Dial(b.t, b.c.Nodes[1].MQTT, client.Options{ClientID: "foreman", KeepAlive: 600})
	b.must(holder.Subscribe(kit.Context(b.t), "$foxmq/claim/"+name, 0))
	kit.Publish(b.t, holder, "$foxmq/delay/3600/alarm/"+name, "silent", 1, false)
	b.sees(name, "foreman", "Node 1", "1 claim", "alarm/"+name, "1 timer")
	b.inspect("agreement")
	b.follow("Cancel")
	b.sees("Cancelled the timer.", "No timers")
}
