//go:build !foxmq_light

package kafka

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxTargets bounds the topics that a connection remembers. Publishers may choose their names.
const maxTargets = 50_000

// describe requests the metadata of topics. That creates them if the brokers create topics automatically.
func describe(ctx context.Context, client *kgo.Client, names iter.Seq[string]) ([]kmsg.MetadataResponseTopic, error) {
	request := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, IncludeTopicAuthorizedOperations: true}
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

// forbids reports whether the brokers say that the user lacks a right to a topic. Not all of them list the rights.
func forbids(t *kmsg.MetadataResponseTopic, right kmsg.ACLOperation) bool {
	return t.AuthorizedOperations&(1<<kmsg.ACLOperationDescribe) != 0 && t.AuthorizedOperations&(1<<right) == 0
}

// unwritable returns why a topic cannot be written to. It only looks for errors after which the producer would fail the records of all
// topics.
func (c *conn) unwritable(t *kmsg.MetadataResponseTopic) error {
	switch code := t.ErrorCode; {
	case code == kerr.UnknownTopicOrPartition.Code || code == kerr.TopicAuthorizationFailed.Code:
		return kerr.ErrorForCode(code)
	case forbids(t, kmsg.ACLOperationWrite):
		return errors.New("the user lacks the permission Write")
	case c.id != "" && forbids(t, kmsg.ACLOperationRead):
		return errors.New("the user lacks the permission Read, which storing the place needs")
	}
	return nil
}

// holdMissing looks up the topics of a batch that are not known yet. Entries whose topic is missing or forbidden get an error as their
// outcome, so that they are retried later.
func (c *conn) holdMissing(ctx context.Context, batch []entry) error {
	if c.found == nil || len(c.found) > maxTargets {
		c.found = map[string]bool{}
	}
	sought := map[string]error{}
	for i := range batch {
		if name := batch[i].Topic; !c.found[name] {
			sought[name] = kerr.UnknownTopicOrPartition
		}
	}
	topics, err := describe(ctx, c.client, maps.Keys(sought))
	if err != nil {
		return err
	}
	for i := range topics {
		name := *topics[i].Topic
		sought[name] = c.unwritable(&topics[i])
		c.found[name] = sought[name] == nil
	}
	for i := range batch {
		if e := &batch[i]; !c.found[e.Topic] {
			*e.outcome = fmt.Errorf("topic %s: %w", e.Topic, sought[e.Topic])
		}
	}
	return nil
}
