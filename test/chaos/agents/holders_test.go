package agents

import (
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// In each case, agent 0 holds from 20 to 30 and loses its connection. Its lease lasts until 90.
func TestCheckHolders(t *testing.T) {
	self := Op{Kind: grant, ClientID: "a", ResumeKey: usualKey, Resumable: true}
	clone := Op{Kind: grant, Agent: 1, ClientID: "a", ResumeKey: usualKey}
	twin := Op{Kind: grant, Agent: 2, ClientID: "a", ResumeKey: otherKey}
	stranger := Op{Kind: grant, Agent: 3, ClientID: "b", ResumeKey: usualKey}

	holds := func(op Op, from, until time.Duration) *Op {
		op.Token = uint64(from)
		op.Call = from - 1
		op.Return = from
		op.Until = until
		return &op
	}
	asks := func(op Op, at time.Duration, loss string) *Op {
		op.Call = at
		op.Return = never
		op.Until = at + 2
		op.Loss = loss
		return &op
	}
	waits := func(op Op, at time.Duration) *Op {
		op.Queued = at + 1
		return asks(op, at, "")
	}
	deposed := func(op *Op) { op.Loss = mqtt.AdministrativeAction.String() }
	stubborn := func(op *Op) { op.Until = time.Minute }

	for _, test := range []struct {
		name    string
		change  func(holder *Op)
		others  []*Op
		fault   string // the beginning of the only one
		counted string
	}{
		{"resume", nil, []*Op{holds(self, 40, 50)}, "", resumes},
		{"return after the lease", nil, []*Op{holds(self, 90, 95)}, "", ""},
		{"refused resume", nil, []*Op{waits(self, 40)}, "not resumed", ""},
		{"resume, release and wait at once", nil, []*Op{holds(self, 40, 51), waits(self, 50)}, "", resumes},
		{"resume against the operator", deposed, []*Op{holds(self, 40, 50)}, "resumed although deposed", ""},
		{"twin waits", nil, []*Op{waits(twin, 40)}, "", twinsQueued},
		{"twin resumes", nil, []*Op{holds(twin, 40, 50)}, "held within", ""},
		{"twins believe", nil, []*Op{holds(twin, 25, 50)}, "two holders", ""},
		{"stranger resumes", nil, []*Op{holds(stranger, 40, 50)}, "held within", ""},
		{"resume and release", nil, []*Op{holds(self, 40, 50), holds(stranger, 60, 70)}, "", resumes},
		{"unseen resume and release", nil, []*Op{asks(self, 40, ""), holds(stranger, 60, 70)}, "", ""},
		{"unseen resume and loss", nil, []*Op{asks(self, 40, closed), holds(stranger, 60, 70)}, "held within", ""},
		{"stale request", nil, []*Op{asks(self, 17, ""), holds(stranger, 25, 70)}, "two holders", ""},
		{"clones believe", nil, []*Op{holds(clone, 25, 50)}, "", sharedBeliefs},
		{"clone releases", nil, []*Op{asks(clone, 22, ""), holds(stranger, 25, 50)}, "", sharedBeliefs},
		{"clones believe for too long", stubborn, []*Op{holds(clone, 25, 50)}, "two holders", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			holder := holds(self, 20, 30)
			holder.Loss = closed
			holder.Reserved = 90
			if test.change != nil {
				test.change(holder)
			}

			h := History{Counts: map[string]int{}}
			h.checkHolders(append(test.others, holder))

			got := strings.Join(h.Faults, "\n")
			if !strings.HasPrefix(got, test.fault) || len(h.Faults) > 1 || test.fault == "" && got != "" {
				t.Errorf("got %q, want %q", got, test.fault)
			}
			for _, what := range []string{resumes, twinsQueued, sharedBeliefs} {
				if (h.Counts[what] > 0) != (what == test.counted) {
					t.Errorf("counted %v, want %q", h.Counts, test.counted)
				}
			}
		})
	}
}
