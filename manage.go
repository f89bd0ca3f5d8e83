package foxmq

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/netip"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/keyvalue"
	"github.com/foxmq/foxmq/internal/server"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/internal/users/replicated"
	"github.com/foxmq/foxmq/internal/util/container"
)

// manage calls f on the running node, and converts its error with publicError.
func (s *Server) manage(ctx context.Context, f server.Call) error {
	return publicError(s.inner.Manage(ctx, f))
}

// change is manage for a call that changes the replicated state.
func (s *Server) change(ctx context.Context, f server.Call) error {
	return publicError(s.inner.Change(ctx, f))
}

// manageFollowers is change for the commands about followers.
func (s *Server) manageFollowers(ctx context.Context, f server.Call) error {
	return publicError(s.inner.ChangeFollowers(ctx, f))
}

// publicError replaces the errors of the node's parts by those that programs can test for.
func publicError(err error) error {
	switch {
	case errors.Is(err, ErrStopped): // it wraps the error of Run, which is not about this call
		return err
	case errors.Is(err, broker.ErrNotConnected):
		return ErrNotConnected
	case errors.Is(err, replicated.ErrUnknown), errors.Is(err, admin.ErrNoQueue),
		errors.Is(err, node.ErrNoInvitation), errors.Is(err, node.ErrNoFollower):
		return ErrNotFound
	default:
		return fromBrokerError(err)
	}
}

// ClientState describes a connected client, or the session of a disconnected one.
type ClientState struct {
	ClientInfo        // has only the ID if the client is not connected, or its node does not answer
	Node          int // the node that has, or last had, the connection
	Connected     bool
	Subscriptions int
	Queued        int // messages that wait to be sent

	// Listener names the listener of a connected client. It is "" for a client within the node's
	// process, or if the client's node does not tell.
	Listener string
}

// Clients lists the clients and sessions of the whole cluster by id. It reads 10,000 at a time, so
// a longer list may miss or repeat some while clients come and go. It fails beyond 500,000.
func (s *Server) Clients(ctx context.Context) (all []ClientState, err error) {
	err = s.manage(ctx, func(ctx context.Context, i *server.Instance) error {
		q := inspect.ClientQuery{Sort: "clientid", Page: 1, Limit: 10_000, Order: "asc"}
		for {
			if err := q.Check(); err != nil {
				return err
			}

			page, err := i.Cluster().Clients(ctx, &q)
			for _, c := range page.Data {
				address, _ := netip.ParseAddr(c.IPAddress) // zero if there is none
				all = append(all, ClientState{
					ClientInfo:    ClientInfo{c.ClientID, c.Username, address, byte(c.ProtoVer)},
					Node:          c.Node,
					Connected:     c.Connected,
					Subscriptions: c.Subscriptions,
					Queued:        c.Queued,
					Listener:      c.Listener,
				})
			}
			if err != nil || !page.Meta.HasNext {
				return err
			}
			q.Page++
		}
	})
	return all, err
}

// Disconnect closes the connection of a client, whichever node of the cluster it is connected to.
// Its session stays, and it may connect again.
func (s *Server) Disconnect(ctx context.Context, clientID string) error {
	disconnect := func(ctx context.Context, i *server.Instance) error { return i.Broker().Disconnect(ctx, clientID) }
	for {
		// If the node has restarted, ask its next instance.
		if err := s.change(ctx, disconnect); !errors.Is(err, server.ErrRestarted) {
			return err
		}
	}
}

// Stats has the figures of a node. Its counters begin again when the node restarts itself.
type Stats struct {
	Clients                  int64  // connected to this node
	Received, Sent           uint64 // messages from and to this node's clients
	BytesReceived, BytesSent uint64

	Index              uint64 // the latest position in the order that this node has reached
	Sessions, Retained int    // persistent sessions and retained messages of the whole cluster
	Quorum             bool   // enough members are connected to order messages
	Members            []Member

	Node     int  // this node's number
	Follower bool // this node is a follower, and so not among Members
	HasUsers bool // the cluster stores users, or the rules of removed ones
}

// Member is a node of the cluster, as this node sees it.
type Member struct {
	Node            int // the member's number
	Address         string
	Self, Connected bool
	Fingerprint     string // for [nodes] in trust.toml
}

