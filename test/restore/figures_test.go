package restore

import (
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

var figures = flag.Bool("figures", false, "measure what a backup of a large state costs others, and print a table")

// What a large state has.
const (
	retained = 1_000_000
	sessions = 100_000
)

// TestFigures measures how long messages take from a client of one node to one of another, while
// nothing else happens and while one of these nodes, or a third one, writes a backup. The rows
// alternate, since machines are noisy.
func TestFigures(t *testing.T) {
	if !*figures {
		t.Skip("it takes minutes; see make bench OF=backup")
	}
	c := cluster.New(t, cluster.Config{Nodes: 4})
	fill(t, c)
	f := startFlow(t, c)
	fmt.Println("| | p50 in ms | p99 in ms | took |\n|---|---|---|---|")
	for range 3 {
		f.measure(t, "quiet", func() { time.Sleep(10 * time.Second) })
		f.measure(t, "backup of a third node", func() { backup(t, c.Nodes[2]) })
		f.measure(t, "quiet", func() { time.Sleep(10 * time.Second) })
		f.measure(t, "backup of the publisher's node", func() { backup(t, c.Nodes[0]) })
	}
}

// fill gives the cluster its large state.
func fill(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	var work errgroup.Group
	for i, n := range c.Nodes {
		work.Go(func() error {
			p, err := client.Dial(t.Context(), n.MQTT, client.Options{Inflight: 1000})
			if err != nil {
				return err
			}
			defer p.Disconnect()
			for k := i; k < retained; k += len(c.Nodes) {
				m := mqtt.Publish{
					Topic: fmt.Sprint("state/", k%1000, "/", k), Payload: []byte("is kept"), QoS: 1, Retain: true,
				}
				if err := p.Submit(t.Context(), &m, nil); err != nil {
					return err
				}
			}
			return p.Flush(t.Context())
		})
		for part := range 50 {
			work.Go(func() error {
				for k := part; k < sessions/len(c.Nodes); k += 50 {
					s, err := client.Dial(t.Context(), n.MQTT, client.Options{
						ClientID: fmt.Sprint("sleeper-", i, "-", k), Resume: true, SessionExpiry: 86_400,
					})
					if err != nil {
						return err
					}
					s.Disconnect()
				}
				return nil
			})
		}
	}
	if err := work.Wait(); err != nil {
		t.Fatal(err)
	}
}

// flow is 1,000 messages a second at QoS 1.
type flow struct {
	start time.Time
	mu    sync.Mutex
	took  []time.Duration // since the last measurement began; guarded by mu
}

func startFlow(t *testing.T, c *cluster.Cluster) *flow {
	t.Helper()
	f := &flow{start: time.Now()}
	kit.Subscribe(t, kit.Dial(t, c.Nodes[1].MQTT, client.Options{OnMessage: f.receive}), "flow", 1)
	p := kit.Dial(t, c.Nodes[0].MQTT, client.Options{Inflight: 60_000})
	go func() {
		for due := time.Since(f.start); ; due += time.Millisecond {
			time.Sleep(due - time.Since(f.start))
			if p.PublishAsync("flow", binary.BigEndian.AppendUint64(nil, uint64(due)), 1, nil) != nil {
				return
			}
		}
	}()
	return f
}

func (f *flow) receive(p *mqtt.Publish) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.took = append(f.took, time.Since(f.start)-time.Duration(binary.BigEndian.Uint64(p.Payload)))
}

func (f *flow) measure(t *testing.T, what string, during func()) {
	t.Helper()
	f.mu.Lock()
	f.took = nil
	f.mu.Unlock()
	began := time.Now()
	during()
	f.mu.Lock()
	defer f.mu.Unlock()
	slices.Sort(f.took)
	at := func(percent int) float64 { return f.took[len(f.took)*percent/100].Seconds() * 1000 }
	fmt.Printf("| %s | %.1f | %.1f | %.1fs |\n", what, at(50), at(99), time.Since(began).Seconds())
}

func backup(t *testing.T, n *cluster.Node) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.Admin+"/v1/backup", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+n.Token())
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if size, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != http.StatusOK || size < retained {
		t.Fatalf("the backup has %d bytes: %s, %v", size, resp.Status, err)
	}
}
