package admin

import (
	"cmp"
	"context"
	"errors"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/container"
)

type topicPath struct {
	Topic string `path:"topic"`
}

type retainedRead struct {
	topicPath
	Latest bool `query:"latest" jsonschema:"first wait for every message that any node has acknowledged, as foxmq get does"`
}

func (s *Server) retainedRoutes() []route {
	return routesIf(s.cfg.Cluster != nil,
		operation("GET /v1/retained", tokens.Viewer, "Retained messages, by topic", s.listRetained),
		operation("GET /v1/retained/{topic...}", tokens.Viewer,
			"A retained message with its whole payload", s.readRetained),
		operation("DELETE /v1/retained/{topic...}", tokens.Administrator,
			"Delete a retained message by publishing an empty one, which subscribers get", ordered(s.deleteRetained)),
		operation("POST /v1/retained/delete", tokens.Administrator,
			"Delete up to 10,000 retained messages, each only if it still has its version", ordered(s.deleteVersions)),
		operation("GET /v1/topics", tokens.Viewer, "One level of the tree of retained topics", s.listTopics),
	)
}

func (s *Server) listRetained(ctx context.Context, q *inspect.RetainedQuery) (inspect.Scroll[inspect.Message], error) {
	// The state's time stands still while the cluster is idle, and this node's clock may be wrong.
	if q.OlderThan != nil {
		if err := catchUp(ctx); err != nil {
			return inspect.Scroll[inspect.Message]{}, err
		}
	}

	q.Visible = seesPayloads(ctx)
	return s.cfg.Cluster.Retained(ctx, q)
}

func (s *Server) listTopics(ctx context.Context, q *inspect.TopicQuery) (inspect.Scroll[inspect.Branch], error) {
	q.Visible = seesPayloads(ctx)
	return s.cfg.Cluster.Topics(ctx, q)
}

func (s *Server) readRetained(ctx context.Context, in *retainedRead) (inspect.Message, error) {
	if in.Latest && s.cfg.Host != nil {
		ctx, cancel := context.WithTimeout(ctx, orderTimeout)
		defer cancel()
		// A Tick is an empty command. Once this node has applied it, the node has also applied
		// every message that was acknowledged before.
		if _, err := s.orderIfSupported(ctx, level.Snapshots, &command.Tick{}); err != nil {
			return inspect.Message{}, notOrdered(err)
		}
	}
	return s.showRetained(ctx, &in.topicPath)
}

func (s *Server) showRetained(ctx context.Context, in *topicPath) (inspect.Message, error) {
	m, err := s.cfg.Cluster.RetainedMessage(in.Topic, seesPayloads(ctx))
	if errors.Is(err, inspect.ErrNotFound) {
		err = notFound("nothing is retained on this topic")
	}
	return m, err
}

func (s *Server) deleteRetained(ctx context.Context, in *topicPath) (none, error) {
	_, err := s.showRetained(ctx, in)
	if err == nil {
		err = s.clearRetained(ctx, in.Topic)
	}
	return none{}, err
}

// clearRetained publishes empty retained messages. Unlike the routes that publish, it accepts
// topics below $foxmq/.
func (s *Server) clearRetained(ctx context.Context, topics ...string) error {
	packets := container.Map(topics, func(name string) mqtt.Publish {
		return mqtt.Publish{Topic: name, QoS: 1, Retain: true}
	})
	_, errs := s.publisher.send(ctx, s.dialConfig, packets...)
	return publishError(cmp.Or(errs...))
}
