package bridge

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/container"
)

// Status is what one node knows about a bridge. The counters begin with the node's start or the
// bridge's last change.
type Status struct {
	Name      string `json:"name"`
	Owned     bool   `json:"owned"` // some node owns the bridge
	Paused    bool   `json:"paused"`
	Place     uint64 `json:"place"`
	Lost      uint64 `json:"skipped_indexes"`
	LostFirst uint64 `json:"skipped_first"` // LostFirst to LostLast is the latest range of skipped indexes
	LostLast  uint64 `json:"skipped_last"`

	// The first index at or after Place that this node's history has or may still fetch.
	Available uint64 `json:"available"`

	Bytes    int64  `json:"backlog_bytes"`
	Limit    int64  `json:"limit_bytes"`
	Room     int64  `json:"room_bytes"` // Limit, or less if this node's disk holds less; 0 from release 0.5.0
	Refusing bool   `json:"refusing"`
	Unfit    bool   `json:"unfit"`
	Problem  string `json:"problem,omitempty"` // why this node cannot run the bridge (Unfit), or why it is failing

	SessionLoss string `json:"session_loss,omitempty"` // what another broker has lost in the last minutes

	Sent     uint64 `json:"sent"`
	Received uint64 `json:"received"`
	Retried  uint64 `json:"retried"`
	Refused  uint64 `json:"refused"`
	Expired  uint64 `json:"expired"`

	// Only the owner sets the following fields.
	Running     bool    `json:"running"`
	Failing     bool    `json:"failing"`
	Oldest      uint64  `json:"oldest"` // stream index of the oldest unsent record; 0 if there is none
	LagMessages int     `json:"lag_messages"`
	LagSeconds  float64 `json:"lag_seconds"`
	DeadLetters int     `json:"set_aside"`
	LastRefusal string  `json:"last_refusal,omitempty"`

	// FailsLocally says that the cause is in this cluster, and not in the remote system.
	FailsLocally bool `json:"-"`
}

// Status returns what this node knows about each bridge, sorted by name. It does not wait for the
// state machine.
func (b *Bridges) Status() []Status { return b.statusFrom(0) }

// statusRequest asks a member for the status of its bridges.
type statusRequest struct {
	// Report Place and Available as if each bridge had reached this index; older releases
	// ignore it.
	From uint64 `json:"from,omitzero"`
}

func (b *Bridges) statusFrom(index uint64) []Status {
	return container.Map(*b.runners.Load(), func(r *runner) Status { return r.status(index) })
}

func (r *runner) status(from uint64) Status {
	state := r.state()
	from = max(from, state.Position)
	s := Status{
		Name:      r.spec.Name,
		Owned:     state.Term != 0,
		Paused:    state.Paused,
		Place:     from,
		Lost:      state.Lost,
		Available: r.available(from),
		Bytes:     r.bridges.backlog(state),
		Refusing:  r.refusing.Load(),
		Problem:   r.unfit.get(),
		Sent:      r.sent.Load(),
		Received:  r.received.Load(),
		Retried:   r.retried.Load(),
		Refused:   r.refused.Load(),
		Expired:   r.expired.Load(),
	}
	s.Unfit = s.Problem != ""
	s.SessionLoss = r.recentSessionLoss()
	if r.plan != nil {
		s.Limit = r.plan.Limit.Bytes()
		s.Room = r.room()
	}
	if n := len(state.Losses); n > 0 {
		s.LostFirst, s.LostLast = state.Losses[n-1].First, state.Losses[n-1].Last
	}
	if o := r.owner.Load(); o != nil {
		o.describe(&s)
	} else if crash := r.crashes.recent(); crash != "" && !s.Unfit {
		s.Unfit = true
		s.Problem = crash
	}
	return s
}

func (o *owner) describe(s *Status) {
	switch cause := o.problem.cause(); {
	case !o.leased():
		s.Problem = errLapsed.Error()
		s.FailsLocally = true
	case !s.Paused:
		s.Problem = o.partial.summary(cmp.Or(problemText(cause), o.dialProblem(), o.crashes.recent()))
		s.FailsLocally = isLocal(cause)
	}

	s.Running, s.Failing = true, s.Problem != ""
	s.DeadLetters, s.LastRefusal = o.deadLetters.get()
	records, oldest := o.window.lag()
	s.LagMessages = records
	if oldest != nil {
		now := o.bridges.steady(math.MaxUint64, time.Now())
		lag := now.Sub(o.bridges.steady(oldest.ID.Index, oldest.Time))
		s.Oldest = oldest.ID.Index
		s.LagSeconds = max(0, lag.Round(time.Millisecond).Seconds())
	}
}

// isLocal reports whether an error comes from this cluster.
func isLocal(err error) bool {
	return errors.Is(err, connector.ErrLease) || errors.Is(err, ErrMemory) || errors.Is(err, errNoOffset)
}

// slowDial is how long an attempt to connect may take before the bridge counts as failing. Without
// this allowance, every start would raise a warning.
const slowDial = 5 * time.Second

// dialProblem describes an attempt to connect that takes long, or returns "".
func (o *owner) dialProblem() string {
	if began := o.dialing.Load(); began != nil && time.Since(*began) > slowDial {
		return "still connecting to the remote system"
	}
	return ""
}

// find returns the status of the named bridge, or the zero Status if it is not in the list.
func find(all []Status, name string) Status {
	return container.Find(all, func(s Status) bool { return s.Name == name })
}

// Overview is what all nodes know about the bridges.
type Overview struct {
	Bridges []Bridge     `json:"bridges"`
	Silent  []rpc.Silent `json:"silent" jsonschema:"the members that did not answer"`
}

