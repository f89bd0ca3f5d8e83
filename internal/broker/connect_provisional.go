package broker

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// With local dispatch, a node that starts without a quorum admits clients provisionally. They reach
// each other, but nothing of theirs leaves the node: the stream keeps their commands until the node has
// caught up, and has judged their logins again (connect_confirm.go).

// EarlyAccess says whom a node admits before it has caught up.
type EarlyAccess uint8

const (
	// NoEarlyAccess means that clients must wait.
	NoEarlyAccess EarlyAccess = iota
	// AccessByState judges logins by the stored state, as on a node that is cut off.
	AccessByState
	// AccessByFiles admits only the logins of Config.DecidedByFiles, since there is no state.
	AccessByFiles
	// AccessRevoked means that the cluster turns out to have a state. Provisional clients are closed.
	AccessRevoked
)

func (p EarlyAccess) admits() bool { return p == AccessByState || p == AccessByFiles }

func (b *Broker) earlyAccess() EarlyAccess {
	if b.config.EarlyAccess == nil {
		return NoEarlyAccess
	}
	return b.config.EarlyAccess()
}

// provisional is the part of an admission that a node has made before it caught up.
type provisional struct {
	byFiles   bool        // the node had no state, and so knew no machine level either
	since     int64       // when the client was admitted, on the system's clock
	confirmed atomic.Bool // the node has caught up, and the login has passed again

	// The apply goroutine owns these fields.
	madeClean      bool // the client has no Clean Start, but was told that it has no session
	missedRetained bool // see skipsOld

	mu        sync.Mutex
	published map[permission]bool // guarded by mu; limited by the stream's room, like the messages
}

// permission is what the rules were asked about a publish.
type permission struct {
	topic         string
	qos           byte
	retain, empty bool
	bid           bool
}

func (p *provisional) notePublished(asked permission) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.published == nil {
		p.published = map[permission]bool{}
	}
	p.published[asked] = true
}

func (p *provisional) takePublished() map[permission]bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	published := p.published
	p.published = nil
	return published
}

// unconfirmed returns the client's provisional admission, or nil if it has none or that is confirmed.
// Any goroutine may call it.
func (c *client) unconfirmed() *provisional {
	a := c.handshake.undecided.Load()
	if a == nil || a.provisional == nil || a.provisional.confirmed.Load() {
		return nil
	}
	return a.provisional
}

// tryEarlyAccess reports whether the client need not wait for the node to catch up, and notes that.
func (h *handshake) tryEarlyAccess(p *mqtt.Connect) bool {
	c, b := h.client, h.client.broker
	earlyAccess := b.earlyAccess()
	if !earlyAccess.admits() {
		return false
	}
	if refusal := b.config.Refusal; refusal != nil && refusal(c.program != nil) != "" {
		return false
	}

	// Only the cluster can give out a persistent session.
	if h.grantedExpiry(p) > 0 || !p.CleanStart && b.ask(func(m *replica.Machine) bool { return m.Stored(c.id) }) {
		return false
	}

	byFiles := earlyAccess == AccessByFiles
	if byFiles && !h.needsNoState(p) {
		return false
	}
	h.provisional = &provisional{byFiles: byFiles, since: time.Now().UnixNano()}
	return true
}

// needsNoState reports whether a node without a state can judge the CONNECT.
func (h *handshake) needsNoState(p *mqtt.Connect) bool {
	c, config := h.client, &h.client.broker.config
	if w := p.Will; w != nil && dependsOnLevel(w.Topic, w.Forward) {
		return false
	}
	if c.program != nil {
		return true
	}
	if config.Hooks.Authenticate != nil || config.Hooks.Auth != nil {
		return false
	}

	a := c.attempt(p, provenName(c.conn))
	a.Method = p.AuthMethod
	a.Data = p.AuthData
	return config.DecidedByFiles(a)
}

// checkProvisionalLogin refuses a client without a name to which a source of users has given one.
func (h *handshake) checkProvisionalLogin() error {
	c := h.client
	byFiles := h.provisional != nil && h.provisional.byFiles
	if byFiles && c.program == nil && c.exchange == nil && *h.claimed == "" && c.user != "" {
		return errStarting
	}
	return nil
}

// admitProvisionally takes the place of submitting the CONNECT and waiting for it.
func (h *handshake) admitProvisionally(p *mqtt.Connect, cmd *command.Connect) error {
	c, b := h.client, h.client.broker
	h.hasty = true
	h.provisional.madeClean = !cmd.Clean
	cmd.Clean = true

	// These keep another user from taking over the ID, and are set again when the level is known.
	cmd.User = c.submittedUser()
	cmd.Bound = b.config.BindClientIDs
	if p.ClientID != "" {
		cmd.Mark = &command.Mark{} // completed when the node knows the cluster's time
	}

	_ = c.withState(func(m *replica.Machine) { // fails only if the node has stopped
		b.keepConnect(h)
		if c.announced.Load() {
			b.admitWith(m, c, cmd, false)
		}
		if b.caughtUp() { // during the login
			b.confirmAll(m)
		}
	})
	if !pace.Closed(h.admitted) {
		c.refuse(errStarting) // no effect if it is refused already
		return errRefused
	}
	return nil
}

// keepConnect puts a CONNECT into the stream, which keeps it and all later commands with its key. If
// there is no room, the client is not announced.
func (d *dispatcher) keepConnect(h *handshake) {
	b, key := d.broker, *h.connectKey
	if d.keptKeys[key] == 0 {
		b.config.Keep(key, d.keepToken())
	}
	d.keptKeys[key]++
	d.unconfirmed[h.client] = key

	h.undecided.Store(h.admission)
	if err := b.config.Stream.TrySubmit(key, &h.command, h.connectToken()); err != nil {
		h.decide()
		d.releaseKey(h.client)
		return
	}
	h.client.announced.Store(true)
}

// releaseKey lets the commands with a client's key go on, unless another connection still needs them kept.
func (d *dispatcher) releaseKey(c *client) {
	key, found := d.unconfirmed[c]
	if !found {
		return
	}
	delete(d.unconfirmed, c)

	d.keptKeys[key]--
	if d.keptKeys[key] == 0 {
		delete(d.keptKeys, key)
		d.broker.config.Stream.Settle(key, d.keepToken(), nil)
	}
}

func (d *dispatcher) keepToken() effect.Token { return effect.Token{Owner: d} }

// announcedLevel returns the level for a client's CONNACK. A new cluster normally rises to the highest
// at once, and requests that depend on the level wait until then.
func (c *client) announcedLevel() uint64 {
	if p := c.unconfirmed(); p != nil && p.byFiles {
		return level.Highest
	}
	return c.broker.level()
}
