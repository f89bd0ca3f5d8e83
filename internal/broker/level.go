package broker

import (
	"fmt"

	"github.com/foxmq/foxmq/internal/replica"
)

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

// needsLevel returns the error for a feature that the state machine's level does not have yet. The
// client asked for the feature by this name.
func needsLevel(feature uint64, name string) error {
	return fmt.Errorf("%.200s needs machine level %d; upgrade all nodes", name, feature)
}
