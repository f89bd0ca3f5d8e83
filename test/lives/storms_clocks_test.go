package lives

import (
	"fmt"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

// setClocks sets the clocks of running machines, as NTP does.
func (l *life) setClocks(ahead time.Duration, hosts ...*host) {
	l.logf("the clocks of %v are ahead by %v", hosts, ahead)
	for _, h := range hosts {
		l.setSkew(h, ahead)
	}
}

// reboot stops the node if it runs, and starts it after a new boot of its machine.
func (h *host) reboot() {
	h.terminate()
	h.boot, h.booted = h.boot+1, time.Now()
	h.start()
}

// reboot switches all machines off for a while. They boot with clocks that are so far ahead.
func (l *life) reboot(ahead, off time.Duration) {
	l.kill(l.nodes()...)
	l.sleep(off)

	l.setClocks(ahead, l.nodes()...)
	for _, h := range l.nodes() {
		h.reboot()
	}
	l.awaitReady()
}

// setTime is foxmq set-time.
func (l *life) setTime() {
	l.setBack = true
	l.await("the time is set", readyWithin, func() error {
		answer, err := l.administrator().request("POST /v1/time", nil)
		l.logf("the time is set: %s", answer)
		return err
	})
}

// timeFollowsWithin is how long consensus time may take to follow the clocks.
const timeFollowsWithin = 30 * time.Second

// awaitTrueTime waits until all members say that consensus time agrees with their clocks.
func (l *life) awaitTrueTime() {
	l.await("consensus time is true", timeFollowsWithin, func() error {
		for _, h := range l.present() {
			if ahead := h.report().Node.TimeAhead; ahead == nil || ahead.Abs() > 5*time.Second {
				return fmt.Errorf("%s says that it is ahead by %v", h, ahead)
			}
		}
		return nil
	})
}

// wrongClocks lets all clocks be wrong for a while. They are set forward by NTP, at different times and
// amid faults. Or they are set back, and the operator sets the time.
func (s *storm) wrongClocks() {
	if s.level < level.TimeSteps {
		return
	}
	by := between(s.rng, 15*time.Second, pick(s.rng, time.Minute, 2*time.Hour, 400*24*time.Hour))

	switch s.rng.IntN(3) {
	case 0:
		s.bootWith(-by)
	case 1:
		s.bootWith(min(by, 7*24*time.Hour)) // it looks like an outage, which must leave the history
	default:
		s.correctClocks(pick(s.rng, by, -by))
		s.setTime()
		s.awaitTrueTime()
	}

	s.addFaults(s.rng.IntN(3), s.present())
	s.running.Wait()
	s.correctClocks(0)
	s.awaitReady()
	if s.rng.IntN(3) == 0 { // while the time may still be ahead
		s.restoreBackup()
		s.clients = s.startClients()
	}

	s.setTime()
	s.awaitTrueTime()
	s.count(correctedClocks)
}

// bootWith reboots all machines with clocks that are so far ahead.
func (s *storm) bootWith(ahead time.Duration) {
	f := &fault{s, s.newRand(), s.nodes(), between(s.rng, 0, 20*time.Second)}
	f.strike(faultKind{"boot with wrong clocks", false, func(f *fault) {
		f.takeDown(f.hosts, func(hosts ...*host) {
			f.kill(hosts...)
			f.setClocks(ahead, hosts...)
			for _, h := range hosts {
				h.boot++
			}
		})
	}})
	s.awaitReady()
}

// correctClocks sets one machine's clock after another.
func (s *storm) correctClocks(ahead time.Duration) {
	for _, h := range shuffled(s.rng, s.nodes()) {
		s.setClocks(ahead, h)
		s.sleep(between(s.rng, 0, pick(s.rng, 0, 4*time.Second)))
	}
}
