package checkpoint

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// Votes cover a snapshot through its anchor, a hash that is known only after the last event has
// been read. So a large snapshot waits in a file, and this code finds its anchor with one event in
// memory at a time. It only decides which bytes may be loaded: these then pass the same checks as a
// small snapshot. docs/internals/wire.md has the encoding.

const (
	maxEvents = 1 << 20                  // as in driver.DecodeSnapshot; indexing them takes 84 MiB
	maxPart   = event.MaxPayload + 1<<20 // bounds the bytes of an event, and of the fields before the events
)

// spooled is the index of an encoded driver.Snapshot in a file.
type spooled struct {
	file   io.ReaderAt
	voters *Voters
	head   []byte // the encoding before the events
	judges []event.ID
	events []spooledEvent
	byID   []int32 // indexes into events, sorted by ID
	last   []span  // driver.Snapshot.Last
}

// span is a part of the file, which has at most maxBase bytes.
type span struct{ offset, size int32 }

// spooledEvent is what stays in memory of an event.
type spooledEvent struct {
	span
	self   event.Parent // how a child must name the event
	time   int64
	common bool // it is a judge or an ancestor of one, and so covered by the anchor
}

// indexSnapshot reads the snapshot in a file, and finds the events that its anchor covers.
func indexSnapshot(file io.ReaderAt, size int, voters *Voters) (*spooled, error) {
	s := &spooled{file: file, voters: voters}
	buffer := min(size, 2*maxPart) // with room for only one part, each part would move all buffered bytes
	parts := &partReader{in: bufio.NewReaderSize(io.NewSectionReader(file, 0, int64(size)), buffer), size: size}

	parts.next(s.decodeHead)
	s.indexEvents(parts)
	s.indexLast(parts)
	parts.next(func(d *codec.Decoder) {
		if len(d.Rest) > 0 {
			d.Fail("extra bytes after the snapshot")
		}
	})
	if parts.err != nil {
		return nil, parts.err
	}

	slices.SortFunc(s.byID, func(a, b int32) int { return s.compare(a, s.events[b].self.ID) })
	return s, s.markCommon()
}

// decodeHead reads the fields before the events. The anchor covers them, so it need not check them.
func (s *spooled) decodeHead(d *codec.Decoder) {
	start := d.Rest
	skip := func() { d.Uvarint() }

	d.Byte()              // version
	skip()                // Round
	skip()                // Time
	d.Each(maxPart, skip) // Births
	d.Each(maxPart, skip) // Thresholds
	d.Each(event.MaxMembers, func() { s.judges = append(s.judges, event.ID(d.Fixed(len(event.ID{})))) })

	s.head = bytes.Clone(start[:len(start)-len(d.Rest)])
}

func (s *spooled) indexEvents(parts *partReader) {
	count := parts.count(maxEvents)
	s.events = make([]spooledEvent, count)
	s.byID = make([]int32, count)

	for i := range count {
		parts.next(func(d *codec.Decoder) { d.Uvarint() }) // the gap, which a receiver sets to 0
		e, at := parts.event(s.voters.Domain)
		if parts.err != nil {
			return
		}
		s.events[i] = spooledEvent{span: at, self: e.AsParent(), time: e.Time}
		s.byID[i] = int32(i)
	}
}

// indexLast reads the members' last events. The anchor does not cover them, so it checks here that
// a faulty member has made up at most one: its own.
func (s *spooled) indexLast(parts *partReader) {
	previous := -1
	for range parts.count(len(s.voters.Keys)) {
		e, at := parts.event(s.voters.Domain)
		if parts.err != nil {
			return
		}
		if e.Creator <= previous || len(s.voters.Events.Valid([]*event.Event{e})) == 0 {
			parts.err = errLast
			return
		}
		previous = e.Creator
		s.last = append(s.last, at)
	}
}

func (s *spooled) compare(i int32, id event.ID) int {
	return bytes.Compare(s.events[i].self.ID[:], id[:])
}

// find returns the event with an ID, or nil.
func (s *spooled) find(id event.ID) *spooledEvent {
	at, found := slices.BinarySearchFunc(s.byID, id, s.compare)
	if !found {
		return nil
	}
	return &s.events[s.byID[at]]
}

