package lives

import (
	"context"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/platform"
	"github.com/foxmq/foxmq/internal/util/clock"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/test/chaos/agents"
)

// The ports of each host.
const (
	mqttPort   = 1883
	adminPort  = 9883
	gossipPort = 19793
)

// usualSkew is how far a clock is off at most, unless a fault has set it.
const usualSkew = 50 * time.Millisecond

// host is a machine with one node. Each key gets its own host, so a member that replaces another
// one has a new address.
type host struct {
	life *life
	name string
	ip   netip.Addr
	key  *ecdsa.PrivateKey
	dir  string // the configuration directory, with the data directory in it
	disk *disk

	processor processor

	// These are set before the node starts.
	number  int  // of its member
	follows bool // it is a follower, which makes its own key

	skew    atomic.Int64  // how far the system's clock is ahead, in ns
	level   atomic.Uint64 // the highest machine level of the installed program
	leaving atomic.Bool   // the operator has proposed to remove the member
	removed atomic.Bool   // the node has stopped because it was removed
	faults  atomic.Int32  // how many hit it now
	frozen  atomic.Bool

	freezes    occasions // when a freeze began
	restarts   occasions // when the node lost what it had only in memory
	dismissals occasions // when it closed its clients, because it withdrew or was declared dead

	lateRefusals sync.Map // by client ID: when it last refused a connection because of a later one

	// busy is a lock. A fault that stops the process holds it, and only the holder uses the
	// following fields.
	busy    chan struct{}
	process *process // nil: the node does not run
	boot    int      // how often the machine has lost power
	booted  time.Time
	copy    string // the latest copy of the data directory; "": none
}

// process is a run of the program, from its start until it is killed or stopped.
type process struct {
	sockets *sockets
	die     context.CancelFunc // from then on, nothing that the process does has an effect
	stop    context.CancelFunc // as SIGTERM does
	done    chan struct{}
}

// newHost returns a host for a member.
func (l *life) newHost(supports uint64) *host { return l.newMachine("host", supports) }

func (l *life) newMachine(name string, supports uint64) *host {
	key, err := addressbook.NewKey()
	l.check(err)
	number := len(l.hosts)
	h := &host{
		life: l, name: fmt.Sprint(name, number), ip: netip.AddrFrom4([4]byte{10, 0, 0, byte(number + 1)}), key: key,
		disk: &disk{syncTime: between(l.rng, 200*time.Microsecond, 5*time.Millisecond), files: map[string]*durable{}},
		busy: make(chan struct{}, 1), booted: time.Now(),
	}
	h.dir = filepath.Join(l.dir, h.name)
	h.disk.free = l.freeDisk
	h.level.Store(supports)
	l.setSkew(h, l.firstSkew+between(l.rng, -usualSkew, usualSkew))
	l.hosts = append(l.hosts, h)
	return h
}

func (h *host) String() string          { return h.name }
func (h *host) addr(port uint16) string { return netip.AddrPortFrom(h.ip, port).String() }
func (h *host) dataDir() string         { return filepath.Join(h.dir, "data") }

// permissions lets anonymous clients do everything, including sending to one client, claiming
// names and getting receipts.
const permissions = `default = "allow"
[[permissions.'*'.topic]]
filter = "$to/#"
allowed = ["publish", "subscribe"]
[[permissions.'*'.topic]]
filter = "$foxmq/claim/#"
allowed = ["subscribe"]
[[permissions.'*'.topic]]
filter = "$SYS/receipts/#"
allowed = ["subscribe"]
`

// users lets tellers, doors and probes in without a password. The tellers need a user of their own,
// to have a quota.
const users = `[[access]]
action = "trust"
networks = ["10.0.1.1"]
users = ["` + agents.TellerPrefix + `*", "` + doorUser + `*", "` + probeUser + `"]
`

// install writes the configuration directory.
func (h *host) install(book *addressbook.Book) {
	h.life.check(addressbook.Write(h.dir, book, []*ecdsa.PrivateKey{h.key}, false))
	h.installPermissions()
}

func (h *host) installPermissions() {
	h.life.check(os.WriteFile(filepath.Join(h.dir, "permissions.toml"), []byte(permissions), 0o600))
	h.life.check(os.WriteFile(filepath.Join(h.dir, "users.toml"), []byte(users), 0o600))
}

// lock waits until no other fault uses the host, and returns the function that unlocks it.
func (h *host) lock() (unlock func()) {
	h.busy <- struct{}{}
	return func() { <-h.busy }
}