// Stats returns the node's figures and the cluster's members. It needs no quorum.
func (s *Server) Stats(ctx context.Context) (Stats, error) {
	i, err := s.inner.Running(ctx)
	if err != nil {
		return Stats{}, err
	}

	b := i.Broker().Stats()
	n := i.Node().Status()
	return Stats{
		HasUsers:      !i.Users().Empty(),
		Clients:       b.Clients,
		Received:      b.Received,
		Sent:          b.Delivered,
		BytesReceived: b.BytesReceived,
		BytesSent:     b.BytesSent,
		Index:         i.Index(),
		Sessions:      n.Machine.Sessions,
		Retained:      n.Machine.Retained,
		Quorum:        n.Quorum,
		Node:          i.Number(),
		Follower:      i.IsFollower(),
		Members: container.Map(i.MemberList().Members, func(m admin.Member) Member {
			return Member{m.Node, m.Address, m.Self, m.Connected, m.Fingerprint}
		}),
	}, nil
}

// User is a user that the cluster stores. A user of the same name in a node's users.toml takes
// precedence there.
type User struct {
	Name      string // the rules of the name * apply to users without rules
	Password  string // only for SetUser; "" keeps the present one
	SCRAM     bool   // the user can also log in by SCRAM-SHA-256; changes only together with Password
	Superuser bool
	Rules     []Rule
}

// Users lists the users that the cluster stores, by name.
func (s *Server) Users(ctx context.Context) (all []User, err error) {
	return s.listUsers(ctx, (*replicated.Store).List)
}

// RemovedUsers lists the removed users whose rules the cluster keeps, by name; see RemoveUser.
func (s *Server) RemovedUsers(ctx context.Context) ([]User, error) {
	return s.listUsers(ctx, (*replicated.Store).ListRemoved)
}

func (s *Server) listUsers(
	ctx context.Context, list func(store *replicated.Store, after string) ([]replicated.Listed, bool),
) (all []User, err error) {
	err = s.manage(ctx, func(_ context.Context, i *server.Instance) error {
		after := ""
		for {
			page, more := list(i.Users(), after)
			for _, u := range page {
				rules := container.Map(u.Rules, func(r users.Rule) Rule { return Rule(r) })
				all = append(all, User{
					Name:      u.Name,
					SCRAM:     strings.HasPrefix(u.Hash, passwords.SCRAMPrefix),
					Superuser: u.Superuser,
					Rules:     rules,
				})
			}

			if !more {
				return nil
			}
			after = all[len(all)-1].Name
		}
	})
	return all, err
}

// SetUser adds or changes a user of the cluster. A password that differs from the present one
// closes the user's connections.
func (s *Server) SetUser(ctx context.Context, u User) error {
	hash := users.Hash
	if u.SCRAM {
		hash = passwords.NewSCRAM
	}

	change := func(stored *replicated.User) error {
		stored.Superuser = u.Superuser
		stored.Rules = nil
		for _, r := range u.Rules {
			if !r.Publish && !r.Subscribe && !r.First {
				return fmt.Errorf("foxmq: a user's rule for %q must set Publish or Subscribe, or First", r.Filter)
			}
			stored.Rules = append(stored.Rules, users.Rule(r))
		}

		old, err := passwords.Parse(stored.Hash)
		hasSCRAM := err == nil && old.SCRAM != nil
		switch {
		case u.Password == "" && u.SCRAM && !hasSCRAM:
			return errors.New("foxmq: turning SCRAM on needs the user's Password")
		case u.Password == "": // keep the present one
		case err != nil || !old.Matches([]byte(u.Password)):
			stored.Hash = hash([]byte(u.Password))
			stored.Password++
		case u.SCRAM != hasSCRAM:
			// Only this is a reason to hash the same password again: a new salt fails the SCRAM
			// logins that are under way.
			stored.Hash = hash([]byte(u.Password))
		}
		return nil
	}

	return s.change(ctx, func(ctx context.Context, i *server.Instance) error {
		return i.Users().Set(ctx, u.Name, change)
	})
}