// markCommon marks the events that consensus.Snapshot.Common returns. It reads their parents from
// the file again, since the lists of parents alone could fill the memory.
func (s *spooled) markCommon() (err error) {
	for _, id := range s.judges {
		if judge := s.find(id); judge != nil {
			judge.common = true
		}
	}

	var encoded []byte
	for i := len(s.events) - 1; i >= 0; i-- { // children come after their parents
		if !s.events[i].common {
			continue
		}
		encoded, err = s.appendSpan(encoded[:0], s.events[i].span)
		if err != nil {
			return err
		}
		child, _, err := event.Decode(encoded, s.voters.Domain)
		if err != nil {
			return err
		}

		for _, claim := range child.Parents {
			parent := s.find(claim.ID)
			if parent != nil && parent.self == claim && (claim.Creator != child.Creator || parent.time < child.Time) {
				parent.common = true
			}
		}
	}
	return nil
}

// measure returns the number of common events, and their size in bytes.
func (s *spooled) measure() (count uint64, size int) {
	for i := range s.events {
		if s.events[i].common {
			count++
			size += int(s.events[i].size)
		}
	}
	return count, size
}

// anchor returns the same hash as driver.Snapshot.Anchor.
func (s *spooled) anchor() [sha256.Size]byte {
	count, _ := s.measure()

	h := sha256.New()
	h.Write([]byte("foxmq snapshot"))
	h.Write(s.head)
	h.Write(binary.AppendUvarint(nil, count))
	for _, i := range s.byID {
		if e := &s.events[i]; e.common {
			h.Write(e.self.ID[:])
		}
	}
	return [sha256.Size]byte(h.Sum(nil))
}

// load returns the encoding of the snapshot without the events that the anchor does not cover. A
// peer can add any number of those to a certified snapshot.
func (s *spooled) load() (encoded []byte, err error) {
	count, size := s.measure()
	for _, at := range s.last {
		size += int(at.size)
	}
	encoded = slices.Grow(s.head, size+int(count)+2*binary.MaxVarintLen64)

	encoded = binary.AppendUvarint(encoded, count)
	for i := range s.events {
		if !s.events[i].common {
			continue
		}
		encoded = append(encoded, 0) // the gap
		encoded, err = s.appendSpan(encoded, s.events[i].span)
		if err != nil {
			return nil, err
		}
	}

	encoded = binary.AppendUvarint(encoded, uint64(len(s.last)))
	for _, at := range s.last {
		encoded, err = s.appendSpan(encoded, at)
		if err != nil {
			return nil, err
		}
	}
	return encoded, nil
}

func (s *spooled) appendSpan(dst []byte, at span) ([]byte, error) {
	start := len(dst)
	dst = slices.Grow(dst, int(at.size))[:start+int(at.size)]
	_, err := s.file.ReadAt(dst[start:], int64(at.offset))
	return dst, err
}

// partReader decodes a file in parts of at most maxPart bytes. After an error it reads nothing.
type partReader struct {
	in     *bufio.Reader
	size   int // of the file
	offset int // of the next part
	err    error
}

// next lets the function decode read a part, whose bytes are valid until the next call.
func (r *partReader) next(decode func(*codec.Decoder)) span {
	if r.err != nil {
		return span{}
	}
	ahead, err := r.in.Peek(min(maxPart, r.size-r.offset))
	if err != nil {
		r.err = err
		return span{}
	}

	d := codec.NewDecoder(ahead, driver.ErrSnapshot)
	decode(&d)
	r.err = d.Err

	size, _ := r.in.Discard(len(ahead) - len(d.Rest)) // cannot fail: the bytes are buffered
	at := span{int32(r.offset), int32(size)}
	r.offset += size
	return at
}

func (r *partReader) count(limit int) (count int) {
	r.next(func(d *codec.Decoder) { count = int(d.AtMost(uint64(limit))) })
	return count
}

func (r *partReader) event(domain event.Domain) (e *event.Event, at span) {
	at = r.next(func(d *codec.Decoder) {
		decoded, rest, err := event.Decode(d.Rest, domain)
		d.Resume(rest, err)
		e = decoded
	})
	return e, at
}
