package recovery

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/driver"
)

// newcomer is a member of a cluster that is not founded yet.
type newcomer struct{ *mockNode }

func (n newcomer) DriverStatus() *driver.Status {
	p := n.mockNode.DriverStatus()
	p.Founding = true
	p.Absent = []int{liar}
	return p
}

func TestFoundersKeepTheirReportsValidWhileOneIsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMockCluster(t, 0, func(*reply) {})
		for _, n := range m.nodes {
			n.c.cfg.Node = newcomer{n}
		}
		m.run(t)
		m.stopLiar()

		time.Sleep(time.Minute)
		for i, n := range m.nodes {
			if !n.c.MayFound() {
				t.Errorf("member %d takes its peers for silent", i)
			}
		}
	})
}