// RemoveUser removes a user of the cluster and closes its connections, or returns ErrNotFound.
//
// A certificate, a trusted network or a user source can still admit the name. The user's rules limit
// such logins until SetUser or ForgetUser. That needs machine level 9; below it the node logs a
// warning, and RemovedUsers lacks the name. If there is no room among the removed users, the user
// loses only its password, and RemoveUser returns an error.
func (s *Server) RemoveUser(ctx context.Context, name string) error {
	return s.change(ctx, func(ctx context.Context, i *server.Instance) error {
		return i.Users().Remove(ctx, name)
	})
}

// ForgetUser drops the rules of a removed user, or returns ErrNotFound. Logins under its name may
// gain rights.
func (s *Server) ForgetUser(ctx context.Context, name string) error {
	return s.change(ctx, func(ctx context.Context, i *server.Instance) error {
		return i.Users().Forget(ctx, name)
	})
}

// QueueSettings are the settings of a work queue. In SetQueue, zero keeps the present value, or
// gives a new queue the default.
type QueueSettings struct {
	Filter      string // the topics that the queue collects; cannot be changed
	MaxMessages uint32
	MaxBytes    uint32 // math.MaxUint32 sets the maximum of 10 GiB, and is listed for 4 GiB or more
	Expiry      uint32 // the queue is removed after this many seconds without a subscriber; math.MaxUint32: never
	MaxAttempts uint32 // a message becomes a dead letter after this many failed deliveries
	Prefetch    uint32 // the most unacknowledged messages of one subscriber
	AtLimit     string // what a full queue does: "drop" or "refuse" new messages, or "drop-oldest"

	// These times are in seconds, and need machine level 8. Backoff and AckDeadline are off by
	// default, and math.MaxUint32 turns them off again.
	Backoff     uint32 // a message's rest after its first failure, doubling with each further one
	MaxBackoff  uint32 // the longest such rest
	AckDeadline uint32 // a subscriber that takes longer for its oldest message is disconnected
}

func queueSettingsOf(s admin.QueueSettings) QueueSettings {
	return QueueSettings{
		Filter:      s.Filter,
		MaxMessages: s.MaxMessages,
		MaxBytes:    uint32(min(s.MaxBytes, math.MaxUint32)),
		Expiry:      s.Expiry,
		MaxAttempts: s.MaxAttempts,
		Prefetch:    s.Prefetch,
		AtLimit:     s.AtLimit,
		Backoff:     s.Backoff,
		MaxBackoff:  s.MaxBackoff,
		AckDeadline: s.AckDeadline,
	}
}

func (s QueueSettings) forAdmin() admin.QueueSettings {
	maxBytes := int64(s.MaxBytes)
	if maxBytes == math.MaxUint32 {
		maxBytes = command.MaxQueueSettings.Bytes
	}

	return admin.QueueSettings{
		Filter:      s.Filter,
		MaxMessages: s.MaxMessages,
		MaxBytes:    maxBytes,
		Expiry:      s.Expiry,
		MaxAttempts: s.MaxAttempts,
		Prefetch:    s.Prefetch,
		AtLimit:     s.AtLimit,
		Backoff:     s.Backoff,
		MaxBackoff:  s.MaxBackoff,
		AckDeadline: s.AckDeadline,
	}
}

// Queue describes a work queue, which clients join by subscribing to $queue/<Name>.
type Queue struct {
	Name string
	QueueSettings
	Subscribers             int
	Waiting, InFlight, Dead int // numbers of messages
}

// Queues lists the work queues by name.
func (s *Server) Queues(ctx context.Context) (all []Queue, err error) {
	err = s.manage(ctx, func(_ context.Context, i *server.Instance) error {
		list, err := i.Queues().List()
		for _, q := range list.Queues {
			all = append(all, Queue{q.Name, queueSettingsOf(q.QueueSettings), q.Members, q.Waiting, q.InFlight, q.Dead})
		}
		return err
	})
	return all, err
}

// SetQueue creates a work queue, or changes its settings. Unless AtLimit is "refuse", a full queue
// drops messages although their publishers get an acknowledgement.
func (s *Server) SetQueue(ctx context.Context, name string, settings QueueSettings) error {
	return s.change(ctx, func(ctx context.Context, i *server.Instance) error {
		return i.Queues().Set(ctx, name, settings.forAdmin())
	})
}

