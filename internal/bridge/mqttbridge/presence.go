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

// announce sends the birth once the bridge has subscribed, and repeats it while the broker refuses it.
//
// The broker's answers may be stuck behind messages that this cluster has no room for. Sending must
// go on then, so the wait for the subscriptions is limited, and nothing waits for the birth's answer.
func (c *conn) announce(life context.Context) {
	if !c.subscribed.Wait(life, c.settings.AnswerTimeout()) {
		return
	}

	answer := c.sendBirth()
	close(c.announced)

	retry := pace.Backoff{Min: filterDelay, Max: filterDelay << maxDoublings}
	for {
		err := <-answer
		if err != nil && c.lost() != nil {
			return
		}
		c.bridge.ReportProblem("birth", err)
		if err == nil || c.sleep(life, retry.Next()) != nil {
			return
		}
		answer = c.sendBirth()
	}
}

// sendBirth sends the birth, and returns a channel for its outcome.
func (c *conn) sendBirth() <-chan error {
	birth := c.settings.Birth
	p := c.plainPacket(birth.Topic, []byte(birth.Payload), byte(birth.QoS), birth.Retain)

	answer := make(chan error, 1)
	if err := c.client.Send(p, func(err error) { answer <- err }); err != nil {
		answer <- err
	}
	return answer
}

// awaitBirth reports whether records may be sent. It waits for that for one connector.SendSlice.
func (c *conn) awaitBirth(ctx context.Context) bool {
	if c.announced == nil || pace.Closed(c.announced) {
		return true
	}

	ctx, cancel := context.WithTimeout(ctx, connector.SendSlice)
	defer cancel()
	return pace.Await(ctx, c.announced)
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
