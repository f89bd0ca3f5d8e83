package foxmq

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/access"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// accessContent returns the settings and files by which this node keeps clients out.
func (i *instance) accessContent() access.Content {
	o := i.options
	files := i.users.Files()
	content := access.Content{
		access.Permissions:         files.Permissions,
		access.Rules:               i.users.AccessRules(),
		access.BindClientIDs:       access.Switches(o.BindClientIDs),
		access.AnonymousLogin:      access.Switches(i.allowAnonymous(), i.sources.AllowAnonymous()),
		access.CertificateSettings: access.Switches(o.TLSRequireClientCert, o.TLSUsernameFromCert, o.TLSRequireCRL),
		access.SameAccess:          access.Switches(o.SameAccess),
		access.UserNames:           []byte(strings.Join(files.Users, "\n")),
		access.SourceKinds:         []byte(strings.Join(i.sources.Kinds(), "\n")),
		access.MosquittoFiles:      i.sources.MosquittoRights(),
	}

	if trust, known := i.listeners.ClientTrust(); known {
		content[access.CertificateAuthorities] = trust.Authorities
		content[access.RevocationLists] = trust.RevocationLists
	}
	if o.SameAccess { // otherwise the same password may have been set on each node, with its own salt
		content[access.PasswordHashes] = i.users.Salts()
	}
	return content
}

// accessFilesChanged is called when users, their sources, permissions, clients' authorities or
// revocation lists have been reloaded.
func (i *instance) accessFilesChanged() {
	i.broker.FilesChanged()
	i.digests.Renew()
	i.warnOfUnlimitedSources()
}

// digestAccess keeps the digests up to date until ctx ends. The files may be large, so it begins
// only when there are other nodes.
func (i *instance) digestAccess(ctx context.Context) {
	if i.gossip.AwaitPeers(ctx) {
		i.digests.Run(ctx, i.node.ReportChanged)
	}
}

// newAccessExchange returns the part by which members compare their digests.
func (i *instance) newAccessExchange() *access.Exchange {
	type report struct {
		Digests access.Digests `json:"digests"`
	}

	e := &access.Exchange{Self: i.id.Self, Own: i.digests.Latest, Links: i.memberLinks}
	question := rpc.Define(i.members, "access", func(ctx context.Context, theirs *report) (report, error) {
		e.Receive(rpc.Asker(ctx), theirs.Digests)
		return report{}, nil
	})
	e.Send = func(ctx context.Context, member int, own access.Digests) error {
		_, err := question.One(ctx, member, &report{Digests: own})
		if errors.Is(err, rpc.ErrOlder) {
			return access.ErrUnsupported
		}
		return err
	}
	return e
}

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

// rosterPatience is how long a newcomer waits for an admitting member that is not connected. After a
// start, it may only not have been reached yet.
const rosterPatience = 10 * time.Second

// rostersOf asks those members of a list that are still members.
func (i *instance) rostersOf(list func(*node.Node) *membership.List) users.AskRosters {
	lastContact := time.Now()

	return func(ctx context.Context, after string) (pages []users.RosterPage, faulty int, enough bool) {
		n := i.node.Node()
		asked, present := list(n), n.List()
		faulty = event.Members(len(asked.Members)).Faulty()

		// A replacement has the number of the member that it replaces, so only the key tells them apart.
		hasLeft := func(m membership.Member) bool { return present.Find(m.Key) < 0 }
		members := membership.Numbers(slices.DeleteFunc(slices.Clone(asked.Members), hasLeft))
		pages, errs := i.askPages(ctx, members, after)

		silent := countSilent(members, errs, i.memberLinks())
		spare := spareMembers(len(members), faulty)
		if silent.all <= spare || silent.connected > spare {
			lastContact = time.Now()
		}
		timedOut := time.Since(lastContact) > rosterPatience
		enough = silent.acceptable(faulty, event.Members(len(present.Members)).Faulty(), timedOut) && ctx.Err() == nil

		if enough && len(members)-silent.all <= faulty {
			i.log.Warn("rules of removed users may be incomplete; the members that have them are down or removed",
				zap.String("hint", "stop this node, and copy "+users.RosterFile+" from an older member"))
		}
		return pages, faulty, enough
	}
}

