package members

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client/endpoint"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// counter retains 1, 2, 3… on a topic until its node sends it away.
type counter struct {
	topic    string
	answered atomic.Int64
	sentAt   []time.Time
	endedAt  time.Time
}

func (c *counter) next() int {
	c.sentAt = append(c.sentAt, time.Now())
	return len(c.sentAt)
}

// overMQTT keeps several publishes in flight. Like a library, it gives up when a write fails.
func (c *counter) overMQTT(p *kit.Peer, qos byte) {
	publish := func() mqtt.Packet {
		n := c.next()
		id := uint16(n%1000 + 1)
		return &mqtt.Publish{Topic: c.topic, Payload: fmt.Append(nil, n), QoS: qos, Retain: true, PacketID: id}
	}

	for err := p.Send(publish(), publish(), publish(), publish()); err == nil; {
		var packet mqtt.Packet
		packet, err = p.Next()
		switch packet := packet.(type) {
		case *mqtt.Pubrec:
			err = p.Send(&mqtt.Pubrel{PacketID: packet.PacketID})
		case *mqtt.Puback, *mqtt.Pubcomp:
			c.answered.Add(1)
			err = p.Send(publish())
		}
	}
	c.endedAt = time.Now()
}

// overHTTP publishes through the API, which is a client within the node's process.
func (c *counter) overHTTP(addr, token string) {
	for {
		body := fmt.Sprintf(`{"topic": %q, "payload": "%d", "retain": true}`, c.topic, c.next())
		request, _ := http.NewRequest(http.MethodPost, "http://"+addr+"/v1/publish", strings.NewReader(body))
		request.Header.Set("Authorization", "Bearer "+token)
		answer, err := http.DefaultClient.Do(request)
		c.endedAt = time.Now()
		if err != nil {
			return
		}

		answer.Body.Close()
		if answer.StatusCode != http.StatusOK {
			return
		}
		c.answered.Add(1)
	}
}

// startCounters starts a counter on each listener of a node.
func startCounters(t *testing.T, n *cluster.Node, running *sync.WaitGroup) (all []*counter) {
	for i, url := range []string{
		"mqtt://" + n.MQTT, "mqtts://" + n.MQTTS, "ws://" + n.WebSockets, "wss://" + n.SecureWebSockets,
		"quic://" + n.QUIC.String(), "unix://" + n.UnixSocket,
	} {
		server, err := endpoint.Parse(url)
		kit.Must(t, err)
		server.TLS = n.Trust()
		conn, err := server.Dial(kit.Context(t))
		kit.Must(t, err)

		version := []mqtt.Version{mqtt.V5, mqtt.V5, mqtt.V311}[i%3]
		peer := kit.TryConnectThrough(t, conn, mqtt.Connect{Version: version, CleanStart: true}).Peer
		c := &counter{topic: url}
		all = append(all, c)
		running.Go(func() {
			defer conn.Close()
			c.overMQTT(peer, byte(1+i%2))
		})
	}

	c, token := &counter{topic: "http://" + n.Admin}, n.Token()
	running.Go(func() { c.overHTTP(n.Admin, token) })
	return append(all, c)
}

func TestALeavingNodeAnswersEveryPublishThatTookEffect(t *testing.T) {
	t.Parallel()
	c := start(t, cluster.Config{Nodes: 5, Doors: true})
	stays := c.Nodes[4]

	for i, leave := range []func(){
		func() { c.Propose(c.Present(), "remove", "0") },
		func() { c.Terminate(1) },
	} {
		var running sync.WaitGroup
		counters := startCounters(t, c.Nodes[i], &running)
		for _, counter := range counters {
			kit.Await(t, counter.topic+" to be answered", func() bool { return counter.answered.Load() > 4 })
		}
		leave()
		running.Wait()

		for _, counter := range counters {
			answered := int(counter.answered.Load())
			if counter.endedAt.Sub(counter.sentAt[answered]) >= 2*time.Second {
				t.Logf("%s: the machine is so slow that the node may have stopped waiting", counter.topic)
				continue
			}
			kit.ExpectRetained(t, stays.MQTT, counter.topic, strconv.Itoa(answered))
		}
	}
}
