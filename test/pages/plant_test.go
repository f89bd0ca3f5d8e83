package pages

import (
	"fmt"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

const password = "the same for all"

// users returns the configuration of some users.
func users(names ...string) map[string]string {
	file, hash := "", passwords.New([]byte(password))
	for _, name := range names {
		file += fmt.Sprintf("[users.%q]\npassword-hash = %q\n", name, hash)
	}
	return map[string]string{"users.toml": file}
}

// runPlant puts a light load on all nodes until the test ends: machines that report, and services
// that listen.
func runPlant(t *testing.T, c *cluster.Cluster) {
	dialled := 0
	dial := func(o client.Options) *client.Client {
		dialled++
		o.Password = password
		return kit.Dial(t, c.Nodes[dialled%len(c.Nodes)].MQTT, o)
	}
	service := func(filter string, o client.Options) *client.Client {
		o.Username, o.SessionExpiry = "services", 3600
		s := dial(o)
		kit.Subscribe(t, s, filter, 1)
		return s
	}
	service("plant/#", client.Options{ClientID: "historian"})
	service("$share/alarms/plant/+/oven/heat", client.Options{ClientID: "alarms"})
	service("plant/lyon/#", client.Options{ClientID: "dashboard"})
	service("plant/+/oven/state", client.Options{ClientID: "billing", ManualAck: true, ReceiveMaximum: 2})
	service("plant/+/+/state", client.Options{ClientID: "archive"}).Disconnect()

	var reports []func(n int)
	for _, site := range []string{"austin", "graz", "lyon", "osaka", "porto", "pune", "turku"} {
		for _, kind := range []string{"oven", "press", "robot"} {
			machine := dial(client.Options{ClientID: site + "-" + kind, Username: "machines"})
			topic := "plant/" + site + "/" + kind
			kit.Subscribe(t, machine, "orders/"+site+"/"+kind, 1)
			kit.Publish(t, machine, topic+"/state", `{"running": true, "firmware": "4.2.1"}`, 1, true)
			reports = append(reports, func(n int) {
				machine.PublishAsync(topic+"/heat", fmt.Appendf(nil, `{"celsius": %d}`, 60+n%31), 1, nil)
			})
		}
	}
	var load sync.WaitGroup
	t.Cleanup(load.Wait)
	load.Go(func() {
		for n := 0; t.Context().Err() == nil; n++ {
			if reports[n%len(reports)](n); n%16 == 0 {
				time.Sleep(
					time.Duration(280+60*math.Sin(float64(n)/900)+30*math.Sin(float64(n)/270)) * time.Millisecond,
				)
			}
		}
	})
}
