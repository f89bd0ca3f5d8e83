package node

import (
	"context"

	"github.com/foxmq/foxmq/internal/node/applier"
	"github.com/foxmq/foxmq/internal/replica"
)

// History records the ordered stream. *history.Store implements it.
type History interface {
	// Resume is called first, with the state of the last checkpoint.
	Resume(m *replica.Machine)
	applier.History
	// Sync is called before a checkpoint is written, because transactions before a checkpoint are never replayed.
	Sync(ctx context.Context)
	// LastErasure returns the index of the latest transaction that erased a message, or 0.
	LastErasure() uint64
}

type noHistory struct{}

func (noHistory) Resume(*replica.Machine)                  {}
func (noHistory) Append(*replica.Machine, *replica.Result) {}
func (noHistory) Sync(context.Context)                     {}
func (noHistory) LastErasure() uint64                      { return 0 }
