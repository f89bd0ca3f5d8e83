//go:build !foxmq_light

package kafkaconn

import (
	"errors"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// A topic may refuse timestamps that are far from the broker's clock (message.timestamp.before.max.ms
// and after.max.ms). The cause is a wrong clock or an old backlog, and not the message. So the bridge
// sends it with another timestamp. The header foxmq-time still has the consensus time.

// stamp is a kind of timestamp. Each is tried when Kafka has refused the one before.
type stamp int

const (
	consensusTime stamp = iota
	sendingTime         // by this node's clock
	noTime              // -1, which Kafka does not check
)

// stampLasts is how long a topic gets another kind of timestamp before the consensus time is tried again.
const stampLasts = 10 * time.Second

var (
	// errRestamp ends a Send whose records need other timestamps.
	errRestamp     = errors.New("the records need other timestamps")
	errNoTimestamp = errors.New("the Kafka cluster refuses every timestamp; compare its clock with this node's")
)

// substitute is the kind of timestamp that a topic gets for a while.
type substitute struct {
	stamp stamp
	until time.Time
}

// stampFor returns the kind of timestamp that a topic's records get now.
func (c *conn) stampFor(topic string, now time.Time) stamp {
	if s := c.substitutes[topic]; now.Before(s.until) {
		return s.stamp
	}
	return consensusTime
}

func (s stamp) of(r *connector.Record, now time.Time) time.Time {
	switch s {
	case sendingTime:
		return now
	case noTime:
		return time.UnixMilli(-1)
	}
	return r.Time
}

// restamp chooses the next kind of timestamp after Kafka has refused an entry's. If none is left, the
// entry waits, as for a missing topic.
func (c *conn) restamp(e *entry) {
	if c.substitutes == nil || len(c.substitutes) > maxTargets {
		c.substitutes = map[string]substitute{}
	}
	if _, known := c.substitutes[e.Topic]; !known {
		c.bridge.Warn("Kafka refuses the time of messages; sending them with another timestamp", "topic "+e.Topic)
	}

	next := substitute{stamp: e.stamp + 1, until: time.Now().Add(stampLasts)}
	if e.stamp == noTime {
		next.stamp = sendingTime
		*e.outcome = errNoTimestamp
	}
	c.substitutes[e.Topic] = next
}
