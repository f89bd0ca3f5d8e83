package speed

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"sort"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// relay carries IPv4 packets between the TUN devices of hosts, with delay, jitter, loss and a
// limited rate. Many kernels have no netem to do that.
type relay struct {
	Link  link
	Hosts []netip.Addr // host i has the device with the file descriptor firstDevice+i

	queue   []packet                 // sorted by due
	lastDue map[[2]int]time.Duration // by sender and recipient

	upFree, downFree time.Duration // when the last queued packet has left or reached the first host
}

// relayBuffer is how long a packet may wait for a link with a limited rate. Otherwise it
// is dropped.
const relayBuffer = 100 * time.Millisecond

// firstDevice is the file descriptor of the first of exec.Cmd's ExtraFiles.
const firstDevice = 3

type packet struct {
	due  time.Duration // since the start of the relay
	to   int
	data []byte
}

// startRelay makes TUN devices, one for each host, and connects them until the test ends. The relay
// is a process of its own, so that packets do not wait for the load generator's goroutines.
func startRelay(t *testing.T, between link, hosts []host) {
	self, err := os.Executable()
	check(t, err)
	cmd, r := exec.Command(self), relay{Link: between}
	for _, h := range hosts {
		fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC, 0)
		if err != nil {
			t.Fatalf("a delay between hosts needs /dev/net/tun: %v", err)
		}
		device := os.NewFile(uintptr(fd), h.device)
		defer device.Close()
		request, err := unix.NewIfreq(h.device)
		check(t, err)
		request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		check(t, unix.IoctlIfreq(fd, unix.TUNSETIFF, request))
		cmd.ExtraFiles, r.Hosts = append(cmd.ExtraFiles, device), append(r.Hosts, netip.MustParseAddr(h.forPeers))
	}
	settings, err := json.Marshal(r)
	check(t, err)
	cmd.Env, cmd.Stderr = append(os.Environ(), relayVariable+"="+string(settings)), os.Stderr
	stdin, err := cmd.StdinPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() {
		stdin.Close()
		if err := cmd.Wait(); err != nil {
			t.Errorf("relay: %v", err)
		}
	})
}

// runRelay is the relay's process. It exits when its standard input ends, so that it never outlives
// the test.
func runRelay(settings string) error {
	r := relay{lastDue: map[[2]int]time.Duration{}}
	if err := json.Unmarshal([]byte(settings), &r); err != nil {
		return err
	}
	// Go's timers can be a millisecond late. So one thread sleeps in ppoll, without the 50 µs that
	// the kernel would add.
	runtime.LockOSThread()
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("set the timer slack: %w", err)
	}
	var files []unix.PollFd
	for i := range r.Hosts {
		if err := unix.SetNonblock(firstDevice+i, true); err != nil {
			return err
		}
		files = append(files, unix.PollFd{Fd: int32(firstDevice + i), Events: unix.POLLIN})
	}
	files = append(files, unix.PollFd{Fd: 0, Events: unix.POLLIN})
	start, buffer := time.Now(), make([]byte, 1<<16)
	for {
		for len(r.queue) > 0 && r.queue[0].due <= time.Since(start) {
			unix.Write(firstDevice+r.queue[0].to, r.queue[0].data) // a host that is not up loses the packet
			r.queue = r.queue[1:]
		}
		var timeout *unix.Timespec
		if len(r.queue) > 0 {
			timeout = new(unix.NsecToTimespec(int64(max(0, r.queue[0].due-time.Since(start)))))
		}
		if _, err := unix.Ppoll(files, timeout, nil); err != nil && !errors.Is(err, unix.EINTR) {
			return fmt.Errorf("ppoll: %w", err)
		}
		if files[len(r.Hosts)].Revents != 0 {
			os.Exit(0)
		}
		for from := range r.Hosts {
			// Bounded, so that a flood does not hold up packets that are due.
			for n := 0; files[from].Revents != 0 && n < 64; n++ {
				size, err := unix.Read(firstDevice+from, buffer)

				// The device has ended with its host; ppoll ignores a negative descriptor.
				if errors.Is(err, unix.EBADFD) {
					files[from].Fd = -1
				}
				if err != nil {
					break
				}
				r.accept(from, buffer[:size], time.Since(start))
			}
		}
	}
}

