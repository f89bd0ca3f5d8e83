package applier

import "context"

// batchCalls limits the calls served between two batches, because one call may take as long as a batch.
const batchCalls = 4

// Calls passes functions to the goroutine that owns the state machine. It is unbuffered, and is handed from one Applier to the next.
type Calls chan call

// call is a function to run; done is closed when it has returned.
type call struct {
	f    func(*Applier)
	done chan struct{}
}

// Do runs f between two transactions: every result up to Machine.Index has been given to the Consumer, and no later one. It waits
// for f to return. It reports false if ctx is done or over is closed before f begins. The applier's own goroutine must not call it.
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

// serveSome serves up to batchCalls calls that are already waiting.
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
