package broker

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/logging"
)

// forbidden says why trust.toml forbids a request.
type forbidden struct {
	under  *replica.Trust
	right  string // the key of the file that lacks an entry
	reason string // for the client and for operators, so it has no secret
}

func (f *forbidden) explanation() explanation {
	return explanation{f.reason, mqtt.UserProperties(nil).Add(mqtt.TrustProperty, f.right)}
}

// explainVerdict describes a verdict other than Allowed. The subject is the topic or filter that was
// asked about, if any.
func (c *client) explainVerdict(t *replica.Trust, verdict trust.Verdict, subject string) *forbidden {
	switch verdict {
	case trust.NoNode:
		subject = t.Node(c.broker.config.Node()).Name
	case trust.NoClient:
		subject = c.handshake.idSecrecy.show(c.id, suspect)
	default:
		subject = c.withoutSecrets(subject)
	}

	reason := verdict.Explain(c.loggedUser(), subject)
	if c.program != nil && verdict == trust.NoScope {
		reason += "; this node is no administrator, so its programs and its HTTP API connect as that user"
	}
	return &forbidden{t, verdict.Right(), reason}
}

func (c *client) explainMissingQueue(t *replica.Trust, name string) *forbidden {
	const format = "trust.toml: " + mqtt.MissingQueue + "; take never creates one, so use foxmq queue set %.200q"
	return &forbidden{t, trust.KeyTake, fmt.Sprintf(format, c.withoutSecrets(name))}
}

// loggedUser is shownUser, but also hides a name that only may be a credential.
func (c *client) loggedUser() string {
	if c.handshake.userSecrecy == suspect {
		return logging.Alias(c.user)
	}
	return c.shownUser()
}

// TrustRefusal counts the requests of a user that passed permissions and hooks, but lacked a right
// in trust.toml.
type TrustRefusal struct {
	User   string // "" is the anonymous user; a secret name is replaced as in the log
	Right  string // the key of the file that lacks an entry, such as "publish"
	Reason string // what the client was told last
	Count  int64
	Last   time.Time
}

const (
	maxTrustRefusals = 64  // the oldest one makes room
	maxRefusedName   = 256 // bytes of a user's name that are kept
)

// trustRefusals has the latest refusals under one set of rules.
type trustRefusals struct {
	mu     sync.Mutex
	index  uint64         // at which those rules took effect; guarded by mu
	latest []TrustRefusal // newest first; guarded by mu
}

// TrustRefusals returns this node's latest refusals under the present rules, newest first.
func (b *Broker) TrustRefusals() []TrustRefusal {
	r := &b.trustRefusals
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.index != b.config.Trust().Index() {
		return nil
	}
	return slices.Clone(r.latest)
}

func (c *client) recordForbidden(why *forbidden) {
	user := c.loggedUser()
	if len(user) > maxRefusedName {
		user = strings.ToValidUTF8(user[:maxRefusedName], "") + "…"
	}

	refusal := TrustRefusal{User: user, Right: why.right, Reason: why.reason, Count: 1, Last: time.Now()}
	c.broker.trustRefusals.add(why.under.Index(), refusal)
}

func (r *trustRefusals) add(index uint64, refusal TrustRefusal) {
	r.mu.Lock()
	defer r.mu.Unlock()

	switch {
	case index < r.index:
		return
	case index > r.index:
		r.index = index
		r.latest = nil
	}

	same := func(old TrustRefusal) bool { return old.User == refusal.User && old.Right == refusal.Right }
	if i := slices.IndexFunc(r.latest, same); i >= 0 {
		refusal.Count += r.latest[i].Count
		r.latest = slices.Delete(r.latest, i, i+1)
	}

	kept := min(len(r.latest), maxTrustRefusals-1)
	r.latest = slices.Insert(r.latest[:kept], 0, refusal)
}
