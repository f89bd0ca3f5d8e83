package verify

import (
	"crypto/ecdsa"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

const (
	// tableAfter is how many valid signatures a member makes before it gets a table. They cost about as much as building one.
	tableAfter = 128
	// maxWidth gives tables of 1.2 MiB. One bit more doubles that and saves two additions of 26.
	maxWidth = 10
	// maxPoints bounds the tables of all members together to 16 MiB.
	maxPoints = 16 << 20 / 96
)

// widthFor returns the widest digits with which the tables of so many members stay within maxPoints.
func widthFor(members int) int {
	for width := maxWidth; ; width-- {
		if rows, columns := shape(width); members*rows*columns <= maxPoints || width == 1 {
			return width
		}
	}
}

// signer is a member's key, with its table once the member has signed enough.
//
// Concurrency: safe for use by many goroutines. While one builds the table, the others verify without it.
type signer struct {
	key   *ecdsa.PublicKey
	width int
	valid atomic.Uint64 // signatures that passed without a table
	table atomic.Pointer[table]
}

// signed reports whether the event's signature is this member's.
func (s *signer) signed(e *event.Event) bool {
	if t := s.table.Load(); t != nil {
		return t.verify(e.ID(), &e.Signature)
	}
	if !e.Verify(s.key) {
		return false
	}
	if s.valid.Add(1) == tableAfter {
		s.table.Store(newTable(s.key, s.width))
	}
	return true
}
