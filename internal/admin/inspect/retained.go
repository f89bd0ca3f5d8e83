package inspect

import (
	"cmp"
	"context"
	"errors"
	"math"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/memory"
)

// maxPageBytes limits the size of a page of retained messages, even if it then has fewer rows
// than requested.
const maxPageBytes = 16 << 20

// pagePart is the part of a small node's memory that a page may have. JSON can make the page six times
// as long, and encoding copies it.
const pagePart = 512

// FitMemory makes pages shorter on a small node.
func (c *Cluster) FitMemory(limit memory.Limit) {
	c.fittedPage.Store(int64(limit.Fit(maxPageBytes, pagePart, 1)))
}

func (c *Cluster) pageBytes() int { return cmp.Or(int(c.fittedPage.Load()), maxPageBytes) }

// Scrolling selects a page of a list that has a cursor.
type Scrolling struct {
	Cursor string `query:"cursor" jsonschema:"the cursor of the previous page"`
	Limit  int    `query:"limit" default:"100" from:"1" to:"10000" jsonschema:"rows per page"`
}

// Scroll is a page of a list that is sorted by topic.
type Scroll[R any] struct {
	Data []R        `json:"data"`
	Meta ScrollMeta `json:"meta"`
}

// ScrollMeta describes a page.
type ScrollMeta struct {
	HasNext bool   `json:"hasnext"`
	Cursor  string `json:"cursor,omitzero" jsonschema:"pass this as the parameter cursor to get the next page"`
	Total   int    `json:"total" jsonschema:"the number of all retained messages of the cluster"`
	Index   uint64 `json:"index" jsonschema:"the index of the stream at which the page was read"`
}

func scrolled(m *replica.Machine, cursor string) ScrollMeta {
	return ScrollMeta{HasNext: cursor != "", Cursor: cursor, Total: m.Counts().Retained, Index: m.Index()}
}

// RetainedQuery filters retained messages.
type RetainedQuery struct {
	Filter     string `query:"filter" default:"#" jsonschema:"a topic filter; as in MQTT, # does not match topics that begin with $"`
	UnsafeText bool   `query:"unsafe_text" jsonschema:"only messages with a control character or non-character in their topic or properties"`
	OlderThan  *int64 `query:"older_than" to:"3153600000" jsonschema:"only messages of at least this many seconds, by consensus time; needs a quorum"`
	Scrolling
	Payloads
}

// ErrFilter is returned for an invalid topic filter.
var ErrFilter = errors.New("filter: want a topic filter such as sensors/+/heat, with # as %23 and + as %2B")

// Check validates the query.
func (q *RetainedQuery) Check() error {
	if !topic.ValidFilter(q.Filter) {
		return ErrFilter
	}
	return nil
}

// Retained returns a page of retained messages.
func (c *Cluster) Retained(ctx context.Context, q *RetainedQuery) (Scroll[Message], error) {
	var found []replica.Retained
	var cursor string
	var now int64
	bytes := 0
	take := func(r replica.Retained) bool {
		switch {
		case c.expired(&r):
		case q.OlderThan != nil && ageOf(&r, now) < *q.OlderThan:
		case q.UnsafeText && mqtt.SafeMessage(r.Message.Topic, r.Message.Properties):
		case len(found) == q.Limit || bytes > c.pageBytes():
			cursor = found[len(found)-1].Message.Topic
		default:
			found = append(found, r)
			bytes += q.rowBytes(&r)
		}
		return cursor == ""
	}
	var page Scroll[Message]
	err := c.walk(ctx, func(m *replica.Machine, goOn func() bool) {
		now = m.Time()
		for after, more := q.Cursor, true; more && cursor == ""; {
			after, more = m.SomeRetained(q.Filter, after, new(16), take)
			if !goOn() {
				return
			}
		}
		page.Meta = scrolled(m, cursor)
	}, nil)

	page.Data = container.Map(found, func(r replica.Retained) Message {
		shown := c.showRetained(&r, q.Payloads)
		if q.OlderThan != nil {
			shown.Age = ageOf(&r, now)
		}
		return shown
	})
	return page, err
}

// ageOf returns the whole seconds from a message's publication to a steady time.
func ageOf(r *replica.Retained, now int64) int64 {
	return max(0, now-(r.Time+r.Gaps)) / int64(time.Second)
}

// rowBytes returns how much a retained message counts towards maxPageBytes.
func (p Payloads) rowBytes(r *replica.Retained) int {
	user := cmp.Or(r.Message.Sender, &command.Sender{}).User
	return len(r.Message.Topic) + len(r.ClientID) + len(user) + len(r.Message.Properties) +
		min(len(r.Message.Payload), p.PayloadLimit)
}

