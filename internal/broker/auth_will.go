package broker

import (
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// certifiable is implemented by a Login that can get the rules of a cluster user.
// Its node may have admitted it, and its will, before it knew those rules.
type certifiable interface {
	// CertifiedUser reports whether such rules apply now, to a login without a password.
	CertifiedUser() bool
	// FollowsCluster reports whether they apply whenever the cluster has any.
	FollowsCluster() bool
}

func (c *client) isCertifiedUser() bool {
	login, ok := c.first.login.(certifiable)
	return ok && login.CertifiedUser()
}

// followsCluster reports whether the client has the rules of its cluster user, whenever there is one.
func (c *client) followsCluster() bool {
	login, ok := c.first.login.(certifiable)
	if !ok || !login.FollowsCluster() {
		return false
	}

	_, unchanged := c.first.ownRights().(certifiable) // a hook may replace the rules of a login by SCRAM
	return unchanged || c.exchange == nil
}

// permittedWill is what the permissions were asked about a will.
type permittedWill struct {
	topic   string
	qos     byte
	retain  bool
	rules   *command.RulesVersion // those in force before it was permitted
	revoked atomic.Bool           // its End must not publish it
	dropped atomic.Bool           // it has left the state
	index   atomic.Uint64         // of the CONNECT; 0 until that is applied, and after a DropWill is submitted

	finalTopic string // where it is published, after any hook; "" if it was dropped at CONNECT

	// The check that its CONNECT could not carry, or nil. Once that is submitted, the apply goroutine owns it.
	unsentCheck *command.WillCheck
}

// noteWill remembers a permitted will, if it may have to be checked again.
func (h *handshake) noteWill(m *command.Message, rules *command.RulesVersion) {
	c := h.client
	if c.program == nil {
		c.first.will = &permittedWill{topic: m.Topic, qos: m.QoS, retain: m.Retain, rules: rules}
	}
}

// noteFinalWill remembers where a will that has passed all checks is published.
func (h *handshake) noteFinalWill(m *command.Message) {
	if w := h.client.first.will; w != nil {
		w.finalTopic = m.Topic
	}
}

// addWillCheck gives the client's CONNECT what other nodes need to judge its will.
func (c *client) addWillCheck(cmd *command.Connect) {
	check := c.willCheck(cmd)
	if check == nil {
		return
	}
	if !c.broker.supports(level.DeniedWills) {
		c.first.will.unsentCheck = check
		return
	}

	cmd.WillCheck = check
	if !check.NotCluster {
		cmd.WillRules = c.first.will.rules
	}
}

// willCheck returns the WillCheck for the client's CONNECT, or nil if only the connection needs one.
func (c *client) willCheck(cmd *command.Connect) *command.WillCheck {
	w := c.first.will
	if w == nil || cmd.Will == nil {
		return nil
	}

	normal := users.Normal(c.user)
	if max(len(c.user), len(normal)) > command.MaxUser {
		return nil
	}

	// A secret name must stay out of the state, unless that has it already as a cluster user.
	hidden := !users.Same(cmd.User, normal) && c.broker.config.Logins.ClusterRules(normal) == nil
	byCluster := c.followsCluster() && !hidden
	source, byFile := c.followsFile()
	if !byCluster && !byFile {
		return nil
	}

	check := &command.WillCheck{Retain: w.retain, ByFile: byFile, NotCluster: !byCluster}
	if byFile {
		check.Source = source
		check.Files = c.broker.reviews.FilesChecksum()
		check.Hidden = hidden
	}
	if cmd.User != c.user && !hidden {
		check.SentUser = c.user
	}
	if cmd.User != normal && !hidden {
		check.NormalUser = normal
	}
	if w.topic != cmd.Will.Topic {
		check.Topic = w.topic
	}
	return check
}

// judgeWillAgain closes the client if the present rules deny the will of its CONNECT, which has had
// no effect yet.
func (h *handshake) judgeWillAgain(a *admission) (denied bool) {
	c, w := h.client, h.client.first.will
	if a.command.WillRules == nil {
		return false
	}

	will := replica.CheckedWill{ClientID: c.id, User: c.user, Topic: w.topic, QoS: w.qos, Retain: w.retain}
	if !c.willRevoked() && !c.broker.reviews.Denies(will) {
		return false
	}

	w.revoked.Store(true)
	if pace.Closed(a.admitted) {
		c.expel(cause.WillDenied)
	} else {
		c.refuse(cause.WillDenied.Err("the will's topic is no longer permitted"))
	}
	return true
}

// updateWill puts the result of judgeWillAgain into a CONNECT.
func (c *client) updateWill(cmd *command.Connect, denied bool) {
	switch {
	case cmd.WillRules == nil:
	case denied:
		removeWill(cmd)
	default:
		cmd.WillRules = c.broker.rulesVersion()
	}
}

func removeWill(cmd *command.Connect) {
	cmd.Will = nil
	cmd.WillDelay = 0
	cmd.WillInstructions = nil
	cmd.WillCheck = nil
	cmd.WillRules = nil
}

// willOrdered is called when the client's CONNECT has put its will into the state.
func (c *client) willOrdered(index uint64) {
	if w := c.first.will; w != nil {
		w.index.Store(index)
		c.dropRevokedWill()
	}
}

// recheckWill makes a client's will follow its present rules.
func (c *client) recheckWill() {
	w := c.first.will
	if w == nil {
		return
	}

	// A new token with fewer rights does not end the will.
	atFirstLogin := c.rights()
	atFirstLogin.Rules = c.first.rights
	permitted := c.mayPublish(w.topic, w.qos, w.retain, false) ||
		atFirstLogin.MayPublish(w.topic, w.qos, w.retain, false)

	switch {
	case c.standing().revoked(): // it is closed anyway, and may have no rules left
	case w.dropped.Load():
		// Only a new CONNECT brings the will back, and that would be refused while the will is denied.
		// A certified user may have been admitted only because its node lacked the rules.
		if permitted || c.isCertifiedUser() {
			c.expel(cause.WillDenied)
		}
	case !permitted:
		w.revoked.Store(true)
		c.dropRevokedWill()
	case !c.isCertifiedUser():
		w.revoked.Store(false)
	}
}

// willDropped is called when a DropWill has taken the client's will out of the state.
func (c *client) willDropped() {
	w := c.first.will
	if w == nil {
		c.expel(cause.WillDenied)
		return
	}

	c.broker.counters.DeniedPublishes.Add(1)
	c.logRefusal("will dropped, the topic is no longer permitted", zap.Skip()) // the topic may have a secret
	w.dropped.Store(true)
	c.recheckWill()
}

// dropRevokedWill takes a revoked will out of the state. The client must not be closed before that,
// or its next CONNECT could come first and publish the will.
func (c *client) dropRevokedWill() {
	if !c.willRevoked() {
		return
	}
	if !c.broker.supports(level.DeniedWills) { // only its End can drop the will
		if c.isCertifiedUser() {
			c.expel(cause.WillDenied)
		}
		return
	}
	c.submitDropWill()
}

func (c *client) submitDropWill() {
	if index := c.first.will.index.Swap(0); index != 0 {
		drop := &command.DropWill{ClientID: c.id, Index: index}
		c.outbox.submit(drop, effect.Token{})
	}
}

func (c *client) willRevoked() bool { return c.first.will != nil && c.first.will.revoked.Load() }
