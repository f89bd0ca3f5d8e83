package compare

import (
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// situation is a step that is about to be played.
type situation struct {
	step
	setup   setup
	earlier script
	online  bool // the step's client is connected
}

// outcome is what one client has received in a step. Excuses edit the inboxes.
type outcome struct {
	situation
	receiver  string
	ofRelease bool // both brokers are FoxMQ
	other     *inbox
	today     *inbox
}

// lastConnect returns a client's last earlier step "connect".
func (s situation) lastConnect(client string) step {
	for _, line := range slices.Backward(s.earlier) {
		if line.client == client && line.verb == "connect" {
			return line
		}
	}
	return step{}
}

// subscribes reports whether the step is a SUBSCRIBE of the receiver, which brings retained messages.
func (o outcome) subscribes() bool { return o.verb == "subscribe" && o.client == o.receiver }

// hello returns the step that made the receiver's present connection.
func (o outcome) hello() step {
	if o.verb == "connect" && o.client == o.receiver {
		return o.step
	}
	return o.lastConnect(o.receiver)
}

// persistent reports whether a step "connect" asks for a session that outlives the connection.
func (s step) persistent() bool {
	if s.version() == mqtt.V5 {
		return s.number("session") > 0
	}
	return s.has("resume")
}

// subscribed returns the filters that a client has asked for since its last clean start, each with
// its last step. It includes ended subscriptions, whose messages may still wait.
func (s situation) subscribed(client string) map[string]step {
	filters := map[string]step{}
	for _, line := range s.earlier {
		switch {
		case line.client != client:
		case line.verb == "connect" && !line.has("resume"):
			clear(filters)
		case line.verb == "subscribe":
			for _, filter := range line.all("filter") {
				filters[filter] = line
			}
		}
	}
	return filters
}

// matches counts the receiver's filters that match a topic.
func (o outcome) matches(name string) (count int) {
	for filter := range o.subscribed(o.receiver) {
		if topic.Match(filter, name) {
			count++
		}
	}
	return count
}

func isShared(filter string) bool { return strings.HasPrefix(filter, "$share/") }

func isKeyed(filter string) bool { return strings.HasPrefix(filter, "$share/foxmq-by-") }
