package speed

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client/bench"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// TestHosts is make bench OF=hosts. Every broker process runs in a network namespace with addresses
// of its own.
func TestHosts(t *testing.T) {
	needFigures(t)
	limitGenerator(t)
	lan := newLAN(t)
	targets := []target{
		lan.foxmq("one", "one node", 1), lan.foxmq("four", "four nodes", 4), lan.foxmq("seven", "seven nodes", 7),
	}
	targets = slices.Concat(targets, lan.others("one", 1), lan.others("four", 4))
	if *onlyTargets != "" { // only on request, since seven nodes take long
		targets = append(targets, lan.others("seven", 7)...)
	}

	setup := fmt.Sprintf("medians of %d × %v", *rounds, *duration)
	if mosquittoPath() != "" {
		targets, setup = append(targets, lan.mosquitto()), setup+"; Mosquitto "+mosquittoVersion()
	}

	trials := slices.Clone(hostTrials)
	for i := range trials {
		trials[i].link = cmp.Or(trials[i].link, near)
	}
	report(setup+"; 1 ms between the nodes at fixed rates, otherwise 0.25 ms", compare(t, trials, targets))
}

var hostTrials = []trial{
	steadyTrial("low", 100),
	steadyTrial("high", 10_000),
	{
		name: "pairs",
		run:  nearLoad(pairs),
		rows: []row{{"10 → 10, QoS 1, 256 B", rate, nil}, {"… peak memory of all nodes", memory, nil}},
	},
	{
		name:    "fan-out",
		run:     nearLoad(fanOut),
		without: []string{"seven"},
		rows:    []row{{"1 → 100, QoS 0, 64 B", rate, nil}},
	},
	idleTrial(0.15),
}

// nearLoad is like load, but first gives near nodes the time to go over to round robin.
func nearLoad(w bench.Workload) func(*testing.T, broker) sample {
	return func(t *testing.T, b broker) sample {
		return sampleOf(w, measure(t, w, b, bench.Config{Warmup: warmupOf(near)}))
	}
}

var (
	cpuPerMessage  = figure{"CPU a message", seconds}
	sentPerMessage = figure{"sent a message", scaled(1, "%.0f B")}
	diskPerMessage = figure{"written a message", scaled(1, "%.0f B")}
)

// steadyTrial publishes at a fixed rate, and measures what a message costs the average node.
func steadyTrial(name string, perSecond int) trial {
	w := bench.Workload{
		Publishers: 10, Subscribers: 10, QoS: 1, Size: 256, Window: 10_000, Inflight: 1000, Rate: perSecond,
	}
	run := func(t *testing.T, b broker) sample {
		r, used := measureUsage(t, w, b, *warmup, *duration)
		s := sampleOf(w, r)
		if messages := float64(r.Delivered); messages > 0 {
			nodes := float64(len(b.PIDs))
			cpu := r.CPU.Seconds() / nodes
			s.add(cores, cpu/r.Elapsed.Seconds())
			s.add(cpuPerMessage, cpu/messages)
			s.add(sentPerMessage, used.sent/nodes/messages)
			s.add(diskPerMessage, used.written/nodes/messages)
		}
		return s
	}
	return trial{name: name, link: apart, run: run, rows: []row{
		{count(float64(perSecond)) + " msg/s, QoS 1, 256 B: delivered", rate, nil},
		{"… p50", p50, nil},
		{"… p99", p99, nil},
		{"… cores of each node", cores, nil},
		{"… processor time of each node, per message", cpuPerMessage, nil},
		{"… sent by each node to the others, per message", sentPerMessage, nil},
		{"… written to disk by each node, per message", diskPerMessage, nil},
	}}
}

// usage has sums over the processes of a broker on a lan.
type usage struct {
	sent, packets float64 // bytes and packets sent to other nodes
	written       float64 // bytes written to disk
	resident      float64 // bytes of memory
	events        float64 // made by the nodes of FoxMQ
	roundRobin    float64 // nodes of FoxMQ that use it
}

var (
	// The ninth and tenth counters of an interface are the bytes and the packets that it has sent.
	bytesToPeers   = regexp.MustCompile(`peers:(?:\s*\d+\s){8}\s*(\d+)`)
	packetsToPeers = regexp.MustCompile(`peers:(?:\s*\d+\s){9}\s*(\d+)`)
	writtenToDisk  = regexp.MustCompile(`\nwrite_bytes: (\d+)`)
	ownEvents      = regexp.MustCompile(`\nfoxmq_node_own_sequence (\S+)`)
	usesRoundRobin = regexp.MustCompile(`\nfoxmq_node_round_robin (\S+)`)
	residentKiB    = regexp.MustCompile(`\nVmRSS:\s*(\d+)`)
)

