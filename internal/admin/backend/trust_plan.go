package backend

import (
	"cmp"
	"net"
	"net/netip"
	"slices"

	"github.com/foxmq/foxmq/internal/admin/trustplan"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/users"
)

// completeTrustPlan adds the members, and the users with their permissions.
func (p *Parts) completeTrustPlan(plan *trustplan.Cluster) {
	var members []trustplan.Node
	for _, m := range p.MemberList().Members {
		n := trustplan.Node{Fingerprint: trust.FingerprintOfKey(m.Key), Member: true, Number: m.Number}
		host, _, _ := net.SplitHostPort(m.Addr) // "" if the address is unknown
		if ip, _ := netip.ParseAddr(host); !ip.IsLoopback() && !ip.IsUnspecified() {
			n.Host = host
		}
		members = append(members, n)
	}
	plan.Nodes = append(members, plan.Nodes...)

	p.addPlannedUsers(plan)
	p.addPlannedPrograms(plan)
}

// addPlannedPrograms finds the permissions that a new user would get. An entry of permissions.toml
// comes first. Of the defaults of the file and of the cluster's users, one that denies wins.
func (p *Parts) addPlannedPrograms(plan *trustplan.Cluster) {
	plan.Programs, plan.OtherPrograms = p.Logins.Local.Permissions()
	if plan.Programs[users.Everyone] != nil || p.Logins.Cluster.Empty() {
		return
	}

	shared := p.Logins.Cluster.DefaultRules()
	_, clusterAllows := shared.List()
	_, fileAllows := plan.OtherPrograms.List()
	if fileAllows || !clusterAllows {
		plan.OtherPrograms = shared
	}
}

// submitsNFC reports whether, under trust.toml, a login with any spelling of a name counts as its NFC.
func (p *Parts) submitsNFC(user string) bool {
	return p.mergesSpellings(user) || p.Logins.Cluster.Knows(user) || p.Logins.Local.Trusts()
}

// addPlannedUsers finds each user's permissions where its login would.
func (p *Parts) addPlannedUsers(plan *trustplan.Cluster) {
	entries, others := p.Logins.Local.Permissions()
	fromFile := func(user string) *users.Rules { return cmp.Or(entries[users.Normal(user)], others) }
	external := slices.ContainsFunc(p.Logins.Sources.Kinds(), func(kind string) bool { return kind != "cluster" })
	needsNoAccount := p.Logins.CertifiesUsers() || p.Logins.Local.Trusts()

	plan.Users = map[string]*users.Rules{}
	if !external {
		plan.Others = others
	}
	add := func(user string) {
		switch {
		case p.Logins.Local.Knows(user):
			plan.Users[user] = fromFile(user)
		case p.Logins.Cluster.Knows(user):
			plan.Users[user] = p.Logins.Cluster.CertifiedRules(user)
		case !external && (user == "" || needsNoAccount):
			plan.Users[user] = fromFile(user)
		default:
			plan.Users[user] = nil // a source or a hook has them
		}
	}

	known := slices.Concat(p.Logins.Local.Files().Users, p.Logins.Cluster.Names(), p.Logins.Sources.MosquittoUsers())
	for _, user := range known {
		add(user)
	}
	for user := range entries {
		if needsNoAccount && user != users.Everyone && user != "" {
			add(user)
		}
	}
	if p.Logins.AllowsAnonymous() || p.Logins.Sources.AllowAnonymous() {
		add("")
	}

	for i := range plan.Sessions {
		s := &plan.Sessions[i]
		if normal := users.Normal(s.User); normal != s.User && p.submitsNFC(s.User) {
			s.Spelling = s.User
			s.User = normal
		}
		if !s.UserUnknown && !s.IsProgram() {
			add(s.User)
		}
	}
}
