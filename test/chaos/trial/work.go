package trial

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

// A job is a test message that must arrive at least once by each of three routes, called ways: a
// queue, a shared subscription, a bridge.
const (
	byQueue  = "$queue/work/work/#"
	byShare  = "$share/work/work/#"
	byBridge = "the bridge"
)

var ways = []string{byQueue, byShare, byBridge}

const (
	jobEvery  = 100 * time.Millisecond // interval between the jobs published on one node
	visitTime = 2 * time.Second        // how long a worker stays on another node before it tries its home node again
)

// work publishes jobs on all nodes, and records when they are done. Its workers never leave a node
// that hangs, so the cluster itself must move their work elsewhere.
type work struct {
	addrs       []string
	stop        context.CancelFunc // ends the goroutines that publish jobs
	feeding     sync.WaitGroup
	stopWorkers func() // ends the workers

	mu   sync.Mutex
	jobs []job                   // acknowledged jobs, in order of acknowledgement; mu guards this field and the next
	done map[[2]string]time.Time // when a job first arrived, keyed by way and job name
}

type job struct {
	name         string
	acknowledged time.Time
}

// outage is a period in which more nodes had failed than the cluster tolerates. No job can be done
// during it.
type outage struct{ from, to time.Time }

// startWork starts the bridge and the workers, and when these have subscribed, the goroutines that
// publish jobs.
func (tr *Trial) startWork(addrs []string) {
	tr.t.Helper()
	w := &work{addrs: addrs, done: map[[2]string]time.Time{}}
	hook := remotes.Webhook(tr.t)
	hook.Answer(func(g remotes.Got) int { w.finish(byBridge, g.Payload); return http.StatusOK })
	tr.applyBridges(fmt.Sprintf(
		"[[bridge]]\nname = 'work'\nout = [{ filter = 'work/#' }]\nwebhook = { url = 'http://%s', batch = true }\n",
		hook.Addr,
	))

	var working sync.WaitGroup
	ctx, cancel := context.WithCancel(context.Background())
	w.stopWorkers = func() { cancel(); working.Wait(); w.feeding.Wait() }
	tr.t.Cleanup(w.stopWorkers)
	subscribed := make(chan struct{}, 2*len(w.addrs))
	for home := range w.addrs {
		for _, filter := range []string{byQueue, byShare} {
			working.Go(func() { w.serve(ctx, home, filter, sync.OnceFunc(func() { subscribed <- struct{}{} })) })
		}
	}
	tr.Until("all workers have subscribed", func() bool { return len(subscribed) == cap(subscribed) })
	feeding, stop := context.WithCancel(ctx)
	tr.work, w.stop = w, stop
	for node := range w.addrs {
		w.feeding.Go(func() { w.feed(feeding, node) })
	}
}

// applyBridges runs "foxmq bridge apply" with config. It retries, because the cluster's machine
// level may not support bridges yet.
func (tr *Trial) applyBridges(config string) {
	tr.t.Helper()
	file := filepath.Join(tr.t.TempDir(), "bridges.toml")
	kit.Must(tr.t, os.WriteFile(file, []byte(config), 0o600))
	var out []byte
	if !kit.Comes(kit.Patience, func() bool {
		var err error
		out, err = exec.Command(cluster.Binary(tr.t), "bridge", "apply", "--remove", file,
			"--admin-addr", tr.Nodes[tr.Present()[0]].Admin).CombinedOutput()
		return err == nil
	}) {
		tr.t.Fatalf("foxmq bridge apply: %s", out)
	}
}

// serve runs a worker. It stays on its home node until that closes the connection, and uses other
// nodes while the home node refuses it.
func (w *work) serve(ctx context.Context, home int, filter string, subscribed func()) {
	o := client.Options{
		ClientID: fmt.Sprintf("worker %d of %s", home, filter), Resume: true, SessionExpiry: 3600,
		OnMessage: func(p *mqtt.Publish) { w.finish(filter, string(p.Payload)) },
	}
	for node := home; ctx.Err() == nil; pace.Sleep(ctx, jobEvery) {
		c, err := dial(ctx, w.addrs[node], o)
		if err != nil {
			node = (node + 1) % len(w.addrs)
			continue
		}
		if c.Subscribe(ctx, filter, 1) == nil {
			subscribed()
		}
		var leave <-chan time.Time
		if node != home {
			leave = time.After(visitTime)
		}
		select {
		case <-ctx.Done():
		case <-c.Done():
		case <-leave:
		}
		c.Disconnect()
		node = home
	}
}

