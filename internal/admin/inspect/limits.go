package inspect

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/container"
)

// limitNames has the values of Limit.Name. They are released, and never change.
var limitNames = [limit.Count]string{
	limit.Connections:          "connections of one node",
	limit.Sessions:             SessionsLimit,
	limit.WillBytes:            "size of wills",
	limit.SubscriptionBytes:    "size of subscriptions",
	limit.SessionSubscriptions: "subscriptions of one session",
	limit.SessionWaiting:       "messages of one session",
	limit.SessionWaitingBytes:  "size of messages of one session",
	limit.Waiting:              "waiting deliveries",
	limit.WaitingBytes:         "size of waiting deliveries",
	limit.Retained:             "retained messages",
	limit.RetainedBytes:        "size of retained messages",
	limit.Queues:               "queues",
	limit.OnceIDs:              "message IDs",
	limit.Claims:               "claims",
	limit.Timers:               "timers",
	limit.TimerBytes:           "size of timers",
	limit.Bans:                 "bans",
	limit.Users:                "users",
	limit.UserBytes:            "size of users",
	limit.Replay:               "retained messages sent in one step",
}

// SessionScope is the Limit.Scope of a limit that each session has.
const SessionScope = "session"

var scopeNames = [...]string{
	limit.PerCluster:     "cluster",
	limit.PerNode:        "node",
	limit.PerSession:     SessionScope,
	limit.PerTransaction: "transaction",
}

// LimitList is the answer to GET /v1/limits.
type LimitList struct {
	Data       []ClusterLimit `json:"data"`
	Changeable bool           `json:"changeable" jsonschema:"whether limits can be changed; false until an upgrade from an old release is complete"`
	Quorum     int            `json:"quorum" jsonschema:"how many members must ask for the same value to change a limit"`
	Counted    int64          `json:"counted_bytes" jsonschema:"the size of the replicated state, counted at fixed prices"`
	Bound      int64          `json:"memory_bound" jsonschema:"the counted bytes at which the state stops growing; 0 if changeable is false"`
	Members    []MemberMemory `json:"members"`
	Meta       Origin         `json:"meta"`
}

// ClusterLimit is a limit of the replicated state, with the values that it could have.
type ClusterLimit struct {
	Limit
	Default int64 `json:"default"`
	Floor   int64 `json:"floor" jsonschema:"the lowest value that can be set"`
	Ceiling int64 `json:"ceiling" jsonschema:"the highest value that can be set"`
	Asks    []Ask `json:"asks" jsonschema:"the values that members have under [limits]"`
}

// Ask is a value that some members want a limit to have.
type Ask struct {
	Value   int64 `json:"value"`
	Members []int `json:"members"`
}

// MemberMemory is what is known of a member's memory and disk.
type MemberMemory struct {
	Node    int     `json:"node"`
	Offered int64   `json:"offered" jsonschema:"the counted bytes that the member has announced it can hold; 0: no limit"`
	Memory  *Memory `json:"memory,omitzero" jsonschema:"absent if the node did not answer, or knows of no limit"`
	Disk    *Disk   `json:"disk,omitzero" jsonschema:"absent if the node did not answer, or does not know its disk space"`

	Aside []store.AsideDir `json:"aside,omitzero" jsonschema:"directories with old data that a restore or a repair has set aside"`
}

// Disk is a node's disk space, and how much of it the state takes.
type Disk struct {
	Space    int64 `json:"space" jsonschema:"bytes for log, state and history"`
	Set      bool  `json:"set" jsonschema:"the space is the setting max-disk, and not measured"`
	Limit    int64 `json:"limit" jsonschema:"the bytes of the space that the state may take"`
	Used     int64 `json:"used" jsonschema:"the bytes that the state takes, including changes that wait for a checkpoint"`
	Enforced bool  `json:"enforced" jsonschema:"false: the node only warns, since the data of an earlier release has never fitted"`
	Refusing bool  `json:"refusing" jsonschema:"the node refuses what its clients want to store"`
}

// Memory is a node's memory, and how much of it is used.
type Memory struct {
	Limit    int64  `json:"limit" jsonschema:"bytes"`
	Source   string `json:"source" jsonschema:"where the limit comes from: max-memory, container, GOMEMLIMIT, address space or RAM"`
	Used     int64  `json:"used" jsonschema:"bytes, including the room that is kept for garbage and checkpoints"`
	Refusing bool   `json:"refusing" jsonschema:"the node refuses what its clients want to store"`
	Needed   int64  `json:"needed,omitzero" jsonschema:"the bytes that the node needs for the memory bound to protect it; absent if it has enough"`
}