// Bridge is a bridge in an Overview.
type Bridge struct {
	Name        string  `json:"name"`
	Kind        string  `json:"kind" jsonschema:"kafka, webhook, mqtt, redis or sql"`
	State       string  `json:"state" jsonschema:"running, failing, paused or unowned"`
	Owner       *int    `json:"owner,omitzero" jsonschema:"the node that runs it"`
	Problem     string  `json:"problem,omitzero" jsonschema:"why it is failing"`
	Place       uint64  `json:"place" jsonschema:"the first index that it has not finished; 0 if it only receives"`
	LagMessages int     `json:"lag_messages" jsonschema:"messages and events that wait to be sent, as its owner counts them"`
	LagSeconds  float64 `json:"lag_seconds" jsonschema:"the age of the oldest message that waits to be sent"`
	Bytes       int64   `json:"backlog_bytes" jsonschema:"disk space that the stream takes on a node from the bridge's position on"`
	Limit       int64   `json:"limit_bytes" jsonschema:"the limit on backlog_bytes"`
	Refusing    bool    `json:"refusing" jsonschema:"whether publishers are refused because of the limit"`
	Sent        uint64  `json:"sent" jsonschema:"messages sent since the nodes started or the bridge was changed"`
	Received    uint64  `json:"received" jsonschema:"messages received since the nodes started or the bridge was changed"`
	Refused     int     `json:"refused" jsonschema:"refused messages, which are retained below $foxmq/refused/NAME/"`
	LastRefusal string  `json:"last_refusal,omitzero" jsonschema:"the topic of the newest refused message, and why it was refused"`
	Skipped     []Loss  `json:"skipped" jsonschema:"the latest ranges of indexes that were not sent"`
	Lost        *Loss   `json:"lost,omitzero" jsonschema:"the latest range of indexes that the remote system has lost, and that could not be sent again"`
	Unfit       []Unfit `json:"unfit" jsonschema:"the nodes that cannot run the bridge"`

	SessionLoss string `json:"session_loss,omitzero" jsonschema:"what the other broker has lost in the last 10 minutes"`

	Warnings []string `json:"warnings,omitempty" jsonschema:"up to ten rules that have no effect, and why"`

	ChangedBy *int `json:"changed_by,omitzero" jsonschema:"the member that last changed its configuration; absent if unknown"`
	SteeredBy *int `json:"steered_by,omitzero" jsonschema:"the member that last paused or resumed it; absent if unknown"`
}

// Loss is a range of indexes that a bridge has skipped.
type Loss struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
	Cause string `json:"cause" jsonschema:"why they were skipped: operator, limit, or gone (no node had them)"`
}

func lossOf(l bridges.Loss) Loss {
	return Loss{
		l.First,
		l.Last,
		[...]string{command.ByOperator: "operator", command.AtLimit: "limit", command.Gone: "gone"}[l.Cause],
	}
}

// Unfit names a node that cannot run a bridge, and the reason.
type Unfit struct {
	Node   int    `json:"node"`
	Reason string `json:"reason"`
}

// List asks all nodes for their status, and combines the answers.
func (b *Bridges) List(ctx context.Context) Overview {
	if len(b.view.Load().All) == 0 {
		return Overview{Bridges: []Bridge{}, Silent: []rpc.Silent{}}
	}
	answers, silent := b.status.All(ctx, &statusRequest{})
	all := container.Map(b.view.Load().All, func(s bridges.Bridge) Bridge { return b.combine(&s, answers) })
	return Overview{Bridges: all, Silent: silent}
}

func (b *Bridges) combine(state *bridges.Bridge, answers []rpc.Answer[[]Status]) Bridge {
	v := Bridge{
		Name:    state.Name,
		Place:   state.Position,
		Bytes:   b.backlog(state),
		Skipped: container.Map(state.Losses, lossOf),
		Unfit:   []Unfit{},
	}
	v.ChangedBy = state.Author.Member()
	v.SteeredBy = state.SteeredBy.Member()
	if c, _ := splitNote(state.Note); c.Lost {
		v.Lost = new(lossOf(bridges.Loss{First: c.ExemptFirst, Last: c.ExemptLast, Cause: command.Gone}))
	}

	if p, err := spec.Of(&state.BridgeSpec); err == nil {
		v.Kind, v.Limit = p.Kind, p.Limit.Bytes()
		v.Warnings = p.Warnings(b.cfg.Topics)
	}
	if state.Term != 0 {
		v.Owner, v.Problem = &state.Owner, "its owner does not answer"
	}
	for _, a := range answers {
		s := find(a.Value, state.Name)
		v.Sent += s.Sent
		v.Received += s.Received
		v.Refusing = v.Refusing || s.Refusing
		v.SessionLoss = cmp.Or(v.SessionLoss, printable(s.SessionLoss))
		if state.OwnedBy(a.Node) {
			v.Problem = printable(s.Problem)
			v.LagMessages = s.LagMessages
			v.LagSeconds = s.LagSeconds
			v.Refused = s.DeadLetters
			v.LastRefusal = printable(s.LastRefusal)
		} else if s.Unfit {
			v.Unfit = append(v.Unfit, Unfit{a.Node, printable(s.Problem)})
		} else if state.Term == 0 && !b.trust.Load().IsAdministrator(a.Node) {
			v.Unfit = append(v.Unfit, Unfit{a.Node, "trust.toml does not name it as an administrator"})
		}
	}
	switch {
	case state.Paused:
		v.State = "paused"
	case v.Owner == nil:
		v.State = "unowned"
	case v.Problem != "":
		v.State = "failing"
	default:
		v.State = "running"
	}
	return v
}
