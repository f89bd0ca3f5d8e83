// Package share has the rule by which users share a limited resource, called a pool:
// the more of it a user holds, the more that user must leave free for others
// (docs/internals/decisions/0012-shares.md).
//
// The rule needs no list of users, only the pool's total and what the requesting user holds. It
// uses integers alone, so all nodes decide alike. The caller tracks what each user holds.
package share

import "math/bits"

// maxSlices limits the number of equal parts (slices) that a pool's reserve is divided into. With
// more, each would be too small to be of use. leavesReserve explains how they are given out.
const maxSlices = 17

// Pool is the state of a pool, in any unit.
type Pool struct {
	Size    int64
	Used    int64 // the amount that all users hold together; it may exceed Size
	Reserve int64 // the part of Size that a user who holds most of the pool must leave free
}

// Of returns a pool with the usual reserve, an eighth of its size.
func Of(size, used int64) Pool { return Pool{Size: size, Used: used, Reserve: size / 8} }

// Plenty reports whether the requested amount fits outside the reserve, so that any user may
// take it.
func (p Pool) Plenty(wants int64) bool { return p.Used+wants <= p.Size-p.Reserve }

// Admits reports whether a user who already holds one amount (held) may take a further one (wants).
func (p Pool) Admits(held, wants int64) bool {
	return p.Plenty(wants) || p.leavesReserve(held, wants, 0)
}

// AdmitsOperator is like Admits for a request of the operator, who may use one more slice of the
// reserve than a user (see leavesReserve).
func (p Pool) AdmitsOperator(held, wants int64) bool {
	return p.Plenty(wants) || p.leavesReserve(held, wants, 1)
}

// leavesReserve reports whether enough of the reserve stays free after the request. The reserve is
// divided into equal slices. A user with up to half of the pool may use one slice, with up to a
// quarter two, with up to an eighth three, and so on, but never the last slice. The argument extra
// allows that many slices more.
func (p Pool) leavesReserve(held, wants, extra int64) bool {
	if p.Used+wants > p.Size {
		return false
	}
	slices := max(1, min(log2(p.Size)+1, maxSlices))
	usable := min(log2(p.Size/max(held+wants, 1)), slices-1) + extra
	return p.Size-p.Used-wants >= p.Reserve*(slices-usable)/slices
}

// log2 rounds down, and returns 0 for 0.
func log2(n int64) int64 { return int64(bits.Len64(uint64(n)|1)) - 1 }
