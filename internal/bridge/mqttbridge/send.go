package mqttbridge

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// Send publishes in waves. A wave has up to a window of records of each key, and a key drops out when one has to be repeated.
func (c *conn) Send(ctx context.Context, records []connector.Record, _ connector.Place) ([]error, error) {
	outcomes, window := connector.Unsent(len(records)), c.settings.window()
	failed := func(i int) bool { return !connector.Settled(outcomes[i]) }
	for groups, began := connector.ByKey(records), time.Now(); len(groups) > 0 && time.Since(began) < connector.SendSlice; {
		var wave []int
		for _, group := range groups {
			wave = append(wave, group[:min(window, len(group))]...)
		}
		slices.Sort(wave)
		if err := c.publish(ctx, records, wave, outcomes); err != nil {
			if refusal := refusalOf(err, fatal); refusal != nil && len(wave) == 1 && failed(wave[0]) {
				outcomes[wave[0]] = refusal // the bridge halves its batch until the culprit is alone
			}
			return outcomes, err
		}
		rest := groups[:0]
		for _, group := range groups {
			if len(group) > window && !slices.ContainsFunc(group[:window], failed) {
				rest = append(rest, group[window:])
			}
		}
		groups = rest
	}
	return outcomes, nil
}

// publish sends the records at the positions of a wave, and waits for their outcomes.
func (c *conn) publish(ctx context.Context, records []connector.Record, wave []int, outcomes []error) error {
	ctx, cancel := c.settings.limit(ctx)
	defer cancel()
	defer context.AfterFunc(ctx, c.client.Close)() // which fails everything that waits for an answer
	var answered sync.WaitGroup
	var unconfirmed []int // sent at QoS 0
	for _, i := range wave {
		p := c.packet(&records[i])
		if refusal := check(p); refusal != nil {
			outcomes[i] = refusal
			continue
		}
		answered.Add(1)
		done := func(err error) {
			if err == nil && p.QoS == 0 { // called at once, on this goroutine
				unconfirmed = append(unconfirmed, i)
			} else {
				outcomes[i] = cmp.Or(refusalOf(err, final), err)
			}
			answered.Done()
		}
		if err := c.client.Send(p, done); err != nil {
			done(err)
		}
	}
	answered.Wait()
	if err := cmp.Or(context.Cause(ctx), c.lost()); err != nil || unconfirmed == nil {
		return err
	}
	if err := c.ping(ctx); err != nil {
		return err
	}
	for _, i := range unconfirmed {
		outcomes[i] = nil
	}
	return nil
}

// packet never has QoS 2. The next owner does not know which packet IDs the session still holds, and the broker would drop
// a new message under such an ID as a duplicate.
func (c *conn) packet(r *connector.Record) *mqtt.Publish {
	broker := c.client.Connack()
	p := &mqtt.Publish{Topic: r.Target, Payload: r.Payload, QoS: min(r.QoS, 1), Retain: r.Retain && !broker.RetainUnavailable}
	if broker.HasMaximumQoS {
		p.QoS = min(p.QoS, broker.MaximumQoS)
	}
	if c.settings.v5() {
		f, via := r.Forwarded(c.bridge.Cluster)
		f.UserProperties = f.UserProperties.Add(connector.IDMark, r.Place.String()).Add(connector.ViaMark, via)
		p.Forward, p.Expiry, p.HasExpiry = f.Append(nil), r.Expiry, r.HasExpiry
	}
	return p
}
