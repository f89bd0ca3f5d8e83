package mqttbridge

import (
	"bufio"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// moodyBroker keeps one session, and fails in the ways that a test chooses.
type moodyBroker struct {
	hasSession bool
	filters    []string
	changes    []string

	cuts    int             // this many SUBSCRIBEs end the connection
	refusal mqtt.ReasonCode // if set, the answer to a SUBSCRIBE while the session has a filter
	hangsUp bool            // such a SUBSCRIBE ends the connection
	mute    bool            // a SUBSCRIBE takes effect, but the connection ends before the answer
	hated   string          // a SUBSCRIBE or UNSUBSCRIBE with this filter ends the connection
}

func (b *moodyBroker) serve(wire net.Conn) {
	defer wire.Close()
	packets := mqtt.NewReader(bufio.NewReader(wire), 0, 1000)
	answer := func(p mqtt.Packet) { _, _ = wire.Write(p.Append(nil, mqtt.V5)) }

	for p, err := packets.Next(); err == nil; p, err = packets.Next() {
		switch p := p.(type) {
		case *mqtt.Connect:
			present := b.hasSession
			b.hasSession = true
			answer(&mqtt.Connack{SessionPresent: present})
		case *mqtt.Pingreq:
			answer(&mqtt.Pingresp{})
		case *mqtt.Subscribe:
			if b.cuts > 0 {
				b.cuts--
				return
			}
			if b.hangsUp && len(b.filters) > 0 || p.Subscriptions[0].Filter == b.hated {
				return
			}
			code := b.add(p.Subscriptions[0].Filter)
			if b.mute {
				return
			}
			answer(&mqtt.Suback{PacketID: p.PacketID, Codes: []mqtt.ReasonCode{code}})
		case *mqtt.Unsubscribe:
			if p.Filters[0] == b.hated {
				return
			}
			b.filters = slices.DeleteFunc(b.filters, func(filter string) bool { return filter == p.Filters[0] })
			b.changes = append(b.changes, "remove "+p.Filters[0])
			answer(&mqtt.Unsuback{PacketID: p.PacketID, Codes: []mqtt.ReasonCode{mqtt.Success}})
		}
	}
}

func (b *moodyBroker) add(filter string) mqtt.ReasonCode {
	if b.refusal.Failed() && len(b.filters) > 0 {
		return b.refusal
	}
	b.filters = append(b.filters, filter)
	b.changes = append(b.changes, "add "+filter)
	return mqtt.GrantedQoS1
}

// visit connects a bridge with these filters, lets it subscribe and retry once, and disconnects it.
func (b *moodyBroker) visit(t *testing.T, d dialer, filters ...string) {
	near, far := net.Pipe()
	go b.serve(far)
	defer synctest.Wait()

	for _, filter := range filters {
		d.bridge.In = append(d.bridge.In, connector.From{Name: filter, QoS: 1})
	}
	c, err := d.logIn(t.Context(), func() bool { return true }, near, 0, false)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	if c.(*conn).fetch(t.Context(), false) == nil {
		b.changes = append(b.changes, "pause")
		_ = c.(*conn).fetch(t.Context(), true) // the changes show the outcome
	}
}

func TestAnOldFilterStandsInForAFailedOne(t *testing.T) {
	const unchanged = "pause, pause"
	full := moodyBroker{refusal: mqtt.QuotaExceeded}
	for name, c := range map[string]struct {
		broker     moodyBroker
		old, fresh string
		want       string
	}{
		"the link breaks":          {moodyBroker{cuts: 1}, "a/#", "a/b", "pause, add a/b, remove a/#"},
		"it breaks again":          {moodyBroker{cuts: 2}, "a/#", "a/b", "pause"},
		"nothing is in common":     {moodyBroker{cuts: 2}, "a", "b", "remove a, pause"},
		"a wider one is denied":    {moodyBroker{refusal: mqtt.NotAuthorized}, "a/b", "a/#", unchanged},
		"a narrower one is denied": {moodyBroker{refusal: mqtt.NotAuthorized}, "a/#", "a/b", unchanged},
		"no reason is given":       {moodyBroker{refusal: mqtt.UnspecifiedError}, "a/b", "a/#", unchanged},
		"the session is full":      {full, "a/b", "a/#", unchanged},
		"another one makes room":   {full, "a", "b", "remove a, pause, add b, pause"},
		"the link of a group breaks": {
			moodyBroker{cuts: 1}, "$share/g/a/#", "$share/g/a/b", "pause, add $share/g/a/b, remove $share/g/a/#",
		},
		"a group is widened": {full, "$share/g/a/b", "$share/g/a/#", unchanged},
		"a group is narrowed": {
			full, "$share/g/a/#", "$share/g/a/b", "remove $share/g/a/#, pause, add $share/g/a/b, pause",
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := dialer{settings: &Settings{}, bridge: connector.Bridge{Note: &noteInMemory{}}}
			b := &moodyBroker{}
			b.visit(t, d, c.old)

			b.changes = nil
			b.cuts = c.broker.cuts
			b.refusal = c.broker.refusal
			b.visit(t, d, c.fresh)
			b.visit(t, d, c.fresh)
			if got := strings.Join(b.changes, ", "); got != c.want {
				t.Errorf("%s: the session's changes are %q, want %q", name, got, c.want)
			}
		})
	}
}

func TestAChangeAtTheLimitOfSubscriptionsNamesARemedy(t *testing.T) {
	for name, b := range map[string]*moodyBroker{
		"refuses":  {refusal: mqtt.QuotaExceeded},
		"hangs up": {hangsUp: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var problem error
			report := func(_ string, cause error) { problem = cause }
			d := dialer{settings: &Settings{}, bridge: connector.Bridge{Note: &noteInMemory{}, OnProblem: report}}
			b.visit(t, d, "a/b")

			b.visit(t, d, "a/#")
			if problem == nil || !strings.Contains(problem.Error(), "once without the rule") {
				t.Errorf("the broker %s: the problem is %v", name, problem)
			}

			b.visit(t, d)
			b.visit(t, d, "a/#")
			if problem != nil || !slices.Equal(b.filters, []string{"a/#"}) {
				t.Errorf("the broker %s: the remedy leaves %q and the problem %v", name, b.filters, problem)
			}
		})
	}
}

func TestARemovedRuleLeavesNoSubscriptionBehind(t *testing.T) {
	for _, rest := range [][]string{nil, {"kept"}} {
		synctest.Test(t, func(t *testing.T) {
			d := dialer{settings: &Settings{}, bridge: connector.Bridge{Note: &noteInMemory{}}}
			b := &moodyBroker{}
			b.visit(t, d, "kept")

			b.mute = true
			b.visit(t, d, "kept", "removed")
			b.mute = false
			b.visit(t, d, rest...)
			if !slices.Equal(b.filters, rest) {
				t.Errorf("the session has %q, want %q", b.filters, rest)
			}
		})
	}
}

func TestRemovingAFilterThatEndsConnectionsMendsTheBridge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := dialer{settings: &Settings{}, bridge: connector.Bridge{Note: &noteInMemory{}}}
		b := &moodyBroker{hated: "bad"}
		b.visit(t, d, "good", "bad")
		b.visit(t, d, "good")

		b.changes = nil
		b.visit(t, d, "good")
		if !slices.Equal(b.changes, []string{"pause"}) {
			t.Errorf("the connection does not last: %q", b.changes)
		}
	})
}