// askPages returns each member's page of removed users, or its error.
func (i *instance) askPages(ctx context.Context, members []int, after string) ([]users.RosterPage, []error) {
	pages := make([]users.RosterPage, len(members))
	errs := make([]error, len(members))

	pace.Parallel(members, func(slot, member int) {
		page, err := i.askRoster.One(ctx, member, &rosterRequest{After: after})
		if err == nil {
			pages[slot] = page
		}
		errs[slot] = err
	})
	return pages, errs
}

// spareMembers returns how many of a list's remaining members may be silent. The others must
// outnumber the faulty ones. If even all of them do not, none is worth waiting for.
func spareMembers(remaining, faulty int) int {
	if remaining <= faulty {
		return remaining
	}
	return min(faulty, remaining-faulty-1)
}

// silentMembers counts the members that have not sent their page of removed users.
type silentMembers struct{ all, connected, asked int }

func countSilent(members []int, errs []error, links []access.Link) (silent silentMembers) {
	silent.asked = len(members)
	for slot, err := range errs {
		if err == nil || errors.Is(err, rpc.ErrOlder) { // older releases keep no roster
			continue
		}

		silent.all++
		if slices.ContainsFunc(links, func(l access.Link) bool { return l.Member == members[slot] }) {
			silent.connected++
		}
	}
	return silent
}

// acceptable reports whether a fetch goes on without the silent members. A failure that the cluster
// tolerates must not keep logins out. But the asked list may tolerate fewer, and its members may be the
// only ones with the rules. So they are asked while they are connected, and for rosterPatience after that.
func (s silentMembers) acceptable(faultyInList, faultyInCluster int, timedOut bool) bool {
	givenUp := 0
	if timedOut {
		givenUp = s.all - s.connected
	}
	return s.all-givenUp <= spareMembers(s.asked-givenUp, faultyInList) && s.all <= faultyInCluster
}

func (i *instance) completeRoster(ctx context.Context) {
	if !pace.Await(ctx, i.node.CaughtUp()) {
		return
	}

	// A newcomer may believe the admitting list, since it has trusted that list for the whole state.
	if i.users.CompleteRoster(ctx, i.rostersOf((*node.Node).AdmittedBy), i.rostersOf((*node.Node).List)) {
		i.broker.UsersChanged()
	}
}

// awaitRoster reports whether completeRoster has finished in time for a login.
func (i *instance) awaitRoster(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, i.options.ConnectTimeout)
	defer cancel()
	return i.users.AwaitRoster(ctx)
}

// memberLinks returns a member's connections to the others.
func (i *instance) memberLinks() (links []access.Link) {
	if i.id.Follower || !i.gossip.HasPeers() {
		return nil
	}
	for _, p := range i.gossip.Peers() {
		if p.Connected {
			links = append(links, access.Link{Member: p.Member, Serial: p.Connects})
		}
	}
	return links
}

// accessState compares a follower with the members. On a member it returns the zero value.
func (i *instance) accessState() access.State {
	if !i.id.Follower {
		return access.State{}
	}
	return i.server.accessGate.Check(i.accessFacts)
}

func (i *instance) accessFacts() access.Facts {
	reports := access.Reports{}
	for member, r := range i.node.Relay().Reports() {
		if len(r.Access) > 0 { // a member that starts has no digests yet
			reports[member] = r.Access
		}
	}

	return access.Facts{
		Own:      i.digests.Latest(),
		Reports:  reports,
		Members:  i.node.Node().List().Size(),
		CaughtUp: pace.Closed(i.node.CaughtUp()),
		Now:      time.Now(),
	}
}
