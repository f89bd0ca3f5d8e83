package lives

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// kbitsPerPeer is the least bandwidth that a node needs for each peer, in kbit/s each way.
const kbitsPerPeer = 85

// scarcity is a lack of bandwidth or of processor time, the same at each of some machines.
type scarcity struct {
	weak     []*host
	up, down bandwidth
	speed    speed
}

func (c scarcity) String() string {
	return fmt.Sprintf("%v: %d kbit/s up, %d down, buffer %v, slowdown %d, quota %v",
		c.weak, c.up.kbits, c.down.kbits, max(c.up.buffer, c.down.buffer), c.speed.slowdown, c.speed.quota)
}

// drawWeak returns the first host, or all.
func drawWeak(rng *rand.Rand, hosts []*host) []*host {
	return hosts[:pick(rng, 1, 1, len(hosts))]
}

// drawLink draws a link that is thin in one direction or both, but has at least so many kbit/s.
func drawLink(rng *rand.Rand, least int) (up, down bandwidth) {
	thin := bandwidth{
		kbits:  max(least, pick(rng, 256, 256, 512, 1000, 2000, 5000)),
		buffer: pick(rng, 20*time.Millisecond, 100*time.Millisecond, 2*time.Second),
	}
	switch rng.IntN(4) {
	case 0:
		return thin, bandwidth{}
	case 1:
		return bandwidth{}, thin
	}
	return thin, thin
}

func drawSpeed(rng *rand.Rand) speed {
	return pick(rng, speed{slowdown: 30}, speed{slowdown: 100}, speed{slowdown: 5, quota: quotaPeriod / 10})
}

// kbits returns the bandwidth of the link's thin directions, or 0 if it has none.
func (c scarcity) kbits() int { return max(c.up.kbits, c.down.kbits) }

// eased returns a scarcity with links and processors that are faster by a factor.
func (c scarcity) eased(factor int) scarcity {
	c.up.kbits *= factor
	c.down.kbits *= factor
	c.speed.slowdown /= factor
	return c
}

// impose begins a scarcity, and returns the function that ends it. Where several overlap at one
// machine, the latest thin link and the latest slow processor count.
func (l *life) impose(c scarcity) (lift func()) {
	l.logf("scarce at %v", c)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.scarcities = append(l.scarcities, &c)
	l.applyScarcities(c.weak)

	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.scarcities = slices.DeleteFunc(l.scarcities, func(other *scarcity) bool { return other == &c })
		l.applyScarcities(c.weak)
	}
}

// applyScarcities sets the links and processors of some machines. The caller holds mu.
func (l *life) applyScarcities(hosts []*host) {
	for _, h := range hosts {
		var latest scarcity
		for _, c := range l.scarcities {
			if !slices.Contains(c.weak, h) {
				continue
			}
			if c.kbits() > 0 {
				latest.up, latest.down = c.up, c.down
			}
			if c.speed.slowdown > 0 {
				latest.speed = c.speed
			}
		}
		l.network.limit(h, latest.up, latest.down)
		h.processor.setSpeed(latest.speed)
	}
}

// thinLinks is a fault. It may leave a node less than it needs, since it ends before the verdict.
func (f *fault) thinLinks() {
	up, down := drawLink(f.rng, 0)
	defer f.impose(scarcity{weak: drawWeak(f.rng, f.hosts), up: up, down: down})()
	f.sleep(f.lasts)
}

func (f *fault) slowProcessors() {
	defer f.impose(scarcity{weak: drawWeak(f.rng, f.hosts), speed: drawSpeed(f.rng)})()
	f.sleep(f.lasts)
}