func (b *broker) usage() (u usage) {
	for _, pid := range b.PIDs {
		dir := fmt.Sprintf("/proc/%d/", pid)
		u.sent += sumInFiles(dir+"net/dev", bytesToPeers)
		u.packets += sumInFiles(dir+"net/dev", packetsToPeers)
		u.written += sumInFiles(dir+"io", writtenToDisk)
		u.resident += 1024 * sumInFiles(dir+"status", residentKiB)
	}
	return u
}

// metric returns the sum of a metric over the nodes of FoxMQ on a lan.
func (b *broker) metric(line *regexp.Regexp) (sum float64) {
	for _, node := range b.nodes {
		_, metrics := node.Request(lanToken, http.MethodGet, "/metrics", nil)
		sum += numberIn(metrics, line)
	}
	return sum
}

// measureUsage makes one run. It also returns what the broker sent and wrote while it was measured,
// and its memory and mode at the end.
func measureUsage(t *testing.T, w bench.Workload, b broker, warmup, duration time.Duration) (bench.Result, usage) {
	var before, after usage
	r := measure(t, w, b, bench.Config{Warmup: warmup, During: func() {
		before = b.usage()
		before.events = b.metric(ownEvents)
		time.Sleep(duration)
		after = b.usage()
		after.events = b.metric(ownEvents)
		after.roundRobin = b.metric(usesRoundRobin)
	}})
	return r, usage{
		sent:       after.sent - before.sent,
		packets:    after.packets - before.packets,
		written:    after.written - before.written,
		resident:   after.resident,
		events:     after.events - before.events,
		roundRobin: after.roundRobin,
	}
}

// lan is two Ethernet bridges in the test's network namespace: 10.1.0.0/16 carries the clients'
// traffic, and 10.2.0.0/16 the traffic between nodes, so that each can be counted. If that traffic
// has delay, jitter or loss, a relay replaces the second bridge.
type lan struct {
	// Number of hosts so far; no address is used twice, because neighbour caches would remember the
	// old host.
	used atomic.Int32
}

// link says what happens to each packet between two hosts.
type link struct {
	Delay  time.Duration // one way
	Jitter time.Duration // mean of an exponentially distributed time that is added to Delay; packets keep their order
	Loss   float64       // share of the packets that are dropped
	Mbits  int           // per second, for all packets from the first host, and for all to it; 0: no limit
}

func (l link) needsRelay() bool { return l.Delay > 0 || l.Jitter > 0 || l.Loss > 0 || l.Mbits > 0 }

// timeFor returns how long so many bytes occupy a link with a limited rate.
func (l link) timeFor(bytes int) time.Duration {
	return time.Duration(bytes) * 8 * time.Microsecond / time.Duration(l.Mbits)
}

// relayVariable is the environment variable that makes the test program run as a relay, and holds
// the relay's settings.
const relayVariable = "SPEED_RELAY"

const lanScript = `ip link set lo up
for net in 1 2; do
  ip link add lan$net address 02:00:00:00:00:0$net type bridge
  ip addr add 10.$net.255.254/16 dev lan$net
  ip link set lan$net up
done`

func newLAN(t *testing.T) *lan {
	interfaces, err := net.Interfaces()
	check(t, err)
	for _, i := range interfaces {
		if i.Flags&net.FlagUp != 0 {
			t.Fatalf("%s is up, so this is no new network namespace; use make bench", i.Name)
		}
	}
	if out, err := exec.Command("sh", "-ec", lanScript).CombinedOutput(); err != nil {
		t.Fatalf("cannot make the network: %v\n%s", err, out)
	}
	return &lan{}
}

// hostScript runs a program in a new network namespace that is connected to both networks. The
// program keeps the script's process id, and the namespace ends with it.
const hostScript = `#!/bin/sh
exec unshare --net sh -ec '
connect() {
  ip link add $1 type veth peer name v$2-$$ netns $PPID
  nsenter --target $PPID --net ip link set v$2-$$ master lan$2 up
  ip addr add $3/16 dev $1
  ip link set $1 up
}
adopt() {
  nsenter --target $PPID --net ip link set $2 netns $$
  ip link set $2 name $1
  ip addr add $3/16 dev $1
  ip link set $1 txqueuelen 10000 up
}
ip link set lo up
connect clients 1 %s
%s
exec "$@"' host %q "$@"
`

