package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// RetainedVersion names one version of a retained message.
type RetainedVersion struct {
	Topic   string `json:"topic"`
	Version string `json:"version" jsonschema:"from GET /v1/retained"`
}

// DeletedRetained is the answer to POST /v1/retained/delete.
type DeletedRetained struct {
	Deleted int    `json:"deleted"`
	Changed int    `json:"changed" jsonschema:"messages that were already replaced or gone"`
	Refused int    `json:"refused" jsonschema:"messages whose deletion the broker has refused"`
	Reason  string `json:"reason,omitzero" jsonschema:"the topic and cause of the first refusal"`
}

// Add adds the answer to a later request.
func (d *DeletedRetained) Add(more DeletedRetained) {
	d.Deleted += more.Deleted
	d.Changed += more.Changed
	d.Refused += more.Refused
	d.Reason = cmp.Or(d.Reason, more.Reason)
}

// refuse counts a message that stays.
func (d *DeletedRetained) refuse(name, why string) {
	d.Add(DeletedRetained{Refused: 1, Reason: fmt.Sprintf("%.200q: %s", name, why)})
}

type retainedDeletion struct {
	Body versionList `to:"25165824"`
}

type versionList []RetainedVersion

func (l *versionList) UnmarshalJSON(text []byte) error {
	return decodeList(text, decodeJSON, (*[]RetainedVersion)(l), maxBulk, "messages")
}

// deleteVersions publishes an empty message on each topic, on the condition that the topic still has
// the given version. The stream decides that, so a message that was written meanwhile stays.
func (s *Server) deleteVersions(ctx context.Context, in *retainedDeletion) (done DeletedRetained, err error) {
	addLogField(ctx, "messages", len(in.Body))
	var packets []mqtt.Publish
	for i, v := range in.Body {
		// An earlier release may have retained a message on what is now read as an instruction.
		if topic.IsForm(v.Topic) {
			done.refuse(v.Topic, "this topic is reserved; delete it alone, without a filter or an age")
			continue
		}

		p, err := v.deletion()
		if err != nil {
			return DeletedRetained{}, badRequest("message %d: %v", i+1, err)
		}
		packets = append(packets, p)
	}

	if s.cfg.Host != nil && s.cfg.Host.Node().Level() < level.Instructions {
		return done, fmt.Errorf("%w: deleting many retained messages needs machine level %d",
			ErrLevel, level.Instructions)
	}

	_, errs := s.publisher.send(ctx, s.dialConfig, packets...)
	for i, failure := range errs {
		refused, isRefusal := errors.AsType[*client.RefusedError](failure)
		switch {
		case failure == nil:
			done.Deleted++
		case !isRefusal:
			err = cmp.Or(err, notOrdered(failure))
		case refused.Failed != "":
			done.Changed++
		default:
			done.refuse(packets[i].Topic, describe(publishError(failure)).Message)
		}
	}

	addLogField(ctx, "deleted", done.Deleted)
	return done, withProgress(err, "deletions", done.Deleted)
}

// deletion returns the PUBLISH that deletes this version. It refuses an invalid one, since the broker
// would close the connection.
func (v *RetainedVersion) deletion() (mqtt.Publish, error) {
	p := mqtt.Publish{Topic: v.Topic, QoS: 1, Retain: true}
	if !topic.ValidName(v.Topic) {
		return p, errors.New("topic: want the topic of a retained message, without wildcards")
	}
	if _, ok := history.ParseMessageID(v.Version); !ok {
		return p, errors.New("version: want a version from GET /v1/retained, such as 17 or 17.2")
	}

	err := (&client.Instructions{If: []string{v.Version}}).AddTo(&p)
	return p, err
}
