package server

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/access"
	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// accessContent returns the settings and files by which this node keeps clients out. It adds
// message-expiry, since this is the only configuration that nodes compare.
func (i *Instance) accessContent() access.Content {
	c := i.config
	certificates := access.Switches(
		c.Listeners.TLSRequireClientCert, c.Listeners.TLSUsernameFromCert, c.Listeners.TLSRequireCRL)
	files := i.users.Files()
	content := access.Content{
		access.Permissions:         files.Permissions,
		access.Rules:               i.users.AccessRules(),
		access.BindClientIDs:       access.Switches(c.Broker.BindClientIDs),
		access.AnonymousLogin:      access.Switches(i.logins.AllowsAnonymous(), i.sources.AllowAnonymous()),
		access.CertificateSettings: append(certificates, c.Listeners.TableSwitches()...),
		access.SameAccess:          access.Switches(c.SameAccess),
		access.UnlistedNames:       access.Switches(c.Logins.RefusesUnlisted),
		access.UserNames:           []byte(strings.Join(files.Users, "\n")),
		access.SourceKinds:         []byte(strings.Join(i.sources.Kinds(), "\n")),
		access.MosquittoFiles:      i.sources.MosquittoRights(),
		access.MessageExpiry:       i.server.expiry.Rules().Canonical(),
	}

	if trust, known := i.listeners.ClientTrust(); known {
		content[access.CertificateAuthorities] = trust.Authorities
		content[access.RevocationLists] = trust.RevocationLists
	}
	if c.SameAccess { // otherwise the same password may have been set on each node, with its own salt
		content[access.PasswordHashes] = i.users.Salts()
	}
	return content
}

// accessFilesChanged is called when users, their sources, permissions, clients' authorities or
// revocation lists have been reloaded.
func (i *Instance) accessFilesChanged() {
	i.broker.FilesChanged()
	i.digests.Renew()
	i.clusterUsers.LocalChanged()
	i.warnOfOpenLogins()
}

// warnOfOpenLogins warns of logins that permissions.toml does not limit.
func (i *Instance) warnOfOpenLogins() {
	i.warnOfUnlimitedSources()
	i.warnOfListeners()
	if i.users != nil && !i.sources.TakeAllCertified() {
		i.users.WarnOfUnlistedNames()
	}
}

// digestAccess keeps the digests up to date until ctx ends. The files may be large, so it begins
// only when there are other nodes.
func (i *Instance) digestAccess(ctx context.Context) {
	if i.gossip.AwaitPeers(ctx) {
		i.digests.Run(ctx, i.node.ReportChanged)
	}
}

// newAccessExchange returns the part by which members compare their digests.
func (i *Instance) newAccessExchange() *access.Exchange {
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

// memberLinks returns a member's connections to the others.
func (i *Instance) memberLinks() (links []access.Link) {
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
func (i *Instance) accessState() access.State {
	if !i.id.Follower {
		return access.State{}
	}
	return i.server.accessGate.Check(i.accessFacts)
}

func (i *Instance) accessFacts() access.Facts {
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
