package admin

import (
	"cmp"
	"context"
	"errors"
	"math"
	"strings"

	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/container"
)

type refusedQuery struct {
	Name   string `query:"name" jsonschema:"list only the messages of this bridge, even if it has been removed"`
	Cursor string `query:"cursor" jsonschema:"the cursor from the previous page"`
	Limit  int    `query:"limit" default:"100" from:"1" to:"10000" jsonschema:"rows per page"`
}

func (q *refusedQuery) Check() error {
	if q.Name == "" {
		return nil
	}
	return checkBridgeName(q.Name)
}

// checkBridgeName refuses invalid names. The name becomes part of a topic filter, so it must not
// contain wildcards.
func checkBridgeName(name string) error {
	if !command.ValidBridgeName(name) {
		return errors.New("name: want a bridge's name, in lower-case letters, digits, - and _")
	}
	return nil
}

type refusedAll struct{ bridgeName }

func (in *refusedAll) Check() error { return checkBridgeName(in.Name) }

type refusedOne struct {
	bridgeName
	ID string `path:"id" jsonschema:"the message's ID"`
}

func (in *refusedOne) Check() error {
	if !topic.ValidName(in.ID) || strings.Contains(in.ID, "/") {
		return errors.New("id: want the ID of a message that a bridge has set aside")
	}
	return checkBridgeName(in.Name)
}

type resendOne struct {
	refusedOne
	Topic string `query:"topic" jsonschema:"the topic on which to publish a message that came from the remote system; absent: the bridge's rules choose it"`
}

func (s *Server) refusedRoutes() []route {
	const role = tokens.Administrator
	return []route{
		operation("GET /v1/bridges/refused", tokens.Viewer,
			"List the messages that bridges could not deliver and have set aside", s.listRefused),
		operation("POST /v1/bridges/{name}/resend", role, "Resend all messages that a bridge has set aside",
			ordered(func(ctx context.Context, in *refusedAll) (bridge.Resent, error) {
				return s.resend(ctx, in.Name, "+", "")
			})),
		operation("POST /v1/bridges/{name}/resend/{id}", role, "Resend one message that a bridge has set aside",
			ordered(func(ctx context.Context, in *resendOne) (bridge.Resent, error) {
				return s.resend(ctx, in.Name, in.ID, in.Topic)
			})),
		operation("DELETE /v1/bridges/{name}/refused", role,
			"Remove the messages that a bridge has set aside", ordered(s.discardRefused)),
		operation("DELETE /v1/bridges/{name}/refused/{id}", role, "Remove one set-aside message",
			ordered(func(ctx context.Context, in *refusedOne) (none, error) {
				return s.deleteRetained(ctx, &topicPath{bridges.RefusedTopics(in.Name) + in.ID})
			})),
	}
}

func (s *Server) listRefused(ctx context.Context, q *refusedQuery) (bridge.Refusals, error) {
	page, err := s.cfg.Bridges.Refusals(cmp.Or(q.Name, "+"), q.Cursor, q.Limit)
	for i := 0; i < len(page.Data) && !seesPayloads(ctx); i++ {
		page.Data[i].Reason = bridge.Redact(page.Data[i].Reason)
	}
	return page, err
}

func (s *Server) resend(ctx context.Context, name, id, to string) (bridge.Resent, error) {
	done, err := s.cfg.Bridges.Resend(ctx, name, id, to)
	if err == nil && done.Sent == 0 && done.Kept > 0 {
		return done, conflict("nothing is sent again: %s", done.Reason)
	}
	return done, bridgeError(err)
}

func (s *Server) discardRefused(ctx context.Context, in *refusedAll) (none, error) {
	err := s.cfg.Bridges.Steer(ctx, in.Name, command.Discard)
	if !errors.Is(err, bridge.ErrUnknown) {
		return none{}, bridgeError(err)
	}

	// A removed bridge may have left messages. Refusals fails only if the node has stopped.
	left, _ := s.cfg.Bridges.Refusals(in.Name, "", math.MaxInt)
	if len(left.Data) == 0 {
		return none{}, bridgeError(err)
	}
	topics := container.Map(left.Data, func(r bridge.Refusal) string { return bridges.RefusedTopics(in.Name) + r.ID })
	return none{}, s.clearRetained(ctx, topics...)
}
