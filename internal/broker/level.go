package broker

import "github.com/foxmq/foxmq/internal/replica"

// level returns the level of the state machine.
func (b *Broker) level() uint64 {
	if b.config.Level == nil {
		return 1
	}
	return b.config.Level()
}

// supports reports whether the state machine's level has a feature, which is a constant of package
// level.
func (b *Broker) supports(feature uint64) bool {
	return b.config.Level != nil && b.config.Level() >= feature
}

// requireLevel returns ErrLevel if the state machine's level lacks a feature. Unlike supports, it
// asks the state machine itself, and so waits for the apply goroutine.
func (b *Broker) requireLevel(feature uint64) error {
	supported := false
	err := b.config.State.Do(func(m *replica.Machine) { supported = m.Level() >= feature })
	if err == nil && !supported {
		return ErrLevel
	}
	return err
}
