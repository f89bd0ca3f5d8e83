package mqttbridge

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// Failed filters are retried after half a second at first, and at least every 32 seconds.
const (
	filterDelay  = 500 * time.Millisecond
	maxDoublings = 6
)

// session is what the cluster knows about the bridge's session on the broker; it is kept in the
// replicated state (connector.Note). A CONNACK only says that a session exists, not that it has the
// subscriptions which the settings ask for.
type session struct {
	Filters []connector.From `json:"filters,omitempty"` // the subscriptions that the broker has granted
	// Unsure means that Filters may be wrong: a CONNECT was sent and its result not stored. If the
	// remote broker had lost the session, that CONNECT made an empty one, so the next CONNACK
	// reports a session although the subscriptions are gone.
	Unsure bool `json:"unsure,omitempty"`
	// Replaying has the filters whose retained messages may not all have arrived.
	Replaying []connector.From `json:"replaying,omitempty"`
	// Failed has the filters whose SUBSCRIBE was refused or ended the connection, the latest last.
	// They are retried after the others.
	Failed []connector.From `json:"failed,omitempty"`
	// Late has the filters that were asked for after the first session had begun. A broker that returns
	// with an older copy of a session may lack them, and the CONNACK does not show that.
	Late []connector.From `json:"late,omitempty"`
	// LateKnown means that Late has been kept since the first session. Releases before 0.6.0 do not keep it.
	LateKnown bool `json:"lateKnown,omitempty"`
	// Abandoned has obsolete filters whose last SUBSCRIBE was not confirmed. The broker may have them.
	Abandoned []connector.From `json:"abandoned,omitempty"`
	// Doublings is how often the delay before retrying the failed filters has doubled.
	Doublings int `json:"doublings,omitempty"`
	// Server is the last connection's entry in urls, counted from 1; 0 unless there are several.
	Server uint8 `json:"server,omitempty"`
	// Stretch is how long a message may take on the next connection, or 0; see stretch.go.
	Stretch time.Duration `json:"stretch,omitempty"`
	// Restore is the last connector.RestoreProperty that a FoxMQ cluster has sent.
	Restore string `json:"restore,omitempty"`
}

func loadSession(note connector.Note) (s session) {
	if json.Unmarshal([]byte(note.Get()), &s) != nil {
		return session{}
	}
	return s
}

func (c *conn) storeSession(ctx context.Context, s session) error {
	text, _ := json.Marshal(s) // none of these types can fail
	if string(text) == cmp.Or(c.bridge.Note.Get(), "{}") {
		return nil
	}
	return c.bridge.Note.Set(ctx, string(text))
}

// connect resumes the session or begins one.
func (c *conn) connect(ctx context.Context, socket net.Conn, o client.Options) (err error) {
	c.session = loadSession(c.bridge.Note)
	c.setLate(c.session.Late) // queued messages arrive right after CONNACK
	connecting := c.session
	connecting.Unsure = len(connecting.Filters) > 0
	if err := c.storeSession(ctx, connecting); err != nil {
		return err
	}
	c.replay.expect(c.session.Replaying)
	c.client, err = client.Connect(ctx, socket, o)
	if _, refused := errors.AsType[*client.RefusedError](err); refused {
		return errors.Join(err, c.storeSession(ctx, c.session))
	}
	if err != nil {
		return err
	}

	if c.client.Connack().SessionPresent {
		c.noteLate(without(c.bridge.In, c.session.Filters))
	} else {
		c.beginSession(len(c.session.Filters) > 0 && o.Resume)
	}
	c.noteRestore(ctx)
	if len(c.untriedFilters()) == 0 {
		c.subscribed.Raise()
	}
	if c.session.Server == c.server {
		return nil
	}

	// The servers may not share their sessions, so subscribe to all filters again.
	c.session.Server = c.server
	c.session.Filters = without(c.session.Filters, c.bridge.In)
	_ = c.storeSession(ctx, c.session) // if this fails, subscribe stores it
	return nil
}

// noteRestore reports a FoxMQ cluster that has returned from a backup with a copy of the session.
func (c *conn) noteRestore(ctx context.Context) {
	connack := c.client.Connack()
	restore := fmt.Sprintf("%.64s", connack.UserProperties.Get(connector.RestoreProperty))
	if restore == "" || restore == c.session.Restore {
		return
	}

	if connack.SessionPresent {
		c.bridge.ReportRollback("broker")
	}
	c.session.Restore = restore
	_ = c.storeSession(ctx, c.session) // if this fails, subscribe stores it
}

// beginSession forgets the subscriptions. If the broker has lost a session, it may still return with a
// copy of that, so late filters stay late.
func (c *conn) beginSession(lost bool) {
	if lost {
		c.bridge.ReportLostSession()
		c.noteLate(without(c.bridge.In, c.session.Filters))
	} else if len(c.session.Late) == 0 {
		c.session.LateKnown = len(c.bridge.In) > 0 // a bridge without filters need not store anything
	}

	old := c.session
	c.session = session{
		Failed:    among(old.Failed, c.bridge.In),
		Late:      among(old.Late, c.bridge.In),
		LateKnown: old.LateKnown,
		Doublings: old.Doublings,
		Stretch:   old.Stretch,
	}
}

// noteLate adds filters to session.Late, and drops those that the settings lack.
func (c *conn) noteLate(filters []connector.From) {
	c.setLate(among(c.bridge.In, slices.Concat(c.session.Late, filters)))
}

