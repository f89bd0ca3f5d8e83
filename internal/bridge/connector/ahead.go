package connector

import (
	"crypto/sha256"
	"fmt"
)

// Passer is the Conn of a side that commits. Its Send may leave out the records of a target and commit the others. While
// some earlier record is not finished, through is zero, and the side stores a place for each target that it writes to.
type Passer interface {
	// Ahead returns those places as they were when the connection was made, if they were stored under the same Bridge.Rules.
	Ahead() map[string]Place
}

// RulesHash is stored with the place of a target. Under other rules, a record that waits could belong to a target that has passed it.
func (b Bridge) RulesHash() string { return fmt.Sprintf("%.8x", sha256.Sum256([]byte(b.Rules))) }
