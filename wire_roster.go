package foxmq

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/access"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// keepRoster reads the rules of the users that were removed from users.toml.
func (i *instance) keepRoster() error {
	err := i.users.KeepRoster(&i.server.roster, filepath.Join(i.id.DataDir, users.RosterFile))
	if err == nil && i.store.Empty() {
		i.users.MarkWiped()
	}
	return err
}

// rescueRoster reads the roster from a data directory that is about to be set aside. No instance has
// read it if the damage was found at the start.
func (s *Server) rescueRoster(dataDir string) {
	if err := s.roster.Read(filepath.Join(dataDir, users.RosterFile)); err != nil {
		s.log.Error("rules of removed users cannot be read; logins under their names may gain rights", zap.Error(err))
	}
}

// A node without a roster asks the members for the users that were removed from users.toml.

type rosterRequest struct {
	After string `json:"after"`
}

// defineRosterQuestion lets nodes ask members for the users that were removed from users.toml.
func (i *instance) defineRosterQuestion() *rpc.Question[rosterRequest, users.RosterPage] {
	return rpc.Define(i.members, "removed-users", func(_ context.Context, r *rosterRequest) (users.RosterPage, error) {
		// A newcomer's empty page would count as a vote. It waits only for older members, so not in a circle.
		if i.users.IsNewcomer() {
			return users.RosterPage{}, errors.New("this node is still fetching the rules of removed users")
		}
		return i.users.RosterPage(r.After), nil
	}).ForFollowers()
}

func (i *instance) warnOfIncompleteRoster() {
	i.log.Warn("rules of removed users may be incomplete; too few members confirm them", zap.String("hint",
		"stop this node, copy "+users.RosterFile+" from an older, intact member, and delete "+users.RosterFile+".*"))
}

// rostersOf asks those members of a list that are still members. It warns if users may be missing.
func (i *instance) rostersOf(list func(*node.Node) *membership.List) users.AskRosters {
	var wait rosterWait
	warn := sync.OnceFunc(i.warnOfIncompleteRoster)

	return func(ctx context.Context, after string) users.RosterPages {
		n := i.node.Node()
		asked, present := list(n), n.List()
		faulty := event.Members(len(asked.Members)).Faulty()

		// A replacement has the number of the member that it replaces, so only the key tells them apart.
		hasLeft := func(m membership.Member) bool { return present.Find(m.Key) < 0 }
		members := membership.Numbers(slices.DeleteFunc(slices.Clone(asked.Members), hasLeft))
		pages, errs := i.askPages(ctx, members, after)
		answers := countAnswers(members, errs, i.memberLinks(), i.livingMembers())

		// With a liar's echo, this node's outdated rules would have enough votes.
		refreshing := i.users.IsRefreshing()
		if own := slices.Index(members, i.number()); refreshing && own >= 0 {
			pages[own] = users.RosterPage{}
		}

		// The present members are asked last, so only their waiting needs to prolong the fetch.
		membersWait := asked == present && tooManyWait(pages, answers.given, faulty)

		// Founders start without data too. But if many members lose theirs, a new epoch begins.
		if epoch, _ := n.Epoch(); epoch > 0 {
			answers.given, faulty = discountWiped(pages, answers.given, faulty)
		}
		answers.unconfirmed = users.HasUnconfirmed(pages, faulty)

		votes := answers.given
		if refreshing {
			votes = countWitnesses(members, pages, errs, i.number())
		}
		overdue := membersWait || votes <= faulty && votes+answers.missing > faulty

		// A refresh asks again later. It needs its patience then, since links return one by one.
		if refreshing && overdue {
			wait = rosterWait{}
			return users.RosterPages{Pages: pages, Faulty: faulty, Enough: ctx.Err() == nil, Overdue: true}
		}

		tolerated := event.Members(len(present.Members)).Faulty()
		enough := wait.over(answers, faulty, tolerated, time.Now()) && ctx.Err() == nil
		tooFew := answers.given <= faulty || answers.missing > tolerated
		lacksVotes := answers.missing > 0 || countWiped(pages) > 0
		mayLackUsers := tooFew || membersWait || answers.unconfirmed && lacksVotes
		if enough && mayLackUsers && !refreshing { // the warning's remedy is not for an intact roster
			warn()
		}
		return users.RosterPages{Pages: pages, Faulty: faulty, Enough: enough, Overdue: overdue}
	}
}

// discountWiped returns how many of the given pages count as answers, and how many may be false.
// Wiped members cannot confirm a user, so the rules may be on a single member. That one is believed
// only if more members are wiped than may fail, even without those that may be lying about it.
func discountWiped(pages []users.RosterPage, given, faulty int) (counted, mayBeFalse int) {
	wiped := countWiped(pages)
	switch {
	case wiped <= faulty || wiped == len(pages):
		return given, faulty
	case wiped <= 2*faulty:
		return given - wiped, faulty
	}
	return given - wiped, 0
}

