package speed

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// The trials in this file put one node of four behind a thin link.
const (
	thinNode, strongNode = 0, 1
	thinCopies           = 3 // the thin node sends each of its messages to three peers

	largeSize = 1_000_000 // bytes
	loadSize  = 10_000    // bytes of each message of a steady load

	thinWarmup  = 2 * time.Second
	thinPeriod  = 8 * time.Second // how long the node is away, or an overload is measured
	giveUpAfter = time.Minute
)

var (
	smallP50      = figure{"small p50", seconds}
	smallMax      = figure{"small max", seconds}
	fetched       = figure{"fetched", scaled(1, "%.2f ×")}
	perPayload    = figure{"per payload", scaled(1, "%.2f ×")}
	usualReceived = figure{"received before", scaled(1, "%.2f ×")}
	readyAfter    = figure{"ready after", seconds}
	payloadShare  = figure{"payload", scaled(100, "%.0f %%")}
)

// thinTrials returns the trials for targets that are four nodes of FoxMQ. The argument names
// the others.
func thinTrials(without []string) (trials []trial) {
	for _, mbits := range []int{1, 5, 20} {
		thin := link{Mbits: mbits}
		add := func(name string, run func(thinRun, *sample) error, rows ...row) {
			rows[0].title = fmt.Sprintf("one node at %d Mbit/s, %s", mbits, rows[0].title)
			trials = append(trials, trial{
				name: fmt.Sprintf("%dmbit-%s", mbits, name), link: thin, without: without, rows: rows,
				run: func(t *testing.T, b broker) (s sample) {
					if err := run(thinRun{t, b, thin}, &s); err != nil {
						s.problem = err.Error()
					}
					return s
				},
			})
		}

		need := thin.timeFor(thinCopies * largeSize).Seconds()
		add("large", thinRun.large,
			row{"1 MB from it: arrives after", elapsed, []goal{{"four", atMost, 2 * need, ""}}},
			row{"… its small messages meanwhile, p50", smallP50, nil},
			row{"… the slowest of them", smallMax, nil})
		add("away", thinRun.away,
			row{"away for 8 s: bytes fetched per byte missed", fetched, []goal{{"four", atMost, 1.5, ""}}},
			row{"… per byte of payload missed", perPayload, nil},
			row{"… ready after", readyAfter, nil},
			row{"… bytes received per byte of payload before it left", usualReceived, nil})
		add("overload", thinRun.overload,
			row{"twice its capacity: ordered payload on the link", payloadShare, []goal{{"four", atLeast, 0.6, ""}}},
			row{"… well again after", readyAfter, nil})
	}
	return trials
}

// thinRun is one run of such a trial.
type thinRun struct {
	t *testing.T
	broker
	link link
}

// large publishes a large message on the thin node, while another client publishes small
// ones there.
func (r thinRun) large(s *sample) error {
	payload := make([]byte, largeSize)
	rand.Read(payload)
	var arrived atomic.Bool
	subscriber := kit.Dial(r.t, r.Addrs[strongNode], client.Options{
		OnMessage: func(p *mqtt.Publish) { arrived.Store(bytes.Equal(p.Payload, payload)) },
	})
	kit.Subscribe(r.t, subscriber, "large", 1)
	publisher := kit.Dial(r.t, r.Addrs[thinNode], client.Options{})
	small := r.startFlow(thinNode, 64, 100*time.Millisecond)
	time.Sleep(thinWarmup)

	began, earlier := time.Now(), small.sent.Load()
	check(r.t, publisher.PublishAsync("large", payload, 1, nil))
	within := giveUpAfter + r.link.timeFor(thinCopies*largeSize)
	if err := small.await("the large message", within, arrived.Load); err != nil {
		return err
	}
	s.add(elapsed, time.Since(began).Seconds())

	if err := small.finish(); err != nil {
		return err
	}
	if latencies := small.latencies[earlier:]; len(latencies) > 0 {
		s.add(smallP50, median(latencies))
		s.add(smallMax, slices.Max(latencies))
	}
	return nil
}

// away freezes the thin node, while a load on another node takes a third of its link.
func (r thinRun) away(s *sample) error {
	load := r.startFlow(strongNode, loadSize, 3*r.link.timeFor(loadSize))
	time.Sleep(thinWarmup)
	received, ordered := r.received(), load.ordered()
	time.Sleep(thinWarmup)
	usual := (r.received() - received) / (load.ordered() - ordered)
	s.add(usualReceived, usual)

	// A killed node would take its network namespace with it.
	check(r.t, cluster.Freeze(r.PIDs[thinNode]))
	received, ordered = r.received(), load.ordered()
	time.Sleep(thinPeriod)
	missed := load.ordered() - ordered
	check(r.t, syscall.Kill(r.PIDs[thinNode], syscall.SIGCONT))

	began := time.Now()
	reached, err := r.awaitCaughtUp(load)
	if err != nil {
		return fmt.Errorf("%w; it has received %.1f times what it missed", err, (r.received()-received)/missed)
	}
	continued := reached - ordered - missed
	extra := r.received() - received - continued
	s.add(fetched, extra/(missed*usual))
	s.add(perPayload, extra/missed)
	s.add(readyAfter, time.Since(began).Seconds())
	return nil
}

