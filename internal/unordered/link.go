package unordered

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Bypass carries frames to and from a linked node, reliably and in order.
type Bypass interface {
	// Receive returns the next frame. The mesh does not use it after the next call.
	Receive() ([]byte, error)
	// Send waits until the link has taken the frames. It must not keep them.
	Send(frames ...[]byte) error
	// Close makes present and later calls of Receive and Send fail.
	Close()
	// Paced reports whether the link is full, so that Send holds frames back.
	Paced() bool
	// BatchSize returns how many bytes the next Send should have.
	BatchSize() int
}

var errReplaced = errors.New("the node has opened another bypass")

// link is the mesh's end of a Bypass. It does not refer to that, or an idle publisher's old route
// would keep the buffers of an ended connection in memory.
type link struct {
	mesh        *Mesh
	number      int
	incarnation uint64
	opened      time.Duration // by Mesh.now
	end         context.CancelCauseFunc

	queue    queue
	wake     pace.Signal  // for the writer
	hasNews  atomic.Bool  // notes or due may not be empty
	sendSize atomic.Int64 // the bypass's last BatchSize, within bounds

	// Mesh.mu guards these.
	reaches  map[int]uint64           // the incarnations of the nodes that are linked to the member
	watchers map[int]*watcher         // by the node whose interest they watch
	due      container.FIFO[*watcher] // those that lack changes
	notes    map[subject]uint64       // to be sent; a later value replaces an earlier one
}

// Serve uses a bypass to a node whose identity is proven, until it fails or ctx ends, and closes it.
func (m *Mesh) Serve(ctx context.Context, node int, bypass Bypass) error {
	var writing sync.WaitGroup
	defer writing.Wait()
	ctx, end := context.WithCancelCause(ctx)
	context.AfterFunc(ctx, bypass.Close)

	l := &link{
		mesh:     m,
		number:   node,
		opened:   m.now(),
		end:      end,
		queue:    queue{mesh: m, node: node, flows: map[*source]*flow{}, pauses: pauses{slack: maxSlack}},
		wake:     pace.NewSignal(),
		reaches:  map[int]uint64{},
		watchers: map[int]*watcher{},
		notes:    map[subject]uint64{},
	}
	writing.Go(func() { end(l.write(ctx, bypass)) })
	end(l.read(ctx, bypass))
	return context.Cause(ctx)
}

// read processes the bypass's frames until it fails. The mesh uses the link from its hello on.
func (l *link) read(ctx context.Context, bypass Bypass) error {
	frame, err := bypass.Receive()
	if err != nil {
		return err
	}
	about, incarnation, err := decodeNote(frame)
	if err != nil || about != (subject{kindHello, l.number}) || incarnation == 0 {
		return fmt.Errorf("%w: expected the hello of node %d", errMalformed, l.number)
	}
	l.incarnation = incarnation

	l.mesh.addLink(l)
	defer l.mesh.removeLink(l)

	r := reader{link: l, checker: checker{maxBytes: memberCacheBytes}}
	if follower.Is(l.number) {
		r.checker.maxBytes = followerCacheBytes
	}
	return r.run(ctx, bypass)
}

func (m *Mesh) addLink(l *link) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if old := m.links[l.number]; old != nil {
		old.end(errReplaced)
		m.detach(old)
	}
	if !m.isFollower() {
		for _, other := range m.links {
			l.tell(kindLink, other.number, other.incarnation)
			other.tell(kindLink, l.number, l.incarnation)
		}
	}

	m.links[l.number] = l
	if !follower.Is(l.number) {
		m.members = append(m.members, l)
	}
	m.refresh()
}

func (m *Mesh) removeLink(l *link) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.links[l.number] != l {
		return
	}

	m.detach(l)
	if !m.isFollower() {
		for _, other := range m.links {
			other.tell(kindLink, l.number, 0)
		}
	}
	m.refresh()
}

// detach takes a link out of the mesh. The caller then updates the routes.
func (m *Mesh) detach(l *link) {
	delete(m.links, l.number)
	m.members = slices.DeleteFunc(m.members, func(other *link) bool { return other == l })
	l.queue.close()

	for _, w := range l.watchers {
		delete(w.interest.watchers, w)
		m.settle(w.interest)
	}
}

// tell has a note sent. The caller holds Mesh.mu.
func (l *link) tell(kind byte, node int, value uint64) {
	l.notes[subject{kind, node}] = value
	l.wakeForNews()
}

func (l *link) wakeForNews() {
	l.hasNews.Store(true)
	l.wake.Raise()
}

// push has a batch sent. The caller does not hold Mesh.mu.
func (l *link) push(b *batch, now time.Duration) fullness {
	state := l.queue.push(b, now)
	l.wake.Raise()

	if m := l.mesh; m.queued.Load() > m.maxQueued.Load() {
		m.trimQueues(now)
	}
	return state
}

// batchSize returns the bytes at which a publisher ends a batch. Others wait while it is sent, and it
// is dropped as a whole, so it is small on a thin link.
func (l *link) batchSize() int { return int(l.sendSize.Load()) * 3 / 4 }

// workBurst is for how long a link's goroutine may work without a rest.
const workBurst = 250 * time.Millisecond

// rest limits the processor time that a linked node can take: three quarters of a core for a member,
// which may speak for many nodes, and a quarter for a follower.
func (l *link) rest(ctx context.Context, meter *pace.Meter, began time.Duration) {
	quarters := time.Duration(3)
	if follower.Is(l.number) {
		quarters = 1
	}

	// Longer work means that the process was stopped, which is not the other node's fault.
	worked := min(l.mesh.now()-began, workBurst)
	debt := meter.Spend(int64(began), worked*4/quarters) - workBurst*4/quarters
	if debt > 0 {
		pace.Sleep(ctx, debt)
	}
}
