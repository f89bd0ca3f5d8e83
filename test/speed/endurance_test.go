package speed

import (
	"context"
	"flag"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/client/bench"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

var enduranceMinutes = flag.Int("minutes", 60, "`number` of minutes that OF=endurance runs")

// resources are the metrics in which a leak would show. They are printed, not asserted.
var resources = []struct {
	metric string
	figure
}{
	{"process_resident_memory_bytes", figure{"resident memory", megabytes}},
	{"go_memstats_next_gc_bytes", figure{"heap goal", megabytes}},
	{"go_goroutines", figure{"goroutines", count}},
	{"process_open_fds", figure{"open files", count}},
	{"store_state_records", figure{"records of the state", count}},
	{"store_state_bytes", figure{"state on disk", megabytes}},
	{"store_log_bytes", figure{"log on disk", megabytes}},
	{"history_bytes", figure{"history on disk", megabytes}},
}

// TestEndurance is make bench OF=endurance. Four nodes carry half of their highest rate, while
// other clients come and go.
func TestEndurance(t *testing.T) {
	needFigures(t)
	if *enduranceMinutes < 1 {
		t.Fatal("-minutes must be at least 1")
	}
	limitGenerator(t)
	b := foxmq("four", "four nodes", *program, 4, "--keep-stream", "256MiB").start(t, link{})
	full, half := measure(t, pairs, b, bench.Config{}), pairs
	half.Rate = max(1, int(full.Rate()/2))

	const columns = 6
	period := time.Duration(*enduranceMinutes) * time.Minute / columns
	var used table
	var visits int
	r := beside(t, half, b, func() {
		var visiting sync.WaitGroup
		defer visiting.Wait()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		visiting.Go(func() {
			for ; ctx.Err() == nil; visits++ {
				if err := visit(t.Context(), b.Addrs[visits%len(b.Addrs)], visits); err != nil {
					t.Errorf("visitor %d: %v", visits, err)
					return
				}
			}
		})
		for i := range time.Duration(columns) {
			used = used.withColumn(fmt.Sprint("until ", (i+1)*period), resourcesDuring(t, b.cluster, period))
		}
	})
	report(fmt.Sprintf("%s delivered of %s offered, p99 %s, %d visitors; medians of the node that uses most",
		perSecond(r.Rate()), perSecond(float64(half.Rate)), bench.ShortTime(r.P99), visits), used.String())
	if r.Note != "" {
		t.Error(r.Note)
	}
}

// resourcesDuring samples the resources every second, and returns the median of each for the node
// where that is highest.
func resourcesDuring(t *testing.T, c *cluster.Cluster, period time.Duration) (cells []cell) {
	nodes := make([]map[string][]float64, len(c.Nodes))
	for i := range nodes {
		nodes[i] = map[string][]float64{}
	}
	for end := time.Now().Add(period); time.Now().Before(end); time.Sleep(time.Second) {
		for i, values := range nodes {
			metrics := c.Metrics(i)
			for _, r := range resources {
				v, ok := metrics[r.metric]
				if !ok {
					t.Fatalf("node %d has no metric %s", i, r.metric)
				}
				values[r.metric] = append(values[r.metric], v)
			}
		}
	}
	for _, r := range resources {
		var highest float64
		for _, values := range nodes {
			highest = max(highest, median(values[r.metric]))
		}
		cells = append(cells, cell{r.name, r.format(highest)})
	}
	return cells
}

// visit connects a client that creates many kinds of state, and leaves. All of that state ends
// within two minutes. No name is used twice, so whatever a node fails to free adds up.
func visit(ctx context.Context, addr string, number int) error {
	ctx, cancel := context.WithTimeout(ctx, kit.Patience)
	defer cancel()
	name := fmt.Sprint("visitor-", number)
	c, err := client.Dial(ctx, addr, client.Options{
		ClientID: name, KeepAlive: 60, SessionExpiry: uint32(number % 3), Will: &mqtt.Will{Topic: name, QoS: 1},
	})
	if err != nil {
		return err
	}
	defer c.Close()
	for _, filter := range []string{
		name + "/#", "$share/" + name + "/" + name, topic.ClaimPrefix + name, topic.Presence(name),
	} {
		if err := c.Subscribe(ctx, filter, 1); err != nil {
			return fmt.Errorf("subscribe to %s: %w", filter, err)
		}
	}
	once := &mqtt.Publish{Topic: name, QoS: 2, Forward: mqtt.UserProperties(nil).Add("foxmq-once", name)}
	answered := make(chan error, 1)
	if err := c.Send(once, func(err error) { answered <- err }); err != nil {
		return err
	}
	if err := c.Publish(ctx, topic.FirstPrefix+name, []byte(name), 1, false); err != nil {
		return err
	}
	if err := c.Publish(ctx, topic.DelayPrefix+"1/"+name, nil, 1, true); err != nil { // deletes the retained message
		return err
	}
	select {
	case err := <-answered:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
