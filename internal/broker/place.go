package broker

import (
	"bytes"
	"slices"
	"strconv"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
)

// A client may ask in SUBSCRIBE for each message's place in the stream, which is the same on all nodes. The messages then have
// these user properties. The publisher's own properties with these names are removed.
const (
	indexProperty  = "foxmq-index"
	timeProperty   = "foxmq-time"
	numberProperty = "foxmq-number" // within the index; left out if it is 0
)

// placeTime is RFC 3339 with all nanoseconds, so that text order is time order.
const placeTime = "2006-01-02T15:04:05.000000000Z"

// orderWanted is the user property that asks for places, in wire form. It can be searched for: no name or value
// contains a zero byte, so nothing else in user properties looks like it.
var orderWanted = mqtt.UserProperties(nil).Add("foxmq-order", "1")

func wantsOrder(p *mqtt.Subscribe) bool { return bytes.Contains(p.UserProperties, orderWanted) }

// place locates a message in the stream. It is zero for a message that was not ordered.
type place struct {
	index  uint64
	time   int64 // consensus time
	number uint32
}

func placeOf(r *replica.Result, deliver *replica.Effect) place {
	return place{r.Index, r.Time + r.Gaps, deliver.Number}
}

func placeOfDelivery(d *replica.Delivery) place {
	return place{d.Place.Index, d.Time + d.Place.Gaps, d.Place.Number}
}

// placeOfPublish returns the position of a Publish that was applied. It skips the effects of wills that were due at the same
// index.
func placeOfPublish(r *replica.Result) place {
	if i := ownEffect(r); i < len(r.Effects) {
		return placeOf(r, &r.Effects[i])
	}
	return placeOf(r, &replica.Effect{})
}

// properties returns the message's properties with its place, in wire form. The result is never nil.
func (p place) properties(m *replica.Message) []byte {
	all := mqtt.UserProperties(withoutPlace(m.Properties))
	if p.index == 0 {
		return all
	}
	if p.number > 0 {
		all = all.Add(numberProperty, strconv.FormatUint(uint64(p.number), 10))
	}
	return all.Add(indexProperty, strconv.FormatUint(p.index, 10)).Add(timeProperty, orderTime(p.time).Format(placeTime))
}

// withoutPlace returns a copy of a message's properties without foxmq-index, foxmq-time and foxmq-number.
func withoutPlace(properties []byte) []byte {
	const more = 3 * (5 + len(placeTime)) // room for the position that the caller adds
	if !bytes.Contains(properties, []byte("foxmq-")) {
		return append(make([]byte, 0, len(properties)+more), properties...)
	}
	f, err := mqtt.ParseForward(properties)
	if err != nil {
		return slices.Clone(properties) // unreachable: the packet decoder has checked them
	}
	var kept mqtt.UserProperties
	for name, value := range f.UserProperties.All() {
		if name != indexProperty && name != timeProperty && name != numberProperty {
			kept = kept.Add(name, value)
		}
	}
	f.UserProperties = kept
	return f.Append(make([]byte, 0, len(properties)+more))
}

// refuseUnplaced refuses the replicated subscriptions of a request with foxmq-order, if the state machine's level does not support
// positions yet.
func (c *client) refuseUnplaced(q *request, p *mqtt.Subscribe) error {
	c.source.pause()
	var places bool
	if err := c.broker.config.State.Do(func(m *replica.Machine) { places = m.Places() }); err != nil || places {
		return err
	}
	for _, i := range q.ordered {
		q.codes[i] = mqtt.ImplementationSpecificError
	}
	c.broker.counters.refusedFilters.Add(uint64(len(q.ordered)))
	c.tellRefusal("subscription refused: foxmq-order needs a higher machine level", zap.String("filter", p.Subscriptions[q.ordered[0]].Filter))
	q.ordered = nil
	return nil
}