// RetainedMessage returns the retained message of a topic, whole, or ErrNotFound.
func (c *Cluster) RetainedMessage(name string, visible bool) (Message, error) {
	var r replica.Retained
	var ok bool
	switch err := c.withState(func(m *replica.Machine) { r, ok = retainedAt(m, name) }); {
	case err != nil:
		return Message{}, err
	case !ok || c.expired(&r):
		return Message{}, ErrNotFound
	}
	return c.showRetained(&r, Payloads{math.MaxInt, visible}), nil
}

func retainedAt(m *replica.Machine, name string) (replica.Retained, bool) {
	r, ok := m.RetainedFrom(name, name)
	return r, ok && r.Message.Topic == name
}

func (c *Cluster) showRetained(r *replica.Retained, p Payloads) Message {
	shown := p.Show(r.Message)
	shown.Index, shown.Time, shown.From = r.Index, time.Unix(0, r.Time+r.Gaps).UTC(), r.ClientID
	shown.Version = history.MessageID{Index: r.Index, Number: r.Number}.String()
	shown.Until = r.Until.String()
	if r.Message.Sender != nil {
		shown.FromUser = r.Message.Sender.User
	}
	if r.Message.HasExpiry {
		shown.ExpiresAt = c.expiry(r)
	}
	return shown
}

func (c *Cluster) expiry(r *replica.Retained) time.Time {
	return c.cfg.State.SystemTime(r.Time + r.Message.Lag()).Add(time.Duration(r.Message.Expiry) * time.Second)
}

// expired reports whether a message has expired by the system's clock. The state may still have it,
// since the state machine's time does not advance while the cluster is idle.
func (c *Cluster) expired(r *replica.Retained) bool {
	return r.Message.HasExpiry && c.expiry(r).Before(time.Now())
}

// TopicQuery asks for one level of the tree of retained topics.
type TopicQuery struct {
	Prefix string `query:"prefix" jsonschema:"list the level below this topic prefix, which must end with a slash; absent: list the top level"`
	Scrolling
	Payloads
}

// Check validates the query.
func (q *TopicQuery) Check() error {
	if q.Prefix != "" && !strings.HasSuffix(q.Prefix, "/") {
		return errors.New("prefix: want a topic with a slash at its end")
	}
	return nil
}

// Branch is a node of the tree of retained topics.
type Branch struct {
	Name    string   `json:"name" jsonschema:"the last level of the topic, which may be empty"`
	Topic   string   `json:"topic"`
	Below   int      `json:"below" jsonschema:"how many retained messages there are below this topic"`
	Message *Message `json:"message,omitzero" jsonschema:"the retained message of this topic itself, if any"`
}

// Topics returns a page of the branches below a prefix.
func (c *Cluster) Topics(ctx context.Context, q *TopicQuery) (Scroll[Branch], error) {
	page := Scroll[Branch]{Data: []Branch{}}
	err := c.walk(ctx, func(m *replica.Machine, goOn func() bool) {
		for from, bytes := q.Cursor, 0; goOn(); {
			r, ok := m.RetainedFrom(q.Prefix, from)
			if !ok {
				page.Meta = scrolled(m, "")
				return
			}
			var b *Branch
			b, from = c.branch(m, q, &r)
			if b == nil {
				continue
			}
			if len(page.Data) == q.Limit || bytes > c.pageBytes() {
				page.Meta = scrolled(m, r.Message.Topic)
				return
			}
			page.Data, bytes = append(page.Data, *b), bytes+2*len(b.Topic)+q.rowBytes(&r)
		}
	}, nil)
	return page, err
}

// branch returns the Branch below q.Prefix that contains the given message, and the topic at which
// the search continues. The Branch is nil if it has only an expired message, or was listed already.
// The search can reach a Branch twice, because a topic and its subtopics need not be adjacent when
// sorted: "a b" is between "a" and "a/b".
func (c *Cluster) branch(m *replica.Machine, q *TopicQuery, first *replica.Retained) (_ *Branch, next string) {
	name, _, below := strings.Cut(first.Message.Topic[len(q.Prefix):], "/")
	b := &Branch{Name: name, Topic: q.Prefix + name, Below: m.RetainedBelow(q.Prefix + name)}
	if below {
		next = b.Topic + "0" // "0" follows "/" in ASCII, so this skips all topics below b.Topic
		if _, listed := retainedAt(m, b.Topic); listed {
			return nil, next
		}
		return b, next
	}
	next = b.Topic + "\x00"
	if !c.expired(first) {
		b.Message = new(c.showRetained(first, q.Payloads))
	} else if b.Below == 0 {
		return nil, next
	}
	return b, next
}
