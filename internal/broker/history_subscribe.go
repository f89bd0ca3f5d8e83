package broker

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker/quota"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// User properties for reading the history (docs/reference/history.md).
const (
	fromProperty  = "foxmq-from"  // in SUBSCRIBE: where to begin reading; SUBACK repeats it
	firstProperty = "foxmq-first" // in a refusal: the first index after the gap in the history
)

// startCheckTimeout is how long SUBACK waits to learn whether other members have the first index
// that the client wants.
const startCheckTimeout = 2 * time.Second

// These errors say why a client cannot read the history.
var (
	errStart = errors.New(
		"foxmq-from: want an index such as 1234 or 1234.1, a time such as 2026-01-02T15:04:05Z, or 0 for the oldest",
	)
	errNotKept   = errors.New("this node keeps no history; start it with --keep-stream")
	errNoHistory = errors.New("foxmq-from is not for shared subscriptions, queues and $SYS topics")
	errNoRecalls = errors.New("foxmq-from in a persistent session needs machine level 6")
	errLagging   = errors.New("this node has not reached that position yet; try again, or try another node")
	errReaders   = errors.New("too many clients read the history of this node")

	errNoticeHistory = errors.New("foxmq-from is not for claims, holders and presence, which have no history")
)

// parseStart reads the value of fromProperty.
func parseStart(text string) (*command.Start, error) {
	if at, err := time.Parse(time.RFC3339Nano, text); err == nil {
		return new(startAt(at)), nil
	}
	p, ok := history.ParseMessageID(text)
	if !ok {
		return nil, errStart
	}
	return &command.Start{Index: p.Index, Number: p.Number}, nil
}

func startAt(at time.Time) command.Start {
	// Sub cannot overflow: it returns the largest Duration.
	return command.Start{Index: 1, Time: max(0, int64(at.Sub(time.Unix(0, 0))))}
}

// wantHistory handles the user property foxmq-from of a SUBSCRIBE, if it has one. It may refuse
// subscriptions that passed earlier checks.
func (r *request) wantHistory(p *mqtt.Subscribe) {
	text := ""
	seen := ""
	found := false
	for name, value := range p.UserProperties.All() {
		switch name {
		case fromProperty:
			text, found = value, true
		case timeProperty:
			seen = value
		}
	}
	if !found {
		return
	}
	c := r.client
	c.source.Pause()
	from, failure := parseStart(text)
	known := make([]bool, len(p.Subscriptions))
	if failure == nil {
		failure = c.findKnown(p.Subscriptions, known)
		if failure == nil && slices.Contains(known, false) {
			failure = c.checkHistoryStart(from, seen)
		}
	}
	r.from, r.explanation.properties = from, r.explanation.properties.Add(fromProperty, text)
	r.progress = wantsProgress(p) && c.broker.config.History != nil
	for i := range p.Subscriptions {
		s, err := &p.Subscriptions[i], failure
		s.RetainHandling = 2
		if isShared(s.Filter) || topic.IsSystem(s.Filter) {
			err = errNoHistory
		} else if topic.IsNotice(s.Filter) {
			err = errNoticeHistory
		} else if known[i] {
			err = nil
		}
		if r.codes[i].Failed() {
			continue
		}
		if err != nil {
			r.codes[i], r.explanation = mqtt.ImplementationSpecificError, explain(err)
			c.broker.counters.RefusedFilters.Add(1)
			c.logRefusal("subscription to the history refused", zap.Error(err))
		} else {
			c.gapless.Store(true)
		}
	}
}

// toEventTime converts the consensus time of a start, which may have gone back since.
func (c *client) toEventTime(from *command.Start) error {
	if from.Time == 0 {
		return nil
	}
	return c.withState(func(m *replica.Machine) {
		from.Time = m.Corrections().List().Start(from.Time, m.ConsensusTime())
	})
}

