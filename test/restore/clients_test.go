package restore

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/chaos/roam"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

const (
	publishers = 6
	pace       = 10 * time.Millisecond // between two messages of a publisher
	// fresh is how many messages each node has to take from a publisher in the end.
	fresh = 10
)

// world is the clients of a cluster: publishers, a subscriber who is there all the time, and
// sleepers, who subscribed and left before anything was published, so that all of it waits
// for them.
type world struct {
	t     *testing.T
	nodes *roam.World
	load  roam.Load
	addrs []string
	stops []func() // end the clients that run

	publishers []*roam.Publisher
	sleepers   []*roam.Subscriber
	awake      *roam.Subscriber
}

// admit connects the clients and returns when all of them are served.
func admit(t *testing.T, c *cluster.Cluster, p plan) *world {
	t.Helper()
	w := &world{t: t, load: roam.Load{Seed: p.seed}}
	for _, n := range c.Nodes {
		w.addrs = append(w.addrs, n.MQTT)
	}
	w.nodes = roam.NewWorld(w.addrs)
	for i := range 2 {
		w.sleepers = append(w.sleepers, w.subscribe("sleeper", i, byte(2-i)))
	}
	w.leave()
	w.awake = w.subscribe("awake", 0, 1)
	for range publishers {
		w.publish()
	}
	return w
}

func (w *world) client(kind string, i int) roam.Config {
	return roam.Config{
		Name: fmt.Sprintf("%s-%d", kind, i), World: w.nodes, Load: w.load, Seed: w.load.Seed<<8 + uint64(i),
		Version: []mqtt.Version{mqtt.V5, mqtt.V311}[i%2], Home: i % len(w.addrs),
	}
}

// subscribe connects one more subscriber.
func (w *world) subscribe(kind string, i int, qos byte) *roam.Subscriber {
	w.t.Helper()
	s := roam.NewSubscriber(w.client(kind, i), qos)
	w.run(s)
	select {
	case <-s.Subscribed():
	case <-time.After(kit.Patience):
		w.t.Fatalf("%s %d cannot subscribe: %v", kind, i, s.History().Complaints)
	}
	return s
}

// publish connects one more publisher. Done is closed when it has ended by itself.
func (w *world) publish() (p *roam.Publisher, done <-chan struct{}) {
	w.t.Helper()
	number := len(w.publishers)
	p = roam.NewPublisher(w.client("publisher", number), number, pace)
	w.publishers = append(w.publishers, p)
	done = w.run(p)
	if !comes(func() bool { return p.Passed(fresh) }) {
		w.t.Fatalf("publisher %d gets no answer: %v", number, p.Goodbyes())
	}
	return p, done
}

func (w *world) run(client interface{ Run(ctx context.Context) }) (done <-chan struct{}) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		client.Run(ctx)
		close(ended)
	}()
	stop := func() {
		cancel()
		<-ended
	}
	w.stops = append(w.stops, stop)
	w.t.Cleanup(stop)
	return ended
}

// leave ends all clients' connections without a word.
func (w *world) leave() {
	for _, stop := range w.stops {
		stop()
	}
	w.stops = nil
}

// comes waits until something holds, and reports whether it does.
func comes(holds func() bool) bool {
	for ends := time.Now().Add(kit.Patience); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(ends) {
			return false
		}
	}
	return true
}
