package admin

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/envelope"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// maxBulk is the largest number of messages in one request.
const maxBulk = 10_000

// Publish is a message to publish.
type Publish struct {
	Topic      string             `json:"topic"`
	Payload    string             `json:"payload,omitzero"`
	Encoding   string             `json:"payload_encoding,omitzero" jsonschema:"plain, the default, or base64"`
	QoS        byte               `json:"qos,omitzero" jsonschema:"the QoS for delivery to subscribers; at any QoS, the response waits until the message is ordered"`
	Retain     bool               `json:"retain,omitzero"`
	Properties inspect.Properties `json:"properties,omitzero"`

	If     conditions `json:"if,omitempty" jsonschema:"conditions, such as absent or a version; unless all hold, the answer is 409"`
	Once   string     `json:"once,omitzero" jsonschema:"an ID; another message with it within two minutes has no effect"`
	Delay  string     `json:"delay,omitzero" jsonschema:"publish it this much later, such as 90s"`
	At     time.Time  `json:"at,omitzero" jsonschema:"publish it at this time"`
	Timer  string     `json:"timer,omitzero" jsonschema:"names a delayed message, which replaces a waiting one of that name"`
	Cancel string     `json:"cancel,omitzero" jsonschema:"remove the waiting message of this name, and publish nothing"`
	Until  string     `json:"until,omitzero" jsonschema:"retain it, and delete it this much later unless it is replaced, such as 30s"`
}

// Published is the result of publishing a message.
type Published struct {
	Index   uint64    `json:"index,omitzero" jsonschema:"the message's index in the stream, the same on all nodes"`
	Number  uint32    `json:"number,omitzero" jsonschema:"tells apart messages with one index; the version is then INDEX.NUMBER"`
	Time    time.Time `json:"time,omitzero" jsonschema:"the message's consensus time"`
	Code    string    `json:"code,omitzero" jsonschema:"an error code; replaces index and time if this message of a bulk request was not ordered"`
	Message string    `json:"message,omitzero" jsonschema:"why the message was not ordered"`
	Dropped string    `json:"dropped,omitzero" jsonschema:"why a work queue has dropped the message, such as queue_full; in an atomic publish, any of its messages"`
}

// The size limit of these request bodies is enough for the longest MQTT packet in base64.
type (
	publication struct {
		Body Publish `to:"25165824"`
	}
	bulk struct {
		Body publishList `to:"25165824"`
	}
)

type (
	publishList []Publish
	conditions  []string
)

func (l *publishList) UnmarshalJSON(text []byte) error {
	return decodeList(text, decodeJSON, (*[]Publish)(l), maxBulk, "messages")
}

func (c *conditions) UnmarshalJSON(text []byte) error {
	err := decodeList(text, json.Unmarshal, (*[]string)(c), command.MaxConditions, "conditions")
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		wrong.Field = "if" // the outer decoder adds no path to this method's errors
	}
	return err
}

// decodeList counts the elements first, so that a list that is too long is refused before memory is
// allocated for it.
func decodeList(text []byte, decode func([]byte, any) error, into any, most int, what string) error {
	var count []struct{}
	json.Unmarshal(text, &count) //nolint:errcheck // decode below reports the error
	if len(count) > most {
		return fmt.Errorf("%d %s: want at most %d", len(count), what, most)
	}
	return decode(text, into)
}

func (s *Server) publishRoutes() []route {
	return routesIf(s.cfg.Dial != nil,
		operation("POST /v1/publish", tokens.Publisher, "Publish a message, and answer when it is ordered", s.publish),
		operation("POST /v1/publish/bulk", tokens.Publisher,
			"Publish up to 10,000 messages in the order of the list; if one is malformed, none is published; one that the broker refuses fails alone",
			s.publishBulk),
		operation("POST /v1/publish/atomic", tokens.Publisher,
			"Publish up to 64 messages at one index, all of them or none", s.publishAtomic),
	)
}

func (s *Server) publish(ctx context.Context, in *publication) (Published, error) {
	addLogField(ctx, "topic", in.Body.Topic)
	packet, err := in.Body.packet()
	if err != nil {
		return Published{}, badRequest("%v", err)
	}
	results, errs := s.publisher.send(ctx, s.dialConfig, packet)
	return results[0], publishError(errs[0])
}

func (s *Server) publishBulk(ctx context.Context, in *bulk) (_ []Published, err error) {
	addLogField(ctx, "messages", len(in.Body))
	packets := make([]mqtt.Publish, len(in.Body))
	for i := range packets {
		packets[i], err = in.Body[i].packet()
		if err != nil {
			return nil, badRequest("message %d: %v", i+1, err)
		}
	}
	results, errs := s.publisher.send(ctx, s.dialConfig, packets...)
	if len(errs) > 0 && !slices.Contains(errs, nil) {
		return nil, publishError(errs[len(errs)-1])
	}
	for i := range results {
		if errs[i] != nil {
			why := describe(publishError(errs[i]))
			results[i].Code, results[i].Message = why.Code, why.Message
		}
	}
	return results, nil
}