// findKnown marks the subscriptions that the session already has. They continue from their current
// position, whatever foxmq-from says.
func (c *client) findKnown(wanted []mqtt.Subscription, known []bool) (failure error) {
	failure = c.awaitSnapshots(0) // earlier requests may still change the subscriptions
	for done := 0; done < len(wanted) && failure == nil; done += chunkFilters {
		err := c.withState(func(m *replica.Machine) {
			if c.persistent && m.Level() < level.History {
				failure = errNoRecalls
				return
			}
			for i := done; i < min(len(wanted), done+chunkFilters); i++ {
				_, live := c.routes.subscriptions[wanted[i].Filter]
				known[i] = live || c.routes.reading.Find(wanted[i].Filter) >= 0 || m.Subscribed(c.id, wanted[i].Filter)
			}
		})
		if err != nil {
			return err
		}
	}
	return failure
}

// checkHistoryStart returns an error if the history cannot be read from the given position. If that
// is still unknown after startCheckTimeout, it returns nil. The argument seen is the user property
// foxmq-time that the client sent with the position, or "".
func (c *client) checkHistoryStart(from *command.Start, seen string) error {
	store := c.broker.config.History
	switch {
	case store == nil || !store.Keeps():
		return errNotKept
	case !c.account().HasRoom(quota.PoolReaders, 1):
		c.recordShareRefusal(quota.PoolReaders)
		return errReaders
	case c.lacksSpareMemory():
		c.recordMemoryRefusal()
		return errNoMemory
	}
	if err := c.resumeAfterRestore(from, seen); err != nil {
		return err
	}
	if err := c.toEventTime(from); err != nil {
		return err
	}

	index := max(from.Index, store.Before(from.Time))
	if from.Index == 0 || index > store.Last() {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.ctx, startCheckTimeout)
	defer cancel()
	var gap *history.GapError
	if errors.As(store.Read(index).Wait(ctx), &gap) && store.Before(from.Time) <= index {
		return gap
	}
	return nil
}

// explanation is the reason string and the user properties for a SUBACK or DISCONNECT.
type explanation struct {
	reason     string
	properties mqtt.UserProperties
}

func explain(err error) explanation {
	e := explanation{reason: err.Error()}
	if gap := (*history.GapError)(nil); errors.As(err, &gap) {
		e.properties = e.properties.Add(firstProperty, strconv.FormatUint(gap.Next, 10))
	}
	return e
}

// suback returns the answer to a SUBSCRIBE, with as much of the explanation as the client accepts
// [MQTT-3.1.2-29] [MQTT-3.9.2-1] [MQTT-3.9.2-2].
func (r *request) suback() *mqtt.Suback {
	p := &mqtt.Suback{
		PacketID:       r.packetID,
		Codes:          r.shownCodes(),
		ReasonString:   mqtt.EscapeUnsafe(r.reason()),
		UserProperties: r.explanation.properties,
	}

	c := r.client
	refused := func() bool { return c.terse || c.maxPacket > 0 && !c.outbox.fits(len(p.Append(nil, c.version))) }
	if refused() {
		p.ReasonString = ""
	}
	if refused() {
		p.UserProperties = nil
	}
	return p
}

// subscribeHistory makes or replaces a local subscription that reads the history. It returns false,
// and does nothing, for a subscription to live messages.
func (d *dispatcher) subscribeHistory(r *request, p *mqtt.Subscribe, index int) bool {
	c, s := r.client, &p.Subscriptions[index]
	routes := &c.routes
	b := replica.Behind{Subscription: r.toReplica(s), ID: p.SubscriptionID}
	switch _, live := routes.subscriptions[s.Filter]; {
	case routes.reading.Find(s.Filter) >= 0:
	case live || r.from == nil:
		return false
	case len(routes.reading) == replica.MaxBehind ||
		len(routes.reading)+len(routes.subscriptions) >= d.broker.limits.Load().MaxSubscriptions:
		d.broker.counters.RefusedFilters.Add(1)
		r.codes[index] = mqtt.QuotaExceeded
		return true
	default:
		b.From = *r.from
	}
	routes.reading = routes.reading.With(b)
	return true
}
