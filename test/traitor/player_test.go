package traitor

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node/applier"
	"github.com/foxmq/foxmq/internal/node/txpool"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/trace/graph"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/test/kit"
)

// player decides what is in the events of a traitor that keeps the rules of consensus.
type player interface {
	driver.Source
	saw([]*event.Event)     // gets all events, parents first
	watch(*replica.Machine) // gets the state whenever it has changed
}

// censor is a player that also decides when its driver gets the honest nodes' messages.
type censor interface {
	admit(news []heard) []heard // gets what has just arrived, and returns what the driver gets now
}

// background runs f until the test ends.
func background(t *testing.T, f func(context.Context)) {
	var running sync.WaitGroup
	running.Go(func() { f(t.Context()) })
	t.Cleanup(running.Wait)
}

// mirror is the Node, History and Consumer of an applier that only shows the state.
type mirror func(*replica.Machine)

func (show mirror) Watch(m *replica.Machine, _ []effect.Result) { show(m) }
func (mirror) Ended() bool                                      { return false }
func (mirror) Vote(*applier.Applier, *applier.Stage)            {}
func (mirror) Panicked(e *applier.PanicError)                   { panic(e.Error() + "\n" + e.Panic.Stack) }
func (mirror) Append(*replica.Machine, *effect.Result)          {}
func (mirror) Applied([]effect.Result)                          {}

// startApplier applies the rounds that are put into the backlog, until the test ends.
func startApplier(t *testing.T, book *addressbook.Book, show mirror) *applier.Backlog {
	backlog := applier.NewBacklog(func() {})
	a := applier.New(applier.Config{
		List: membership.Founding(book.Keys()), Self: -1, Signed: func(*event.LevelPromise) bool { return true },
		Domain: book.Domain(), Backlog: backlog, Progress: applier.NewProgress(), Pool: txpool.New(1<<20, func() {}),
		Graph: &graph.Recorder{}, Node: show, History: show, Consumer: show,
	}, replica.New(len(book.Members), limit.Defaults))

	background(t, func(ctx context.Context) { _ = a.Run(ctx) })
	return backlog
}

// heard is a message from an honest node.
type heard struct {
	from    int
	message *event.Message
	at      time.Time
}

// play takes part in consensus until the test ends.
func (tr *traitor) play(t *testing.T, p player) {
	var lines []*line
	inbox := make(chan heard, 1<<14)
	for _, node := range honest {
		l := tr.connect(t, node)
		lines = append(lines, l)
		background(t, func(context.Context) { l.forward(node, inbox) })
	}

	backlog := startApplier(t, tr.book, p.watch)
	background(t, func(ctx context.Context) { tr.gossip(ctx, p, lines, inbox, backlog) })
}

// connect returns a line that lasts until the test ends. A member that has followers takes the first
// connection from a new address for a follower's, and asks for another.
func (tr *traitor) connect(t *testing.T, node int) (l *line) {
	t.Helper()
	kit.Await(t, "a connection", func() bool {
		conn, err := tr.dial(t.Context(), node)
		if err != nil {
			return false
		}
		context.AfterFunc(t.Context(), func() { _ = conn.CloseWithError(0, "") })

		l, err = tr.greet(conn)
		return err == nil
	})
	return l
}

// forward passes on what a node says until the connection ends.
func (l *line) forward(node int, inbox chan heard) {
	for {
		body, err := l.hear()
		if err != nil {
			return
		}
		if message, err := event.DecodeMessage(body, l.book.Domain()); err == nil {
			pace.TrySend(inbox, heard{node, message, time.Now()})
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

func readNews(inbox chan heard, p player) []heard {
	var news []heard
	for range len(inbox) {
		news = append(news, <-inbox)
	}

	if c, ok := p.(censor); ok {
		return c.admit(news)
	}
	return news
}

func (tr *traitor) gossip(ctx context.Context, p player, lines []*line, inbox chan heard, backlog *applier.Backlog) {
	d := driver.New(driver.Config{
		Members: len(tr.book.Members), Self: self, Domain: tr.book.Domain(), Source: p,
		Sign: func(e *event.Event) error { return e.Sign(tr.key) },
	})
	for _, node := range honest {
		d.Connected(node, time.Now().UnixNano())
	}

	for pace.Sleep(ctx, time.Millisecond) {
		now := time.Now().UnixNano()
		d.Hold(true) // an event that is made before all news is read may be too old to be ordered
		for _, h := range readNews(inbox, p) {
			d.Receive(h.from, h.message, now)
		}
		confirmOwn(d, now)
		d.Hold(false)
		d.Submitted(now)
		d.Tick(now)

		ready := d.Ready()
		p.saw(ready.Persist)
		for _, s := range ready.Send {
			_ = lines[s.To].say(s.Message) // fails once the traitor has been removed
		}
		backlog.Put(applier.Stages(&ready, 0))
		d.Advance()
	}
}
