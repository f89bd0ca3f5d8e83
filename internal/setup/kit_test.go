package setup

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/node"
)

var founders = []string{"a", "b", "c", "d"}

// fixture is a site with a fake cluster.
type fixture struct {
	Config
	t *testing.T

	up       []string // the hosts that answer
	members  []admin.Member
	alone    bool    // the only member has no address book
	reason   string  // why the members are not ready
	refusals []error // the results of the next invitations
	invited  int     // how many are valid
	known    []node.InvitationStatus
}

func emptySite(t *testing.T) *fixture {
	f := &fixture{t: t}
	f.Config = Config{
		Dir:     filepath.Join(t.TempDir(), "site"),
		Now:     time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC),
		Timeout: time.Minute,
		Settings: func() *pflag.FlagSet {
			flags := pflag.NewFlagSet("", pflag.ContinueOnError)
			config.Bind(flags, new(foxmq.Options))
			return flags
		},
		Check: checkFiles,
		Connect: func(addr, _ string, _ *x509.CertPool) Node {
			name, _, _ := net.SplitHostPort(strings.TrimPrefix(addr, plainScheme))
			return fakeNode{f, name}
		},
	}
	return f
}

// checkFiles finds the errors in a node's files. The tests of package nodecmd have the whole check.
func checkFiles(ctx context.Context, dir string) (warnings, errs []error) {
	o, err := foxmq.Load(dir)
	if err == nil {
		err = o.Check(ctx)
	}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		return nil, joined.Unwrap()
	}
	return nil, slices.DeleteFunc([]error{err}, func(err error) bool { return err == nil })
}

func foundedSite(t *testing.T) *fixture {
	f := emptySite(t)
	f.run(Request{Hosts: founders, Names: []string{"mqtt.example.org"}})
	book, err := addressbook.Load(f.path("hosts/a/address-book.toml"))
	f.must(err)
	for i, m := range book.Members {
		f.members = append(f.members, admin.Member{Node: i, Key: addressbook.Fingerprint(m.Key), Address: m.Addr})
		f.members[i].Fingerprint = trust.FingerprintOfKey(m.Key).String()
	}
	return f
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// run runs setup, whose report must have the given texts.
func (f *fixture) run(r Request, want ...string) (said string) {
	f.t.Helper()
	report, err := Run(f.t.Context(), f.Config, &r)
	f.must(err)

	said = filepath.ToSlash(fmt.Sprintf("%+v", report))
	for _, text := range want {
		if !strings.Contains(said, text) {
			f.t.Errorf("the report lacks %q: %s", text, said)
		}
	}
	return said
}

// refuse runs setup, which must fail and change nothing.
func (f *fixture) refuse(r Request, want string) {
	f.t.Helper()
	before := f.files()
	if _, err := Run(f.t.Context(), f.Config, &r); err == nil || !strings.Contains(err.Error(), want) {
		f.t.Errorf("%+v gives %v, want %q", r, err, want)
	}
	if !maps.Equal(before, f.files()) {
		f.t.Fatalf("%+v has changed the site", r)
	}
}

func (f *fixture) path(name string) string { return filepath.Join(f.Dir, name) }

func (f *fixture) files() map[string]string {
	all := map[string]string{}
	for _, name := range newDraft(f.Dir).list(".") {
		all[name] = f.read(name)
	}
	return all
}

const missing = "(missing)"

func (f *fixture) read(name string) string {
	data, err := os.ReadFile(f.path(name))
	if err != nil {
		return missing
	}
	return string(data)
}

func (f *fixture) write(name, text string) {
	if text == missing {
		f.must(os.Remove(f.path(name)))
		return
	}
	f.must(os.MkdirAll(filepath.Dir(f.path(name)), dirMode))
	f.must(os.WriteFile(f.path(name), []byte(text), secretMode))
}

func (f *fixture) expect(name, want string) {
	f.t.Helper()
	if got := f.read(name); !strings.Contains(got, want) {
		f.t.Errorf("%s has %q, want %q", name, got, want)
	}
}

func (f *fixture) certificate(host string) *x509.Certificate {
	text := []byte(f.read("hosts/" + host + "/tls.pem"))
	pair, err := tls.X509KeyPair(text, text)
	f.must(err)
	return pair.Leaf
}

func (f *fixture) certifies(host, name string) bool {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(f.read(CAFile)))
	_, err := f.certificate(host).Verify(x509.VerifyOptions{Roots: roots, DNSName: name, CurrentTime: f.Now})
	return err == nil
}

type fakeNode struct {
	*fixture
	name string
}

func (n fakeNode) Members(context.Context) (list admin.MemberList, _ error) {
	if !slices.Contains(n.up, n.name) {
		return list, errors.New("connection refused")
	}
	for _, m := range n.members {
		m.Self = strings.HasPrefix(m.Address, n.name+":") || n.alone
		list.Members = append(list.Members, m)
	}
	return list, nil
}

func (n fakeNode) Book(context.Context) (admin.Book, error) { return admin.Book{Alone: n.alone}, nil }

func (n fakeNode) Invite(context.Context, uint32) (invited admin.Invited, err error) {
	if len(n.refusals) > 0 {
		err = n.refusals[0]
		n.refusals = n.refusals[1:]
	}
	if err != nil {
		return invited, err
	}

	secret, err := addressbook.NewKey()
	n.must(err)
	n.invited++
	token := &follower.Token{Addrs: []string{"a:19793"}, ListNumber: 1, Secret: secret}
	n.known = append(n.known, node.InvitationStatus{ID: token.Invitation().String()})
	invited.Token, err = token.Encode()
	return invited, err
}

func (n fakeNode) Invitations(context.Context) (apiclient.Raw[admin.InvitationList], error) {
	return json.Marshal(admin.InvitationList{Invitations: n.known})
}

func (n fakeNode) Revoke(context.Context, string) (admin.Revoked, error) {
	n.invited--
	return admin.Revoked{}, nil
}