// Index returns the index of the last transaction that this node has applied.
func (c *Cluster) Index() uint64 { return c.cfg.State.Index() }

// ViewLimits returns the limits that apply. It waits until the node has read its disk.
func (c *Cluster) ViewLimits() (view replica.LimitsView, err error) {
	err = c.cfg.State.Do(func(m *replica.Machine) { view = m.ViewLimits() })
	return view, err
}

// Limits lists the limits of the replicated state, and asks all nodes for their memory.
func (c *Cluster) Limits(ctx context.Context, q *struct{}) (LimitList, error) {
	scan, err := c.ScanLimits(ctx)
	if err != nil {
		return LimitList{}, err
	}
	view, err := c.ViewLimits()
	if err != nil {
		return LimitList{}, err
	}
	nodes, err := c.Nodes(ctx, q)

	list := LimitList{
		Data:       DescribeLimits(&view, &scan),
		Changeable: view.Changeable,
		Quorum:     event.Members(len(view.Announcements)).Quorum(),
		Counted:    view.Counted,
		Bound:      view.Bound,
		Meta:       nodes.Meta,
	}
	for _, a := range view.Announcements {
		report := container.Find(nodes.Data, func(n Node) bool { return n.Node == a.Member })
		list.Members = append(list.Members, MemberMemory{
			Node: a.Member, Offered: a.Memory, Memory: report.Capacity, Disk: report.Disk, Aside: report.Aside,
		})
	}
	if c.onFollower() {
		for _, own := range nodes.Data {
			list.Members = append(list.Members, MemberMemory{
				Node: own.Node, Memory: own.Capacity, Disk: own.Disk, Aside: own.Aside,
			})
		}
	}
	return list, err
}

// DescribeLimits returns all limits, indexed by limit.Limit.
func DescribeLimits(view *replica.LimitsView, scan *Scan) []ClusterLimit {
	all := make([]ClusterLimit, limit.Count)
	for l := range limit.Count {
		use := replica.Use{Limit: l, Used: max(view.Used[l], scan.Highest[l]), Max: view.Limits.Get(l)}
		all[l] = ClusterLimit{
			Limit:   DescribeUse(use),
			Default: limit.Defaults.Get(l),
			Floor:   l.Info().Floor,
			Ceiling: l.Info().Ceiling,
			Asks:    asksFor(l, view.Announcements),
		}
	}
	return all
}

// DescribeUse adds the names of a limit to its use.
func DescribeUse(use replica.Use) Limit {
	return Limit{
		Name:    limitNames[use.Limit],
		Used:    use.Used,
		Max:     use.Max,
		Bytes:   use.Limit.InBytes(),
		Cluster: true,
		Setting: use.Limit.String(),
		Scope:   scopeNames[use.Limit.Info().Scope],
	}
}

func asksFor(l limit.Limit, announcements []replica.Announcement) []Ask {
	asks := []Ask{}
	for _, a := range announcements {
		value := a.Limits[l]
		if i := slices.IndexFunc(asks, func(ask Ask) bool { return ask.Value == value }); i >= 0 {
			asks[i].Members = append(asks[i].Members, a.Member)
		} else if value != 0 {
			asks = append(asks, Ask{value, []int{a.Member}})
		}
	}
	return asks
}

// Disputed reports whether a member asks for another value than the one that applies.
func (l ClusterLimit) Disputed() bool {
	return slices.ContainsFunc(l.Asks, func(a Ask) bool { return a.Value != l.Max })
}

// Asked describes the Asks: "2GiB (members 0, 1), 3GiB (member 2)".
func (l ClusterLimit) Asked() string {
	describe := func(a Ask) string { return fmt.Sprintf("%s (%s)", l.Exact(a.Value), Numbered("member", a.Members)) }
	return strings.Join(container.Map(l.Asks, describe), ", ")
}

// Exact formats a value of the limit as it is written in foxmq.toml. It does not round, since
// members must ask for exactly the same value.
func (l Limit) Exact(value int64) string {
	units := []string{"", "KiB", "MiB", "GiB"}
	for l.Bytes && value != 0 && value%1024 == 0 && len(units) > 1 {
		value /= 1024
		units = units[1:]
	}
	return strconv.FormatInt(value, 10) + units[0]
}
