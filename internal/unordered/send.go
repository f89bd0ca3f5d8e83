package unordered

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// The bounds on the bytes that a writer collects for one Send. The last batch may exceed them.
const (
	minSend = 512
	maxSend = 128 << 10
)

// writer is the state of the goroutine that sends a link's frames. Its slices are reused.
type writer struct {
	*link
	header  header
	taken   []*batch
	buffers []*batch // hold the frames until they are sent
	frames  [][]byte
}

// write sends whatever waits, as soon as the bypass takes it. So frames grow with the load, and no
// message waits for a timer.
func (l *link) write(ctx context.Context, bypass Bypass) error {
	m := l.mesh
	w := writer{link: l}
	w.frames = append(w.frames, appendNote(nil, subject{kindHello, m.cfg.Self}, m.incarnation))
	context.AfterFunc(ctx, l.wake.Raise)

	var meter pace.Meter
	for ctx.Err() == nil {
		room := min(max(bypass.BatchSize(), minSend), maxSend)
		l.sendSize.Store(int64(room))

		if l.hasNews.Load() {
			began := m.now()
			w.collectNews(room)
			l.rest(ctx, &meter, began) // a faulty node can ask for all entries again and again
		}
		if err := w.collectMessages(room, bypass.Paced()); err != nil {
			return err
		}

		if len(w.frames)+len(w.taken) == 0 {
			<-l.wake
		} else if err := w.send(bypass); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// collectNews adds the waiting notes to the frames, and announcements of about the given bytes.
func (w *writer) collectNews(room int) {
	w.mesh.mu.Lock()
	defer w.mesh.mu.Unlock()

	for about, value := range w.notes {
		w.frames = append(w.frames, appendNote(nil, about, value))
	}
	clear(w.notes)

	for room > 0 && w.due.Len() > 0 {
		next := *w.due.First()
		w.due.Pop()
		next.scheduled = false
		if next.ticket == 0 {
			continue
		}

		a := next.next(room)
		frame := a.append(nil)
		w.frames = append(w.frames, frame)
		room -= len(frame)
	}
	w.hasNews.Store(w.due.Len() > 0)
}

// collectMessages adds about the given bytes from the queue to the frames.
func (w *writer) collectMessages(room int, paced bool) error {
	now := w.mesh.now()
	w.taken = w.queue.take(w.taken, room, paced || follower.Is(w.number), now)

	for rest := w.taken; len(rest) > 0; {
		first := rest[0]
		if first.isFrame() {
			binary.BigEndian.PutUint32(first.data[waitedAt:], uint32(milliseconds(now-first.queued)))
			w.frames = append(w.frames, first.data)
			w.mesh.counters.forwarded.Add(first.count)
			rest = rest[1:]
			continue
		}

		// Batches for the same nodes share a frame, and its signature.
		n := 1
		for n < len(rest) && slices.Equal(rest[n].routes, first.routes) {
			n++
		}
		if err := w.addFrame(rest[:n], now); err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}

// addFrame makes one frame of batches that have the same routes.
func (w *writer) addFrame(batches []*batch, now time.Duration) error {
	m := w.mesh
	h := w.newHeader(batches[0].routes)

	const numberSize = binary.MaxVarintLen64
	size := signedAt + (5+2*len(h.destinations))*numberSize
	for _, b := range batches {
		size += b.size()
		h.count += b.count
		if len(h.destinations) < len(b.routes) {
			m.counters.dropped.Add(b.count)
		}
	}
	if len(h.destinations) == 0 {
		return nil
	}

	buffer := newBatch(nil, size)
	w.buffers = append(w.buffers, buffer)
	frame := h.append(buffer.data)
	for _, b := range batches {
		frame = appendSection(frame, now-b.queued, b.source.encoded, b.data)
	}

	if h.signed {
		signature, err := event.SignHash(m.cfg.Key, signedHash(m.cfg.Domain, frame))
		if err != nil {
			return err
		}
		copy(frame[signatureAt:], signature[:])
	}
	w.frames = append(w.frames, frame)
	m.counters.sent.Add(h.count)
	return nil
}

// newHeader returns a header for the routes that have not ended. It takes the serial before it looks
// at them, so every frame on a later route has a higher one.
func (w *writer) newHeader(routes []*route) *header {
	m := w.mesh
	h := &w.header
	*h = header{
		origin:       m.cfg.Self,
		incarnation:  m.incarnation,
		serial:       m.serial.Add(1),
		destinations: h.destinations[:0],
	}

	for _, r := range routes {
		if !r.ended.Load() {
			h.destinations = append(h.destinations, r.destination)
			h.signed = h.signed || !r.isDirect()
		}
	}
	return h
}

// send sends the frames, and releases their memory.
func (w *writer) send(bypass Bypass) (err error) {
	for _, frame := range w.frames {
		w.mesh.counters.sentBytes.Add(uint64(len(frame)))
	}
	if len(w.frames) > 0 {
		err = bypass.Send(w.frames...)
	}

	clear(w.frames)
	w.frames = w.frames[:0]
	w.taken = releaseAll(w.taken)
	w.buffers = releaseAll(w.buffers)
	return err
}

func releaseAll(batches []*batch) []*batch {
	for _, b := range batches {
		b.release()
	}
	clear(batches)
	return batches[:0]
}
