package broker_test

import (
	"fmt"
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
)

// No time passes here, so only the limits can cause reports.
func TestUnreportedAcknowledgementsDoNotFillASmallSession(t *testing.T) {
	for limit, value := range map[replica.Limit]int64{
		replica.LimitSessionWaiting:      8,
		replica.LimitSessionWaitingBytes: 2000,
	} {
		play(t, generous, func(k *kit) {
			limits := replica.DefaultLimits
			limits.Set(limit, value)
			k.stream.use(replica.New(2, limits))
			p, pub := k.begin("client", mqtt.V5), k.join("pub", mqtt.V5)
			p.subscribe("a")

			for id := uint16(1); id < 20; id++ {
				pub.publish("a", "x", 1, id)
				p.gets(fmt.Sprintf(`PUBLISH a "x" q1 #%d`, id))
				p.puback(id)
				k.settle()
			}
		})
	}
}
