package broker_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/util/fair"
)

var (
	errFull    = errors.New("full")
	errStopped = errors.New("stopped")
)

// fakeStream is a cluster of one without consensus: what is submitted is applied by a real machine,
// in order, on an apply goroutine. It can be stalled, which is what a lost quorum looks like.
type fakeStream struct {
	dropsFragments bool // only the last fragment of the next long command is applied

	machine *replica.Machine
	broker  *broker.Broker
	history *history.Store // nil unless the broker has one
	loans   [256]command.Publish
	lent    []byte // the transactions of the batch
	invalid int    // how many submitted commands the machine has found invalid

	trust atomic.Pointer[replica.Trust]
	votes uint64 // how often kit.agree was called

	behind time.Duration // how far consensus time is behind; the apply goroutine owns it
	pace   time.Duration // if not 0, each transaction is applied alone and takes so long; owned likewise

	mu      sync.Mutex
	change  sync.Cond // on mu
	waiting []transaction
	jobs    []func()
	number  uint64
	bound   int // transactions that may wait
	stalled bool
	quorum  bool
	slow    bool     // publishes find no room, though other commands do
	lastKey fair.Key // of the last Submit or TrySubmit
	sealed  bool     // what waits has gone into events
	stopped bool
	lag     time.Duration // how long Stalled takes, as on a busy machine

	slowRecalls bool // a Recall freezes the stream
	loseNext    bool // the next command is Full, as if there were no room for its pieces
	loseRecalls bool // so is every Recall
	noConnects  bool // CONNECTs find no room, though other commands do
	promptAcks  int  // how many of the submitted Acks must not linger

	onResubmit func() // called when a CONNECT is submitted again; may be nil
}

type transaction struct {
	encoded       []byte
	from          fair.Key
	token         effect.Token
	connect       bool
	lost          bool
	awaitsVerdict bool
	since         time.Time
}

func newFakeStream() *fakeStream {
	s := &fakeStream{machine: replica.New(4, limit.Defaults), bound: 10_000, quorum: true}
	s.change.L = &s.mu
	return s
}

func (s *fakeStream) set(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
	s.change.Broadcast()
}

// use replaces the machine, before anything is applied.
func (s *fakeStream) use(m *replica.Machine) {
	s.machine = m
	s.broker.Restored(m)
}

// stall stops the order; with it the quorum is gone.
func (s *fakeStream) stall() { s.set(func() { s.stalled, s.quorum = true, false }) }

// freeze stops the order without anybody noticing.
func (s *fakeStream) freeze() { s.set(func() { s.stalled = true }) }

func (s *fakeStream) resume() { s.set(func() { s.stalled, s.quorum = false, true }) }

// seal makes it too late to withdraw anything.
func (s *fakeStream) seal() { s.set(func() { s.sealed = true }) }

func (s *fakeStream) limit(bound int) { s.set(func() { s.bound = bound }) }

// favourLastKey lets the waiting commands with the key of the last one pass all others, as the
// pool's fair queue may.
func (s *fakeStream) favourLastKey() {
	s.set(func() {
		var favoured, others []transaction
		for _, t := range s.waiting {
			if t.from == s.lastKey {
				favoured = append(favoured, t)
			} else {
				others = append(others, t)
			}
		}
		s.waiting = append(favoured, others...)
	})
}

// Submit implements broker.Stream.
func (s *fakeStream) Submit(ctx context.Context, from fair.Key, cmd command.Command, token effect.Token) error {
	stop := context.AfterFunc(ctx, func() { s.set(func() {}) })
	defer stop()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastKey = from
	for ctx.Err() == nil {
		if err := s.add(from, cmd, token); !errors.Is(err, errFull) {
			return err
		}
		s.change.Wait()
	}
	return ctx.Err()
}

// TrySubmit implements broker.Stream.
func (s *fakeStream) TrySubmit(from fair.Key, cmd command.Command, token effect.Token) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastKey = from
	return s.add(from, cmd, token)
}