// feed publishes jobs on a node.
func (w *work) feed(ctx context.Context, node int) {
	for number := 0; pace.Sleep(ctx, jobEvery); {
		c, err := dial(ctx, w.addrs[node], client.Options{})
		if err != nil {
			continue
		}
		for pace.Sleep(ctx, jobEvery) {
			number++
			name := fmt.Sprint(node, "-", number)
			if c.Publish(ctx, fmt.Sprint("work/", node), []byte(name), 1, false) != nil {
				break
			}
			w.mu.Lock()
			w.jobs = append(w.jobs, job{name, time.Now()})
			w.mu.Unlock()
		}
		c.Close()
	}
}

// dial connects a client to addr. It gives up after three seconds.
func dial(ctx context.Context, addr string, o client.Options) (*client.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	return client.Dial(ctx, addr, o)
}

// finish records that the named job has arrived by the given way.
func (w *work) finish(way, name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if key := [2]string{way, name}; w.done[key].IsZero() {
		w.done[key] = time.Now()
	}
}

func (w *work) acknowledged() []job {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clip(w.jobs)
}

// undone returns a line for each job and each way by which that job has not arrived yet.
func (w *work) undone(jobs []job) (list []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, j := range jobs {
		for _, way := range ways {
			if w.done[[2]string{way, j.name}].IsZero() {
				list = append(list, j.name+" by "+way)
			}
		}
	}
	return list
}

// AwaitWork waits until enough new jobs are acknowledged for each worker to get one, and then until
// all jobs so far are done.
func (tr *Trial) AwaitWork() {
	tr.t.Helper()
	target := len(tr.work.acknowledged()) + 4*len(tr.Nodes)
	tr.Until("jobs are acknowledged", func() bool { return len(tr.work.acknowledged()) >= target })
	tr.awaitDone()
}

func (tr *Trial) awaitDone() {
	tr.t.Helper()
	jobs := tr.work.acknowledged()
	if !kit.Comes(kit.Patience, func() bool { return len(tr.work.undone(jobs)) == 0 }) {
		tr.describe()
		undone := tr.work.undone(jobs)
		tr.t.Fatalf("%d acknowledged jobs are not done: %v", len(undone), undone[:min(len(undone), shownEvents)])
	}
}

// finishWork fails unless each acknowledged job gets done, and then ends the workers and
// the bridge.
func (tr *Trial) finishWork() {
	tr.t.Helper()
	tr.work.stop()
	tr.work.feeding.Wait()
	tr.awaitDone()
	tr.work.stopWorkers()
	tr.applyBridges("")
}

// LongestWait returns the longest time from a job's acknowledgement to its arrival, not counting
// outages. Call it after Finish.
func (tr *Trial) LongestWait() (longest time.Duration) {
	tr.t.Helper()
	w := tr.work
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, way := range ways {
		var most time.Duration
		var since time.Time
		for _, j := range w.jobs {
			done := w.done[[2]string{way, j.name}]
			wait := done.Sub(j.acknowledged)
			for _, o := range tr.outages {
				wait -= max(0,
					min(done.Sub(j.acknowledged), done.Sub(o.from), o.to.Sub(j.acknowledged), o.to.Sub(o.from)))
			}
			if wait > most {
				most, since = wait, j.acknowledged
			}
		}
		tr.t.Logf("%d jobs done by %s; the longest wait was %.1fs, from %.3fs on",
			len(w.jobs), way, most.Seconds(), since.Sub(tr.began).Seconds())
		longest = max(longest, most)
	}
	return longest
}
