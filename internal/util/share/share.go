// Package share has the one rule by which users share a bounded pool: the more a user holds, the more it must leave free
// (docs/decisions/0012-shares.md).
//
// The rule needs no list of users, only the pool's total and what the one who asks holds. It uses integers alone, so all nodes
// decide alike. The caller keeps the accounts.
package share

import "math/bits"

// maxSlices is the most slices of a reserve. More would make each too thin for the second large user.
const maxSlices = 17

// Pool is the state of a pool, in any unit.
type Pool struct {
	Size    int64
	Used    int64 // by all together; it may exceed Size
	Reserve int64 // the part of Size that a user who holds most of the pool must leave free
}

// Of returns a pool with the usual reserve, an eighth of its size.
func Of(size, used int64) Pool { return Pool{Size: size, Used: used, Reserve: size / 8} }

// Plenty reports whether anybody may take so much more, whatever it holds.
func (p Pool) Plenty(wants int64) bool { return p.Used+wants <= p.Size-p.Reserve }

// Admits reports whether a user who holds so much may take so much more.
func (p Pool) Admits(held, wants int64) bool { return p.Plenty(wants) || p.leaves(held, wants, 0) }

// AdmitsOperator is Admits for the operator, who may use one slice more of the reserve than a user who holds as much.
func (p Pool) AdmitsOperator(held, wants int64) bool {
	return p.Plenty(wants) || p.leaves(held, wants, 1)
}

// leaves reports whether enough of the reserve stays free. A user may use one slice of it for each time that its holding can be
// doubled within the pool, but never the last slice.
func (p Pool) leaves(held, wants, extra int64) bool {
	if p.Used+wants > p.Size {
		return false
	}
	slices := max(1, min(log2(p.Size)+1, maxSlices))
	usable := min(log2(p.Size/max(held+wants, 1)), slices-1) + extra
	return p.Size-p.Used-wants >= p.Reserve*(slices-usable)/slices
}

// log2 rounds down, and returns 0 for 0.
func log2(n int64) int64 { return int64(bits.Len64(uint64(n)|1)) - 1 }