func (s *fakeStream) add(from fair.Key, cmd command.Command, token effect.Token) error {
	_, publish := cmd.(*command.Publish)
	c, connect := cmd.(*command.Connect)
	switch {
	case s.stopped:
		return errStopped
	case len(s.waiting) >= s.bound, s.slow && publish, s.noConnects && connect:
		return errFull
	}
	if _, recall := cmd.(*command.Recall); recall && s.slowRecalls {
		s.stalled = true
	}
	if ack, ok := cmd.(*command.Ack); ok && ack.Prompt {
		s.promptAcks++
	}
	if _, ok := cmd.(*command.Recall); ok && s.loseRecalls {
		s.loseNext = true
	}
	if s.loseNext {
		cmd = &command.Tick{}
	}
	awaits := connect && c.AwaitsVerdict()
	s.waiting = append(s.waiting, transaction{cmd.Append(nil), from, token, connect, s.loseNext, awaits, time.Now()})
	s.loseNext = false
	s.change.Broadcast()
	return nil
}

// Withdraw implements broker.Stream.
func (s *fakeStream) Withdraw(_ fair.Key, token effect.Token) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, t := range s.waiting {
		if t.connect && t.token == token && !s.sealed {
			s.waiting = append(s.waiting[:i:i], s.waiting[i+1:]...)
			return true
		}
	}
	return false
}

// Settle implements broker.Stream. A batch ends with a CONNECT that awaits its verdict, so all later
// commands still wait.
func (s *fakeStream) Settle(from fair.Key, token effect.Token, first command.Command) {
	if first == nil {
		return
	}

	t := transaction{first.Append(nil), from, effect.Token{}, false, false, false, time.Now()}
	if c, ok := first.(*command.Connect); ok {
		t.token, t.connect, t.awaitsVerdict = token, true, c.AwaitsVerdict()
	}
	s.set(func() { s.waiting = slices.Insert(s.waiting, 0, t) })
	if s.onResubmit != nil {
		s.onResubmit()
	}
}

// Amend implements broker.Stream.
func (s *fakeStream) Amend(_ fair.Key, token effect.Token, cmd *command.Connect) {
	s.set(func() {
		for i := range s.waiting {
			if t := &s.waiting[i]; t.connect && t.token == token && !s.sealed {
				t.encoded, t.awaitsVerdict = cmd.Append(nil), cmd.AwaitsVerdict()
			}
		}
	})
}

// Do implements broker.State.
func (s *fakeStream) Do(f func(*replica.Machine)) error {
	done := make(chan struct{})
	s.mu.Lock()
	if s.stopped {
		s.mu.Unlock()
		return errStopped
	}
	s.jobs = append(s.jobs, func() { f(s.machine); close(done) })
	s.change.Broadcast()
	s.mu.Unlock()
	<-done
	return nil
}

// Stalled implements broker.State.
func (s *fakeStream) Stalled() bool {
	s.mu.Lock()
	stalled, lag := !s.quorum, s.lag
	s.mu.Unlock()
	time.Sleep(lag)
	return stalled
}

// Idle implements broker.State.
func (*fakeStream) Idle() bool { return false }

// run is the apply goroutine. It ends after stop.
func (s *fakeStream) run() {
	var results []effect.Result
	for {
		batch, jobs, ok := s.next()
		if !ok {
			return
		}
		for _, job := range jobs {
			job()
		}
		if results = s.apply(results, batch); len(results) > 0 {
			s.broker.Applied(results)
			time.Sleep(s.pace)
		}
		clear(s.loans[:min(len(results), len(s.loans))]) // exposes a missing Keep
		clear(s.lent)
	}
}

func (s *fakeStream) next() ([]transaction, []func(), bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for !s.stopped && len(s.jobs) == 0 && (s.stalled || len(s.waiting) == 0) {
		s.change.Wait()
	}
	var batch []transaction
	if !s.stalled {
		end := len(s.waiting)
		if i := slices.IndexFunc(s.waiting, func(t transaction) bool { return t.awaitsVerdict }); i >= 0 {
			end = i + 1
		}
		if s.pace > 0 {
			end = min(end, 1)
		}
		batch, s.waiting = s.waiting[:end], slices.Clone(s.waiting[end:])
	}
	jobs := s.jobs
	s.jobs = nil
	s.change.Broadcast()
	return batch, jobs, !s.stopped || len(jobs) > 0
}

