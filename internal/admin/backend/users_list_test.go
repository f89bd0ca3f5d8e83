package backend

import (
	"testing"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/users/replicated"
)

// startingNode is still reading its disk, so that a real one would block in Do.
type startingNode struct {
	inspect.State
	waited bool
}

func (*startingNode) Restored() bool { return false }

func (n *startingNode) Do(func(*replica.Machine)) error {
	n.waited = true
	return nil
}

func TestListOfUsersDoesNotWaitForTheDisk(t *testing.T) {
	n := &startingNode{}
	clusterUsers{store: replicated.New(replicated.Config{}), state: n}.List("")
	if n.waited {
		t.Error("the list waits for the state machine")
	}
}
