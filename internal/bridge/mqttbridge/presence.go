package mqttbridge

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/internal/util/socket"
)

// maxNotice bounds the topic and the payload of a will or birth, in bytes.
const maxNotice = 4 << 10

// Notice is a will or a birth: a message that tells the broker's clients whether the bridge
// is connected.
type Notice struct {
	Topic   string `toml:"topic"`
	Payload string `toml:"payload"`
	QoS     int    `toml:"qos"`
	Retain  bool   `toml:"retain"`
}

// check validates the notice, and begins its errors with the setting's key. A nil notice is valid.
func (n *Notice) check(key string) error {
	if n == nil {
		return nil
	}
	return cmp.Or(
		connector.Want(topic.ValidName(n.Topic) && !strings.ContainsFunc(n.Topic, connector.Disallowed),
			"%s.topic: want a topic without wildcards or control characters", key),
		connector.Want(len(n.Topic) <= maxNotice, "%s.topic: it has %d bytes; want at most 4 KiB", key, len(n.Topic)),
		connector.Want(len(n.Payload) <= maxNotice,
			"%s.payload: it has %d bytes; want at most 4 KiB", key, len(n.Payload)),
		connector.Want(n.QoS >= 0 && n.QoS <= 2, "%s.qos: want 0, 1 or 2", key),
	)
}

// announce sends the birth, and repeats it in the background while the broker refuses it. It cannot
// wait for the answer, which may come behind more queued messages than fit into conn.queue.
func (c *conn) announce(life context.Context) {
	answers := make(chan error, 1)
	send := func() {
		birth := c.settings.Birth
		p := c.plainPacket(birth.Topic, []byte(birth.Payload), byte(birth.QoS), birth.Retain)
		if err := c.client.Send(p, func(err error) { answers <- err }); err != nil {
			answers <- err
		}
	}
	send()

	c.background.Go(func() {
		retry := pace.Backoff{Min: filterDelay, Max: filterDelay << maxDoublings}
		for {
			err := <-answers
			if err != nil && c.lost() != nil {
				return
			}
			c.bridge.ReportProblem("birth", err)
			if err == nil || c.sleep(life, retry.Next()) != nil {
				return
			}
			send()
		}
	})
}

// leave writes the last acknowledgements and ends the connection. It leaves the will to the broker,
// which publishes it before it admits the next connection, and so before the next birth.
func (c *conn) leave() {
	socket.DiscardOnClose(c.wire, false)
	timer := time.AfterFunc(time.Second, c.client.Close) // the broker may have stopped reading
	defer timer.Stop()

	if c.settings.Will == nil || c.settings.v5() {
		c.client.Disconnect()
		return
	}

	// In MQTT 3.1.1, every DISCONNECT discards the will.
	_ = c.ping(context.Background()) // the connection ends anyway
	c.client.Close()
}
