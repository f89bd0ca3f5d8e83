// Package recycle reuses the buffers through which large messages pass, and goroutines. Clearing a
// new buffer, and collecting it as garbage, takes several times as long as copying a message into a
// used one.
package recycle

import "sync"

const (
	// MaxSize is the size of the largest buffer that is reused, in bytes.
	MaxSize = 256 << 10

	// step is the difference between two sizes of buffers. Go's allocator rounds those above 32 KiB
	// up to it anyway.
	step = 8 << 10
)

var pools [MaxSize/step + 1]sync.Pool

func class(size int) int { return (size + step - 1) / step }

// Used returns a buffer of the given length with any content, or nil if none is at hand.
func Used(size int) []byte {
	if size > MaxSize {
		return nil
	}
	b, ok := pools[class(size)].Get().(*[]byte)
	if !ok {
		return nil
	}
	return (*b)[:size]
}

// New returns a new buffer of the given length that Put can take.
func New(size int) []byte { return make([]byte, size, class(size)*step) }

// Put offers a buffer of Used or New for reuse. Nothing may refer to its memory any more.
// Tests replace it, to overwrite the buffer first.
var Put = func(b []byte) {
	if size := cap(b); size > 0 && size <= MaxSize && size%step == 0 {
		pools[class(size)].Put(&b)
	}
}
