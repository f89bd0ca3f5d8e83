package transfer

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/util/codec"
)

const (
	// fastRate is the speed, in bytes per second, from which an answer is left alone.
	fastRate = 128 << 10
	// sampleEvery is how long a node waits for a slower answer before it tries another peer. The
	// time doubles whenever all have been tried, since samples take up the link.
	sampleEvery = 15 * time.Second
	// A rival wins if it sends lead times as fast for sampleTime.
	lead       = 4
	sampleTime = 2 * time.Second
	// maxSample limits a sample, in bytes.
	maxSample = lead * fastRate * int(sampleTime/time.Second)
	// firstRest is how long a rival is not tried against a peer that it has beaten. The time
	// doubles with each win, so a liar that is fast only in samples cannot end every transfer.
	firstRest = time.Minute
	// restShare: the rest also lasts so many times as long as the answer had run, or that liar
	// could end many long transfers just before they are complete.
	restShare = 10
)

// ErrOutrun means that an answer was given up for a rival. It wraps ErrStalled.
var ErrOutrun = fmt.Errorf("%w: another peer is much faster", ErrStalled)

// Rivals tells a slow peer from a slow link. While an answer is slow, it asks another peer (a
// rival) for a sample now and then. If this node's own link is the limit, no rival is much faster,
// and the answer goes on. The zero value is ready for use.
//
// Concurrency: safe for use by many goroutines.
type Rivals struct {
	mu    sync.Mutex
	rests map[pairing]rest // guarded by mu
}

type pairing struct{ peer, rival int }

// rest is the time after a win in which a pairing is not tried.
type rest struct {
	length time.Duration
	until  time.Time
}

// Long is like the function Long, but also aborts the answer if one of the rivals is much faster.
func (r *Rivals) Long(ctx context.Context, via Requester, peer int, rivals []int, request Request) (*Answer, error) {
	answer, err := Long(ctx, via, peer, request)
	if err != nil || len(rivals) == 0 {
		return answer, err
	}

	began := time.Now()
	first := rand.IntN(len(rivals))
	answer.race = &race{rivals: len(rivals), sample: func(turn int, rate float64) {
		p := pairing{peer, rivals[(first+turn)%len(rivals)]}
		if !r.resting(p) && keepsRate(answer.ctx, via, p.rival, lead*rate) {
			r.recordWin(p, time.Since(began))
			answer.cancel(ErrOutrun)
		}
	}}
	return answer, nil
}

func (r *Rivals) resting(p pairing) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Now().Before(r.rests[p].until)
}

func (r *Rivals) recordWin(p pairing, wasted time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.rests == nil {
		r.rests = map[pairing]rest{}
	}
	length := max(firstRest, 2*r.rests[p].length, restShare*wasted)
	r.rests[p] = rest{length, time.Now().Add(length)}
}

// race measures one answer, and starts the samples. Only the answer's reader uses it.
type race struct {
	rivals   int
	sample   func(turn int, rate float64)
	sampling sync.WaitGroup

	turn   int           // the number of samples so far
	bytes  int64         // read in the current interval
	waited time.Duration // for these bytes; the reader's own work is not held against the peer
}

// count records a read.
func (r *race) count(bytes int, waited time.Duration) {
	r.bytes += int64(bytes)
	r.waited += waited
	if r.waited < sampleEvery<<(r.turn/r.rivals) {
		return
	}

	turn, rate := r.turn, float64(r.bytes)/r.waited.Seconds()
	r.bytes, r.waited = 0, 0
	if rate < fastRate {
		r.turn++
		r.sampling.Go(func() { r.sample(turn, rate) })
	}
}

// keepsRate reports whether a peer sends a sample at so many bytes per second. Older
// programs refuse.
func keepsRate(ctx context.Context, via Requester, peer int, rate float64) bool {
	ctx, cancel := context.WithTimeout(ctx, sampleTime)
	defer cancel()

	size := uint32(rate * sampleTime.Seconds())
	sample, err := Short(ctx, via, peer, binary.BigEndian.AppendUint32([]byte{AskSample}, size), int64(size))
	return err == nil && len(sample) == int(size)
}

// ServeSample answers a request that begins with AskSample.
func ServeSample(request []byte, answer io.Writer) error {
	if len(request) != 1+4 {
		return codec.ErrMalformed
	}
	size := min(binary.BigEndian.Uint32(request[1:]), uint32(maxSample))
	_, err := answer.Write(make([]byte, size))
	return err
}
