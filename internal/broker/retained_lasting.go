package broker

import (
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
)

// asked is a replicated subscription that was requested and has no result yet.
type asked struct {
	filter string
	subscription
	always bool // it gets retained messages even if it already exists
}

// ask notes the next requested subscription. It must be called before the first chunk is submitted, because the apply
// goroutine then reads the list.
func (q *request) ask(s *mqtt.Subscription, id uint32) {
	q.asks = append(q.asks, asked{filter: s.Filter, always: s.RetainHandling == 0, subscription: q.subscription(s, id)})
}

// lazily returns a replay for the retained messages at QoS 0 of a chunk that was applied at the index. The state machine decides
// which retained messages a persistent session gets, but those at QoS 0 need not wait in the queue: they can be fetched as the
// client reads. It returns nil if it is not known which subscriptions get retained messages.
func (q *request) lazily(codes []mqtt.ReasonCode, index uint64) *replay {
	if len(q.asks) < len(codes) {
		return nil // it is an UNSUBSCRIBE
	}
	chunk := q.asks[:len(codes)]
	q.asks = q.asks[len(codes):]
	r := &replay{index: index, lasting: true}
	for i := range chunk {
		switch a := &chunk[i]; {
		case codes[i] >= 0x80 || isShared(a.filter) || q.joins(a.filter):
		case !a.always:
			return nil
		default:
			r.add(a.filter, a.subscription)
		}
	}
	return r
}

// wants reports whether a retained message belongs to the replay.
func (r *replay) wants(s subscription, kept *replica.Retained) bool {
	return kept.Index <= r.index && (!r.lasting || min(s.qos, kept.Message.QoS) == 0)
}
