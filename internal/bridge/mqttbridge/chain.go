package mqttbridge

import (
	"errors"
	"strconv"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// chain has the keys of a round whose records could overtake each other. If FoxMQ refuses one of
// these records temporarily, it refuses all later ones. A failing key gets one record in a round,
// so it does not break the next chain too. For other brokers the chain is nil.
type chain struct {
	name string
	keys map[string]bool
}

func (c *conn) nextChain(records []connector.Record, round []int) *chain {
	if c.client.Connack().UserProperties.Get(mqtt.ChainProperty) == "" {
		return nil
	}

	c.chains++
	ch := &chain{name: strconv.FormatUint(c.chains, 10), keys: map[string]bool{}}
	unanswered := map[string]bool{}
	for _, i := range round {
		r := &records[i]
		if unanswered[r.Key] {
			ch.keys[r.Key] = true
		}
		if r.QoS > 0 {
			unanswered[r.Key] = true
		}
	}
	return ch
}

// mark adds a record's PUBLISH to the chain if its key belongs there.
func (ch *chain) mark(p *mqtt.Publish, key string) {
	if ch == nil {
		return
	}

	// A publisher's own property would begin another chain.
	p.Forward = mqtt.CutUserProperties(p.Forward, func(name, _ string) bool { return name == mqtt.ChainProperty })
	if ch.keys[key] {
		p.Forward = mqtt.UserProperties(p.Forward).Add(mqtt.ChainProperty, ch.name)
	}
}

// repeatRest has the records sent again that the broker has refused because of an earlier one. Those
// at QoS 0 got no answer. It reports whether the chain is broken.
func (ch *chain) repeatRest(records []connector.Record, round []int, outcomes []error) (broken bool) {
	if ch == nil {
		return false
	}

	for _, i := range round {
		refusal, refused := errors.AsType[*client.RefusedError](outcomes[i])
		switch {
		case !ch.keys[records[i].Key]:
		case !broken:
			broken = !connector.Finished(outcomes[i]) && !errors.Is(outcomes[i], connector.ErrUnsent)
		case records[i].QoS == 0 && outcomes[i] == nil, refused && refusal.Code == mqtt.QuotaExceeded:
			outcomes[i] = connector.ErrUnsent
		}
	}
	return broken
}
