// Package login decides who a client is and which rules apply to it. It combines the three stores of
// users: users.toml with permissions.toml, the users that the cluster stores, and external sources.
// The broker asks it through the interface broker.Logins, after the hooks of an embedding program.
//
// Start with Logins.Authenticate, which has the order of the decision.
//
//	login.go            opening the stores, and the settings that depend on them
//	authenticate.go     the decision about a login
//	name_only.go        logins that show only a name, and the ceilings on their rights
//	deleted_entries.go  warnings of deletions in permissions.toml
//	sources.go          asking the cluster's users and the sources, and translating their answers
//	scram.go            logins by SCRAM-SHA-256
//	rules.go            access rules, permissions and limits
//	wills.go            the files by which the broker judges stored wills
//	presence.go         which nodes run, and so judge their wills themselves
//
// # Concurrency
//
// The package has no goroutine and no lock. A login is decided on its caller's goroutine, and the
// stores are safe for concurrent use. Whoever opens them calls RunFiles and the other stores' Run. Connect
// must return before the broker is created; after that, all methods of Logins may be called from any
// goroutine. Only ruleFiles.Remember keeps state, and the broker calls it from one goroutine.
package login

import (
	"context"
	"net"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/broker/wills"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/login/removed"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/replicated"
	"github.com/foxmq/foxmq/internal/users/sources"
	"github.com/foxmq/foxmq/internal/util/files"
)

// Config configures Logins. Open calls none of its functions, so they may refer to parts of the node
// that are created later.
type Config struct {
	Dir                string           // has users.toml and permissions.toml
	RequirePermissions bool             // permissions.toml must exist, and have rules
	CertifiesUsers     bool             // clients may log in with a certificate instead of a password
	RefusesUnlisted    bool             // see users.Config
	AllowAnonymous     bool             // allows anonymous clients, whatever users.toml says
	Silent             bool             // refused clients get no CONNACK, whatever users.toml says
	SourcesTimeout     time.Duration    // limits the wait for all external sources together
	Topics             topic.Settings   // for warnings about rules without effect
	Sources            *sources.Sources // nil if there are none; the caller closes them
	Log                *zap.Logger      // the node's logger, without a name

	CheckListeners func(denied, allowed []string) error // see users.Config

	// Revoked reports whether a revocation list has the certificate of a listener's connection.
	Revoked func(listener string, conn net.Conn) bool

	// Level, MayPut and Put connect the cluster's users to the node; see replicated.Config.
	Level  func() uint64
	MayPut func() bool
	Put    func(ctx context.Context, cmd *command.Put) (effect.Outcome, error)
}

// Logins has the stores of users, and implements broker.Logins with them. Its exported fields are
// read-only.
type Logins struct {
	Local   *users.Store      // this node's users.toml and permissions.toml
	Cluster *replicated.Store // the users in the replicated state
	Sources *sources.Sources  // external systems and Mosquitto's files

	Removed *removed.Users // the users that users.toml had; nil until OpenRemoved

	config    Config
	node      Node
	ruleFiles wills.RuleFiles // nil until Connect

	// All anonymous clients share these grants, so that their logins allocate none.
	withoutName, withIgnoredName *broker.Grant
}

// Open reads users.toml and permissions.toml. It needs no node, and writes no file.
func Open(c Config) (*Logins, error) {
	log := c.Log.Named("users")
	local, err := users.Open(users.Config{
		UsersFile:       filepath.Join(c.Dir, config.UsersFile),
		PermissionsFile: filepath.Join(c.Dir, config.PermissionsFile),
		Required:        c.RequirePermissions,
		Certified:       c.CertifiesUsers,
		RefusesUnlisted: c.RefusesUnlisted,
		EMQXTopics:      c.Topics.EMQX,
		Sparkplug:       c.Topics.Sparkplug,
		Log:             log,
		CheckListeners:  c.CheckListeners,
	})
	if err != nil {
		return nil, err
	}

	cluster := replicated.New(replicated.Config{
		Passwords: local,
		Local:     local.Knows,
		Open:      c.Sources.ClusterOpen,
		Topics:    c.Topics,
		Level:     c.Level,
		Log:       log,
		MayPut:    c.MayPut,
		Put:       c.Put,
	})

	l := &Logins{Local: local, Cluster: cluster, Sources: c.Sources, config: c}
	l.withoutName = anonymousWhile(l.AllowsAnonymous)
	l.withIgnoredName = anonymousWhile(l.IgnoresNames)
	return l, nil
}

// OpenRemoved reads what the node remembers of the users of users.toml. Call it before the first login.
func (l *Logins) OpenRemoved(c removed.Config) (err error) {
	l.Removed, err = removed.Open(c, l.Local.Listing())
	l.Local.Follow(l.Removed.Follow)
	return err
}

// Node has the parts of a running node that the logins need.
type Node struct {
	Follower bool
	DataDir  string
	Saves    *files.Retrier
	Members  *rpc.Members
	Living   func() []int        // returns the nodes that this member hears from, also through others
	Linked   func() map[int]bool // returns a new set of the nodes that are connected to this member
}

// Connect attaches the logins to their node, and defines the questions that other nodes may ask. Call
// OpenRemoved first.
func (l *Logins) Connect(n Node) {
	l.node = n
	l.Removed.Ask = rpc.Define(n.Members, "removed-users", l.Removed.Page).ForFollowers().One
	l.ruleFiles = &ruleFiles{logins: l, node: n, askLinks: defineLinksQuestion(n)}
	l.compareEntries()
}

// EntryChanged passes a changed entry of the replicated state to the store of the cluster's users.
// It reports whether the rights of connected clients may have changed.
func (l *Logins) EntryChanged(e *effect.KeyValue) (usersChanged bool) {
	ignoredNames := l.IgnoresNames()
	changed := l.Cluster.Changed(e)
	return changed || l.IgnoresNames() != ignoredNames
}

// Marked passes the marks on a user on to the removed users.
func (l *Logins) Marked(e *effect.KeyValue) (usersChanged bool) { return l.Removed.Marked(e) }

// NodesChanged has the marks reviewed, since a member may have left or become an administrator.
func (l *Logins) NodesChanged() { l.Removed.Wake() }

// AllowsAnonymous reports whether clients without a user name may connect.
func (l *Logins) AllowsAnonymous() bool {
	return l.config.AllowAnonymous || l.Local.AllowAnonymous()
}

// IgnoresNames reports whether every client counts as anonymous, whatever user name it sends, because
// no users are configured. The cluster's removed users count as configured. Otherwise, removing the
// last user would let that user in again.
func (l *Logins) IgnoresNames() bool {
	return l.Local.Users() == 0 && l.Cluster.Empty() && l.Sources.Len() == 0 && l.AllowsAnonymous()
}

// CertifiesUsers reports whether clients may log in with a certificate instead of a password.
func (l *Logins) CertifiesUsers() bool { return l.config.CertifiesUsers }

// ExactNames reports whether a source or a certificate may take two spellings of a name for two users.
func (l *Logins) ExactNames() bool { return l.Sources.Len() > 0 || l.CertifiesUsers() }

// Silent reports whether refused connections are closed without a CONNACK.
func (l *Logins) Silent() bool { return l.config.Silent || l.Local.SilentConnectErrors() }
