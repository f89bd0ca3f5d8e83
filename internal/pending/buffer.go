package pending

import (
	"math/bits"
	"sync"
)

// Each command has a buffer of its own: in memory that it shared with others, it would keep all of that while they come and go.
// The buffers of short commands are reused.
var buffers [13]sync.Pool // by the logarithm of their capacity

// hold sets the transaction's command to a copy.
func (t *transaction) hold(command []byte) {
	if class := bits.Len(uint(len(command) - 1)); class < len(buffers) {
		if t.buffer, _ = buffers[class].Get().(*[]byte); t.buffer == nil {
			t.buffer = new(make([]byte, 0, 1<<class))
		}
		t.command = *t.buffer
	}
	t.command = append(t.command, command...)
}

// release ends the use of the transaction's command.
func (t *transaction) release() {
	if t.buffer != nil {
		buffers[bits.Len(uint(cap(*t.buffer)-1))].Put(t.buffer)
	}
}
