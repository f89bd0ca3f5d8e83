package backend

import (
	"context"
	"errors"
	"fmt"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/container"
)

// bans gives the admin API access to the broker's bans. It implements admin.Bans.
type bans struct{ *Parts }

func (b bans) List() []admin.Ban {
	return container.Map(b.Broker.Bans(), b.show)
}

func (b bans) show(e replica.BanEntry) admin.Ban {
	return admin.Ban{Kind: e.Kind.String(), Value: e.Value, Reason: e.Reason, Node: e.Node, Until: b.Broker.BanEnds(&e)}
}

func (b bans) Add(ctx context.Context, r admin.BanRequest) (admin.Ban, error) {
	target, err := banTarget(r.Kind, r.Value)
	if err == nil {
		err = replica.CheckBanReason(r.Reason)
	}
	if err != nil {
		return admin.Ban{}, fmt.Errorf("%w: %w", admin.ErrBadBan, err)
	}
	e, err := b.Broker.Ban(ctx, &replica.Ban{Target: target, Seconds: r.Seconds, Reason: r.Reason})
	switch {
	case errors.Is(err, broker.ErrTooManyBans):
		return admin.Ban{}, fmt.Errorf("%w: %d; lift other bans first", admin.ErrTooManyBans, len(b.Broker.Bans()))
	case err != nil:
		return admin.Ban{}, err
	}
	return b.show(e), nil
}

func (b bans) Remove(ctx context.Context, kind, value string) error {
	target, err := banTarget(kind, value)
	if err != nil {
		return fmt.Errorf("%w: %w", admin.ErrBadBan, err)
	}
	err = b.Broker.Unban(ctx, target)
	if errors.Is(err, broker.ErrNotBanned) {
		return admin.ErrNotBanned
	}
	return err
}

func banTarget(kind, value string) (replica.BanTarget, error) {
	k := replica.ParseBanKind(kind)
	if k == 0 {
		return replica.BanTarget{}, fmt.Errorf("kind %q: want client, user or address", kind)
	}
	return replica.NewBanTarget(k, value)
}
