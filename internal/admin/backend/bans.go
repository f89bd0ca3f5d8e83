package backend

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"strings"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/container"
)

// bans gives the admin API access to the broker's bans. It implements admin.Bans.
type bans struct{ *Parts }

func (b bans) List() []admin.Ban {
	return container.Map(b.Broker.Bans(), b.show)
}

func (b bans) show(e effect.BanEntry) admin.Ban {
	return admin.Ban{Kind: e.Kind.String(), Value: e.Value, Reason: e.Reason, Node: e.Node, Until: b.Broker.BanEnds(&e)}
}

func (b bans) Add(ctx context.Context, r admin.BanRequest) (admin.Ban, error) {
	target, err := banTarget(r.Kind, r.Value)
	if err == nil {
		err = command.CheckBanReason(r.Reason)
	}
	if err != nil {
		return admin.Ban{}, fmt.Errorf("%w: %w", admin.ErrBadBan, err)
	}
	e, err := b.Broker.Ban(ctx, &command.Ban{Target: target, Seconds: r.Seconds, Reason: r.Reason})
	switch {
	case errors.Is(err, broker.ErrTooManyBans):
		return admin.Ban{}, fmt.Errorf("%w: %d; lift other bans first, or free memory or disk if that is full",
			admin.ErrTooManyBans, len(b.Broker.Bans()))
	case err != nil:
		return admin.Ban{}, err
	}

	ban := b.show(e)
	ban.Warning = b.warning(target)
	return ban, nil
}

// alias matches what the log shows in place of a name that may be secret.
var alias = regexp.MustCompile(`^hidden-[0-9a-f]{20}$`)

// warning says why a ban is unlikely to match the clients that the operator means, or returns "".
func (b bans) warning(t command.BanTarget) string {
	if t.Kind == command.BanAddress {
		network := netip.MustParsePrefix(t.Value)
		if network.IsSingleIP() && (network.Addr().IsUnspecified() || network.Addr().IsMulticast()) {
			return "no client connects from this address; ban a client's address, or a prefix such as 192.0.2.0/24"
		}
		return ""
	}

	isUser := t.Kind == command.BanUser
	allAnonymous := b.Broker.IgnoresNames() && !b.Logins.CertifiesUsers() && !b.Logins.Local.Trusts()
	switch {
	case isUser && allAnonymous:
		return "the ban has no effect while this node has no users, since it ignores user names; ban the client id or the address"
	case isUser && t.Value == account.UserNamed("").String():
		return "anonymous clients have no user name; ban the client id or the address"
	case t.Value == "***", !isUser && alias.MatchString(t.Value):
		return "the log shows this in place of a name that may be secret; ban the name in the list of clients"
	case strings.HasPrefix(t.Value, "*"), strings.HasSuffix(t.Value, "*"), strings.HasSuffix(t.Value, "#"):
		return "a ban has no wildcards, and matches only this exact name; access rules in users.toml can deny a prefix"
	case t.Value != strings.TrimSpace(t.Value):
		return "the name begins or ends with white space, and matches only clients that send that too"
	case !isUser && strings.HasPrefix(t.Value, bridges.Client("")):
		return "a ban does not stop a bridge; use `foxmq bridge pause`"
	}
	return ""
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

func banTarget(kind, value string) (command.BanTarget, error) {
	k := command.ParseBanKind(kind)
	if k == 0 {
		return command.BanTarget{}, fmt.Errorf("kind %q: want client, user or address", kind)
	}
	return command.NewBanTarget(k, value)
}
