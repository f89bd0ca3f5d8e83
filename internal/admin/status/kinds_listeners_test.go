package status

import (
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/admin/inspect"
)

func TestAListenerNearItsLimitIsNamed(t *testing.T) {
	got := watch().after(time.Hour, func(s *scene) {
		s.Listeners = []inspect.Listener{
			{Name: "mqtt", Connections: 50},
			{Name: "apps", Connections: 7, MaxConnections: 10},
			{Name: "devices", Connections: 8, MaxConnections: 10},
		}
	}).Problems

	if len(got) != 1 || got[0].Kind != "connections_near_limit" || !strings.Contains(got[0].Remedy, "[[listener]]") ||
		got[0].Text != "max-connections of listener devices is 80 % used" {
		t.Errorf("got %+v", got)
	}
}