// accept queues a copy of a packet, unless it is lost or is not for one of the hosts.
func (r *relay) accept(from int, data []byte, now time.Duration) {
	if len(data) < 20 || data[0]>>4 != 4 || rand.Float64() < r.Link.Loss {
		return
	}
	to := slices.Index(r.Hosts, netip.AddrFrom4([4]byte(data[16:20])))
	if to < 0 {
		return
	}
	passed, ok := r.pass(from, to, len(data), now)
	if !ok {
		return
	}

	pair, extra := [2]int{from, to}, time.Duration(rand.ExpFloat64()*float64(r.Link.Jitter))
	due := max(passed+r.Link.Delay+extra, r.lastDue[pair]) // TCP and QUIC would take reordering for loss
	r.lastDue[pair] = due
	place := sort.Search(len(r.queue), func(i int) bool { return r.queue[i].due > due })
	r.queue = slices.Insert(r.queue, place, packet{due, to, bytes.Clone(data)})
}

// pass returns when a packet has passed the link of the first host. ok is false if its buffer
// is full.
func (r *relay) pass(from, to, size int, now time.Duration) (passed time.Duration, ok bool) {
	if r.Link.Mbits == 0 || from != 0 && to != 0 {
		return now, true
	}

	free := &r.downFree
	if from == 0 {
		free = &r.upFree
	}
	if *free-now > relayBuffer {
		return 0, false
	}
	*free = max(*free, now) + r.Link.timeFor(size)
	return *free, true
}

// relayWith has two hosts, of which the second is 10.2.0.2.
func relayWith(between link) relay {
	return relay{
		Link:    between,
		Hosts:   []netip.Addr{{}, netip.MustParseAddr("10.2.0.2")},
		lastDue: map[[2]int]time.Duration{},
	}
}

func TestRelayDelaysAndDrops(t *testing.T) {
	const sent, delay = 4000, 5 * time.Millisecond
	r := relayWith(link{Delay: delay, Jitter: 2 * time.Millisecond, Loss: 0.25})
	for i := range sent {
		r.accept(0, []byte{0: 0x45, 16: 10, 2, 0, 2, byte(i >> 8), byte(i)}, time.Duration(i)*time.Millisecond)
	}
	if n := len(r.queue); n < 2800 || n > 3200 {
		t.Errorf("%d of %d packets are left, want about three quarters", n, sent)
	}
	previous := -1
	for _, p := range r.queue {
		i := int(p.data[20])<<8 | int(p.data[21])
		if took := p.due - time.Duration(i)*time.Millisecond; i <= previous || p.to != 1 || took < delay {
			t.Fatalf("packet %d follows packet %d, goes to host %d and takes %v", i, previous, p.to, took)
		}
		previous = i
	}
}

func TestRelayJitterIsExponential(t *testing.T) {
	const sent, delay, jitter = 10_000, 5 * time.Millisecond, 2 * time.Millisecond
	r := relayWith(link{Delay: delay, Jitter: jitter})
	var sum time.Duration
	long := 0
	for i := range sent {
		now := time.Duration(i) * time.Second // so far apart that no packet waits for the one before it
		r.accept(0, []byte{0: 0x45, 16: 10, 2, 0, 2}, now)
		extra := r.queue[i].due - now - delay
		if sum += extra; extra > 3*jitter {
			long++
		}
	}
	if mean := sum / sent; (mean - jitter).Abs() > jitter/10 {
		t.Errorf("the mean extra delay is %v, want about %v", mean, jitter)
	}
	if long < 350 || long > 650 {
		t.Errorf("%d of %d extra delays exceed three times the mean, want about 5 %%", long, sent)
	}
}

func TestRelayLimitsTheFirstHost(t *testing.T) {
	r := relayWith(link{Mbits: 1})
	r.Hosts = []netip.Addr{netip.MustParseAddr("10.2.0.1"), r.Hosts[1], netip.MustParseAddr("10.2.0.3")}
	send := func(from, to int) {
		r.accept(from, []byte{0: 0x45, 16: 10, 2, 0, byte(to + 1), byte(from), 1249: 0}, 0) // takes 10 ms
	}
	for i := range 50 {
		send(0, 1+i%2)
		send(1+i%2, 0)
		send(1, 2)
	}

	var up, down, other, want []time.Duration
	for _, p := range r.queue {
		switch {
		case p.data[20] == 0:
			up = append(up, p.due)
		case p.to == 0:
			down = append(down, p.due)
		default:
			other = append(other, p.due)
		}
	}
	for i := range 11 { // one is on the wire, and ten fill the buffer
		want = append(want, time.Duration(i+1)*10*time.Millisecond)
	}
	if !slices.Equal(up, want) || !slices.Equal(down, want) {
		t.Errorf("packets from the host arrive at %v, and those to it at %v; want %v", up, down, want)
	}
	if !slices.Equal(other, make([]time.Duration, 50)) {
		t.Errorf("packets between the other hosts arrive at %v, want all at once", other)
	}
}