// host is a place for one process.
type host struct {
	forClients, forPeers string // IP addresses
	program              string // script that starts the process there
	device               string // its TUN device, if there is a relay
}

// hosts makes the hosts of one cluster, with a link between them. Clients reach them without delay.
func (l *lan) hosts(t *testing.T, program string, size int, between link) (hosts []host) {
	for range size {
		n := l.used.Add(1)
		suffix := fmt.Sprintf("%d.%d", n/250, 1+n%250)
		h := host{"10.1." + suffix, "10.2." + suffix, filepath.Join(t.TempDir(), "host.sh"), fmt.Sprint("relay", n)}
		attach := "connect peers 2 " + h.forPeers
		if between.needsRelay() {
			attach = "adopt peers " + h.device + " " + h.forPeers
		}
		check(t, os.WriteFile(h.program, fmt.Appendf(nil, hostScript, h.forClients, attach, program), 0o700))
		hosts = append(hosts, h)
	}
	if between.needsRelay() {
		startRelay(t, between, hosts)
	}
	return hosts
}

// foxmq is a cluster whose nodes each have a host. Its settings are the defaults, except for
// the flags.
func (l *lan) foxmq(name, title string, size int, flags ...string) target {
	return l.foxmqAt(*program, name, title, size, flags...)
}

// others has a cluster for each program of the flag -other, named like the program's file and then
// the suffix.
func (l *lan) others(suffix string, size int) (targets []target) {
	for _, path := range filepath.SplitList(*other) {
		name := filepath.Base(path) + "-" + suffix
		for slices.ContainsFunc(targets, func(b target) bool { return b.name == name }) {
			name += "+"
		}
		targets = append(targets, l.foxmqAt(path, name, name, size))
	}
	return targets
}

// lanToken is the admin token of all nodes on a lan.
const lanToken = "the-token-of-a-benchmark"

func (l *lan) foxmqAt(program, name, title string, size int, flags ...string) target {
	return target{name, title, "log on disk, `flush`", func(t *testing.T, between link) (b broker) {
		dir, path := t.TempDir(), program
		if path == "" {
			path = cluster.Binary(t)
		}
		var c cluster.Cluster
		book := []string{"address-book", "from-list", "--output-dir", dir}
		for i, h := range l.hosts(t, path, size, between) {
			mqtt, admin := h.forClients+":1883", h.forClients+":9883"
			key := filepath.Join(dir, fmt.Sprintf("key_%d.pem", i))
			args := []string{
				"--mqtt-addr", mqtt, "--admin-addr", admin, "--admin-token", lanToken, "--secret-key-file", key,
			}
			node := cluster.NewNode(t, dir, cluster.Program{Path: h.program}, append(args, flags...)...)
			node.MQTT, node.Admin = mqtt, admin
			c.Nodes, book = append(c.Nodes, node), append(book, h.forPeers+":19793")
		}
		check(t, exec.Command(path, book...).Run())
		for i, node := range c.Nodes {
			node.Start()
			b.Addrs, b.PIDs = append(b.Addrs, node.MQTT), append(b.PIDs, c.Pid(i))
		}
		for _, node := range c.Nodes {
			node.WaitReady()
			node.Await("all peers and the highest machine level", func() bool {
				var s cluster.Status
				_, body := node.Request(lanToken, http.MethodGet, "/status", nil)
				return json.Unmarshal(body, &s) == nil && s.Node.Connected == size-1 &&
					s.Node.Level.Level == s.Node.Level.Speaks
			})
		}
		b.nodes = c.Nodes
		b.dir = dir
		return b
	}}
}

func (l *lan) nats() target {
	return target{nats.name, nats.title, nats.storage, func(t *testing.T, between link) broker {
		var servers []natsServer
		for _, h := range l.hosts(t, natsPath(), 3, between) {
			servers = append(servers, natsServer{
				h.program, h.forClients + ":1883", h.forClients + ":8222", h.forPeers + ":6222",
			})
		}
		return startNATS(t, servers)
	}}
}

func (l *lan) mosquitto() target {
	return target{mosquitto.name, mosquitto.title, mosquitto.storage, func(t *testing.T, _ link) (b broker) {
		h := l.hosts(t, mosquittoPath(), 1, link{})[0]
		// The namespace has no user but root, so Mosquitto must not change to its own.
		config := strings.Replace(mosquittoConfig, "127.0.0.1", h.forClients, 1) + "user root\n"
		b.spawn(t, h.forClients+":1883", h.program, "-c", configFile(t, config, 1883))
		b.awaitService(t)
		return b
	}}
}