// RemoveQueue removes a work queue with its messages, or returns ErrNotFound. A name that ends in
// .dead removes only the dead letters.
func (s *Server) RemoveQueue(ctx context.Context, name string) error {
	return s.change(ctx, func(ctx context.Context, i *server.Instance) error {
		return i.Queues().Remove(ctx, name)
	})
}

// PurgeQueue discards the messages that wait in a work queue, and returns their number, or
// ErrNotFound. Subscribers, settings, messages in flight and dead letters stay. A name that ends in
// .dead purges the dead letters instead. It needs machine level 8.
func (s *Server) PurgeQueue(ctx context.Context, name string) (discarded int, err error) {
	done, err := s.repairQueue(ctx, command.RepairQueue{Name: name})
	return done.Messages, err
}

// ResendDeadLetters moves the waiting dead letters of a work queue to its back, with fresh
// attempts, or returns ErrNotFound. No other subscriber gets them again. It stops when the queue is
// full, and then reports how many are left. It needs machine level 8.
func (s *Server) ResendDeadLetters(ctx context.Context, name string) (resent, left int, err error) {
	done, err := s.repairQueue(ctx, command.RepairQueue{Name: name, Resend: true})
	return done.Messages, done.Left, err
}

func (s *Server) repairQueue(ctx context.Context, cmd command.RepairQueue) (done admin.QueueRepair, err error) {
	err = s.change(ctx, func(ctx context.Context, i *server.Instance) (err error) {
		done, err = i.Queues().Repair(ctx, cmd)
		return err
	})
	return done, err
}

// BackupOptions says what a backup has besides the cluster's state and the backlog of its bridges.
type BackupOptions struct {
	History bool // the node's whole history; needs Options.KeepStream
}

// Backup writes a backup of the cluster for `foxmq restore`. It has everything that was
// acknowledged before the call, which may take some seconds. A node takes one backup at a time.
func (s *Server) Backup(ctx context.Context, to io.Writer, o BackupOptions) error {
	backup := func(ctx context.Context, i *server.Instance) error { return i.Backup(ctx, to, o.History) }
	return publicError(s.inner.ManageOnMember(ctx, backup))
}

// PublishAs publishes a message in the name of a client that is connected to this node, and
// waits until it is ordered. The client is the message's sender, and its permissions and
// quotas apply, but not its rate limits or Hooks.Publish. ErrNotConnected and a *ReasonError
// mean that nothing was published. If ctx ends or the node stops while the message waits, the
// error wraps ErrUncertain.
func (s *Server) PublishAs(ctx context.Context, clientID string, m Message) (Place, error) {
	p, err := clientPackage.Packet(&m)
	if err != nil {
		return Place{}, err
	}

	// Instructions can be in the message's fields or in its user properties.
	if clientPackage.HasInstructions(&m) || len(mqtt.WithoutInstructions(p.Forward)) != len(p.Forward) {
		return Place{}, errors.New("foxmq: PublishAs cannot use If, Once, Delay, At, Timer or Cancel")
	}

	var at broker.Ordered
	interrupted := false
	err = s.manage(ctx, func(ctx context.Context, i *server.Instance) (err error) {
		at, err = i.Broker().PublishAs(ctx, clientID, command.Message{
			Topic:      p.Topic,
			Payload:    p.Payload,
			QoS:        p.QoS,
			Retain:     p.Retain,
			Properties: p.Forward,
			HasExpiry:  p.HasExpiry,
			Expiry:     p.Expiry,
		})
		interrupted = errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
		return err
	})

	if interrupted {
		err = fmt.Errorf("%w: %w", ErrUncertain, err)
	}
	return Place(at), err
}

// Invitation lets any number of nodes join the cluster as followers.
type Invitation struct {
	ID string // for Revoke; not a secret

	// Token is the value for Options.Join. Only Invite returns it. Keep it secret: a follower sees
	// every message, and without trust.toml can speak as any user.
	Token string

	Valid     bool      // it has neither expired nor been revoked
	Until     time.Time // zero: until it is revoked
	Followers int       // how many have joined with it, and were not removed

	Fingerprint string // for [nodes] in trust.toml
}

