package traitor

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node/applier"
	"github.com/foxmq/foxmq/internal/node/txpool"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/trace/graph"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/test/kit"
)

// flooder is a traitor that keeps the rules of consensus, so that its events are ordered, and fills
// every one of them with commands. It also applies the stream, so that it can answer each check and
// get its budget back as soon as possible.
type flooder struct {
	*traitor
	flood
	check  atomic.Pointer[replica.BudgetCheck]
	events uint64
}

// flood describes the events of a flooder.
type flood struct {
	bytes   int                         // size of each event
	command func(i int) replica.Command // an event's command i
	silent  bool                        // it answers no check
}

// Waiting implements driver.Source.
func (*flooder) Waiting() bool { return true }

// Fill implements driver.Source. Each event begins a new incarnation, so its numbers are right
// however much of the last one was skipped.
func (f *flooder) Fill(payload []byte, incarnation uint64, _ int) []byte {
	f.events++
	header := replica.Header{Incarnation: incarnation + f.events}
	if check := f.check.Load(); check != nil && !f.silent {
		answer := &replica.CaughtUp{Check: check.Index, Answer: replica.GoOn, Latency: replica.MaxLatency}
		payload = event.AppendTransaction(payload, header.Append(nil), answer.Append(nil))
	}

	var tx []byte
	for ; len(payload) < f.bytes; header.Number++ {
		tx = f.command(int(header.Number)).Append(header.Append(tx[:0]))
		payload = event.AppendTransaction(payload, nil, tx)
	}
	return payload
}

// These methods make a flooder the Node, History and Consumer of its applier.
func (f *flooder) Watch(m *replica.Machine, _ []replica.Result) { f.check.Store(m.BudgetCheck()) }
func (*flooder) Ended() bool                                    { return false }
func (*flooder) Vote(*applier.Applier, *applier.Stage)          {}
func (*flooder) Append(*replica.Machine, *replica.Result)       {}
func (*flooder) Applied([]replica.Result)                       {}

// heard is a message from an honest node.
type heard struct {
	from    int
	message *event.Message
}

// start floods the honest nodes until the test ends.
func (f *flooder) start(t *testing.T) {
	ctx := t.Context()
	var running sync.WaitGroup
	t.Cleanup(running.Wait)

	var lines []*line
	inbox := make(chan heard, 1<<14)
	for _, node := range honest {
		conn, err := f.dial(ctx, node)
		kit.Must(t, err)
		context.AfterFunc(ctx, func() { _ = conn.CloseWithError(0, "") })

		l, err := f.greet(conn)
		kit.Must(t, err)
		lines = append(lines, l)
		running.Go(func() { l.forward(node, inbox) })
	}

	backlog := applier.NewBacklog(func() {})
	a := applier.New(applier.Config{
		List: membership.Founding(f.book.Keys()), Self: -1, Signed: func(*event.LevelPromise) bool { return true },
		Backlog: backlog, Progress: applier.NewProgress(), Pool: txpool.New(1<<20, func() {}),
		Graph: &graph.Recorder{}, Node: f, History: f, Consumer: f,
	}, replica.New(len(f.book.Members), replica.DefaultLimits))
	running.Go(func() { _ = a.Run(ctx) })
	running.Go(func() { f.gossip(ctx, lines, inbox, backlog) })
}

// forward passes on what a node says until the connection ends.
func (l *line) forward(node int, inbox chan heard) {
	for {
		body, err := l.hear()
		if err != nil {
			return
		}
		if message, err := event.DecodeMessage(body, l.book.Domain()); err == nil {
			pace.TrySend(inbox, heard{node, message})
		}
	}
}

// confirmOwn makes the driver believe that the peers have all its events, so that it does not spare
// their links.
func confirmOwn(d *driver.Driver, now int64) {
	own := d.Own()
	if own == nil {
		return
	}
	for _, node := range honest {
		d.Receive(node, &event.Message{Tips: []event.Tip{{Creator: self, Seq: own.Seq, ID: own.ID()}}}, now)
	}
}

func (f *flooder) gossip(ctx context.Context, lines []*line, inbox chan heard, backlog *applier.Backlog) {
	d := driver.New(driver.Config{
		Members: len(f.book.Members), Self: self, Domain: f.book.Domain(), Source: f,
		Sign: func(e *event.Event) error { return e.Sign(f.key) },
	})
	for _, node := range honest {
		d.Connected(node, time.Now().UnixNano())
	}

	for pace.Sleep(ctx, time.Millisecond) {
		now := time.Now().UnixNano()
		d.Hold(true) // an event that is made before all news is read may be too old to be ordered
		for range len(inbox) {
			h := <-inbox
			d.Receive(h.from, h.message, now)
		}
		confirmOwn(d, now)
		d.Hold(false)
		d.Submitted(now)
		d.Tick(now)

		ready := d.Ready()
		for _, s := range ready.Send {
			_ = lines[s.To].say(s.Message) // fails once the flooder has been removed
		}
		backlog.Put(applier.Stages(&ready, 0))
		d.Advance()
	}
}
