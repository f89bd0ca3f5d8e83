package applier

import "context"

// batchCalls is how many calls are served between two batches: one may take as long as a batch.
const batchCalls = 4

// Calls takes functions to the goroutine that owns the machine. It has no buffer, and goes on from one Applier to the next.
type Calls chan call

// call is a function to run; done is closed when it has returned.
type call struct {
	f    func(*Applier)
	done chan struct{}
}

// Do runs f between two transactions: every result up to Machine.Index has been given to the Consumer, and none after. It returns
// when f has, or false if ctx is done or over is closed before f begins. The applier's own goroutine must not call it.
func (c Calls) Do(ctx context.Context, over <-chan struct{}, f func(*Applier)) bool {
	next := call{f: f, done: make(chan struct{})}
	select {
	case c <- next:
		<-next.done
		return true
	case <-ctx.Done():
	case <-over:
	}
	return false
}

// serveSome serves calls that wait already.
func (c Calls) serveSome(a *Applier) {
	for range batchCalls {
		select {
		case next := <-c:
			next.serve(a)
		default:
			return
		}
	}
}

func (c call) serve(a *Applier) {
	defer close(c.done)
	c.f(a)
}
