package mqttbridge

import (
	"bufio"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// serveOldSession plays a FoxMQ node that always has a session, and reports the changes to it.
func serveOldSession(wire net.Conn, subscribed func(mqtt.Subscription), unsubscribed func(filter string)) {
	defer wire.Close()
	packets := mqtt.NewReader(bufio.NewReader(wire), 0, 1000)
	answer := func(p mqtt.Packet) { _, _ = wire.Write(p.Append(nil, mqtt.V5)) }

	for p, err := packets.Next(); err == nil; p, err = packets.Next() {
		switch p := p.(type) {
		case *mqtt.Connect:
			level := mqtt.UserProperties(nil).Add("foxmq-level", "9")
			answer(&mqtt.Connack{SessionPresent: true, UserProperties: level})
		case *mqtt.Pingreq:
			answer(&mqtt.Pingresp{})
		case *mqtt.Subscribe:
			subscribed(p.Subscriptions[0])
			answer(&mqtt.Suback{PacketID: p.PacketID, Codes: []mqtt.ReasonCode{mqtt.GrantedQoS1}})
		case *mqtt.Unsubscribe:
			unsubscribed(p.Filters[0])
			answer(&mqtt.Unsuback{PacketID: p.PacketID, Codes: []mqtt.ReasonCode{mqtt.Success}})
		}
	}
}

func TestARestoredSessionGetsItsFiltersAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		filters := []connector.From{{Name: "orders/#", QoS: 1}, {Name: "maps/#", QoS: 1}}
		bridge := connector.Bridge{Note: &noteInMemory{}, In: filters}
		d := dialer{settings: &Settings{}, bridge: bridge}

		var handlings []byte
		for range 2 {
			near, far := net.Pipe()
			go serveOldSession(far, func(s mqtt.Subscription) {
				handlings = append(handlings, s.RetainHandling)
				time.Sleep(d.settings.exchangeTimeout() * 2 / 3) // too slow for both filters in one time-out
			}, func(string) {})
			c, err := d.logIn(t.Context(), func() bool { return true }, near, 0, false)
			if err != nil {
				t.Fatal(err)
			}
			if err := c.(*conn).syncFilters(t.Context()); err != nil {
				t.Error(err)
			}
			c.Close()
		}

		if !slices.Equal(handlings, []byte{0, 0, 2, 2}) {
			t.Errorf("retain handlings %v, want subscriptions with retained messages, then without", handlings)
		}
	})
}

// sync connects a bridge, lets it subscribe and renew its filters, and disconnects it.
func (b *moodyBroker) sync(t *testing.T, d dialer) {
	near, far := net.Pipe()
	go b.serve(far)
	defer synctest.Wait()

	c, err := d.logIn(t.Context(), func() bool { return true }, near, 0, false)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.(*conn).syncFilters(t.Context()); err != nil {
		t.Error(err)
	}
}

// An operator starts the broker without its store, and only then finds the backup.
func TestALateFilterIsRenewedInACopyOfALostSession(t *testing.T) {
	for _, lostAt := range []int{1, 2} { // as the filter is added, or afterwards
		synctest.Test(t, func(t *testing.T) {
			d := dialer{settings: &Settings{}, bridge: connector.Bridge{Note: &noteInMemory{}}}
			d.bridge.In = []connector.From{{Name: "first", QoS: 1}}
			b := &moodyBroker{}
			b.sync(t, d)

			d.bridge.In = append(d.bridge.In, connector.From{Name: "later", QoS: 1})
			for connection := 1; connection <= 2; connection++ {
				b.hasSession = connection != lostAt
				b.sync(t, d)
			}

			b.filters = []string{"first"}
			b.sync(t, d)
			if want := []string{"first", "later"}; !slices.Equal(b.filters, want) {
				t.Errorf("lost at connection %d: the restored session has %q, want %q", lostAt, b.filters, want)
			}
		})
	}
}

