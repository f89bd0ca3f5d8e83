package drain

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/foxmq/foxmq/internal/broker"
)

// withDevices adds the table "devices" to a load.
func withDevices(l Load, table Table) Load {
	l.Tables = map[string]Table{"devices": table}
	return l
}

func secure(reference string) Table { return Table{Kind: "mqtts", Reference: reference} }

func local(reference string) Table { return Table{Kind: "mqtts", Reference: reference, Local: true} }

func TestATablesClientGoesOnlyToItsCounterpart(t *testing.T) {
	const stays, unguided = `"" false`, `"" true`
	const referred = `"a:8883" true`
	other := load("a:1883", 0)
	otherName := other
	otherName.Tables = map[string]Table{"apps": secure("a:8884")}

	for name, test := range map[string]struct {
		own                          Table
		other                        Load
		drained, crowded, rebalanced string
	}{
		"the same name":       {secure("me"), withDevices(other, secure("a:8883")), referred, referred, referred},
		"only that reference": {secure("me"), withDevices(load("", 0), secure("a:8883")), referred, referred, referred},
		"no own reference":    {secure(""), withDevices(other, secure("a:8883")), referred, stays, referred},
		"no reference there":  {secure("me"), withDevices(other, secure("")), unguided, stays, unguided},
		"a false reference":   {secure("me"), withDevices(other, secure("\x00")), unguided, stays, unguided},
		"an older release":    {secure("me"), other, unguided, stays, stays},
		"only own references": {secure("me"), load("", 0), unguided, stays, stays},
		"another name":        {secure("me"), otherName, unguided, stays, stays},
		"another kind": {
			secure("me"), withDevices(other, Table{Kind: "mqtt", Reference: "a:1884"}), unguided, stays, stays,
		},
		"a full listener": {
			secure("me"),
			withDevices(other, Table{Kind: "mqtts", Reference: "a:8883", Connections: 8, MaxConnections: 10}),
			unguided, stays, stays,
		},
		"loopback":       {local(""), withDevices(other, local("")), unguided, stays, stays},
		"loopback there": {secure(""), withDevices(other, local("")), unguided, stays, stays},
		"localhost":      {local("localhost"), withDevices(other, local("localhost")), unguided, stays, stays},
		"one machine":    {local("a:8882"), withDevices(other, local("a:8883")), referred, referred, referred},
	} {
		own := withDevices(load("balancer", 1000), test.own)
		expect := func(when, want string) func(string, bool) {
			return func(reference string, leave bool) {
				if got := fmt.Sprintf("%q %v", reference, leave); got != want {
					t.Errorf("%s, %s: got %s, want %s", name, when, got, want)
				}
			}
		}

		var o Offloader
		o.plan(&own, true, []Load{test.other})
		expect("crowded", test.crowded)(o.Redirect(clientOf("devices")))

		o.Drain(1, 0)
		o.plan(&own, false, []Load{test.other})
		expect("drained", test.drained)(o.Redirect(clientOf("devices")))

		emptier, _ := targetsBelow(500, &own, []Load{test.other})
		expect("rebalanced", test.rebalanced)(emptier.next(clientOf("devices")))
	}
}

func TestATablesReferenceIsNotForTheFlagsListeners(t *testing.T) {
	var o Offloader
	own := withDevices(load("", 1000), secure("me"))
	o.plan(&own, true, []Load{withDevices(load("a:1883", 0), secure("a:8883"))})
	if reference, leave := o.Redirect(clientOf("mqtts")); leave {
		t.Errorf("a node without --server-reference offloads to %q", reference)
	}

	o.Drain(1, 0)
	own.Reference = "balancer"
	o.plan(&own, false, []Load{withDevices(load("", 0), secure("a:8883"))})
	if reference, _ := o.Redirect(clientOf("mqtts")); reference != "balancer" {
		t.Errorf("a drain refers to %q", reference)
	}
}

func TestAListenerIsNotFilledToItsLimit(t *testing.T) {
	small := Table{Kind: "mqtts", Reference: "a:8883", Connections: 5, MaxConnections: 10}
	own := withDevices(load("me", 100), secure(""))
	emptier, _ := targetsBelow(50, &own, []Load{withDevices(load("a:1883", 5), small)})

	went := map[string]int{}
	for range 100 {
		for _, listener := range []string{"devices", "mqtt"} {
			if reference, leave := emptier.next(clientOf(listener)); leave {
				went[reference]++
			}
		}
	}
	if got := fmt.Sprint(went); got != "map[a:1883:42 a:8883:3]" {
		t.Errorf("the clients went to %s", got)
	}
}

func TestDrainRemembersALateNodeForEachListener(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()

		var o Offloader
		var went []string
		o.Drain(1, 0)
		o.Run(ctx, Node{
			Load: func() Load { return withDevices(load("", 10), secure("")) },
			Others: func(ctx context.Context) []Load {
				if len(went) == 0 {
					return []Load{load("b:1883", 0), withDevices(load("", 0), secure("a:8883"))}
				}
				<-ctx.Done()
				return []Load{load("b:1883", 0), {silent: true}}
			},
			Shed: func(_ int, redirect broker.Redirect) int {
				reference, _ := redirect(clientOf("devices"))
				went = append(went, reference)
				if len(went) == 2 {
					cancel()
				}
				return 1
			},
		})
		if went[0] != "a:8883" || went[1] != "a:8883" {
			t.Errorf("the clients are sent to %q", went)
		}
	})
}