// tooManyWait reports whether more members still wait for removed users than may be lying about it,
// and the others are too few to confirm each user without a liar.
func tooManyWait(pages []users.RosterPage, given, faulty int) bool {
	waiting := container.Count(pages, func(p users.RosterPage) bool { return p.Overdue })
	return waiting > faulty && given-waiting <= 2*faulty
}

// countWitnesses counts the answers that can confirm a user whom this node lacks.
func countWitnesses(members []int, pages []users.RosterPage, errs []error, self int) (witnesses int) {
	for slot, member := range members {
		if member != self && errs[slot] == nil && !pages[slot].Wiped {
			witnesses++
		}
	}
	return witnesses
}

func countWiped(pages []users.RosterPage) int {
	return container.Count(pages, func(p users.RosterPage) bool { return p.Wiped })
}

// askPages returns each member's page of removed users, or its error.
func (i *instance) askPages(ctx context.Context, members []int, after string) ([]users.RosterPage, []error) {
	pages := make([]users.RosterPage, len(members))
	errs := make([]error, len(members))

	pace.Parallel(members, func(slot, member int) {
		page, err := i.askRoster.One(ctx, member, &rosterRequest{After: after})
		if page.Wiped {
			page = users.RosterPage{Wiped: true} // whatever else it says, it cannot know
		}
		if err == nil {
			page.Own = member == i.number()
			pages[slot] = page
		}

		// Older releases keep no roster. But a member that has not switched to the next list
		// yet refuses in the same way.
		if !errors.Is(err, rpc.ErrOlder) || i.node.Level() >= level.SavedRosters {
			errs[slot] = err
		}
	})
	return pages, errs
}

// livingMembers returns the nodes that a member hears from, also through others. On a follower it returns nil.
func (i *instance) livingMembers() []int {
	if i.id.Follower {
		return nil
	}
	return i.node.Living()
}

// rosterAnswers counts the members that have sent their page of removed users, and the others.
type rosterAnswers struct {
	given   int
	missing int
	slow    int // those of the missing ones whose members are connected
	relayed int // those whose members run, but have no link to this node, and so cannot be asked

	unconfirmed bool // a user has too few votes
}

func countAnswers(members []int, errs []error, links []access.Link, living []int) (answers rosterAnswers) {
	for slot, err := range errs {
		if err == nil {
			answers.given++
			continue
		}

		answers.missing++
		if slices.ContainsFunc(links, func(l access.Link) bool { return l.Member == members[slot] }) {
			answers.slow++
		} else if slices.Contains(living, members[slot]) {
			answers.relayed++
		}
	}
	return answers
}

// rosterPatience is how long a node waits for answers that it can do without. After a start, it may
// not have reached all members yet.
const rosterPatience = 10 * time.Second

// rosterWait decides when a fetch goes on without the missing answers.
type rosterWait struct{ since time.Time }

// over reports whether the answers must do. A failure that the cluster tolerates must not keep logins
// out. But the asked list may tolerate fewer, and its members may be the only ones with the rules. So
// the patience does not run out while a connected member's vote is needed.
func (w *rosterWait) over(a rosterAnswers, faultyInList, faultyInCluster int, now time.Time) bool {
	convincing := a.given > faultyInList
	mayLackAVote := a.unconfirmed && a.missing > 0
	complete := convincing && a.missing <= faultyInList && !mayLackAVote
	needsSlowOnes := !convincing && a.given+a.slow > faultyInList
	tolerated := a.missing-a.relayed <= faultyInCluster
	if w.since.IsZero() || complete || needsSlowOnes || !tolerated {
		w.since = now
	}

	timedOut := now.Sub(w.since) > rosterPatience
	return tolerated && (complete || timedOut)
}

func (i *instance) completeRoster(ctx context.Context) {
	if !pace.Await(ctx, i.node.CaughtUp()) {
		return
	}

	// A newcomer may believe the admitting list, since it has trusted that list for the whole state.
	admitting := i.rostersOf((*node.Node).AdmittedBy)
	present := i.rostersOf((*node.Node).List)
	if i.users.CompleteRoster(ctx, admitting, present) {
		i.broker.UsersChanged()
	}
	for i.users.FetchOverdueRoster(ctx, admitting, present) {
		i.broker.UsersChanged()
	}
}

// awaitRoster reports whether completeRoster has finished in time for a login.
func (i *instance) awaitRoster(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, i.options.ConnectTimeout)
	defer cancel()
	return i.users.AwaitRoster(ctx)
}