func invitations(i *server.Instance) []Invitation {
	return container.Map(i.Node().Invitations(), func(s node.InvitationStatus) Invitation {
		return Invitation{
			ID:          s.ID,
			Valid:       s.State == "valid",
			Until:       s.Until,
			Followers:   s.Followers,
			Fingerprint: s.Fingerprint,
		}
	})
}

// Invite makes an invitation that lasts for the given time or, with 0, until it is revoked.
// Followers stay when it expires. It needs machine level 8, and a node that runs alone needs an
// Options.ClusterAddr that followers can reach.
func (s *Server) Invite(ctx context.Context, lasts time.Duration) (made Invitation, err error) {
	err = s.manageFollowers(ctx, func(ctx context.Context, i *server.Instance) error {
		token, err := i.Invite(ctx, lasts)
		if err != nil {
			return err
		}

		made = container.Find(invitations(i), func(in Invitation) bool { return in.ID == token.Invitation().String() })
		made.Token, err = token.Encode()
		return err
	})
	return made, err
}

// Invitations lists the valid invitations and the latest ended ones, oldest first.
func (s *Server) Invitations(ctx context.Context) (all []Invitation, err error) {
	err = s.manage(ctx, func(_ context.Context, i *server.Instance) error {
		all = invitations(i)
		return nil
	})
	return all, err
}

// Revoke ends an invitation and removes the followers that have joined with it. It returns their
// number, or ErrNotFound.
func (s *Server) Revoke(ctx context.Context, id string) (removed int, err error) {
	err = s.manageFollowers(ctx, func(ctx context.Context, i *server.Instance) (err error) {
		removed, err = i.Node().Revoke(ctx, id)
		return err
	})
	return removed, err
}

// Follower is a node that has the whole state and serves clients, but has no vote.
type Follower struct {
	Node       int    // its number, from 256
	Invitation string // the ID of the invitation with which it has joined
	Alive      bool   // it has started, and the members have not declared it dead since
	Clients    int
}

// Followers lists the cluster's followers by number.
func (s *Server) Followers(ctx context.Context) (all []Follower, err error) {
	err = s.manage(ctx, func(_ context.Context, i *server.Instance) error {
		list, err := i.Node().Followers()
		all = container.Map(list, func(f node.FollowerStatus) Follower {
			return Follower{Node: f.Number, Invitation: f.Invitation, Alive: f.State == "alive", Clients: f.Clients}
		})
		return err
	})
	return all, err
}

// RemoveFollower removes the follower with that number, which stops it, or returns ErrNotFound. It
// reports whether the follower can join again because its invitation is still valid.
func (s *Server) RemoveFollower(ctx context.Context, number int) (mayReturn bool, err error) {
	err = s.manageFollowers(ctx, func(ctx context.Context, i *server.Instance) (err error) {
		mayReturn, err = i.Node().RemoveFollower(ctx, number)
		return err
	})
	return mayReturn, err
}

// Unordered lists the filters of the unordered topics.
func (s *Server) Unordered(ctx context.Context) (filters []string, err error) {
	err = s.manage(ctx, func(_ context.Context, i *server.Instance) error {
		filters = i.Node().Unordered().Filters()
		return nil
	})
	return filters, err
}

// SetUnordered replaces the cluster's list of unordered topics with at most 64 filters. Without a
// filter, all topics are ordered again.
//
// MQTT clients' messages at QoS 0 on these topics go straight to the connected subscribers. The
// history misses them, and a faulty node can tell subscribers different things. What a Client
// publishes stays ordered. See docs/reference/semantics.md#unordered-topics.
func (s *Server) SetUnordered(ctx context.Context, filters ...string) error {
	list, err := keyvalue.NewUnordered(filters...)
	if err != nil {
		return fmt.Errorf("foxmq: %w", err)
	}

	return s.change(ctx, func(ctx context.Context, i *server.Instance) error {
		// The node logs missing routes as problems.
		_, err := i.Unordered().Set(ctx, list)
		return err
	})
}
