package agents

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

const (
	read    = "read"    // a snapshot
	write   = "write"   // a publish on the condition If or, if that is empty, fenced with Token
	timer   = "timer"   // a publish with Delay
	grant   = "grant"   // the wait for a claim; the agent believes that it holds it from Return to Until
	release = "release" // the end of a claim, voluntary or not
	end     = "end"     // follows all answered operations

	absent   = "absent"               // the version of a topic without a retained message
	never    = time.Duration(1 << 62) // the Return of an operation whose outcome is unknown
	maxSteps = 20_000_000             // limits the search for one key, since a time-out does not work in virtual time
)

// Op is an operation of an agent, or the delivery of a message. Version is the one that was read,
// written, or found by a failed condition.
type Op struct {
	Agent                         int
	Kind, Key, If, Value, Version string
	Call, Return, Delay, Until    time.Duration
	Token                         uint64
	Failed                        bool
	Late                          bool // a fenced publish from a later connection than the one that got the token

	// The rest is for grants. If one never came, its Until is when the agent stopped waiting.
	ClientID  string
	ResumeKey string        // "" without foxmq-resume
	Resumable bool          // the cluster knows foxmq-resume, and no operator erases the key
	Queued    time.Duration // when the agent was told that it waits, or 0
	Loss      string        // how the connection ended, unless the agent gave up the claim
	Reserved  time.Duration // after a loss, the earliest end of the lease
}

// History holds all that a group has done and seen.
type History struct {
	Ops    map[string][]*Op // by key
	Seen   map[string]Op    // the first delivery of each payload
	Faults []string         // broken promises
	Counts map[string]int   // how often each promise was put to the test; Check completes it

	Bank  []*BankOp
	Owned Ownership
}

// The keys of History.Counts. Resumes are also counted by the kind of loss.
const (
	resumes         = "resumes"
	twinsQueued     = "twins that wait for the other's lease"
	sharedBeliefs   = "double holders because of a shared key"
	resentWins      = "winning bids sent again"
	keptWatches     = "watches in resumed sessions"
	rejectedJobs    = "rejected jobs"
	missedDeadlines = "missed deadlines"

	transfers         = "transfers"
	conflicts         = "transfers with a failed condition"
	halfFitting       = "transfers refused for their second message"
	fittingAsSum      = "transfers that fit only as a whole"
	repeatedTransfers = "transfers answered as a repetition"
	balancedSnapshots = "snapshots with the right sum"

	endedConnections = "values deleted with their connection"
	endedSessions    = "values deleted with their session"
	endedDurations   = "values deleted after their duration"
	resumedValues    = "values kept in a resumed session"
	sparedOthers     = "values of another owner spared"
	sparedRenewals   = "renewed values spared"
	sparedUnowned    = "unowned values spared"
)

// Frequent lists the counts that rise in most runs with all kinds of agents. If one stays 0 over
// many runs, the agents do not test what they should.
var Frequent = []string{
	resumes, twinsQueued, resentWins, keptWatches, rejectedJobs,
	transfers, conflicts, halfFitting, fittingAsSum, repeatedTransfers, balancedSnapshots,
	endedConnections, endedSessions, endedDurations, resumedValues, sparedOthers, sparedRenewals, sparedUnowned,
}

// Certain lists the counts that rise in any minute with tellers and owners.
var Certain = []string{transfers, balancedSnapshots, endedConnections, endedDurations}

func (h *History) faultf(format string, args ...any) {
	h.Faults = append(h.Faults, fmt.Sprintf(format, args...))
}

// Check adds to Faults what the operations show, and returns them. All tokens must exceed floor.
// Skew is how far the nodes' clocks differ: a delay is measured in consensus time, which may follow
// the slowest clock when the timer is set, and the fastest when it is due.
func (h *History) Check(floor uint64, skew time.Duration) []string {
	for key, ops := range h.Ops {
		h.checkHolders(ops)

		calls := []porcupine.Operation{{Input: &Op{Kind: end}, Call: int64(never - 1), Return: int64(never - 1)}}
		for _, op := range slices.SortedFunc(slices.Values(ops),
			func(a, b *Op) int { return cmp.Compare(a.Return, b.Return) }) {
			switch seen, delivered := h.Seen[op.Value]; {
			case op.Late && (delivered || op.Return != never && !op.Failed):
				h.faultf("published with a lost claim: %+v", *op)
			case delivered && op.Failed:
				h.faultf("refused but published: %+v", *op)
			case delivered && op.Kind == timer && seen.Return+skew < op.Call+op.Delay:
				h.faultf("fired early, at %v: %+v", seen.Return, *op)
			case delivered && (op.Kind == timer || op.Return == never): // the delivery tells the outcome
				op.Version, op.Return = seen.Version, seen.Return
			case op.Kind == timer || op.Return == never && (op.Kind == read || op.Kind == grant):
				continue
			}
			calls = append(calls, porcupine.Operation{Input: op, Call: int64(op.Call), Return: int64(op.Return)})
		}
		checkLinearizable(h, "key "+key, state{version: absent, token: floor}, state.step, calls)
	}

	h.checkBank()
	h.checkOwnership()
	return h.Faults
}

// checkLinearizable adds a fault unless some order of the calls, whose inputs are of type O, is
// possible in a model.
func checkLinearizable[S comparable, O any](
	h *History, what string, initial S, step func(S, O) (S, bool), calls []porcupine.Operation,
) {
	steps := 0
	model := porcupine.Model{
		Init: func() any { return initial },
		Step: func(before, op, _ any) (bool, any) {
			steps++
			after, possible := step(before.(S), op.(O))
			return possible && steps < maxSteps, after
		},
	}
	if !porcupine.CheckOperations(model, calls) {
		h.faultf("not linearizable: %s (the search was complete: %v)", what, steps < maxSteps)
	}
}

// state is the sequential model of one key.
type state struct {
	value, version string // the version is "" after a write that nobody has seen
	token          uint64 // the latest one
	held, ended    bool
}

// step applies an operation, and reports whether its outcome is possible. One of unknown outcome
// takes effect, or is put after the end.
func (s state) step(op *Op) (after state, possible bool) {
	holds := op.If != "" && op.If == s.version || s.held && op.Token == s.token
	switch {
	case s.ended || op.Kind == end:
		return state{ended: true}, true
	case op.Kind == read:
		return s, op.Value == s.value && op.Version == s.version
	case op.Kind == grant:
		return state{s.value, s.version, op.Token, true, false}, !s.held && op.Token > s.token
	case op.Kind == release:
		return state{s.value, s.version, s.token, false, false}, holds
	case op.Failed:
		return s, !holds && (op.If == "" || s.version == "" || op.Version == s.version)
	}
	return state{op.Value, op.Version, s.token, s.held, false}, holds || op.Kind == timer
}
