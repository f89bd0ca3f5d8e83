package admin

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// link says how the API connects to its own node.
func (s *Server) link() client.Link {
	return client.Link{Dial: s.cfg.Dial, Options: client.Options{ClientID: inspect.OwnClients + rand.Text(), Inflight: maxBulk}}
}

// publisherIdle is how long the publisher stays connected after a request has begun. It is longer than a request may take.
const publisherIdle = 2 * orderTimeout

// publisher is the MQTT client through which the API publishes, so that its messages take the way of all others.
type publisher struct {
	mu     sync.Mutex
	client *client.Publisher // nil before the first request; guarded by mu
	idle   *time.Timer       // closes it; guarded by mu
}

func (p *publisher) connect(link func() client.Link) *client.Publisher {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.client == nil || !p.idle.Stop() {
		p.client = client.NewPublisher(link())
	}
	p.idle = time.AfterFunc(publisherIdle, p.client.Close)
	return p.client
}

func (p *publisher) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.client != nil && p.idle.Stop() {
		p.client.Close()
	}
}

// send publishes messages in their order, and returns a place or an error for each.
func (p *publisher) send(ctx context.Context, link func() client.Link, packets ...mqtt.Publish) ([]client.Place, []error) {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	through := p.connect(link)
	sent, places, errs := make([]*client.Sent, len(packets)), make([]client.Place, len(packets)), make([]error, len(packets))
	for i := range packets {
		if errs[i] = ctx.Err(); errs[i] == nil {
			sent[i], errs[i] = through.Send(ctx, packets[i])
		}
	}
	for i, s := range sent {
		if s != nil {
			places[i], errs[i] = s.Wait(ctx)
		}
	}
	return places, errs
}
