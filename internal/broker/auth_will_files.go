package broker

import (
	"context"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/logging"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Each node has its own files, and judges the wills that it has permitted. While a node is away,
// the members stand in for it. Since nodes may differ on purpose, a member judges only wills that
// were permitted by files that it has had too.

// RuleFiles are permissions.toml and the ACL files of sources. Only Remember and Present may block.
type RuleFiles interface {
	// Checksum is equal on nodes that have the same files.
	Checksum() uint32
	// Remember stores a checksum, and returns the others that this node has stored, also before its start.
	Remember(checksum uint32) (former []uint32)
	// Rules returns a client's rules in a source's file, or for "" in permissions.toml. The result
	// is nil if there is no such source.
	Rules(source, user, client string) *users.Rules
	// Users returns the names in the password files.
	Users() []string
	// Present returns the nodes that are known to run, and so apply their files themselves.
	// The result standsIn is false on a follower.
	Present(ctx context.Context) (nodes map[int]bool, standsIn bool)
}

// MaxFormerFiles is how many earlier checksums of its files a node remembers.
const MaxFormerFiles = 1024

// reconnectTime is how long a node that has caught up waits before it takes the others for absent.
const reconnectTime = 10 * time.Second

// fileReviewer drops the wills that the files deny. It belongs to followFiles.
type fileReviewer struct {
	broker *Broker
	files  RuleFiles

	former   []uint32 // earlier checksums of the files, the oldest first
	present  map[int]bool
	standsIn bool
	byAlias  map[string]string // the files' users; nil until a will needs them
}

// followFiles reviews wills when the files change or a node leaves, until ctx ends.
func (b *Broker) followFiles(ctx context.Context) {
	r := &fileReviewer{broker: b, files: b.config.Logins.RuleFiles()}
	if r.files == nil {
		return
	}
	r.review(ctx) // the files may have changed while the node was stopped

	// Until the others have connected, they would all seem to be away.
	beforeStart := r.files.Remember(b.reviews.files.Load())
	var caughtUp <-chan struct{}
	var reconnected <-chan time.Time
	if len(beforeStart) > 0 && b.config.CaughtUp != nil {
		caughtUp = b.config.CaughtUp()
	}

	for {
		var poll <-chan time.Time
		if len(r.former) > 0 {
			poll = time.After(pace.Next(time.Second))
		}

		select {
		case <-ctx.Done():
			return
		case <-b.reviews.fileChanged:
			r.noteFiles()
			r.noteNodes(ctx)
			r.review(ctx)
		case <-caughtUp:
			caughtUp = nil
			reconnected = time.After(reconnectTime)
			r.review(ctx) // the first review lacked the wills after the checkpoint
		case <-reconnected:
			if b.config.State.Stalled() {
				reconnected = time.After(reconnectTime)
			} else {
				r.reviewOnce(ctx, beforeStart)
			}
		case <-poll:
			if r.noteNodes(ctx) {
				r.review(ctx)
			}
		}
	}
}

// reviewOnce stands in for the nodes that are away now, and had files with one of the checksums. A
// node that still runs with such files may differ on purpose, and keeps its wills if it fails later.
func (r *fileReviewer) reviewOnce(ctx context.Context, checksums []uint32) {
	r.noteNodes(ctx)

	once := *r
	once.former = slices.Concat(checksums, r.former)
	once.review(ctx)
}

func (r *fileReviewer) noteFiles() {
	r.byAlias = nil

	now := r.files.Checksum()
	if before := r.broker.reviews.files.Swap(now); before != now {
		r.former = append(r.former, before)
		r.former = r.former[max(0, len(r.former)-MaxFormerFiles):]
		r.files.Remember(now)
	}
}

// noteNodes reports whether this node stands in for more nodes than before.
func (r *fileReviewer) noteNodes(ctx context.Context) (more bool) {
	present, standsIn := r.files.Present(ctx)

	// A node without a quorum may be the one that is away, and one that stops has got no answers.
	standsIn = standsIn && !r.broker.config.State.Stalled() && ctx.Err() == nil

	more = !r.standsIn
	for node := range r.present {
		more = more || !present[node]
	}

	r.present = present
	r.standsIn = standsIn
	return more && standsIn
}

func (r *fileReviewer) review(ctx context.Context) {
	b := r.broker
	self := b.config.Node()

	var wills []replica.CheckedWill
	_ = b.config.State.Do(func(m *replica.Machine) { // fails only if the node has stopped
		for w := range m.CheckedWills {
			if w.Check.ByFile && r.judges(self, w) {
				wills = append(wills, w)
			}
		}
	})

	for _, w := range wills {
		if r.denies(w) && b.mayDropWill(w) {
			_ = b.config.Stream.Submit(ctx, fair.Key{}, new(w.Drop), effect.Token{}) // fails only if the node stops
		}
	}
}

// judges reports whether a will is for this node to review.
func (r *fileReviewer) judges(self int, w replica.CheckedWill) bool {
	node := int(w.Drop.Node)
	if node == self {
		return w.Delayed // the others end with their connection, which recheckWill covers
	}
	return r.standsIn && !r.present[node] && slices.Contains(r.former, w.Check.Files)
}

func (r *fileReviewer) denies(w replica.CheckedWill) bool {
	if w.Check.Hidden {
		w.User = r.userOf(w.Owner)
		if w.User == "" {
			return false
		}
	}
	if !w.Check.NotCluster && r.broker.config.Logins.ClusterRules(w.User) != nil {
		return false
	}

	rules := r.files.Rules(w.Check.Source, w.User, w.ClientID)
	return rules != nil && r.broker.deniesWillBy(rules, w)
}

// userOf returns the user of a password file that has an alias, or "".
func (r *fileReviewer) userOf(alias string) string {
	if r.byAlias == nil {
		r.byAlias = map[string]string{}
		for _, name := range r.files.Users() {
			r.byAlias[logging.Alias(name)] = name
		}
	}
	return r.byAlias[alias]
}
