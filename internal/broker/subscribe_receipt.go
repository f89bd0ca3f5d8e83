package broker

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker/quota"
	"github.com/foxmq/foxmq/internal/history/receipt"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/users"
)

// These errors say why a client gets no receipt.
var (
	errReceiptRule   = errors.New("a rule denies this client the receipt")
	errNoReceipts    = errors.New("this node keeps no history; receipts need --keep-stream")
	errReceiptSize   = errors.New("the receipt exceeds the client's Maximum Packet Size; ask for a detached one")
	errReceiptDenied = errors.New(
		"a receipt is only for the message's publisher and for clients that may subscribe to its topic",
	)
)

// wantsReceipt reports whether a SUBSCRIBE is a request for a receipt: a proof that a message
// was ordered.
func wantsReceipt(p *mqtt.Subscribe) bool {
	return len(p.Subscriptions) == 1 && strings.HasPrefix(p.Subscriptions[0].Filter, receipt.Topics)
}

// sendReceipt answers a request for a receipt with SUBACK and one message, and makes no
// subscription. No packets are read from the client meanwhile, so it has only one request
// in progress.
func (c *client) sendReceipt(p *mqtt.Subscribe) error {
	if err := c.outbox.awaitControl(); err != nil {
		return err
	}
	message, code, err := c.receipt(p)
	if errors.Is(err, errHook) {
		return err
	}

	r := &request{client: c, packetID: p.PacketID, codes: []mqtt.ReasonCode{code}}
	if err != nil {
		c.logRefusal("receipt refused", zap.Error(err))
		r.explanation.reason = err.Error()
		r.answer()
		return nil
	}
	r.answer()

	m := &command.Message{Topic: message.Topic, Payload: message.Payload}
	e := entry(outgoing{message: m, extras: extras(message.SubscriptionIDs, nil, false)}, 0)

	// Only the goroutine that applies ordered commands may add to the count of bytes in all
	// clients' queues (queueTotal).
	return c.withState(func(*replica.Machine) {
		c.outbox.push(&e)
		c.broker.queued.flush()
		c.outbox.wake()
	})
}

// receipt returns the message with the receipt, and the reason code for SUBACK.
func (c *client) receipt(p *mqtt.Subscribe) (*mqtt.Publish, mqtt.ReasonCode, error) {
	message := &mqtt.Publish{Topic: p.Subscriptions[0].Filter, SubscriptionIDs: idList(p.SubscriptionID)}
	q, err := receipt.ParseTopic(message.Topic)
	if err != nil {
		return nil, mqtt.TopicFilterInvalid, err
	}
	if !c.decide(&users.Question{Subscribe: true, Topic: message.Topic, QoS: p.Subscriptions[0].QoS}).May {
		c.broker.counters.DeniedSubscriptions.Add(1)
		return nil, mqtt.NotAuthorized, errReceiptRule
	}
	issuer := c.broker.config.Receipts
	if issuer == nil {
		return nil, mqtt.ImplementationSpecificError, errNoReceipts
	}

	c.source.Pause()
	message.Payload, err = c.issueWithinShare(issuer, q)
	switch {
	case errors.Is(err, errReceiptDenied):
		c.broker.counters.DeniedSubscriptions.Add(1)
		return nil, mqtt.NotAuthorized, err
	case errors.Is(err, receipt.ErrTimeout):
		return nil, mqtt.UnspecifiedError, err
	case err != nil:
		return nil, mqtt.ImplementationSpecificError, err
	case !c.outbox.fits(message.Size(c.version)):
		return nil, mqtt.QuotaExceeded, errReceiptSize
	}
	return message, mqtt.Success, nil
}

// permitReceipt returns nil if the client published the message, or may subscribe to its topic.
func (c *client) permitReceipt(m *leaf.Item) error {
	if c.program != nil || c.published(m) {
		return nil
	}

	qos := slices.IndexFunc([]byte{0, 1, 2}, func(qos byte) bool {
		_, all := c.standing().rights.MayRead(c.user, c.id, m.Topic, qos)
		return all
	})
	mayRead := qos >= 0 &&
		c.standing().rights.MayReceive(c.user, c.id, m.Topic) &&
		c.mayReceiveOriginal(m.Topic, m.Properties)
	if !mayRead || topic.IsDirect(m.Topic) { // no subscription matches a direct message
		return errReceiptDenied
	}

	s := mqtt.Subscription{Filter: m.Topic, QoS: byte(qos)}
	c.source.TakeTurn() // a hook may run only while this client is scheduled to handle packets
	err := c.callSubscribeHook(&s)
	c.source.Pause()
	switch {
	case errors.Is(err, errHook):
		return err
	case err != nil || !topic.Match(s.Filter, m.Topic):
		return errReceiptDenied
	}
	return nil
}

// published reports whether the client counts as the publisher of a message. The client id alone
// proves nothing, since anybody can choose it, so the user must be the same. Devices that share a
// user may have different permissions, so a client whose id differs from the publisher's must also
// be allowed to publish to the topic.
func (c *client) published(m *leaf.Item) bool {
	if m.User != c.user && m.User != c.shownUser() {
		return false
	}

	// The message may also be from a bridge, a program, or a user whose name the stream did
	// not record.
	if m.User == "" {
		return m.ClientID == c.id && c.mayPublish(m.Topic, m.QoS, m.Retain, false)
	}
	return m.ClientID == c.id || c.mayPublish(m.Topic, m.QoS, m.Retain, false)
}

// The node issues only a limited number of receipts at a time (PoolReceipts). receiptWait is how
// long a request waits if its user has used up its share of that number.
const receiptWait = 20 * time.Second

// issueWithinShare issues a receipt as soon as the user's share allows it.
func (c *client) issueWithinShare(issuer *receipt.Issuer, q receipt.Request) ([]byte, error) {
	ctx, cancel := context.WithTimeout(c.ctx, receiptWait)
	defer cancel()
	if !c.await(ctx, quota.PoolReceipts, 1) {
		return nil, receipt.ErrTimeout
	}
	defer c.account().Charge(quota.PoolReceipts, -1)
	return issuer.Issue(c.ctx, q, c.permitReceipt)
}