func (s *fakeStream) apply(results []effect.Result, batch []transaction) []effect.Result {
	for len(results) < len(batch) {
		results = append(results, effect.Result{})
	}
	results = results[:len(batch)]
	s.lent = s.lent[:0]
	s.machine.Lend(s.loans[:])
	defer s.machine.Lend(nil)
	for i, t := range batch {
		start := len(s.lent)
		if s.dropsFragments && len(t.encoded) > command.LongestWhole {
			s.dropsFragments = false
			last := command.Fragment{Span: command.Span{Total: len(t.encoded), Offset: 1, Data: t.encoded[1:]}}
			t.encoded = last.Append(nil)
		}
		if expected := s.broker.ExpectedTime(); i == 0 && expected > 0 && s.machine.Level() >= level.ArrivalTimes {
			s.lent = command.AppendExpectation(command.AppendSalt(s.lent, 0, 0), expected)
		}
		s.lent = append(command.Header{Incarnation: 1, Number: s.number}.Append(s.lent), t.encoded...)
		s.number++
		s.machine.Apply(time.Now().Add(-s.behind).UnixNano(), 0, s.lent[start:], &results[i])
		s.record(&results[i])
		results[i].Own, results[i].Token = true, t.token
		results[i].Submitted = t.since
		if t.lost {
			results[i].Outcome = effect.Full
		}
		if results[i].Outcome == effect.Invalid {
			s.invalid++
		}
	}
	return results
}

func (s *fakeStream) record(r *effect.Result) {
	s.broker.RecordLosses(r)
	if s.history != nil {
		s.history.Append(s.machine, r)
	}
}

// elsewhere applies a command as another node's.
func (s *fakeStream) elsewhere(number uint64, cmd command.Command) { s.from(1, number, cmd) }

// rise carries the machine to the highest level.
func (s *fakeStream) rise(t *testing.T) {
	s.submitRise()
	synctest.Wait()
	_ = s.Do(func(m *replica.Machine) {
		if m.Level() != level.Highest {
			t.Errorf("the machine is at level %d", m.Level())
		}
	})
}

func (s *fakeStream) submitRise() {
	rise := &command.Rise{Level: level.Highest}
	for i := range 4 {
		rise.Promises = append(rise.Promises, event.LevelPromise{
			Creator: i, Level: level.Highest, Time: time.Now().UnixNano(),
		})
	}
	_ = s.Do(func(m *replica.Machine) { m.VerifyPromises(func(*event.LevelPromise) bool { return true }) })
	_ = s.TrySubmit(fair.Key{}, rise, effect.Token{})
}

// declareDead has the other nodes take this one to be dead.
func (s *fakeStream) declareDead() {
	for node := 1; node < 4; node++ {
		s.from(node, 0, &command.Suspect{Incarnation: 1})
	}
}

func (s *fakeStream) from(node int, number uint64, cmd command.Command) {
	_ = s.Do(func(m *replica.Machine) {
		var r effect.Result
		header := command.Header{Incarnation: 1, Number: number}
		m.Apply(time.Now().Add(-s.behind).UnixNano(), node, cmd.Append(header.Append(nil)), &r)
		s.record(&r)
		s.trust.Store(m.Trust())
		s.broker.Applied([]effect.Result{r})
	})
}

// tick lets the consensus time catch up with the clock.
func (s *fakeStream) tick() { _ = s.TrySubmit(fair.Key{}, &command.Tick{}, effect.Token{}) }

// idle lets time pass in a cluster that is up, and so ticks.
func (s *fakeStream) idle(d time.Duration) {
	for range d / time.Second {
		time.Sleep(time.Second)
		s.tick()
	}
}

// count returns how many transactions the broker has submitted and were applied.
func (s *fakeStream) count() (n uint64) {
	_ = s.Do(func(*replica.Machine) { n = s.number })
	return n
}

func (s *fakeStream) stop() { s.set(func() { s.stopped = true }) }
