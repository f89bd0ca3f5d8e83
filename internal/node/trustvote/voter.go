// Package trustvote makes a member vote for its trust.toml, and reports how the vote stands.
//
// file.go turns the file into an opinion, voter.go keeps the member's vote equal to that, and
// report.go describes the result for operators. restore.go waits for the vote after a restore.
// The votes are counted by package replica.
package trustvote

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/cluster/trust/trustfile"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Config configures a Voter.
type Config struct {
	Host     *node.Host
	Self     int    // this node's number
	Path     string // of trust.toml; "" on a follower, which has no vote
	DataDir  string
	Required bool // the setting require-trust
	Log      *zap.Logger
}

// Voter is one node's part in the vote.
//
// Concurrency: one goroutine calls Run; any may call the other methods.
type Voter struct {
	cfg     Config
	file    *file
	watcher *files.Watcher
	reread  pace.Signal
	count   atomic.Pointer[count] // nil until the node has read its disk

	restored atomic.Bool // see MarkRestored
}

// count is what only the state machine's goroutine can read. The status uses a copy, since that
// goroutine may hang.
type count struct {
	votes     []replica.TrustVote
	forbidden []Forbidden
}

// New reads the file. A mistake in it is no error: the member must run to keep its last vote.
func New(cfg Config) *Voter {
	v := &Voter{cfg: cfg, file: newFile(cfg.Path, cfg.Log), watcher: files.NewWatcher(), reread: pace.NewSignal()}
	v.restored.Store(files.Exists(filepath.Join(cfg.DataDir, restoredFile)))
	return v
}

// Reload makes Run read the file now.
func (v *Voter) Reload(ctx context.Context) { v.watcher.Reload(ctx) }

// Run keeps the member's vote equal to the file until ctx ends. Comparing the two covers every
// occasion: a start, a change of the file, a rise of the level, joining a cluster, and a restore.
func (v *Voter) Run(ctx context.Context) {
	// The file is also read while a vote waits for a quorum.
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() {
		v.watcher.Run(ctx, func(bool) {
			if v.file.refresh(ctx) {
				v.reread.Raise()
			}
		})
	})

	// The first pauses are short, since a new cluster may be waiting for its rules.
	var logged *trust.Rules
	for pause := time.Second / 32; v.reread.Wait(ctx, pace.Next(pause)); pause = min(2*pause, time.Second) {
		if v.cfg.Host.Restored() && v.recount() == nil {
			v.vote(ctx)
			v.finishRestore()
			logged = v.logChange(logged)
		}
	}
}

// recount fails only if the node has stopped.
func (v *Voter) recount() error {
	return v.cfg.Host.Do(func(m *replica.Machine) {
		c := &count{votes: m.TrustVotes()}
		refusals := m.TrustRefusals()
		for _, number := range slices.Sorted(maps.Keys(refusals)) {
			c.forbidden = append(c.forbidden, Forbidden{number, m.Trust().Node(number).Name, refusals[number]})
		}
		v.count.Store(c)
	})
}

func (v *Voter) vote(ctx context.Context) {
	wanted, err := v.opinion()
	if err != nil || !v.cfg.Host.MayAskTrust() {
		return
	}

	for _, vote := range v.count.Load().votes {
		if vote.Member == v.cfg.Self && !vote.Rules.Equal(wanted) {
			_ = v.cfg.Host.AskTrust(ctx, wanted) // after an error, the next comparison finds the same difference
		}
	}
}

// opinion returns the rules to vote for, which are nil without a file. An error says why the last
// vote stays.
func (v *Voter) opinion() (*trust.Rules, error) {
	c := v.file.content.Load()
	if c.file == nil {
		return nil, c.err
	}

	var members []trust.Fingerprint
	for _, m := range v.cfg.Host.Node().List().Members {
		members = append(members, trust.FingerprintOfKey(m.Key))
	}
	if err := c.file.Check(members, v.cfg.Host.InvitationFingerprints()); err != nil {
		return nil, err
	}
	return c.file.Rules, nil
}

// logChange logs the agreed rules if they differ from the given ones, and returns them.
func (v *Voter) logChange(before *trust.Rules) *trust.Rules {
	t := v.cfg.Host.Trust()
	now := t.Rules()
	switch {
	case !t.Agreed():
		return nil
	case now.Equal(before):
	case now.Off():
		v.cfg.Log.Warn("the members have switched trust.toml off; any node may speak for anybody")
	default:
		v.cfg.Log.Info("the members have agreed on trust.toml", zap.String("digest", digestText(now.Digest())),
			zap.Strings("administrators", now.Administrators()), zap.Int("scopes", len(now.Scopes())))
	}
	return now
}

// Unnamed begins the refusal of a node that the rules do not name.
const Unnamed = "trust.toml has no name for this node"

// Refusal returns why this node admits no client, or "". It takes no lock.
func (v *Voter) Refusal() string {
	t := v.cfg.Host.Trust()
	if v.cfg.Required && !t.Agreed() {
		return "require-trust is set, and the members have not agreed on a trust.toml"
	}
	if v.HasOldRules() {
		return "the backup's rules differ from trust.toml; " + v.restoreRemedy()
	}
	if line := v.missingLine(t); line != "" {
		return Unnamed + "; add to [nodes], under the name that scopes use: " + line
	}
	return ""
}

// missingLine returns the line that would give this node a name, or "" if it needs none.
func (v *Voter) missingLine(t *replica.Trust) string {
	if !t.Enforced() || t.Node(v.cfg.Self).Name != "" {
		return ""
	}

	own := t.Node(v.cfg.Self).Fingerprint
	if own == (trust.Fingerprint{}) { // the node has not joined yet
		return ""
	}
	return trustfile.NodeLine(fmt.Sprintf("node-%d", v.cfg.Self), own)
}
