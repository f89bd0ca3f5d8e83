package lives

import (
	"bufio"
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// fleet is the part of a set of clients that looks for effects of stale knowledge: the devices and
// the stations. They seek out the nodes that faults hit, and rest while there are none.
type fleet struct {
	life  *life
	name  string
	level uint64       // of the cluster when the fleet started
	extra atomic.Int32 // how many more devices than one start in a turn

	telemetry *telemetry // nil in a life without unordered topics

	ctx      context.Context // ends when the fleet is stopped
	cancel   context.CancelFunc
	running  sync.WaitGroup // all goroutines
	retiring chan struct{}  // closed when no more devices shall start
	moving   sync.WaitGroup // the devices that may still make an attempt, and what starts them

	mu       sync.Mutex
	devices  []*device  // guarded by mu
	stations []*station // guarded by mu
}

// fleetTurn is the time between two new devices, and between two readings of a station.
const fleetTurn = time.Second

func (c *clients) startFleet() {
	l := c.life
	f := &fleet{life: l, name: c.name, level: l.level, retiring: make(chan struct{})}
	f.ctx, f.cancel = context.WithCancel(l.ctx)
	c.fleet = f

	seeds := rand.New(rand.NewPCG(c.load.Seed, 1))
	for _, h := range l.nodes() {
		rng := splitRand(seeds)
		f.running.Go(func() { f.keepStation(h, rng) })
	}
	if f.level >= level.LateConnects {
		f.watch(splitRand(seeds), "devices/"+f.name+"/#", f.noteWrite)
		f.moving.Go(func() { f.startDevices(seeds) })
	}
	if l.steward != nil {
		f.startProbes(rand.New(rand.NewPCG(c.load.Seed, 2)))
	}
	if l.unordered {
		f.startTelemetry(rand.New(rand.NewPCG(c.load.Seed, 3)))
	}
}

// awaitTurn waits for the next turn. It returns false if there is none.
func (f *fleet) awaitTurn() bool {
	return pace.Sleep(f.ctx, pace.Next(fleetTurn)) && !pace.Closed(f.retiring)
}

// finish waits in the background for all that the devices and radios were promised.
func (f *fleet) finish() {
	close(f.retiring)
	f.running.Go(func() {
		defer f.cancel()
		f.moving.Wait()
		pace.Parallel(f.devices, func(_ int, d *device) { d.checkPromises() })
		if f.telemetry != nil {
			f.telemetry.awaitFlow()
		}
	})
}

// stop interrupts the fleet, unless it has finished.
func (f *fleet) stop() {
	f.cancel()
	f.moving.Wait()
	f.running.Wait()
}

// judge waits until the fleet has finished or is stopped, and judges what has arrived.
func (f *fleet) judge() {
	f.running.Wait()
	for _, d := range f.devices {
		d.checkOrder()
	}
	for _, s := range f.stations {
		s.checkArrivals()
	}
}

// victims returns the nodes that faults hit now.
func (l *life) victims() []*host {
	return slices.DeleteFunc(l.nodes(), func(h *host) bool { return h.faults.Load() == 0 })
}

// clocksApart reports whether a fault has ever set a clock.
func (l *life) clocksApart() bool { return l.clockSkew() > 2*usualSkew }

// rawClient is an MQTT 5 connection that sends only what it is told to. One goroutine uses it.
type rawClient struct {
	*conn
	in      *bufio.Reader
	ended   bool            // nothing more can be read
	goodbye mqtt.ReasonCode // of the node's DISCONNECT or refusal
}

// dialRaw connects and sends CONNECT. It returns nil if the node does not listen. The connection
// ends with ctx at the latest.
func (h *host) dialRaw(ctx context.Context, p *mqtt.Connect) *rawClient {
	dialed, err := h.dialMQTT(ctx)
	if err != nil {
		return nil
	}
	context.AfterFunc(ctx, func() { dialed.Close() })

	c := &rawClient{conn: dialed.(*conn), in: bufio.NewReader(dialed)}
	p.Version = mqtt.V5
	c.send(p)
	return c
}

func (c *rawClient) send(p mqtt.Packet) {
	_, _ = c.Write(p.Append(nil, mqtt.V5)) // the next read shows a failure
}

// next returns the next packet, or nil if the deadline passes or the connection ends.
func (c *rawClient) next(deadline time.Time) mqtt.Packet {
	c.SetReadDeadline(deadline)
	if _, err := c.in.Peek(1); errors.Is(err, os.ErrDeadlineExceeded) {
		return nil
	}

	p, err := mqtt.NewReader(c.in, mqtt.V5, 1<<16).Next()
	switch p := p.(type) {
	case *mqtt.Connack:
		c.goodbye = p.Code
	case *mqtt.Disconnect:
		c.goodbye = p.Code
	}
	if err != nil || c.goodbye.Failed() {
		c.ended = true
		return nil
	}
	return p
}

// awaitPacket skips packets until one of type P comes. It returns nil if none does in time.
func awaitPacket[P mqtt.Packet](c *rawClient, within time.Duration) (none P) {
	deadline := time.Now().Add(within)
	for !c.ended && time.Now().Before(deadline) {
		if p, ok := c.next(deadline).(P); ok {
			return p
		}
	}
	return none
}
