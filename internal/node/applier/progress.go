package applier

import (
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/replica"
)

// Progress says how far the stream has been applied. It is handed from one Applier to the next, and any goroutine may read it.
type Progress struct {
	Chain  atomic.Pointer[checkpoint.Chain] // after the last applied event
	Index  atomic.Uint64                    // of the last transaction that the Consumer has seen
	Time   atomic.Int64                     // its consensus time
	Gaps   atomic.Int64                     // Machine.Gaps at that time
	Counts atomic.Pointer[replica.Counts]   // Machine.Counts at that time
}

// NewProgress returns the Progress of an empty stream.
func NewProgress() *Progress {
	p := &Progress{}
	p.Chain.Store(&checkpoint.Chain{})
	p.Counts.Store(&replica.Counts{})
	return p
}

// Update updates all fields except Chain from the state machine.
func (p *Progress) Update(m *replica.Machine) {
	p.Time.Store(m.Time())
	p.Gaps.Store(m.Gaps())
	p.Index.Store(m.Index())
	p.Counts.Store(new(m.Counts()))
}
