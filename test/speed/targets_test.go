package speed

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/client/bench"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// target is a broker to measure, and a column of a table.
type target struct {
	name    string
	title   string
	storage string // what it persists, and when it syncs
	// start runs it until the test ends. The link applies to clusters on a lan. On loopback only
	// FoxMQ uses it, and only its delay.
	start func(t *testing.T, between link) broker
}

// broker is a running target.
type broker struct {
	bench.Broker
	cluster *cluster.Cluster // nil unless it is FoxMQ on loopback
	nodes   []*cluster.Node  // nil unless it is FoxMQ on a lan
	dir     string           // the configuration directory of those nodes
	etcd    bool             // it speaks gRPC instead of MQTT
	bare    *bareLink        // nil unless it is no broker, but the two hosts of a bare link
}

// foxmq is a cluster of a program with its default settings, except for the flags.
func foxmq(name, title, path string, nodes int, flags ...string) target {
	return target{name, title, "log on disk, `flush`", func(t *testing.T, between link) broker {
		config := cluster.Config{Nodes: nodes, Behind: between.Delay > 0}
		for i := range nodes { // they start when the delay is set, so that they never measure a shorter one
			config.Programs, config.Away = append(config.Programs, cluster.Program{Path: path}), append(config.Away, i)
		}
		b := broker{cluster: cluster.New(t, config)}
		if between.Delay > 0 {
			b.cluster.Network.SetAll(cluster.Link{Delay: between.Delay})
		}
		for i, node := range b.cluster.Nodes {
			node.Start(flags...)
			b.Addrs, b.PIDs = append(b.Addrs, node.MQTT), append(b.PIDs, b.cluster.Pid(i))
		}
		for _, node := range b.cluster.Nodes {
			node.WaitReady()
			node.Await("all peers and the highest machine level", func() bool {
				status, err := node.Status()
				return err == nil && status.Node.Connected == nodes-1 &&
					status.Node.Level.Level == status.Node.Level.Speaks
			})
		}
		return b
	}}
}

var mochi = target{"mochi", "Mochi", "none", func(t *testing.T, _ link) (b broker) {
	addr := kit.FreeAddr(t, "tcp")
	b.spawn(t, addr, filepath.Join(*binDir, "mochi"), "-addr", addr)
	b.awaitService(t)
	return b
}}

// mosquittoConfig drops nothing, and allows as many messages in flight as FoxMQ does.
const mosquittoConfig = `listener %d 127.0.0.1
allow_anonymous true
persistence false
max_queued_messages 0
max_inflight_messages 1024
set_tcp_nodelay true
log_type error
`

var mosquitto = target{"mosquitto", "Mosquitto", "none", func(t *testing.T, _ link) (b broker) {
	port := kit.FreePorts(t, 1, "tcp")[0]
	b.spawn(t, kit.Loopback(port), mosquittoPath(), "-c", configFile(t, mosquittoConfig, port))
	b.awaitService(t)
	return b
}}

// mosquittoPath returns "" if Mosquitto is not installed. Debian keeps it out of users' PATH.
func mosquittoPath() string {
	path, err := exec.LookPath("mosquitto")
	if err != nil {
		path, _ = exec.LookPath("/usr/sbin/mosquitto")
	}
	return path
}

func mosquittoVersion() string {
	help, _ := exec.Command(mosquittoPath(), "-h").Output() // its exit code is 3
	first, _, _ := strings.Cut(string(help), "\n")
	return strings.TrimPrefix(first, "mosquitto version ")
}

// natsConfig has the default sync interval, and as many messages in flight as FoxMQ.
const natsConfig = `server_name: n%d
listen: "127.0.0.1:-1"
http: %q
jetstream { store_dir: %q, sync_interval: "2m" }
cluster { name: bench, listen: %q, routes: [%s] }
mqtt { listen: %q, stream_replicas: 3, max_ack_pending: 1024 }
`

var nats = target{
	"nats", "NATS, three nodes", "JetStream files, R3, sync every 2 min", func(t *testing.T, _ link) broker {
		var servers []natsServer
		for _, port := range kit.FreePorts(t, 3, "tcp") {
			servers = append(servers, natsServer{
				natsPath(), kit.FreeAddr(t, "tcp"), kit.FreeAddr(t, "tcp"), kit.Loopback(port),
			})
		}
		return startNATS(t, servers)
	},
}

func natsPath() string { return filepath.Join(*binDir, "nats-server") }

// natsServer is the program of one server, and the addresses at which it listens.
type natsServer struct{ program, mqtt, admin, route string }

func startNATS(t *testing.T, servers []natsServer) (b broker) {
	var routes []string
	for _, s := range servers {
		routes = append(routes, `"nats://`+s.route+`"`)
	}
	for i, s := range servers {
		b.spawn(t, s.mqtt, s.program,
			"-c", configFile(t, natsConfig, i, s.admin, t.TempDir(), s.route, strings.Join(routes, ", "), s.mqtt))
		b.Admins = append(b.Admins, s.admin)
	}

	// HTTP_PROXY would apply to the addresses of a lan.
	direct := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for _, admin := range b.Admins {
		kit.Await(t, "JetStream to elect a leader", func() bool {
			answer, err := direct.Get("http://" + admin + "/healthz")
			return err == nil && answer.Body.Close() == nil && answer.StatusCode == http.StatusOK
		})
	}
	b.awaitService(t)
	return b
}

func configFile(t *testing.T, format string, args ...any) string {
	file := filepath.Join(t.TempDir(), "broker.conf")
	check(t, os.WriteFile(file, fmt.Appendf(nil, format, args...), 0o600))
	return file
}

// spawn adds a process that serves clients at an address until the test ends.
func (b *broker) spawn(t *testing.T, addr, path string, args ...string) {
	var log bytes.Buffer
	cmd := exec.CommandContext(t.Context(), path, args...)
	cmd.Stdout, cmd.Stderr = &log, &log
	check(t, cmd.Start())
	t.Cleanup(func() {
		if cmd.Wait(); t.Failed() {
			t.Logf("log of %s:\n%s", path, log.Bytes()[max(0, log.Len()-2000):])
		}
	})
	b.Addrs, b.PIDs = append(b.Addrs, addr), append(b.PIDs, cmd.Process.Pid)
}

// awaitService waits until every node acknowledges a message. NATS creates its streams for the
// first client.
func (b *broker) awaitService(t *testing.T) {
	for _, addr := range b.Addrs {
		kit.Await(t, "the broker at "+addr, func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			c, err := client.Dial(ctx, addr, client.Options{Version: mqtt.V311})
			if err != nil {
				return false
			}
			defer c.Disconnect()
			return c.Publish(ctx, "ready", nil, 1, false) == nil
		})
	}
}

func check(t *testing.T, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}
