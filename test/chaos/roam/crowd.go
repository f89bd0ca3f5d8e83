package roam

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/test/chaos/verdict"
	"github.com/foxmq/foxmq/test/kit"
)

// Crowd is a set of clients that share one Load and are judged together. One goroutine uses it.
type Crowd struct {
	Publishers  []*Publisher
	Subscribers []*Subscriber // each must receive every message
	Members     []*Subscriber // of a shared subscription; one of them must receive each message

	cancel     context.CancelFunc
	publishing sync.WaitGroup
	receiving  sync.WaitGroup
}

// Receivers returns the subscribers and the members.
func (c *Crowd) Receivers() []*Subscriber { return slices.Concat(c.Subscribers, c.Members) }

// Start starts the receivers and, once they have all subscribed, the publishers. The caller must
// call Stop, also after an error.
func (c *Crowd) Start(ctx context.Context) error {
	ctx, c.cancel = context.WithCancel(ctx)
	for _, r := range c.Receivers() {
		c.receiving.Go(func() { r.Run(ctx) })
	}
	for _, r := range c.Receivers() {
		select {
		case <-r.Subscribed():
		case <-time.After(kit.Patience):
			return fmt.Errorf("%s cannot subscribe: %v", r.cfg.Name, r.History().Complaints)
		}
	}
	for _, p := range c.Publishers {
		c.publishing.Go(func() { p.Run(ctx) })
	}
	return nil
}

// Drain stops the publishers, and waits until every acknowledged message has been received.
func (c *Crowd) Drain() error {
	for _, p := range c.Publishers {
		p.Finish()
	}
	ended := make(chan struct{})
	go func() {
		c.publishing.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-time.After(kit.Patience):
		return fmt.Errorf("publishers still wait for answers after %v", kit.Patience)
	}
	promised := c.History().Promised()
	if !kit.Comes(kit.Patience, func() bool { return c.Received(promised) }) {
		return fmt.Errorf("subscribers still wait for messages after %v", kit.Patience)
	}
	return nil
}

// Received reports whether each message has reached every subscriber and, if there are members, at
// least one of them.
func (c *Crowd) Received(messages []verdict.Message) bool {
	for _, m := range messages {
		has := func(r *Subscriber) bool { return r.Has(m) }
		lacks := func(r *Subscriber) bool { return !r.Has(m) }
		if slices.ContainsFunc(c.Subscribers, lacks) || len(c.Members) > 0 && !slices.ContainsFunc(c.Members, has) {
			return false
		}
	}
	return true
}

// Stop closes all connections without a DISCONNECT.
func (c *Crowd) Stop() {
	if c.cancel != nil {
		c.cancel()
	}
	c.publishing.Wait()
	c.receiving.Wait()
}

// History returns what the clients have sent and received so far. The records of the publishers'
// wills follow those of their messages.
func (c *Crowd) History() *verdict.History {
	return &verdict.History{
		Publishers: append(container.Map(c.Publishers, (*Publisher).History),
			container.Map(c.Publishers, (*Publisher).Wills)...),
		Subscribers: container.Map(c.Subscribers, (*Subscriber).History),
		Members:     container.Map(c.Members, (*Subscriber).History),
	}
}

// AskRetained asks the nodes for their retained messages of the load, and stores the answers in h.
func (w *World) AskRetained(nodes []int, load Load, h *verdict.History) error {
	topics := map[string]bool{}
	for _, m := range h.Promised() {
		topics[h.Publishers[m.Publisher].Sent[m.Number].Topic] = true
	}
	delete(topics, "") // messages that are not retained
	ctx, cancel := context.WithTimeout(context.Background(), kit.Patience/4)
	defer cancel()
	h.Retained = make([]map[string]verdict.Message, len(nodes))
	errs := make([]error, len(nodes))
	pace.Parallel(nodes, func(i, node int) {
		h.Retained[i], errs[i] = w.retained(ctx, node, load, len(topics))
		if errs[i] != nil {
			errs[i] = fmt.Errorf("node %d: %w", node, errs[i])
		}
	})
	return errors.Join(errs...)
}
