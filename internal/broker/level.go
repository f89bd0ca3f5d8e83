package broker

import "fmt"

// supports reports whether the state machine's level has a feature, which is a constant of package
// level.
func (b *Broker) supports(feature uint64) bool {
	return b.config.Level != nil && b.config.Level() >= feature
}

// needsLevel returns the error for a feature that the state machine's level does not have yet. The
// client asked for the feature by this name.
func needsLevel(feature uint64, name string) error {
	return fmt.Errorf("%.200s needs machine level %d; upgrade all nodes", name, feature)
}
