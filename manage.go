package foxmq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/netip"
	"strings"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/timely"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/internal/users/replicated"
	"github.com/foxmq/foxmq/internal/util/container"
)

var errRestarted = errors.New("foxmq: the node has restarted during the call, which may or may not have taken effect")

// manage calls f once the node has its state and its machine level. The context of f also ends when
// the node stops or restarts.
func (s *Server) manage(ctx context.Context, f func(context.Context, *instance) error) error {
	if err := s.awaitAgreement(ctx); err != nil {
		return err
	}
	i, err := s.nextInstance(ctx, nil)
	if err != nil {
		return err
	}

	running, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		_, _ = s.nextInstance(running, i) // returns when the context ends, too
		cancel()
	}()

	err = f(running, i)

	// A wrapped context.Canceled does not count: it may be the error of the caller's writer.
	canceled := errors.Is(err, context.Canceled) && errors.Unwrap(err) == nil
	switch {
	case errors.Is(err, node.ErrStopped), canceled:
		_, stopped := s.nextInstance(ctx, i)
		return cmp.Or(stopped, errRestarted)
	case errors.Is(err, broker.ErrNotConnected):
		return ErrNotConnected
	case errors.Is(err, replicated.ErrUnknown), errors.Is(err, admin.ErrNoQueue),
		errors.Is(err, node.ErrNoInvitation), errors.Is(err, node.ErrNoFollower):
		return ErrNotFound
	default:
		return fromBrokerError(err)
	}
}

// manageOnMember is manage for what a follower may not do.
func (s *Server) manageOnMember(ctx context.Context, f func(context.Context, *instance) error) error {
	i, err := s.nextInstance(ctx, nil)
	if err != nil {
		return err
	}
	if err := i.onlyOnMembers(); err != nil {
		return err
	}
	return s.manage(ctx, f)
}

// change is manageOnMember for a function that changes the replicated state. The node first catches
// up, so that a cut-off node submits nothing. The commands expire with the deadline of ctx. If the
// call is interrupted, its error says what can still happen.
func (s *Server) change(ctx context.Context, f func(context.Context, *instance) error) error {
	outlook := "nothing was changed"
	err := s.manageOnMember(ctx, func(ctx context.Context, i *instance) error {
		if err := cmp.Or(i.broker.CatchUp(ctx), ctx.Err()); err != nil {
			return err
		}

		if err := i.onlyOnAdministrators(); err != nil {
			return err
		}

		ctx = i.broker.WithDeadline(ctx)
		err := f(ctx, i)
		outlook = "the change may have been made, or may still be"
		if timely.Passed(ctx) {
			outlook = "the change may have been made by now, but cannot be made later"
		}
		return err
	})

	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, ErrStopped) {
		return fmt.Errorf("%w; %s", err, outlook)
	}
	return err
}

// ClientState describes a connected client, or the session of a disconnected one.
type ClientState struct {
	ClientInfo        // has only the ID if the client is not connected, or its node does not answer
	Node          int // the node that has, or last had, the connection
	Connected     bool
	Subscriptions int
	Queued        int // messages that wait to be sent
}

// Clients lists the clients and sessions of the whole cluster by id. It reads 10,000 at a time, so
// a longer list may miss or repeat some while clients come and go. It fails beyond 500,000.
func (s *Server) Clients(ctx context.Context) (all []ClientState, err error) {
	err = s.manage(ctx, func(ctx context.Context, i *instance) error {
		q := inspect.ClientQuery{Sort: "clientid", Page: 1, Limit: 10_000, Order: "asc"}
		for {
			if err := q.Check(); err != nil {
				return err
			}

			page, err := i.cluster.Clients(ctx, &q)
			for _, c := range page.Data {
				address, _ := netip.ParseAddr(c.IPAddress) // zero if there is none
				all = append(all, ClientState{
					ClientInfo:    ClientInfo{c.ClientID, c.Username, address, byte(c.ProtoVer)},
					Node:          c.Node,
					Connected:     c.Connected,
					Subscriptions: c.Subscriptions,
					Queued:        c.Queued,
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
	i, err := s.nextInstance(ctx, nil)
	if err != nil {
		return Stats{}, err
	}

	b := i.broker.Stats()
	n := i.node.Status()
	return Stats{
		HasUsers:      !i.clusterUsers.Empty(),
		Clients:       b.Clients,
		Received:      b.Received,
		Sent:          b.Delivered,
		BytesReceived: b.BytesReceived,
		BytesSent:     b.BytesSent,
		Index:         i.Index(),
		Sessions:      n.Machine.Sessions,
		Retained:      n.Machine.Retained,
		Quorum:        n.Quorum,
		Node:          i.number(),
		Follower:      i.id.Follower,
		Members: container.Map(i.memberList().Members, func(m admin.Member) Member {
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
	err = s.manage(ctx, func(_ context.Context, i *instance) error {
		after := ""
		for {
			page, more := list(i.clusterUsers, after)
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

	return s.change(ctx, func(ctx context.Context, i *instance) error {
		return i.clusterUsers.Set(ctx, u.Name, change)
	})
}

// RemoveUser removes a user of the cluster and closes its connections, or returns ErrNotFound.
//
// A certificate, a trusted network or a user source can still admit the name. The user's rules limit
// such logins until SetUser or ForgetUser. That needs machine level 9; below it the node logs a
// warning, and RemovedUsers lacks the name. If there is no room among the removed users, the user
// loses only its password, and RemoveUser returns an error.
func (s *Server) RemoveUser(ctx context.Context, name string) error {
	return s.change(ctx, func(ctx context.Context, i *instance) error {
		return i.clusterUsers.Remove(ctx, name)
	})
}

// ForgetUser drops the rules of a removed user, or returns ErrNotFound. Logins under its name may
// gain rights.
func (s *Server) ForgetUser(ctx context.Context, name string) error {
	return s.change(ctx, func(ctx context.Context, i *instance) error {
		return i.clusterUsers.Forget(ctx, name)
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
	err = s.manage(ctx, func(_ context.Context, i *instance) error {
		list, err := i.queues().List()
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
	return s.change(ctx, func(ctx context.Context, i *instance) error {
		return i.queues().Set(ctx, name, settings.forAdmin())
	})
}

// RemoveQueue removes a work queue with its messages, or returns ErrNotFound. A name that ends in
// .dead removes only the dead letters.
func (s *Server) RemoveQueue(ctx context.Context, name string) error {
	return s.change(ctx, func(ctx context.Context, i *instance) error {
		return i.queues().Remove(ctx, name)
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
	err = s.change(ctx, func(ctx context.Context, i *instance) (err error) {
		done, err = i.queues().Repair(ctx, cmd)
		return err
	})
	return done, err
}

func (i *instance) queues() admin.Queues { return admin.Queues{Host: i.node, Broker: i.broker} }

// BackupOptions says what a backup has besides the cluster's state and the backlog of its bridges.
type BackupOptions struct {
	History bool // the node's whole history; needs Options.KeepStream
}

// Backup writes a backup of the cluster for `foxmq restore`. It has everything that was
// acknowledged before the call, which may take some seconds. A node takes one backup at a time.
func (s *Server) Backup(ctx context.Context, to io.Writer, o BackupOptions) error {
	return s.manageOnMember(ctx, func(ctx context.Context, i *instance) error {
		return i.backend.Backup(ctx, admin.BackupParts{Backlog: true, History: o.History}, to)
	})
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
	err = s.manage(ctx, func(ctx context.Context, i *instance) (err error) {
		at, err = i.broker.PublishAs(ctx, clientID, command.Message{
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
