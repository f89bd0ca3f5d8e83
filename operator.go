package foxmq

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/admin/web"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/replica"
)

// openAdmin opens the listener for operators.
func (i *instance) openAdmin() (*admin.Server, error) {
	cfg := admin.Config{
		Addr: i.options.AdminAddr, Node: i, Logger: i.log.Named("admin"),
		Status: func() any { return i.status() }, Metrics: status.NewCollector(i.status), Cluster: i.cluster, Members: i.memberList,
		Bans: bans{i.broker}, Clients: clients{i.broker}, Users: clusterUsers{i.clusterUsers}, Files: i.users.Files, May: i.may,
		Settings: &i.server.limits, Offloader: &i.server.offloader, Level: levels{i.node}, Found: i.node.Found, Changes: changes{i},
		Tracer: i.tracer, Graph: i.node.Graph(), Bridges: i.bridges, History: keptStream{i},
		Backup: i.backup,
		Queues: workQueues{i}, Quotas: quotas{i},
		Dial:  func(ctx context.Context) (net.Conn, error) { return i.server.dial(ctx, "admin") },
		Pages: func(api *admin.Server) http.Handler { return web.New(api, &i.server.sessions) },
	}
	cfg.Note = func() string {
		if i.alone() {
			return status.AloneNote
		}
		return ""
	}
	return i.listenAdmin(cfg)
}

// bans shows the broker's bans to the admin listener.
type bans struct{ broker *broker.Broker }

// List implements admin.Bans.
func (b bans) List() []admin.Ban {
	entries := b.broker.Bans()
	all := make([]admin.Ban, len(entries))
	for i := range entries {
		all[i] = b.show(&entries[i])
	}
	return all
}

func (b bans) show(e *replica.BanEntry) admin.Ban {
	return admin.Ban{Kind: e.Kind.String(), Value: e.Value, Reason: e.Reason, Node: e.Node, Until: b.broker.BanEnds(e)}
}

// Add implements admin.Bans.
func (b bans) Add(ctx context.Context, r admin.BanRequest) (admin.Ban, error) {
	target, err := banTarget(r.Kind, r.Value)
	if err == nil {
		err = replica.CheckBanReason(r.Reason)
	}
	if err != nil {
		return admin.Ban{}, fmt.Errorf("%w: %w", admin.ErrBadBan, err)
	}
	e, err := b.broker.Ban(ctx, &replica.Ban{Target: target, Seconds: r.Seconds, Reason: r.Reason})
	switch {
	case errors.Is(err, broker.ErrTooManyBans):
		return admin.Ban{}, fmt.Errorf("%w: %d, lift others first", admin.ErrTooManyBans, len(b.broker.Bans()))
	case err != nil:
		return admin.Ban{}, err
	}
	return b.show(&e), nil
}

// Remove implements admin.Bans.
func (b bans) Remove(ctx context.Context, kind, value string) error {
	target, err := banTarget(kind, value)
	if err != nil {
		return fmt.Errorf("%w: %w", admin.ErrBadBan, err)
	}
	err = b.broker.Unban(ctx, target)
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

// clients shows the broker's clients to the admin listener.
type clients struct{ broker *broker.Broker }

// Disconnect implements admin.Clients.
func (c clients) Disconnect(ctx context.Context, id string, session bool) error {
	end, absent := c.broker.Disconnect, admin.ErrNotConnected
	if session {
		end, absent = c.broker.EndSession, admin.ErrNoClient
	}
	err := end(ctx, id)
	switch {
	case errors.Is(err, broker.ErrNotConnected):
		return absent
	case errors.Is(err, broker.ErrLevel):
		return fmt.Errorf("%w: %w", admin.ErrLevel, err)
	}
	return err
}

// levels shows the node's level to the admin listener.
type levels struct{ node *node.Host }

// Status implements admin.Level.
func (l levels) Status() any { return l.node.Status().Level }

// LeaveOut implements admin.Level.
func (l levels) LeaveOut(members []int) error { return l.node.LeaveOut(members) }
