package replica

import (
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// VerifyPromises sets the function that verifies the signature of a level promise. Without it, the
// level never rises.
func (m *Machine) VerifyPromises(signed func(*event.LevelPromise) bool) { m.members.signed = signed }

// Level returns the state machine's level. If it is above level.Highest, this program does not
// support it and must not apply further transactions.
func (m *Machine) Level() uint64 { return m.step.Level }

func (m *Machine) rise(r *command.Rise) effect.Outcome {
	if m.members.signed == nil || r.Level <= m.step.Level ||
		!level.PromisesSuffice(len(m.members.list.Members), r.Level, m.Time(), r.Promises, m.members.signed) {
		return effect.Invalid
	}
	m.raise(r.Level)
	return effect.Applied
}

// raise sets the level, and prepares the existing state for it. No message or session is lost.
func (m *Machine) raise(to uint64) {
	if m.step.Level < level.Positions && to >= level.Positions {
		m.retained.resetBodies()
	}
	if m.step.Level < level.Authors && to >= level.Authors {
		m.startAuthors()
	}
	if m.step.Level < level.ShortIsolation && to >= level.ShortIsolation {
		m.work.shortenIsolations()
	}

	countsMore := m.step.Level < level.SpareMemory && to >= level.SpareMemory
	m.step.Level = to
	if countsMore {
		m.keepSpare(m.CountedBytes())
	}
	m.sessions.findUnconverted()
}
