package replica_test

import (
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

func TestAConnectionYieldsAtItsUsersQuota(t *testing.T) {
	w := newTown(t, level.Yields, func(*limit.Limits) {})
	w.every = 1
	w.do(quotaOf("ann", limit.PoolConnections, 3))
	w.do(quotaOf("bob", limit.PoolConnections, 0))

	for _, step := range []struct {
		user, id  string
		yields    command.Yields
		connected []string
	}{
		{"ann", "main", 0, []string{"main"}},
		{"ann", "older", command.YieldsConnection, []string{"main", "older"}},
		{"ann", "newer", command.YieldsConnection, []string{"main", "older", "newer"}},
		{"ann", "third", command.YieldsConnection, []string{"main", "older", "newer"}},
		{"bob", "third", 0, []string{"main", "older", "newer"}},
		{"ann", "main", 0, []string{"main", "older", "newer"}},
		{"ann", "third", command.YieldsMessages, []string{"main", "older", "third"}},
		{"ann", "newer", command.YieldsConnection, []string{"main", "older", "third"}},
		{"ann", "fourth", 0, []string{"main", "third", "fourth"}},
		{"ann", "fifth", 0, []string{"main", "third", "fourth"}},
	} {
		w.enter(step.user, command.Connect{ClientID: step.id, Expiry: 60, Yields: step.yields})
		got := where([]string{"main", "older", "newer", "third", "fourth", "fifth"}, w.Connected)
		if !slices.Equal(got, step.connected) {
			t.Fatalf("after %+v, these are connected: %v", step, got)
		}
	}

	if !w.Stored("older") || !w.Stored("newer") {
		t.Error("a connection that has yielded has lost its session")
	}
}

func TestNoConnectionYieldsInVainAboveALoweredQuota(t *testing.T) {
	w := newTown(t, level.Yields, func(*limit.Limits) {})
	w.guest("ann")
	member := w.enter("ann", command.Connect{Yields: command.YieldsConnection})
	w.do(quotaOf("ann", limit.PoolConnections, 1))

	if admitted := w.guest("ann").admitted; admitted || !w.Connected(member.id) {
		t.Errorf("the newcomer is admitted: %v; the member is connected: %v", admitted, w.Connected(member.id))
	}
}

func TestNoConnectionYieldsToOneWithoutRoomForItsSession(t *testing.T) {
	w := newTown(t, level.Yields, func(*limit.Limits) {})
	member := w.enter("ann", command.Connect{Expiry: 60, Yields: command.YieldsConnection})
	w.do(quotaOf("ann", limit.PoolConnections, 1))
	w.do(quotaOf("ann", limit.PoolSessions, 1))

	if admitted := w.resident("ann").admitted; admitted || !w.Connected(member.id) {
		t.Errorf("the newcomer is admitted: %v; the member is connected: %v", admitted, w.Connected(member.id))
	}
}

func TestSeveralConnectionsYieldAboveALoweredQuota(t *testing.T) {
	w := newTown(t, level.Yields, func(*limit.Limits) {})
	members := []string{"first", "second", "third"}
	for _, id := range members {
		w.enter("ann", command.Connect{ClientID: id, Yields: command.YieldsConnection})
	}
	w.do(quotaOf("ann", limit.PoolConnections, 2))

	admitted := w.guest("ann").admitted
	if connected := where(members, w.Connected); !admitted || !slices.Equal(connected, members[:1]) {
		t.Errorf("the newcomer is admitted: %v; these members are connected: %v", admitted, connected)
	}
}

func TestYieldsWaitForTheirLevel(t *testing.T) {
	w := newTown(t, level.Yields-1, func(*limit.Limits) {})
	v := w.resident("ann")
	for _, cmd := range []command.Command{
		&command.Connect{Connection: 99, ClientID: "x", Yields: command.YieldsMessages},
		&command.TakeBacklog{Connection: v.number, Filter: inTurns},
	} {
		if got := w.do(cmd).Outcome; got != effect.Invalid {
			t.Errorf("%+v has the outcome %d", cmd, got)
		}
	}
}
