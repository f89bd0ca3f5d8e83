package kafka

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/foxmq/foxmq/internal/bridge/side"
)

// maxTargets bounds the topics that a connection remembers. Publishers may choose their names.
const maxTargets = 50_000

// target is what a connection knows about a topic that it writes to.
type target struct {
	found bool
	err   error     // why it is missing
	since time.Time // when it was first needed
}

// describe asks for topics, which creates them if the brokers do that.
func describe(ctx context.Context, client *kgo.Client, names iter.Seq[string]) ([]kmsg.MetadataResponseTopic, error) {
	request := &kmsg.MetadataRequest{AllowAutoTopicCreation: true}
	for name := range names {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	if request.Topics == nil { // it would ask for all
		return nil, nil
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(response.Topics, func(t kmsg.MetadataResponseTopic) bool { return t.Topic == nil }), nil
}

// findTargets asks for the topics of a batch that have not been found yet.
func (c *conn) findTargets(ctx context.Context, batch []entry) error {
	if c.targets == nil || len(c.targets) > maxTargets {
		c.targets = map[string]*target{}
	}
	sought := map[string]*target{}
	for i := range batch {
		name := batch[i].Topic
		if c.targets[name] == nil {
			c.targets[name] = &target{since: time.Now()}
		}
		if t := c.targets[name]; !t.found {
			sought[name] = t
		}
	}
	topics, err := describe(ctx, c.client, maps.Keys(sought))
	for _, answer := range topics {
		switch t, code := sought[*answer.Topic], answer.ErrorCode; {
		case t == nil:
		case code == kerr.UnknownTopicOrPartition.Code || code == kerr.TopicAuthorizationFailed.Code:
			t.err = fmt.Errorf("topic %s: %w", *answer.Topic, kerr.ErrorForCode(code))
		default: // the producer deals with other errors
			t.found, t.err = true, nil
		}
	}
	return err
}

// holdMissing gives the entries of missing topics their outcomes, and reports whether there are any. They wait, since the topic may
// be about to be created. But a transaction cannot pass them, so they are refused if they hold up others after the timeout.
func (c *conn) holdMissing(batch []entry) (held bool) {
	blocking := c.id != "" && slices.ContainsFunc(batch, func(e entry) bool { return c.targets[e.Topic].found })
	for i := range batch {
		t := c.targets[batch[i].Topic]
		if t.err == nil {
			continue
		}
		*batch[i].outcome, held = t.err, true
		if blocking && time.Since(t.since) > c.settings.Patience() {
			*batch[i].outcome = &side.Refusal{Reason: t.err.Error()}
		}
	}
	return held
}
