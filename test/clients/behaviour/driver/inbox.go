package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/client"
)

// inbox has what the handler of a subscription or worker was called with.
type inbox struct {
	subscriptions []*client.Subscription // a worker has one for each job that it can run
	deliveries    chan delivery
	last          *client.Delivery         // the one to reply to
	held          map[string]chan struct{} // by payload; closing a channel lets its job end
}

type delivery struct {
	*client.Delivery
	finished chan struct{}
}

// subscribe's handler waits until the scenario reads its message, so that messages can be unread.
func subscribe(ctx context.Context, c *client.Client, filter string) (*inbox, error) {
	in := &inbox{deliveries: make(chan delivery)}
	handle := func(ctx context.Context, m *client.Delivery) error {
		select {
		case in.deliveries <- delivery{Delivery: m}:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}

	subscription, err := c.Subscribe(ctx, filter, handle, client.WithSender())
	in.subscriptions = append(in.subscriptions, subscription)
	return in, err
}

func work(ctx context.Context, c *client.Client, v values) (*inbox, error) {
	in := &inbox{deliveries: make(chan delivery, 1<<10), held: map[string]chan struct{}{}}
	handle := func(ctx context.Context, m *client.Delivery) error {
		finished := make(chan struct{})
		in.deliveries <- delivery{m, finished}

		switch {
		case v.field("hold") != "":
			<-finished
		case string(m.Payload) == "fail":
			return errors.New("the job fails")
		case m.ResponseTopic != "":
			return m.Reply(ctx, client.Message{Payload: slices.Concat([]byte("re:"), m.Payload), QoS: 1})
		}
		return nil
	}

	queue := strings.TrimSuffix(v.word(0)+"/"+v.field("filter"), "/")
	attempts := client.QueueSetting("max-attempts", number(cmp.Or(v.field("attempts"), "2")))
	for range number(cmp.Or(v.field("concurrency"), "1")) {
		subscription, err := c.Work(ctx, queue, handle, attempts)
		if err != nil {
			return nil, err
		}
		in.subscriptions = append(in.subscriptions, subscription)
	}
	return in, nil
}

func (in *inbox) call(ctx context.Context, r request) (any, error) {
	switch r.Call {
	case "close":
		for _, subscription := range in.subscriptions {
			subscription.Close()
			<-subscription.Done()
		}
		return nil, nil
	case "finish":
		for _, payload := range r.Words {
			close(in.held[string(payload)])
		}
		return nil, nil
	case "reply":
		return nil, in.last.Reply(ctx, client.Message{Payload: r.Words[0], QoS: 1})
	}
	return read(r, func() (values, error) { return in.next(ctx) })
}

func (in *inbox) next(ctx context.Context) (values, error) {
	select {
	case m := <-in.deliveries:
		in.last = m.Delivery
		if m.finished != nil {
			in.held[string(m.Payload)] = m.finished
		}

		v := describe(m.Message, m.Place, m.Sender)
		v.Fields["attempt"] = []byte(strconv.Itoa(m.Attempt))
		return v, nil
	case <-in.subscriptions[0].Done():
		return values{}, in.subscriptions[0].Err()
	case <-ctx.Done():
		return values{}, ctx.Err()
	}
}

// read makes the calls next, take and collect.
func read(r request, next func() (values, error)) (payloads values, err error) {
	if r.Call == "next" {
		return next()
	}

	for {
		m, err := next()
		if err != nil {
			return payloads, err
		}
		payloads.Words = append(payloads.Words, m.Words[1])

		if r.Call == "take" && m.word(1) == r.word(0) {
			return payloads, nil
		}
		if r.Call == "collect" && len(payloads.Words) == number(r.word(0)) {
			slices.SortFunc(payloads.Words, bytes.Compare)
			return payloads, nil
		}
	}
}

func number(text string) int {
	n, _ := strconv.Atoi(text) // zero makes the scenario fail
	return n
}
