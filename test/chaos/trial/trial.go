// Package trial runs a cluster under load for tests of faults. Clients publish, receive and move
// between nodes while the test kills nodes or cuts links. At the end, package verdict checks what
// the clients have seen.
//
// trial.go starts a trial, and work.go adds workers and a bridge. fault.go, disk_linux.go,
// members.go and followers.go inject faults. await.go waits for conditions, log.go records what
// happened, and finish.go ends the trial.
package trial

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/test/chaos/roam"
	"github.com/foxmq/foxmq/test/chaos/verdict"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// NodeTimeout is the --node-timeout of a trial's nodes, unless Config.Flags sets another.
const NodeTimeout = time.Second

// Config configures a trial. A field that is zero gets the default in its comment.
type Config struct {
	cluster.Config
	Publishers  int           // default 8
	Subscribers int           // default 6
	Pace        time.Duration // time between two messages of a publisher; default 40 ms
	Size        int           // size of each message in bytes; by default sizes are random
	Stay        bool          // each client stays on its first node, even if that node stops answering

	// Each node has a file system of its own, which the faults of DiskKinds need; see CanMount.
	Disks bool

	// Also run workers for a queue and a shared subscription on each node, and a webhook bridge;
	// see work.go.
	Work bool
}

// Trial is a cluster behind a network that can be made faulty, with clients that move
// between nodes.
type Trial struct {
	*cluster.Cluster
	t      testing.TB
	config Config
	began  time.Time
	world  *roam.World
	load   roam.Load
	crowd  roam.Crowd
	work   *work // nil without Config.Work

	killed  map[verdict.Conn]bool // the processes that were killed
	backups map[int]func()        // by node: a function that restores the latest backup of its data directory
	events  []string              // the lines written by Logf
	cutting []*Fault              // the cuts that last now
	faults  *rand.Rand            // InjectFor draws from it, so that a second call brings other faults
	drawn   int                   // how many faults of followers were drawn
	changes uint64                // how often the members have changed
	waits   []time.Duration       // how long each wait for all nodes to be ready took
	outages []outage              // the last one has no end until all nodes are ready again
}

// Start starts a cluster and its clients.
func Start(t testing.TB, config Config) *Trial {
	t.Helper()
	config.Nodes = cmp.Or(config.Nodes, 4)
	config.Publishers, config.Subscribers = cmp.Or(config.Publishers, 8), cmp.Or(config.Subscribers, 6)
	config.Pace = cmp.Or(config.Pace, 40*time.Millisecond)
	config.Behind, config.Keep = true, true
	// The node timeout is short, so that the cluster declares a node dead even when it is only
	// paused or cut off for a moment.
	config.Flags = append([]string{"--connect-timeout", "3s", "--node-timeout", NodeTimeout.String()}, config.Flags...)
	s := &Trial{t: t, config: config, killed: map[verdict.Conn]bool{}, backups: map[int]func(){}, began: time.Now()}
	t.Cleanup(s.reportFailure)
	if config.Disks {
		config.DataDir = mountDisks(t, config.Nodes+config.Spares+config.Followers)
	}
	s.Cluster = cluster.New(t, config.Config)
	addrs := container.Map(s.Nodes, func(n *cluster.Node) string { return n.MQTT })
	s.world, s.load = roam.NewWorld(addrs), roam.Load{Seed: config.Seed, Size: config.Size}
	s.startClients()
	if config.Work {
		s.startWork(addrs)
	}
	return s
}

// startClients starts the clients. The publishers start once all subscribers have subscribed.
func (tr *Trial) startClients() {
	tr.t.Helper()
	c := &tr.crowd
	homes := len(tr.Serving())
	for i := range tr.config.Subscribers {
		qos := byte(2 - (i%homes+i/homes)%2) // a node's subscribers take turns
		c.Subscribers = append(c.Subscribers, roam.NewSubscriber(tr.client("subscriber", i), qos))
	}
	for i := range members {
		c.Members = append(c.Members, roam.NewMember(tr.client("member", i), "$share/group"))
	}
	for i := range tr.config.Publishers {
		client := tr.client("publisher", i)
		client.Wills = tr.config.Publishers + i
		c.Publishers = append(c.Publishers, roam.NewPublisher(client, i, tr.config.Pace))
	}
	tr.t.Cleanup(c.Stop)
	kit.Must(tr.t, c.Start(context.Background()))
}

// members is the number of clients in the shared subscription.
const members = 3

func (tr *Trial) client(kind string, i int) roam.Config {
	version := mqtt.V5
	if i/2%2 == 1 {
		version = mqtt.V311
	}

	homes := tr.Serving()
	return roam.Config{
		Name:    fmt.Sprintf("%s-%d", kind, i),
		World:   tr.world,
		Load:    tr.load,
		Version: version,
		Seed:    tr.config.Seed<<8 + uint64(len(kind)*100+i),
		Hop:     10 * time.Second,
		Home:    homes[i%len(homes)],
		Stay:    tr.config.Stay,
	}
}
