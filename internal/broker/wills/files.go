package wills

import (
	"context"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/users"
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

// FilesChanged requests a review, because the RuleFiles may have changed.
func (r *Reviewer) FilesChanged() { r.fileChanged.Raise() }

// FilesChecksum returns the checksum that the RuleFiles had when the latest review began.
func (r *Reviewer) FilesChecksum() uint32 { return r.files.Load() }

// fileReviewer drops the wills that the files deny. It belongs to FollowFiles.
type fileReviewer struct {
	reviewer *Reviewer
	files    RuleFiles

	former   []uint32 // earlier checksums of the files, the oldest first
	present  map[int]bool
	standsIn bool
	byAlias  map[string]string // the files' users; nil until a will needs them
}

// FollowFiles reviews wills when the files change or a node leaves, until ctx ends.
func (r *Reviewer) FollowFiles(ctx context.Context) {
	f := &fileReviewer{reviewer: r, files: r.config.Rules.RuleFiles()}
	if f.files == nil {
		return
	}
	f.review(ctx) // the files may have changed while the node was stopped

	// Until the others have connected, they would all seem to be away.
	beforeStart := f.files.Remember(r.files.Load())
	var caughtUp <-chan struct{}
	var reconnected <-chan time.Time
	if len(beforeStart) > 0 && r.config.CaughtUp != nil {
		caughtUp = r.config.CaughtUp()
	}

	for {
		var poll <-chan time.Time
		if len(f.former) > 0 {
			poll = time.After(pace.Next(time.Second))
		}

		select {
		case <-ctx.Done():
			return
		case <-r.fileChanged:
			f.noteFiles()
			f.noteNodes(ctx)
			f.review(ctx)
		case <-caughtUp:
			caughtUp = nil
			reconnected = time.After(reconnectTime)
			f.review(ctx) // the first review lacked the wills after the checkpoint
		case <-reconnected:
			if r.config.State.Stalled() {
				reconnected = time.After(reconnectTime)
			} else {
				f.reviewOnce(ctx, beforeStart)
			}
		case <-poll:
			if f.noteNodes(ctx) {
				f.review(ctx)
			}
		}
	}
}

// reviewOnce stands in for the nodes that are away now, and had files with one of the checksums. A
// node that still runs with such files may differ on purpose, and keeps its wills if it fails later.
func (f *fileReviewer) reviewOnce(ctx context.Context, checksums []uint32) {
	f.noteNodes(ctx)

	once := *f
	once.former = slices.Concat(checksums, f.former)
	once.review(ctx)
}

func (f *fileReviewer) noteFiles() {
	f.byAlias = nil

	now := f.files.Checksum()
	if before := f.reviewer.files.Swap(now); before != now {
		f.former = append(f.former, before)
		f.former = f.former[max(0, len(f.former)-MaxFormerFiles):]
		f.files.Remember(now)
	}
}

// noteNodes reports whether this node stands in for more nodes than before.
func (f *fileReviewer) noteNodes(ctx context.Context) (more bool) {
	present, standsIn := f.files.Present(ctx)

	// A node without a quorum may be the one that is away, and one that stops has got no answers.
	standsIn = standsIn && !f.reviewer.config.State.Stalled() && ctx.Err() == nil

	more = !f.standsIn
	for node := range f.present {
		more = more || !present[node]
	}

	f.present = present
	f.standsIn = standsIn
	return more && standsIn
}

func (f *fileReviewer) review(ctx context.Context) {
	config := &f.reviewer.config
	self := config.Node()

	var wills []replica.CheckedWill
	_ = config.State.Do(func(m *replica.Machine) { // fails only if the node has stopped
		for w := range m.CheckedWills {
			if w.Check.ByFile && f.judges(self, w) {
				wills = append(wills, w)
			}
		}
	})

	for _, w := range wills {
		if f.denies(w) && config.MayDrop(w) {
			_ = config.Submit(ctx, new(w.Drop)) // fails only if the node stops
		}
	}
}

// judges reports whether a will is for this node to review.
func (f *fileReviewer) judges(self int, w replica.CheckedWill) bool {
	node := int(w.Drop.Node)
	if node == self {
		return w.Delayed // the others end with their connection, which the broker checks
	}
	return f.standsIn && !f.present[node] && slices.Contains(f.former, w.Check.Files)
}

func (f *fileReviewer) denies(w replica.CheckedWill) bool {
	if w.Check.Hidden {
		w.User = f.userOf(w.Owner)
		if w.User == "" {
			return false
		}
	}
	if !w.Check.NotCluster && f.reviewer.config.Rules.ClusterRules(w.User) != nil {
		return false
	}

	rules := f.files.Rules(w.Check.Source, w.User, w.ClientID)
	return rules != nil && f.reviewer.deniesBy(rules, w)
}

// userOf returns the user of a password file that has an alias, or "".
func (f *fileReviewer) userOf(alias string) string {
	if f.byAlias == nil {
		f.byAlias = map[string]string{}
		for _, name := range f.files.Users() {
			f.byAlias[logging.Alias(name)] = name
		}
	}
	return f.byAlias[alias]
}
