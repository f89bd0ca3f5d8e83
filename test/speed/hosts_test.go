package speed

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client/bench"
	"github.com/foxmq/foxmq/test/cluster"
)

// TestHosts is make bench OF=hosts. Every broker process runs in a network namespace with addresses of its own. On loopback the
// members of a cluster would notice that they share a machine, and make fewer events than they do in production.
func TestHosts(t *testing.T) {
	needFigures(t)
	limitGenerator(t)
	lan := newLAN(t)
	targets := []target{lan.foxmq("one", "one node", 1), lan.foxmq("four", "four nodes", 4), lan.foxmq("seven", "seven nodes", 7)}
	setup := fmt.Sprintf("medians of %d × %v", *rounds, *duration)
	if mosquittoPath() != "" {
		targets, setup = append(targets, lan.mosquitto()), setup+"; Mosquitto "+mosquittoVersion()
	}
	report(setup, compare(t, hostTrials, targets))
}

var hostTrials = []trial{
	steadyTrial("low", 100),
	steadyTrial("high", 10_000),
	{name: "pairs", run: load(pairs), rows: []row{{"10 → 10, QoS 1, 256 B", rate, nil}, {"… peak memory of all nodes", memory, nil}}},
	{name: "fan-out", run: load(fanOut), without: []string{"seven"}, rows: []row{{"1 → 100, QoS 0, 64 B", rate, nil}}},
}

var (
	cpuPerMessage  = figure{"CPU a message", seconds}
	sentPerMessage = figure{"sent a message", scaled(1, "%.0f B")}
	diskPerMessage = figure{"written a message", scaled(1, "%.0f B")}

	// sentToPeers finds the ninth counter of the interface, which is the number of bytes that it has sent.
	sentToPeers   = regexp.MustCompile(`peers:(?:\s*\d+\s){8}\s*(\d+)`)
	writtenToDisk = regexp.MustCompile(`\nwrite_bytes: (\d+)`)
)

// steadyTrial publishes at a fixed rate, and measures what a message costs the average node.
func steadyTrial(name string, perSecond int) trial {
	w := bench.Workload{Publishers: 10, Subscribers: 10, QoS: 1, Size: 256, Window: 10_000, Inflight: 1000, Rate: perSecond}
	run := func(t *testing.T, b broker) sample {
		var sent, written float64
		r := beside(t, w, b, func() {
			sent, written = b.mean("net/dev", sentToPeers), b.mean("io", writtenToDisk)
			time.Sleep(*duration)
			sent, written = b.mean("net/dev", sentToPeers)-sent, b.mean("io", writtenToDisk)-written
		})
		s := sampleOf(w, r)
		if messages := float64(r.Delivered); messages > 0 {
			cpu := r.CPU.Seconds() / float64(len(b.PIDs))
			s.add(cores, cpu/r.Elapsed.Seconds())
			s.add(cpuPerMessage, cpu/messages)
			s.add(sentPerMessage, sent/messages)
			s.add(diskPerMessage, written/messages)
		}
		return s
	}
	return trial{name: name, run: run, rows: []row{
		{count(float64(perSecond)) + " msg/s, QoS 1, 256 B: delivered", rate, nil},
		{"… p50", p50, nil},
		{"… p99", p99, nil},
		{"… cores of each node", cores, nil},
		{"… processor time of each node, per message", cpuPerMessage, nil},
		{"… sent by each node to the others, per message", sentPerMessage, nil},
		{"… written to disk by each node, per message", diskPerMessage, nil},
	}}
}

// mean returns the mean, over the broker's processes, of a number in a file of /proc/PID.
func (b *broker) mean(file string, field *regexp.Regexp) (sum float64) {
	for _, pid := range b.PIDs {
		sum += sumInFiles(fmt.Sprintf("/proc/%d/%s", pid, file), field)
	}
	return sum / float64(len(b.PIDs))
}

// lan is two Ethernet bridges in the test's network namespace: 10.1.0.0/16 carries the clients' traffic, and 10.2.0.0/16 the traffic
// between nodes, so that each can be counted. If that traffic has delay, jitter or loss, a relay replaces the second bridge.
type lan struct {
	jitter time.Duration // between the nodes; see link
	loss   float64       // between the nodes; see link
	used   int           // number of hosts so far; no address is used twice, because neighbour caches would remember the old host
}

// link says what happens to each packet between two hosts.
type link struct {
	Delay  time.Duration // one way
	Jitter time.Duration // the most that is added to Delay at random; packets keep their order
	Loss   float64       // share of the packets that are dropped
}

// relayVariable is the environment variable that makes the test program run as a relay, and holds the relay's settings.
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

// hostScript runs a program in a new network namespace that is connected to both networks. The program keeps the script's process id,
// and the namespace ends with it.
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
%s %s
exec "$@"' host %q "$@"
`

// host is a place for one process.
type host struct {
	forClients, forPeers string // IP addresses
	program              string // script that starts the process there
}

// hosts makes the hosts of one cluster, with a one-way delay between them. Clients reach them without delay.
func (l *lan) hosts(t *testing.T, program string, size int, delay time.Duration) (hosts []host) {
	between := link{delay, l.jitter, l.loss}
	devices := map[string]string{} // the relay's devices, by the address of their host
	for range size {
		l.used++
		suffix := fmt.Sprintf("%d.%d", l.used/250, 1+l.used%250)
		h := host{"10.1." + suffix, "10.2." + suffix, filepath.Join(t.TempDir(), "host.sh")}
		attach := "connect peers 2"
		if between != (link{}) {
			devices[h.forPeers] = fmt.Sprint("relay", l.used)
			attach = "adopt peers " + devices[h.forPeers]
		}
		check(t, os.WriteFile(h.program, fmt.Appendf(nil, hostScript, h.forClients, attach, h.forPeers, program), 0o700))
		hosts = append(hosts, h)
	}
	if len(devices) > 0 {
		startRelay(t, between, devices)
	}
	return hosts
}

// foxmq is a cluster whose nodes each have a host. Its settings are the defaults, except for the flags.
func (l *lan) foxmq(name, title string, size int, flags ...string) target {
	const token = "the-token-of-a-benchmark"
	return target{name, title, "log on disk, `flush`", func(t *testing.T, delay time.Duration) (b broker) {
		dir, path := t.TempDir(), *program
		if path == "" {
			path = cluster.Binary(t)
		}
		var c cluster.Cluster
		book := []string{"address-book", "from-list", "--output-dir", dir}
		for i, h := range l.hosts(t, path, size, delay) {
			mqtt, admin := h.forClients+":1883", h.forClients+":9883"
			key := filepath.Join(dir, fmt.Sprintf("key_%d.pem", i))
			args := []string{"--mqtt-addr", mqtt, "--admin-addr", admin, "--admin-token", token, "--secret-key-file", key}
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
				_, body := node.Request(token, http.MethodGet, "/status", nil)
				return json.Unmarshal(body, &s) == nil && s.Node.Connected == size-1 && s.Node.Level.Level == s.Node.Level.Speaks
			})
		}
		return b
	}}
}

func (l *lan) mosquitto() target {
	return target{mosquitto.name, mosquitto.title, mosquitto.storage, func(t *testing.T, _ time.Duration) (b broker) {
		h := l.hosts(t, mosquittoPath(), 1, 0)[0]
		// The namespace has no user but root, so Mosquitto must not change to its own.
		config := strings.Replace(mosquittoConfig, "127.0.0.1", h.forClients, 1) + "user root\n"
		b.spawn(t, h.forClients+":1883", h.program, "-c", configFile(t, config, 1883))
		b.awaitService(t)
		return b
	}}
}
