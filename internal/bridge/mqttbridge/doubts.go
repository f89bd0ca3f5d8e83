package mqttbridge

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// The reason codes 0x80 and 0x83 are vague: the broker may never take the message, or its database
// may be down. So the record is retried for a while, and set aside if the broker takes others
// meanwhile. Setting it aside at once would let a short outage empty the backlog.
const (
	minRefusals = 4
	minPatience = 10 * time.Second
	maxPatience = 10 * time.Minute // if the broker takes nothing else, or there is nothing else

	// After a record is set aside, those for the same topic get no retry for this long. Otherwise a
	// busy topic that the broker refuses would move by one record in minPatience.
	barredFor = time.Minute

	maxDoubts = 1 << 17 // the most records and topics to remember; above that, all are forgotten
)

// doubts decides when a vague refusal is permanent. Only Send uses it.
type doubts struct {
	accepted uint64 // messages that the broker has acknowledged
	records  map[connector.RecordID]doubt
	barred   map[string]time.Time // by remote topic, since when
}

type doubt struct {
	refusals int
	since    time.Time
	accepted uint64 // doubts.accepted at the first refusal
}

// vague reports whether an outcome is a refusal that may or may not pass.
func vague(outcome error) bool {
	e, ok := errors.AsType[*client.RefusedError](outcome)
	if !ok || e.Packet != mqtt.TypePublish || awaitsUpgrade(e) {
		return false
	}
	return e.Code == mqtt.UnspecifiedError || e.Code == mqtt.ImplementationSpecificError
}

func awaitsUpgrade(e *client.RefusedError) bool {
	return strings.Contains(e.Reason, "needs machine level")
}

// judge returns a record's outcome. Call it for the broker's answers in the order of sending.
func (d *doubts) judge(r *connector.Record, answer error) error {
	if answer == nil {
		d.accepted++
		delete(d.records, r.ID)
		delete(d.barred, r.Target)
	}
	if !vague(answer) {
		return answer
	}
	if time.Since(d.barred[r.Target]) < barredFor {
		return d.setAside(r, answer)
	}

	known := d.countRefusal(r)
	waited := time.Since(known.since)
	switch {
	case known.refusals < minRefusals || waited < minPatience:
		return answer
	case d.accepted > known.accepted:
		d.barred[r.Target] = time.Now()
		return d.setAside(r, answer)
	case waited >= maxPatience:
		return d.setAside(r, answer)
	}
	return fmt.Errorf("%w: %w", connector.ErrDenied, answer) // so that tryLater gets more records
}

func (d *doubts) countRefusal(r *connector.Record) doubt {
	if d.records == nil || len(d.records)+len(d.barred) > maxDoubts {
		d.records = map[connector.RecordID]doubt{}
		d.barred = map[string]time.Time{}
	}

	known, found := d.records[r.ID]
	if !found {
		known = doubt{since: time.Now(), accepted: d.accepted}
	}
	known.refusals++
	d.records[r.ID] = known
	return known
}

func (d *doubts) setAside(r *connector.Record, answer error) error {
	delete(d.records, r.ID)
	e, _ := errors.AsType[*client.RefusedError](answer) // the answer is vague
	return permanent(e)
}

// tryLater sends the records that wait behind a denied one with the same key, since there may be no
// other traffic. If the broker takes one, those before it are set aside, to keep the order.
//
// That would be needless if the broker has just recovered. To make it rare, the denied record goes
// first once more, and nothing is sent unless a record is new.
func (c *conn) tryLater(ctx context.Context, records []connector.Record, key []int, outcomes []error) error {
	if !errors.Is(outcomes[key[0]], connector.ErrDenied) {
		return nil
	}

	// At QoS 0 the broker cannot refuse, so such a record would prove nothing.
	unfit := func(i int) bool { return records[i].QoS == 0 || connector.Finished(outcomes[i]) }
	if end := slices.IndexFunc(key, unfit); end >= 0 {
		key = key[:end]
	}
	untried := func(i int) bool { return c.doubts.records[records[i].ID].refusals == 0 }
	if !slices.ContainsFunc(key, untried) {
		return nil
	}

	for n, i := range key {
		err := c.publish(ctx, records, []int{i}, outcomes)
		if outcomes[i] == nil {
			for _, earlier := range key[:n] {
				outcomes[earlier] = c.doubts.setAside(&records[earlier], outcomes[earlier])
			}
		}
		if err != nil || !vague(outcomes[i]) {
			return err
		}
	}
	return nil
}