// start starts the program, unless the node was removed.
func (h *host) start() {
	if h.removed.Load() {
		return
	}
	alive, die := context.WithCancel(context.Background())
	running, stop := context.WithCancel(alive)
	p := &process{sockets: &sockets{network: h.life.network, ip: h.ip}, die: die, stop: stop, done: make(chan struct{})}
	p.sockets.spend = func(cost time.Duration) {
		p.sockets.running.pass()
		h.processor.spend(alive, cost)
	}
	h.process = p
	boot, booted := fmt.Sprint(h.name, "-", h.boot), h.booted
	machine := platform.Platform{
		Network: p.sockets, FS: h.openDisk(alive), Boot: boot,
		Processor: &h.processor, Pokes: h.pokes(running),
		Clock: func() clock.Moment {
			return clock.Moment{
				Wall: time.Now().UnixNano() + h.skew.Load(), Boot: boot, Uptime: int64(time.Since(booted)),
			}
		},
	}
	o := h.life.options
	o.Dir, o.DataDir, o.MQTTAddr, o.AdminAddr = h.dir, h.dataDir(), h.addr(mqttPort), h.addr(adminPort)
	if h.follows {
		o.Join = *h.life.invitation.Load()
	}
	if b := h.life.books; b != nil {
		o.Hooks = []foxmq.Hooks{{Dropped: b.dropHook(alive, h)}}
	}
	o.Logger = slog.New(slog.NewTextHandler(&nodeLog{h, alive}, &slog.HandlerOptions{ReplaceAttr: withoutTime}))
	go func() {
		defer close(p.done)
		for again := true; again; again = again && pace.Sleep(running, time.Second) {
			machine.Level = h.level.Load()
			h.tryLogins(running)
			s, err := foxmq.New(o)
			if err == nil {
				err = s.Run(platform.With(running, machine))
			}
			p.sockets.closeAll()
			h.restarts.note()
			again = running.Err() == nil && h.restartsAfter(err)
		}
	}()
}

// restartsAfter handles a node that has ended by itself, as a supervisor and an operator would.
// Other ends fail the life.
func (h *host) restartsAfter(err error) bool {
	h.life.logf("%s has ended: %v", h, err)
	switch {
	case errors.Is(err, foxmq.ErrRemoved) && h.leaving.Load():
		h.removed.Store(true)
		return false
	case errors.Is(err, syscall.ENOSPC):
		return true
	case h.level.Load() < level.Highest && h.life.upgraded.Load() && needsNewerProgram(err):
		h.level.Store(level.Highest)
		return true
	}
	h.life.errorf("%s has ended by itself: %v", h, err)
	return false
}

// terminate stops the node as SIGTERM does.
func (h *host) terminate() {
	if p := h.process; p != nil {
		p.stop()
		h.awaitEnd()
		p.die()
	}
}

// stopWithin is how long a node may take to stop. It is longer than a disk hangs.
const stopWithin = 2 * time.Minute

func (h *host) awaitEnd() {
	select {
	case <-h.process.done:
		h.process = nil
	case <-time.After(stopWithin):
		h.life.fatalf("%s does not stop; see %s", h, writeStacks(h.life.dir))
	}
}

// kill ends the nodes at one instant, as SIGKILL does. Their goroutines have to run their
// shutdown code, but it has no effect: their sockets and disks refuse it, and their directories
// are put back as they were. The image of a directory consists of hard links. That suffices,
// since the node replaces its other files by renaming, and changes the state file only after a
// write to the log's disk.
func (l *life) kill(hosts ...*host) {
	var dying []*host
	l.atRest(func() {
		for _, h := range hosts {
			if h.process != nil {
				l.check(cloneTree(h.dir, h.dir+".image", os.Link))
				dying = append(dying, h)
			}
		}
		for _, h := range dying {
			h.process.sockets.dead.Store(true) // first, since the following steps wake goroutines
		}
		for _, h := range dying {
			h.process.die()
			h.process.sockets.closeAll()
		}
	})
	for _, h := range dying {
		h.awaitEnd()
		l.check(errors.Join(os.RemoveAll(h.dir), os.Rename(h.dir+".image", h.dir)))
	}
}

// losePower kills the nodes at one instant, and destroys some of what their disks have not synced.
func (l *life) losePower(rng *rand.Rand, hosts ...*host) {
	l.kill(hosts...)
	for _, h := range hosts {
		l.check(h.disk.losePower(rng))
		h.boot, h.booted = h.boot+1, time.Now()
	}
}

// wipe removes the data directory of a node that does not run.
func (h *host) wipe() { h.life.check(os.RemoveAll(h.dataDir())) }

// takeCopy copies the data directory at one instant, as a snapshot of the file system does.
func (h *host) takeCopy() {
	h.copy = h.dir + ".copy"
	h.life.atRest(func() { h.life.check(errors.Join(os.RemoveAll(h.copy), cloneTree(h.dataDir(), h.copy, copyFile))) })
}

// rollBack replaces the data directory of a node that does not run by its copy.
func (h *host) rollBack() {
	h.wipe()
	h.life.check(cloneTree(h.copy, h.dataDir(), copyFile))
}

// setSkew sets how far a machine's clock is ahead.
func (l *life) setSkew(h *host, skew time.Duration) {
	h.skew.Store(int64(skew))
	l.mu.Lock()
	defer l.mu.Unlock()
	l.skews = append(l.skews, skew)
}

// clockSkew returns how far the machines' clocks have differed, but at most a second: a larger jump
// of consensus time counts as a stall, and does not shorten a delay.
func (l *life) clockSkew() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return min(slices.Max(l.skews)-slices.Min(l.skews), time.Second)
}
