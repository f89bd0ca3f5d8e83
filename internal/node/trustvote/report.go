package trustvote

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/replica"
)

// The values of Report.State.
const (
	None     = "none"
	Agreed   = "agreed"
	Off      = "off"
	Restored = "restored"
)

// Report is how the vote stands, as one node sees it.
type Report struct {
	InForce bool   `json:"in_force" jsonschema:"the members have agreed on rules, and this node's file, if it has one, says the same"`
	State   string `json:"state" jsonschema:"of the cluster's rules: none, agreed, off, or restored (the scopes apply, but nobody is an administrator before the next vote)"`
	Digest  string `json:"digest,omitempty" jsonschema:"identifies the cluster's rules; comments and the order of names do not change it"`
	Stale   string `json:"stale,omitempty" jsonschema:"why this node may not know the latest rules and votes, such as no quorum"`

	Node          int    `json:"node" jsonschema:"the number of the node that answers"`
	Name          string `json:"name,omitempty" jsonschema:"its name in the rules"`
	Administrator bool   `json:"administrator" jsonschema:"it takes operators' commands; without rules, every member does"`
	MissingLine   string `json:"missing_line,omitempty" jsonschema:"the line for [nodes], if the rules do not name this node"`

	File      string `json:"file,omitempty" jsonschema:"the digest of this member's trust.toml"`
	FileError string `json:"file_error,omitempty" jsonschema:"why this member does not vote for its trust.toml"`
	WaitsFor  string `json:"waits_for,omitempty" jsonschema:"the votes, the machine level or the file that this node waits for"`

	Quorum    int         `json:"q" jsonschema:"how many members must vote for the same rules"`
	Votes     []Vote      `json:"votes" jsonschema:"one for each member"`
	Forbidden []Forbidden `json:"forbidden" jsonschema:"the nodes whose commands the cluster has refused"`

	names map[int]string // of members, from the rules or else from this member's file
}

// Vote is a member with its vote.
type Vote struct {
	Node          int    `json:"node"`
	Fingerprint   string `json:"fingerprint"`
	Name          string `json:"name,omitempty"`
	Administrator bool   `json:"administrator" jsonschema:"the rules name it as one"`
	Digest        string `json:"digest,omitempty" jsonschema:"of the rules that it votes for; absent: it has no opinion"`
}

// Forbidden counts the commands of one node that the rules have refused. A correct node has them
// only when a change of the rules overtakes a command.
type Forbidden struct {
	Node     int    `json:"node"`
	Name     string `json:"name,omitempty"`
	Commands uint64 `json:"commands"`
}

// Restricts reports whether the cluster checks commands against rules.
func (r *Report) Restricts() bool { return r.State == Agreed || r.State == Restored }

// Members lists members for an operator, with their names if any has one.
func (r *Report) Members(numbers ...int) string {
	var names []string
	named := false
	for _, number := range numbers {
		names = append(names, cmp.Or(r.names[number], "unnamed"))
		named = named || r.names[number] != ""
	}

	if !named {
		return membership.Name(numbers)
	}
	return fmt.Sprintf("%s (%s)", membership.Name(numbers), strings.Join(names, ", "))
}

// FreshReport first reads the file and the votes. So whoever has just copied a file is not told
// that the old one is in force.
func (v *Voter) FreshReport(ctx context.Context) (Report, error) {
	v.Reload(ctx)
	err := v.recount()
	return v.Report(), err
}

// Report never waits. Its file, votes and counters may be a second old.
func (v *Voter) Report() Report {
	t := v.cfg.Host.Trust()
	r := Report{
		State:         stateOf(t),
		Digest:        digestText(t.Rules().Digest()),
		Node:          v.cfg.Self,
		Name:          t.Node(v.cfg.Self).Name,
		Administrator: v.cfg.Path != "" && t.IsAdministrator(v.cfg.Self),
		MissingLine:   v.missingLine(t),
		Quorum:        v.cfg.Host.Node().List().Size().Quorum(),
		Votes:         []Vote{},
		Forbidden:     []Forbidden{},
	}
	if ready, reason := v.cfg.Host.Ready(); !ready {
		r.Stale = cmp.Or(reason, "not ready")
	}

	c := v.count.Load()
	if c == nil {
		return r
	}

	wanted, err := v.opinion()
	r.names = map[int]string{}
	r.Forbidden = append(r.Forbidden, c.forbidden...)
	for _, vote := range c.votes {
		named := t.Node(vote.Member)
		inFile, _ := wanted.Node(named.Fingerprint)
		r.names[vote.Member] = cmp.Or(named.Name, inFile.Name)

		r.Votes = append(r.Votes, Vote{
			Node:          vote.Member,
			Fingerprint:   named.Fingerprint.String(),
			Name:          named.Name,
			Administrator: named.Administrator,
			Digest:        digestText(vote.Rules.Digest()),
		})
	}

	r.File = digestText(wanted.Digest())
	if err != nil {
		r.FileError = err.Error()
	}
	r.WaitsFor = r.waitsFor(v.cfg.Required, v.cfg.Host.Node().Level())
	r.InForce = r.State == Agreed && r.WaitsFor == "" && err == nil
	return r
}

// waitsFor returns what is missing before the cluster has the rules that this node expects, or "".
func (r *Report) waitsFor(required bool, machineLevel uint64) string {
	agreed := r.State == Agreed || r.State == Off
	expects := r.File != "" || r.FileError != "" || required || r.State == Restored
	switch {
	case !expects, agreed && (r.File == "" || r.File == r.Digest):
		return ""
	case machineLevel < level.Trust:
		return fmt.Sprintf("machine level %d; the cluster is at level %d, and foxmq level says why",
			level.Trust, machineLevel)
	case r.File == "":
		return fmt.Sprintf("the same valid trust.toml on %d of the %d members", r.Quorum, len(r.Votes))
	}

	var missing []int
	for _, vote := range r.Votes {
		if vote.Digest != r.File {
			missing = append(missing, vote.Node)
		}
	}
	return fmt.Sprintf("votes: it has %d of the %d that it needs, and none from %s",
		len(r.Votes)-len(missing), r.Quorum, r.Members(missing...))
}

func stateOf(t *replica.Trust) string {
	switch {
	case t.Agreed() && t.Rules().Off():
		return Off
	case t.Agreed():
		return Agreed
	case t.Enforced():
		return Restored
	}
	return None
}

// digestText returns "" for no rules. It keeps enough bytes that no other file can be made to match.
func digestText(digest [sha256.Size]byte) string {
	if digest == [sha256.Size]byte{} {
		return ""
	}
	return hex.EncodeToString(digest[:16])
}