func publishError(err error) error {
	refused, ok := errors.AsType[*client.RefusedError](err)
	if !ok {
		return notOrdered(err)
	}
	if refused.Failed != "" {
		unmet := &Error{
			Status:  http.StatusConflict,
			Code:    "CONDITION_FAILED",
			Message: refused.Reason,
			Failed:  refused.Failed,
		}
		if refused.Found.Index > 0 {
			unmet.Version = refused.Found.String()
		}
		return unmet
	}
	status := http.StatusBadRequest
	if refused.Code == mqtt.QuotaExceeded {
		status = http.StatusServiceUnavailable
	}
	return refusal(status, "REFUSED", "refused: %s (0x%02X)",
		cmp.Or(refused.Reason, refused.Code.String()), byte(refused.Code))
}

// packet converts the message to a PUBLISH. It refuses a message that is invalid in MQTT, since the
// broker would close the connection.
func (pub *Publish) packet() (mqtt.Publish, error) {
	m, err := (&envelope.JSONMessage{
		Topic:      pub.Topic,
		Payload:    pub.Payload,
		Encoding:   pub.Encoding,
		Properties: pub.Properties,
	}).Decode()
	if err != nil {
		return mqtt.Publish{}, err
	}
	p := mqtt.Publish{
		Topic:     m.Topic,
		Payload:   m.Payload,
		QoS:       pub.QoS,
		Retain:    pub.Retain,
		Expiry:    m.Expiry,
		HasExpiry: m.HasExpiry,
		Forward:   m.Properties,
	}

	if _, err := time.ParseDuration(cmp.Or(pub.Delay, "0")); err != nil {
		return p, errors.New("delay: want a duration such as 90s or 1h30m")
	}
	if _, err := time.ParseDuration(cmp.Or(pub.Until, "0")); err != nil {
		return p, errors.New("until: want a duration such as 30s; a request has no connection or session")
	}

	switch {
	case pub.isForPrograms():
		err = errors.New("topic: topics below $foxmq/ are reserved for programs that embed a node")
	case pub.QoS > 2:
		err = errors.New("qos: want 0, 1 or 2")
	default:
		err = (&client.Instructions{
			If:     pub.If,
			Once:   pub.Once,
			Delay:  pub.Delay,
			At:     pub.At,
			Timer:  pub.Timer,
			Cancel: pub.Cancel,
			Until:  pub.Until,
		}).AddTo(&p)
	}
	return p, err
}

// isForPrograms reports whether the message would be published below $foxmq/, which is reserved for
// programs that embed a node. The API must refuse such a message itself, because the broker trusts
// the API's connection. $foxmq/first/TOPIC is open to all, and does not count.
func (pub *Publish) isForPrograms() bool {
	name := pub.Topic
	if rest, delayed := strings.CutPrefix(name, topic.DelayPrefix); delayed {
		_, name, _ = strings.Cut(rest, "/")
	}
	return strings.HasPrefix(name, topic.ProgramPrefix) && !topic.IsForm(name)
}

// dialConfig returns the parameters with which the API connects to its own node as an MQTT client.
func (s *Server) dialConfig() client.DialConfig {
	return client.DialConfig{
		Dial:    s.cfg.Dial,
		Retry:   client.UnlessForbidden,
		Options: client.Options{ClientID: inspect.OwnClients + rand.Text(), Inflight: maxBulk},
	}
}

// publisherIdle is how long the publisher stays connected after a request has begun. It is longer
// than a request may take.
const publisherIdle = 2 * orderTimeout

// publisher is the MQTT client through which the API publishes, so that its messages are handled
// like all others.
type publisher struct {
	mu     sync.Mutex
	client *client.Publisher // nil before the first request; guarded by mu
	idle   *time.Timer       // closes client; guarded by mu
}

func (p *publisher) connect(dialConfig func() client.DialConfig) *client.Publisher {
	p.mu.Lock()
	defer p.mu.Unlock()
	// A client that was refused has ended, and trust.toml may have changed since.
	if p.client == nil || !p.idle.Stop() || p.client.Err() != nil {
		p.client = client.NewPublisher(dialConfig())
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

// send publishes messages in order, and returns a result or an error for each.
func (p *publisher) send(
	ctx context.Context, dialConfig func() client.DialConfig, packets ...mqtt.Publish,
) ([]Published, []error) {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	through := p.connect(dialConfig)
	send := through.Send
	if len(packets) == 1 {
		send = through.SendCertain
	}

	sent := make([]*client.Sent, len(packets))
	results := make([]Published, len(packets))
	errs := make([]error, len(packets))
	for i := range packets {
		errs[i] = ctx.Err()
		if errs[i] == nil {
			sent[i], errs[i] = send(ctx, packets[i])
		}
	}
	for i, s := range sent {
		if s != nil {
			at, err := s.Wait(ctx)
			results[i] = publishedAt(at, s)
			errs[i] = err
		}
	}
	return results, errs
}

func publishedAt(at client.Position, s *client.Sent) Published {
	return Published{Index: at.Index, Number: at.Number, Time: at.Time, Dropped: s.Dropped()}
}
