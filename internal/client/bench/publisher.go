package bench

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// publisher publishes until the run stops it or its burst is complete.
type publisher struct {
	run    *run
	index  int
	client *client.Client
	topic  string
	gate   *gate
	sent   atomic.Uint64
}

func (p *publisher) publish() {
	defer p.run.active.Add(-1)
	w := p.run.workload
	packet := &mqtt.Publish{Topic: p.topic, Payload: make([]byte, w.Size), QoS: w.QoS}
	acknowledged := p.acknowledged // allocated once
	start := time.Now()
	for seq := uint64(0); (w.Burst == 0 || seq < uint64(w.Burst)) && p.gate.enter(seq, p.run.stop); seq++ {
		if w.Rate > 0 {
			p.keepPace(start, seq)
		}
		header{publisher: p.index, seq: seq, sent: p.run.now()}.put(packet.Payload)
		p.sent.Store(seq + 1)
		if p.client.Submit(context.Background(), packet, acknowledged) != nil {
			return // the client reports the error to the run
		}
	}
}

// keepPace waits until message number seq is due. A late publisher does not wait, so the average rate is kept.
func (p *publisher) keepPace(start time.Time, seq uint64) {
	w := p.run.workload
	due := time.Duration(seq) * time.Second * time.Duration(w.Publishers) / time.Duration(w.Rate)
	time.Sleep(due - time.Since(start))
}

// acknowledged is called for each publish at QoS 1 and 2. The end of a connection is handled elsewhere.
func (p *publisher) acknowledged(_ client.Place, err error) {
	if err != nil && !errors.Is(err, client.ErrClosed) {
		p.run.fail("publish: " + err.Error())
	}
}