// syncFilters updates the session's subscriptions to match the settings. It returns when all are
// granted and their retained messages have arrived.
func (c *conn) syncFilters(ctx context.Context) error {
	if c.session.Unsure {
		if err := c.catchUp(ctx); err != nil {
			return err
		}
		c.session.Unsure = c.arrived.Load() == 0 // any message proves that the session still has its subscriptions
	}

	err := c.fetch(ctx, false)
	if err == nil {
		err = c.renewFilters(ctx)
	}
	for s := &c.session; err == nil && len(s.Failed) > 0; err = c.fetch(ctx, true) {
		if err := c.sleep(ctx, filterDelay<<s.Doublings); err != nil {
			return err
		}
		s.Doublings = min(s.Doublings+1, maxDoublings)
	}
	return err
}

// renewFilters repeats the subscriptions of earlier connections, without retained messages. A broker
// that was restored from a backup reports a session, but has lost the later ones. MQTT 3.1.1 lacks
// the option, and leaves this to renewLate.
func (c *conn) renewFilters(ctx context.Context) error {
	if !c.settings.v5() {
		return nil
	}

	earlier := without(c.session.Filters, c.added)
	if !c.mayBeFoxMQ() && c.session.LateKnown { // it may not heed the option, so ask only for what is at risk
		earlier = among(earlier, c.session.Late)
	}

	// No time-out, since each answer may wait behind the backlog. The keep alive notices a dead link.
	for _, from := range earlier {
		s := c.subscription(from)
		s.RetainHandling = 2
		err := c.subscribeWith(ctx, s)
		if _, refused := errors.AsType[*client.RefusedError](err); err != nil && !refused {
			return err
		}
	}
	return nil
}

func (c *conn) subscription(from connector.From) mqtt.Subscription {
	group, _, _ := topic.Parse(from.Name)
	v5 := c.settings.v5()
	return mqtt.Subscription{Filter: from.Name, QoS: from.QoS, NoLocal: v5 && group == "", RetainAsPublished: v5}
}

// fetch subscribes, and returns when the retained messages have arrived.
func (c *conn) fetch(ctx context.Context, again bool) error {
	if err := c.subscribe(ctx, again); err != nil {
		return err
	}
	if err := c.awaitReplay(ctx); err != nil {
		return err
	}
	c.session.Replaying = nil
	return c.storeSession(ctx, c.session)
}

// subscribe subscribes and unsubscribes until the session matches the settings; usually it already
// does. If again is set, it also retries the failed filters.
func (c *conn) subscribe(ctx context.Context, again bool) error {
	s := &c.session
	s.Filters = slices.DeleteFunc(s.Filters, func(old connector.From) bool {
		return !c.obsolete(old) && (s.Unsure || !slices.Contains(c.bridge.In, old))
	})
	c.abandonUnconfirmed()
	s.Failed = among(s.Failed, c.bridge.In)
	missing := c.untriedFilters()
	if again {
		missing = append(missing, s.Failed...)
		c.noteLate(s.Failed)
	}
	s.Unsure, s.Replaying = false, append(without(s.Replaying, missing), missing...)
	if err := c.storeSession(ctx, *s); err != nil {
		return err
	}
	c.replay.expect(s.Replaying)

	// One filter per SUBSCRIBE: cloud brokers allow few per packet, and a failure then points to
	// its filter.
	for _, from := range missing {
		if err := c.add(ctx, from); err != nil {
			_ = c.storeSession(ctx, *s) // if this fails, the next connection merely subscribes again
			return fmt.Errorf("filter %s: %w", from.Name, err)
		}
	}
	c.subscribed.Raise()

	// Only now, or the broker would meanwhile drop what both an old and a new filter match.
	if err := c.removeObsolete(ctx); err != nil {
		_ = c.storeSession(ctx, *s) // as above
		return err
	}

	if len(s.Failed) == 0 {
		s.Doublings = 0
	}
	return c.storeSession(ctx, *s)
}

// untriedFilters returns the filters of the settings that are neither granted nor failed.
func (c *conn) untriedFilters() []connector.From {
	return without(without(c.bridge.In, c.session.Filters), c.session.Failed)
}

// add subscribes to one filter, and reports a failure as a problem of the bridge. It returns an
// error only if the connection has failed.
func (c *conn) add(ctx context.Context, from connector.From) error {
	ctx, cancel := c.settings.withTimeout(ctx)
	defer cancel()
	s := &c.session
	it := []connector.From{from}
	err := c.subscribeWith(ctx, c.subscription(from))
	_, refused := errors.AsType[*client.RefusedError](err)
	if refused {
		c.refused = append(without(c.refused, it), from)
	} else if err != nil {
		err = cmp.Or(c.lost(), context.Cause(ctx), err)
	}
	c.bridge.ReportProblem("filter "+from.Name, c.withRoomAdvice(from, err))
	s.Failed = without(s.Failed, it)
	if err == nil {
		s.Filters = append(s.Filters, from)
		c.added = append(c.added, from)
		return nil
	}
	s.Failed = append(s.Failed, from)
	if !refused {
		return err
	}
	s.Replaying = without(s.Replaying, it)
	c.replay.expect(s.Replaying)
	return nil
}

func without(all, others []connector.From) []connector.From {
	return slices.DeleteFunc(slices.Clone(all), func(from connector.From) bool { return slices.Contains(others, from) })
}

// among returns those of all that are also in others.
func among(all, others []connector.From) []connector.From { return without(all, without(all, others)) }
