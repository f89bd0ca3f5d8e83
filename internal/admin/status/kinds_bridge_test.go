package status

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/admin/inspect"
)

func TestAFullDiskIsNotBlamedOnTheRemoteSystem(t *testing.T) {
	for _, local := range []bool{false, true} {
		s := healthy(time.Now())
		s.Bridges[0].Failing = true
		s.Bridges[0].FailsLocally = local

		found := (&check{Status: &s.Status}).all()
		i := slices.IndexFunc(found, func(p inspect.Problem) bool { return p.Kind == "bridge_fails" })
		if i < 0 || strings.Contains(found[i].Remedy, "remote") == local {
			t.Errorf("local %v: the problems are %+v", local, found)
		}
	}
}