// awaitCaughtUp waits until the thin node is ready, and less than a second behind. It returns how
// many bytes of the load the node has applied by then.
func (r thinRun) awaitCaughtUp(load *flow) (reached float64, err error) {
	type mark struct {
		at      time.Time
		ordered float64
		index   uint64
	}
	var marks []mark
	err = load.await("the node to catch up", giveUpAfter, func() bool {
		time.Sleep(50 * time.Millisecond) // a status costs the nodes processor time
		marks = append(marks, mark{time.Now(), load.ordered(), r.index(strongNode)})

		index := r.index(thinNode)
		for _, m := range slices.Backward(marks) {
			if m.index <= index {
				reached = m.ordered
				return time.Since(m.at) < time.Second && r.ready()
			}
		}
		return false
	})
	return reached, err
}

// overload offers the thin node twice as much as its link can carry to the peers.
func (r thinRun) overload(s *sample) error {
	load := r.startFlow(thinNode, loadSize, r.link.timeFor(thinCopies*loadSize)/2)
	time.Sleep(thinWarmup)

	began, before := time.Now(), load.ordered()
	time.Sleep(thinPeriod)
	busy := r.link.timeFor(thinCopies * int(load.ordered()-before))
	s.add(payloadShare, busy.Seconds()/time.Since(began).Seconds())

	ended := time.Now()
	if err := load.finish(); err != nil {
		return err
	}
	if err := load.await("the node to be ready", giveUpAfter, r.ready); err != nil {
		return err
	}
	s.add(readyAfter, time.Since(ended).Seconds())
	return nil
}

var bytesFromPeers = regexp.MustCompile(`peers:\s*(\d+)`)

// received returns how many bytes have passed the link to the thin node.
func (r thinRun) received() float64 {
	return sumInFiles(fmt.Sprintf("/proc/%d/net/dev", r.PIDs[thinNode]), bytesFromPeers)
}

func (r thinRun) ready() bool {
	ready, _ := r.nodes[thinNode].Ready()
	return ready
}

// index returns the index of the latest transaction that a node has applied, or 0 while
// it restarts.
func (r thinRun) index(node int) uint64 {
	request, err := http.NewRequest(http.MethodGet, "http://"+r.nodes[node].Admin+"/status", nil)
	check(r.t, err)
	request.Header.Set("Authorization", "Bearer "+lanToken)
	answer, err := (&http.Client{Timeout: 5 * time.Second}).Do(request)
	var status cluster.Status
	if err == nil {
		defer answer.Body.Close()
		err = json.NewDecoder(answer.Body).Decode(&status)
	}

	if node != thinNode { // only the thin node has a reason to restart: it may install a checkpoint
		check(r.t, err)
	}
	return status.Node.Index
}

// flow is a client that publishes at a fixed rate. Unlike bench.Measure, it reports its progress.
type flow struct {
	client *client.Client
	size   int
	stop   func() // returns when no more is sent

	sent, acknowledged atomic.Int64
	refusal            atomic.Pointer[error]
	latencies          []float64 // seconds until each acknowledgement; read it only after finish
}

func (r thinRun) startFlow(node, size int, every time.Duration) *flow {
	f := &flow{client: kit.Dial(r.t, r.Addrs[node], client.Options{Inflight: 1000}), size: size}
	ctx, cancel := context.WithCancel(r.t.Context())
	var sending sync.WaitGroup
	sending.Go(func() { f.send(ctx, every) })

	f.stop = func() {
		cancel()
		sending.Wait()
	}
	r.t.Cleanup(f.stop)
	return f
}

func (f *flow) send(ctx context.Context, every time.Duration) {
	p := &mqtt.Publish{Topic: "flow", Payload: make([]byte, f.size), QoS: 1}
	rand.Read(p.Payload)
	for due := time.Now(); ctx.Err() == nil && pace.Sleep(ctx, time.Until(due)); due = due.Add(every) {
		began := time.Now()
		err := f.client.Submit(ctx, p, func(_ client.Position, err error) {
			if err != nil {
				f.refusal.Store(&err)
				return
			}
			f.latencies = append(f.latencies, time.Since(began).Seconds())
			f.acknowledged.Add(1)
		})
		if err != nil {
			return // stopped, or err reports it
		}
		f.sent.Add(1)
	}
}

// ordered returns how many bytes of payload have been acknowledged.
func (f *flow) ordered() float64 { return float64(f.acknowledged.Load()) * float64(f.size) }

// err returns why the flow has failed, or nil.
func (f *flow) err() error {
	if refusal := f.refusal.Load(); refusal != nil && !errors.Is(*refusal, client.ErrClosed) {
		return *refusal
	}
	return f.client.Err()
}

// await waits for a condition. It gives up if that takes too long, or the flow fails.
func (f *flow) await(what string, within time.Duration, holds func() bool) error {
	if !kit.Comes(within, func() bool { return f.err() != nil || holds() }) {
		return fmt.Errorf("gave up waiting for %s after %v", what, within)
	}
	if err := f.err(); err != nil {
		return fmt.Errorf("gave up waiting for %s, because a publisher failed: %w", what, err)
	}
	return nil
}

// finish stops publishing, and waits until all messages are acknowledged.
func (f *flow) finish() error {
	f.stop()
	return f.await("acknowledgements", giveUpAfter, func() bool { return f.acknowledged.Load() == f.sent.Load() })
}
