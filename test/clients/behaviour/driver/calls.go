package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/foxmq/foxmq/client"
)

const (
	patience         = time.Minute
	sessionTakenOver = 0x8E
)

// driver has the clients, and the handles that their calls have returned.
type driver struct {
	handles map[string]any
}

func (d *driver) do(r request) values {
	timeout := patience
	if r.field("timeout") != "" {
		timeout = seconds(r.field("timeout"))
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()

	result, err := d.call(ctx, r)
	if err != nil {
		failure := words(strings.Fields(kindOf(err))...)
		failure.Fields = map[string][]byte{"error": []byte(err.Error())}
		return failure
	}
	if v, ok := result.(values); ok {
		return v
	}
	if r.Keep != "" {
		d.handles[r.Keep] = result
	}
	return values{}
}

func kindOf(err error) string {
	refusal, refused := errors.AsType[*client.ReasonError](err)
	switch {
	case refused && refusal.Code == sessionTakenOver:
		return "taken-over"
	case errors.As(err, new(*client.ConflictError)):
		return "conflict"
	case refused:
		return fmt.Sprintf("refused 0x%02X", refusal.Code)
	case errors.Is(err, client.ErrUncertain):
		return "unknown"
	case errors.Is(err, client.ErrClosed):
		return "closed"
	case errors.Is(err, context.DeadlineExceeded):
		return "timeout"
	case errors.Is(err, io.EOF), errors.As(err, new(*net.OpError)):
		return "unreachable"
	}
	return "invalid"
}

// call returns values, a new handle, or nil.
func (d *driver) call(ctx context.Context, r request) (any, error) {
	if r.Call == "connect" {
		return dial(ctx, r.values)
	}

	switch h := d.handles[r.Handle].(type) {
	case *client.Client:
		return callClient(ctx, h, r)
	case *client.Claim:
		return callClaim(ctx, h, r)
	case *client.Owned:
		return callOwned(ctx, h, r)
	case *client.Watcher:
		return callWatcher(ctx, h, r)
	case *inbox:
		return h.call(ctx, r)
	}
	return nil, fmt.Errorf("no handle %q", r.Handle)
}

func dial(ctx context.Context, v values) (*client.Client, error) {
	o := client.DialOptions{
		Servers:  []string{v.field("server")},
		User:     v.field("user"),
		Password: v.field("password"),
		ClientID: v.field("id"),
	}
	if topic := v.field("will"); topic != "" {
		o.Will = &client.Message{Topic: topic, Payload: []byte("gone"), QoS: 1, Retain: true}
	}
	return client.Dial(ctx, o)
}

func callClient(ctx context.Context, c *client.Client, r request) (any, error) {
	switch r.Call {
	case "close":
		return nil, c.Close()
	case "publish":
		at, err := c.Publish(ctx, messageOf(r.values))
		return versionOf(at), err
	case "send":
		return nil, sendAll(ctx, c, r.values)
	case "first":
		won, err := c.First(ctx, r.word(0), r.Words[1])
		if won {
			return words("won"), err
		}
		return words("lost"), err
	case "swap":
		return nil, swap(ctx, c, r.values)
	case "get":
		found, err := c.Get(ctx, r.word(0))
		if found.Payload == nil {
			return words("nothing"), err
		}
		return describe(found.Message, found.Place, found.Sender), err
	case "list":
		all, err := c.List(ctx, r.word(0))
		var v values
		for _, found := range all {
			v.Words = append(v.Words, []byte(found.Topic), found.Payload)
		}
		return v, err
	case "request":
		reply, err := c.Request(ctx, messageOf(r.values))
		if err != nil {
			return nil, err
		}
		return values{Words: [][]byte{reply.Payload}}, nil
	case "watch":
		return c.Watch(ctx, r.word(0))
	case "own":
		return c.Own(ctx, r.word(0), r.Words[1])
	case "claim":
		return c.Claim(ctx, r.word(0))
	case "work":
		return work(ctx, c, r.values)
	}
	return subscribe(ctx, c, r.word(0))
}

func callClaim(ctx context.Context, claim *client.Claim, r request) (any, error) {
	if r.Call == "close" {
		claim.Release()
		return nil, nil
	}
	at, err := claim.Publish(ctx, messageOf(r.values))
	return versionOf(at), err
}

func callOwned(ctx context.Context, owned *client.Owned, r request) (any, error) {
	if r.Call == "close" {
		return nil, owned.Release(ctx)
	}
	return nil, owned.Set(ctx, r.Words[0])
}

func callWatcher(ctx context.Context, w *client.Watcher, r request) (any, error) {
	switch r.Call {
	case "close":
		w.Close()
		return nil, nil
	case "holds":
		holds := slices.ContainsFunc(w.Values(), func(value client.Retained) bool { return value.Topic == r.word(0) })
		return words(strconv.FormatBool(holds)), nil
	}

	return read(r, func() (values, error) {
		for {
			change, err := w.Next(ctx)
			if !change.Synced {
				return values{Words: [][]byte{[]byte(change.Topic), change.Payload}}, err
			}
		}
	})
}

func sendAll(ctx context.Context, c *client.Client, v values) error {
	qos := byte(number(cmp.Or(v.field("qos"), "2")))
	var all []*client.Pending
	for _, payload := range v.Words[1:] {
		m := client.Message{Topic: v.word(0), Payload: payload, QoS: qos, Retain: v.field("retain") != ""}
		pending, err := c.Send(ctx, m)
		if err != nil {
			return err
		}
		all = append(all, pending)
	}

	for _, pending := range all {
		if _, err := pending.Wait(ctx); err != nil {
			return err
		}
	}
	return nil
}

// swap reads the topics in a transaction, and gives the first one the value of the second.
func swap(ctx context.Context, c *client.Client, v values) error {
	var topics []string
	for i := range v.Words {
		topics = append(topics, v.word(i))
	}

	_, err := c.Transact(ctx, topics, func(tx *client.Tx) error {
		first := tx.Get(topics[0])
		tx.Set(topics[0], tx.Get(topics[1]))
		if v.field("half") == "" {
			tx.Set(topics[1], first)
		}
		return nil
	})
	return err
}

func seconds(text string) time.Duration {
	d, _ := time.ParseDuration(text + "s") // zero if the field is missing
	return d
}

func messageOf(v values) client.Message {
	m := client.Message{
		Topic:           v.word(0),
		Payload:         v.Words[1],
		Retain:          v.field("retain") != "",
		Once:            v.field("once"),
		Until:           seconds(v.field("until")),
		Delay:           seconds(v.field("delay")),
		ContentType:     v.field("content-type"),
		ResponseTopic:   v.field("response-topic"),
		CorrelationData: v.Fields["correlation"],
	}
	if qos := v.field("qos"); qos != "default" {
		m.QoS = byte(number(cmp.Or(qos, "1")))
	}
	if condition := v.field("if"); condition != "" {
		m.If = []client.Condition{client.Condition(condition)}
	}
	for _, pair := range strings.Fields(v.field("properties")) {
		name, value, _ := strings.Cut(pair, ":")
		m.Properties = append(m.Properties, client.Property{Name: name, Value: value})
	}
	return m
}

func versionOf(at client.Place) values {
	return values{Fields: map[string][]byte{"version": []byte(client.IfUnchanged("", at))}}
}

func describe(m client.Message, at client.Place, sender *client.Sender) values {
	var properties [][]byte
	for _, p := range m.Properties {
		properties = append(properties, []byte(p.Name+":"+p.Value))
	}

	v := versionOf(at)
	v.Words = [][]byte{[]byte(m.Topic), m.Payload}
	v.Fields["retain"] = []byte(strconv.FormatBool(m.Retain))
	v.Fields["content-type"] = []byte(m.ContentType)
	v.Fields["response-topic"] = []byte(m.ResponseTopic)
	v.Fields["correlation"] = m.CorrelationData
	v.Fields["properties"] = bytes.Join(properties, []byte(" "))
	if sender != nil {
		v.Fields["sender"] = []byte(sender.User)
	}
	return v
}