// Release 0.5.0 did not note which filters are younger than the session, so any of them may be missing.
func TestOnlyASessionOfAnOlderReleaseGetsAllFiltersAgain(t *testing.T) {
	for stored, want := range map[string]int{"": 1, `{"filters":[{"Name":"orders/#","QoS":1}]}`: 3} {
		synctest.Test(t, func(t *testing.T) {
			filters := []connector.From{{Name: "orders/#", QoS: 1}}
			bridge := connector.Bridge{Note: &noteInMemory{text: stored}, In: filters}
			d := dialer{settings: &Settings{}, bridge: bridge}
			b := &moodyBroker{hasSession: stored != ""}

			for range 3 {
				b.sync(t, d)
			}
			if len(b.changes) != want {
				t.Errorf("after the note %q, three connections make %q; want %d subscriptions", stored, b.changes, want)
			}
		})
	}
}

// Between an UNSUBSCRIBE and a later SUBSCRIBE, the broker would drop what both filters match.
func TestANewFilterBeginsBeforeTheOldOneEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		note := &noteInMemory{}
		var changes []string
		for _, filter := range []string{"orders/goto", "orders/#", "orders/#"} {
			near, far := net.Pipe()
			go serveOldSession(far,
				func(s mqtt.Subscription) { changes = append(changes, "add "+s.Filter) },
				func(filter string) { changes = append(changes, "remove "+filter) })

			bridge := connector.Bridge{Note: note, In: []connector.From{{Name: filter, QoS: 1}}}
			d := dialer{settings: &Settings{}, bridge: bridge}
			c, err := d.logIn(t.Context(), func() bool { return true }, near, 0, false)
			if err != nil {
				t.Fatal(err)
			}
			if err := c.(*conn).fetch(t.Context(), false); err != nil {
				t.Error(err)
			}
			c.Close()
		}

		if want := []string{"add orders/goto", "add orders/#", "remove orders/goto"}; !slices.Equal(changes, want) {
			t.Errorf("the session's changes are %q, want %q", changes, want)
		}
	})
}

func TestALostSessionIsReportedOnce(t *testing.T) {
	for clean, want := range map[string][]int{"": {0, 0, 1, 1}, CleanIn: {0, 0, 0, 0}} {
		synctest.Test(t, func(t *testing.T) {
			reports := 0
			bridge := connector.Bridge{Note: &noteInMemory{}, OnLostSession: func() { reports++ }}
			d := dialer{settings: &Settings{Clean: clean}, bridge: bridge}

			var got []int
			for _, hasSession := range []bool{false, true, false, true} {
				b := &moodyBroker{hasSession: hasSession && clean == ""}
				b.visit(t, d, "orders/#")
				got = append(got, reports)
			}
			if !slices.Equal(got, want) {
				t.Errorf("clean = %q: the reports after each connection are %v, want %v", clean, got, want)
			}
		})
	}
}

func TestEachRestoreOfTheOtherClusterIsReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reports := 0
		bridge := connector.Bridge{Note: &noteInMemory{}, OnRollback: func(string) { reports++ }}
		d := dialer{settings: &Settings{}, bridge: bridge}

		var got []int
		for i, restore := range []string{"7", "7", "12", "12", "", "12"} {
			connack := &mqtt.Connack{SessionPresent: i > 0}
			if restore != "" {
				connack.UserProperties = connack.UserProperties.Add(connector.RestoreProperty, restore)
			}

			near, far := net.Pipe()
			go func() {
				defer far.Close()
				packets := mqtt.NewReader(bufio.NewReader(far), 0, 1000)
				for p, err := packets.Next(); err == nil; p, err = packets.Next() {
					if _, isConnect := p.(*mqtt.Connect); isConnect {
						_, _ = far.Write(connack.Append(nil, mqtt.V5))
					}
				}
			}()

			c, err := d.logIn(t.Context(), func() bool { return true }, near, 0, false)
			if err != nil {
				t.Fatal(err)
			}
			c.Close()
			got = append(got, reports)
		}

		if want := []int{0, 0, 1, 1, 1, 1}; !slices.Equal(got, want) {
			t.Errorf("the reports after each connection are %v, want %v", got, want)
		}
	})
}
