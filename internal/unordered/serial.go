package unordered

import (
	"crypto/rand"
	"encoding/binary"
	"slices"
	"time"
)

// maxIncarnations is how many incarnations of each node a receiver remembers.
const maxIncarnations = 256

// newIncarnation returns a number for a start of this node, which needs neither a disk nor a quorum.
// It is the time in milliseconds followed by random bits, so it differs from earlier ones, and is
// higher unless the clock was set back.
func newIncarnation(now time.Time) uint64 {
	const randomBits = 21
	var random [8]byte
	_, _ = rand.Read(random[:]) // it never fails
	return uint64(max(1, now.UnixMilli()))<<randomBits | binary.BigEndian.Uint64(random[:])>>(64-randomBits)
}

// serials remembers which frames of a node were accepted.
type serials struct {
	known     []lastFrame // in the order in which the incarnations were first heard
	forgotten uint64      // the highest incarnation that was removed from known
}

type lastFrame struct {
	incarnation uint64
	serial      uint64
}

// accept reports whether an authentic frame is new, and notes it. The argument linked says that this
// node has a link to the incarnation, which proves that it runs.
//
// Each incarnation has its own serial, since a faulty forwarder can claim that an old one runs again.
func (s *serials) accept(incarnation, serial uint64, linked bool) bool {
	if i := s.find(incarnation); i >= 0 {
		rises := serial > s.known[i].serial
		s.known[i].serial = max(serial, s.known[i].serial)
		return rises
	}

	if incarnation <= s.forgotten && !linked {
		return false
	}
	if len(s.known) == maxIncarnations {
		s.forgotten = max(s.forgotten, s.known[0].incarnation)
		s.known = slices.Delete(s.known, 0, 1)
	}
	s.known = append(s.known, lastFrame{incarnation, serial})
	return true
}

// find returns the index of an incarnation in known, or -1.
func (s *serials) find(incarnation uint64) int {
	for i, last := range slices.Backward(s.known) {
		if last.incarnation == incarnation {
			return i
		}
	}
	return -1
}
