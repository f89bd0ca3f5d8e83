// Package e2e tests the promise of the project on real processes: what clients on all nodes
// publish, clients on all nodes receive in one order.
package e2e

import (
	"testing"

	"github.com/foxmq/foxmq/test/kit/cluster"
)

func TestMain(m *testing.M) {
	m.Run()
	cluster.Cleanup()
}
