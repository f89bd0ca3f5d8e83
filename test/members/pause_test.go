package members

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

var switches = flag.Int("switches", 3, "how often TestSwitchesUnderLoad changes the members")

// watcher is a subscriber that counts messages, and measures the pauses between them.
type watcher struct {
	mu      sync.Mutex
	last    time.Time
	longest time.Duration
	next    map[string]int // by topic
	count   int
}

func (w *watcher) receive(t *testing.T, p *mqtt.Publish) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if want := strconv.Itoa(w.next[p.Topic]); string(p.Payload) != want && !t.Failed() {
		t.Errorf("%s: message %s in place of %s", p.Topic, p.Payload, want)
	}
	w.next[p.Topic]++
	w.count++
	w.longest, w.last = max(w.longest, time.Since(w.last)), time.Now()
}

// read returns how many messages have come, and the longest pause since the last call.
func (w *watcher) read() (count int, longest time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	longest, w.longest = w.longest, 0
	return w.count, longest
}

// One of four members is replaced again and again while clients of the others publish 1,000
// messages a second. None of these clients is disconnected, and each receives every message once
// and in order. make bench OF=members shows the pauses.
func TestSwitchesUnderLoad(t *testing.T) {
	c := start(t, cluster.Config{Nodes: 4})
	var clients [3]*client.Client
	var watchers [3]watcher
	for i := range clients {
		watchers[i].next = map[string]int{}
		clients[i] = kit.Dial(t, c.Nodes[i].MQTT, client.Options{OnMessage: func(p *mqtt.Publish) {
			watchers[i].receive(t, p)
		}})
		kit.Subscribe(t, clients[i], "load/+", 1)
	}
	var sent atomic.Int64
	var load sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer load.Wait()
	defer stop()
	load.Go(func() {
		for n, began := 0, time.Now(); ctx.Err() == nil; n = int(sent.Add(1)) {
			time.Sleep(time.Until(began.Add(time.Duration(n) * time.Millisecond)))
			err := clients[n%3].PublishAsync(fmt.Sprint("load/", n%3), []byte(strconv.Itoa(n/3)), 1, func(error) {})
			if err != nil {
				t.Errorf("client %d: %v", n%3, err)
				return
			}
		}
	})
	pause := func() (longest time.Duration) { // until all has come that is sent by now, and some more
		target := int(sent.Load()) + 10
		for i := range watchers {
			kit.Await(t, "the messages", func() bool {
				count, pause := watchers[i].read()
				longest = max(longest, pause)
				return count >= target
			})
		}
		return longest.Round(time.Millisecond)
	}
	pause()
	var switching, between []time.Duration
	for i := range *switches {
		book := c.Propose([]int{0, 1, 2}, "replace", "3")
		c.AwaitRemoved(3)
		switching = append(switching, pause())
		c.Join(book, 3)
		c.Nodes[3].AwaitList(uint64(i + 2))
		time.Sleep(time.Second) // peers answer four requests a second in the long run
		between = append(between, pause())
	}
	for what, all := range map[string][]time.Duration{"at a switch": switching, "until the next one": between} {
		slices.Sort(all)
		t.Logf("longest pause %s, of %d: median %v, worst %v", what, len(all), all[len(all)/2], all[len(all)-1])
	}
}
