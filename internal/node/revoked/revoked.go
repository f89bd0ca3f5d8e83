// Package revoked keeps a restore from making revoked invitations valid again.
//
// A backup cannot know what came after it. So each member lists the revoked invitations in files
// that a restore leaves alone, and revokes them again if the state has forgotten that.
package revoked

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/admission"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// maxIDs is how many revocations a List keeps. It forgets the oldest first.
const maxIDs = 1 << 16

// Cluster is the part of a member that a List follows.
type Cluster interface {
	FollowerTable() *replica.FollowerTable
	Revoke(ctx context.Context, id string) (removedFollowers int, err error)
}

// List has the IDs of revoked invitations.
//
// Concurrency: one goroutine calls Run; any may call the other methods.
type List struct {
	// Saves repeats what a full disk refuses. It may be nil. Set it before the first change.
	Saves *files.Retrier

	paths   []string
	log     *zap.Logger
	changed pace.Signal
	known   sync.Map // its keys are the elements of ids

	ids     []string // oldest first
	unsaved bool
}

// Open reads the copies of a list. Any of them may be missing.
func Open(log *zap.Logger, paths ...string) (*List, error) {
	l := &List{paths: paths, log: log, changed: pace.NewSignal()}
	for _, path := range paths {
		data, err := os.ReadFile(path)
		if files.UnlessMissing(err) != nil {
			return nil, fmt.Errorf("read the revoked invitations: %w", err)
		}
		for id := range strings.FieldsSeq(strings.ToLower(string(data))) {
			l.add(id)
		}
	}
	return l, nil
}

// Has reports whether an invitation was ever revoked.
func (l *List) Has(id string) bool {
	_, found := l.known.Load(id)
	return found
}

// Changed makes Run look at the invitations. It does not block.
func (l *List) Changed() { l.changed.Raise() }

// Run records revocations until ctx ends. It repeats those that the cluster has forgotten, as soon as
// mayRevoke allows it.
func (l *List) Run(ctx context.Context, cluster Cluster, mayRevoke func() bool) {
	defer func() { l.record(cluster.FollowerTable()) }()

	for pace.Await(ctx, l.changed) {
		table := cluster.FollowerTable()
		l.record(table)

		at := slices.IndexFunc(table.Invitations, l.isRevived)
		if at < 0 {
			continue
		}
		if !mayRevoke() || !l.revokeAgain(ctx, cluster, table.Invitations[at]) {
			l.changed.Wait(ctx, pace.Next(time.Second))
		}
		l.changed.Raise()
	}
}

func (l *List) isRevived(v admission.Invitation) bool { return !v.Revoked && l.Has(v.Key.String()) }

// revokeAgain reports false if the member cannot take commands now.
func (l *List) revokeAgain(ctx context.Context, cluster Cluster, v admission.Invitation) bool {
	if _, err := cluster.Revoke(ctx, v.Key.String()); err != nil {
		return false
	}
	l.log.Info("invitation is revoked again after a restore", zap.Stringer("invitation", v.Key))
	return true
}

func (l *List) add(id string) {
	if l.Has(id) {
		return
	}
	if len(l.ids) == maxIDs {
		l.known.Delete(l.ids[0])
		l.ids = l.ids[1:]
	}

	l.known.Store(id, nil)
	l.ids = append(l.ids, id)
	l.unsaved = true
}

// record adds a table's revocations, and saves the list.
func (l *List) record(table *replica.FollowerTable) {
	for _, v := range table.Invitations {
		if v.Revoked {
			l.add(v.Key.String())
		}
	}
	if !l.unsaved {
		return
	}

	// One copy must do, since the configuration directory may be read-only.
	var failures error
	data := []byte(strings.Join(l.ids, "\n") + "\n")
	for _, path := range l.paths {
		err := l.Saves.Write(files.File{Path: path, Data: data, Mode: 0o644})
		failures = errors.Join(failures, err)
		l.unsaved = l.unsaved && err != nil
	}
	if l.unsaved {
		l.log.Warn("revoked invitations cannot be saved; a restore may make them valid again", zap.Error(failures))
	}
}
