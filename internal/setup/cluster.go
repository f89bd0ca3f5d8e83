package setup

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	surveyTimeout  = 3 * time.Second // short, since every run waits this long for a host that is off
	requestTimeout = 10 * time.Second
)

// Node is the part of a node's admin API that setup uses.
type Node interface {
	Members(ctx context.Context) (admin.MemberList, error)
	Book(ctx context.Context) (admin.Book, error)
	Invite(ctx context.Context, seconds uint32) (admin.Invited, error)
	Invitations(ctx context.Context) (apiclient.Raw[admin.InvitationList], error)
	Revoke(ctx context.Context, id string) (admin.Revoked, error)
	Files(ctx context.Context, names []string) (admin.FileList, error)
	Status(ctx context.Context) (status.Status, json.RawMessage, error)
}

// Connect returns the client for an admin listener.
type Connect func(addr, token string, trusted *x509.CertPool) Node

// OverTLS is the Connect for real nodes.
func OverTLS(addr, token string, trusted *x509.CertPool) Node {
	access := apiclient.Access{Token: token, Secure: apiclient.NewHTTPClient(&tls.Config{RootCAs: trusted})}
	client := access.Client(addr)
	client.Timeout = requestTimeout
	return client
}

// answer is what a host has said about the members.
type answer struct {
	host    *host
	addr    string
	node    Node
	members []admin.Member
	alone   bool // it runs without an address book, as after foxmq members recover
	shutOut bool // it was not asked
	err     error

	awaitsFounders bool
}

// cluster is what the site's members have answered at the start of a run.
type cluster struct {
	answers []*answer
	members []admin.Member // as most hosts report them; nil if none has answered
}

// trusted returns the authorities that may vouch for a host.
func (s *site) trusted() *x509.CertPool {
	trusted := x509.NewCertPool()
	authorities, _ := s.draft.read(CAFile)
	trusted.AppendCertsFromPEM(authorities)
	trusted.AddCert(s.authority.Certificate)
	return trusted
}

// survey asks the members of the site. One that is shut out may be a thief's, and must see no token.
func (s *site) survey(ctx context.Context) *cluster {
	trusted := s.trusted()
	c := &cluster{}
	s.surveyed = c
	for _, h := range s.record.members() {
		if s.isShutOut(h) {
			c.answers = append(c.answers, &answer{host: h, shutOut: true, err: fmt.Errorf("%s is shut out", h.Name)})
			continue
		}

		// Later steps report mistakes in these files.
		at, _ := s.listenersOf(h)
		token := s.readSecret(h.operatorToken())
		c.answers = append(c.answers, &answer{host: h, addr: at.admin, node: s.Connect(at.admin, token, trusted)})
	}

	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	pace.Parallel(c.answers, func(_ int, a *answer) {
		if a.shutOut {
			return
		}

		list, err := a.node.Members(ctx)
		a.members = list.Members
		a.err = err

		if len(a.members) > 1 {
			a.awaitsFounders = awaitsFounders(ctx, a.node)
		}
		if len(a.members) == 1 {
			book, err := a.node.Book(ctx)
			a.alone = err == nil && book.Alone
		}
	})

	votes := map[string]int{}
	most := 0
	for _, a := range c.answers {
		if a.err != nil {
			continue
		}
		list := describe(a.members)
		votes[list]++
		if votes[list] > most {
			most = votes[list]
			c.members = a.members
		}
	}
	return c
}

func describe(members []admin.Member) string {
	var text strings.Builder
	for _, m := range members {
		fmt.Fprintf(&text, "%d %q %q\n", m.Node, m.Key, m.Address)
	}
	return text.String()
}

// absence says why there is no answer.
func (a *answer) absence() string {
	if a.shutOut {
		return "is shut out"
	}
	return "does not answer"
}

// ownKey returns the fingerprint of the key with which the host runs as a member, or "".
func (a *answer) ownKey() string {
	if i := slices.IndexFunc(a.members, func(m admin.Member) bool { return m.Self }); i >= 0 {
		return a.members[i].Key
	}
	return ""
}

// fingerprintOf returns the long fingerprint that the answer has for a host's key, or "". The host
// itself says which key it has, so a key that replaces a known one must also have its address.
func (a *answer) fingerprintOf(h *host) string {
	for _, m := range a.members {
		name, _, _ := net.SplitHostPort(m.Address)
		if m.Key == h.Key && (h.Fingerprint == "" || name == h.id) {
			return m.Fingerprint
		}
	}
	return ""
}

// running returns the answers of the hosts that run as members.
func (c *cluster) running() []*answer {
	return slices.DeleteFunc(slices.Clone(c.answers), func(a *answer) bool { return a.ownKey() == "" })
}

// lone returns the answer of the node that is the whole cluster and has no address book, or nil.
func (c *cluster) lone() *answer {
	if running := c.running(); len(running) == 1 && running[0].alone {
		return running[0]
	}
	return nil
}

// onlyStays reports whether the operator removes all other members of the site, or gives them new keys.
func (c *cluster) onlyStays(h *host) bool {
	return !slices.ContainsFunc(c.answers, func(a *answer) bool {
		return a.host != h && !a.host.removed && a.host.Stage != stageJoining
	})
}

func (c *cluster) hasKey(fingerprint string) bool {
	return slices.ContainsFunc(c.members, func(m admin.Member) bool { return m.Key == fingerprint })
}

// number returns the number of the member that has a host's address or, failing that, its key.
func (c *cluster) number(h *host) (number int, found bool) {
	for _, m := range c.members {
		if name, _, _ := net.SplitHostPort(m.Address); name == h.id && c.lone() == nil { // a lone node has none
			return m.Node, true
		}
		if m.Key == h.Key {
			number = m.Node
			found = true
		}
	}
	return number, found
}

// silence returns the error for a job that needs a running member.
func (c *cluster) silence(job string) error {
	errs := []error{fmt.Errorf("cannot %s: no member answers", job)}
	for _, a := range c.answers {
		errs = append(errs, a.err)
	}
	return hint.With(errors.Join(errs...),
		"start the members with their files, and open their admin port to this computer; nothing was changed")
}
