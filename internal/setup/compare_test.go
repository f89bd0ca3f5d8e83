package setup

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptrace"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/util/files"
)

// Files answers as a host that always has the site's files.
func (n fakeNode) Files(_ context.Context, names []string) (list admin.FileList, _ error) {
	if !slices.Contains(n.up, n.name) {
		return list, errors.New("connection refused")
	}

	dir := "hosts/" + n.name + "/"
	token := strings.TrimSpace(n.read(dir + tokenFile))
	for _, name := range names {
		fingerprint := admin.FileFingerprint(token, files.Look(n.path(dir+name)).Digest)
		list.Files = append(list.Files, admin.File{Name: name, Fingerprint: fingerprint, State: admin.FileInForce})
	}
	list.Certificates = []admin.Certificate{admin.DescribeCertificate(tlsFile, n.certificate(n.name))}
	return list, nil
}

func (n fakeNode) Status(context.Context) (status.Status, json.RawMessage, error) {
	waiting := inspect.Problem{Kind: "restart_needed", Text: "only at a restart: mqtts"}
	return status.Status{Reason: n.reason, Problems: []inspect.Problem{{Kind: "other", Text: "no"}, waiting}}, nil, nil
}

// oddNode lets a test change the list of a fake node.
type oddNode struct {
	fakeNode
	change func(*httptrace.ClientTrace, *admin.FileList) error
}

func (n oddNode) Files(ctx context.Context, names []string) (admin.FileList, error) {
	list, _ := n.fakeNode.Files(ctx, names)
	err := n.change(httptrace.ContextClientTrace(ctx), &list)
	return list, err
}

func TestHostsAreCompared(t *testing.T) {
	f := foundedSite(t)
	f.up = []string{"a", "b", "c", "d", "e"}
	f.run(Request{Followers: []string{"e"}})
	old := f.certificate("e")
	f.run(Request{Days: 30})
	for _, name := range []string{"address-book.toml", "history_1.toml", "users.toml~"} {
		f.write("hosts/e/"+name, "# only here")
	}
	_ = os.Symlink("/only/on/the/host", f.path("hosts/e/link")) // Windows may not allow it

	type trace = httptrace.ClientTrace
	edit := func(name string, change func(*admin.File)) func(*trace, *admin.FileList) error {
		return func(_ *trace, l *admin.FileList) error {
			if !slices.ContainsFunc(l.Files, func(f admin.File) bool { return f.Name == name }) {
				l.Files = append(l.Files, admin.File{Name: name, Fingerprint: "1"})
			}
			change(&l.Files[slices.IndexFunc(l.Files, func(f admin.File) bool { return f.Name == name })])
			return nil
		}
	}
	serve := func(cert *x509.Certificate, code int) func(*trace, *admin.FileList) error {
		return func(t *trace, _ *admin.FileList) error {
			t.TLSHandshakeDone(tls.ConnectionState{PeerCertificates: []*x509.Certificate{cert}}, nil)
			return &admin.Error{Status: code}
		}
	}
	var firstAsked time.Time
	oldDate := "valid until " + old.NotAfter.Format(time.DateOnly)

	for name, c := range map[string]struct {
		change      func(*trace, *admin.FileList) error
		want        []string
		needsCopy   bool
		uncertified bool
	}{
		"the same":          {change: edit(CAFile, func(*admin.File) {})},
		"the node's own":    {change: edit("address-book.toml", func(f *admin.File) { f.Fingerprint = "2" })},
		"outside":           {change: edit("/etc/ssl/crl.pem", func(*admin.File) {})},
		"absent everywhere": {change: edit("users.toml", func(f *admin.File) { f.Fingerprint = "" })},
		"extra": {
			change: edit("users.toml", func(*admin.File) {}),
			want:   []string{"not in the site: users.toml"},
		},
		"missing": {
			change: edit("permissions.toml", func(f *admin.File) { f.Fingerprint = "" }),
			want:   []string{"differ from the site's: permissions.toml"}, needsCopy: true,
		},
		"refused": {
			change: edit("permissions.toml", func(f *admin.File) { f.State, f.Cause = admin.FileRefused, "line 1" }),
			want:   []string{"refused permissions.toml (line 1)"},
		},
		"unread": {
			change: edit("foxmq.toml", func(f *admin.File) { f.State = admin.FilePending }),
			want:   []string{"not read foxmq.toml"},
		},
		"restart": {
			change: func(_ *trace, l *admin.FileList) error { l.RestartNeeded = []string{"quic"}; return nil },
			want:   []string{"await a restart: quic"},
		},
		"old certificate": {
			change: func(t *trace, l *admin.FileList) error {
				l.Certificates[0] = admin.DescribeCertificate(tlsFile, old)
				return edit(tlsFile, func(f *admin.File) { f.Fingerprint = "2" })(t, l)
			},
			want: []string{oldDate, "differ from the site's: tls.pem"}, needsCopy: true, uncertified: true,
		},
		"expired certificate": {
			change: func(t *trace, _ *admin.FileList) error {
				err := &tls.CertificateVerificationError{UnverifiedCertificates: []*x509.Certificate{old}}
				t.TLSHandshakeDone(tls.ConnectionState{}, err)
				return errors.New("expired")
			},
			want: []string{oldDate, "other files could not be compared: expired"}, needsCopy: true, uncertified: true,
		},
		"earlier release": {
			change: serve(f.certificate("e"), http.StatusNotFound),
			want:   []string{"restart: mqtts", "other files could not be compared"},
		},
		"earlier release with the old certificate": {
			change: serve(old, http.StatusNotFound),
			want:   []string{oldDate, "restart: mqtts", "could not be compared"}, needsCopy: true, uncertified: true,
		},
		"other token": {
			change: serve(f.certificate("e"), http.StatusUnauthorized),
			want:   []string{"another admin token"}, needsCopy: true,
		},
		"token that was just copied": {change: func(*trace, *admin.FileList) error {
			if firstAsked.IsZero() {
				firstAsked = time.Now()
			}
			if time.Since(firstAsked) <= files.PollInterval {
				return &admin.Error{Status: http.StatusUnauthorized}
			}
			return nil
		}},
		"off": {
			change: func(*trace, *admin.FileList) error { return errors.New("connection refused") },
			want:   []string{"could not be compared: connection refused"}, uncertified: true,
		},
	} {
		cfg := f.Config
		cfg.Connect = func(addr, token string, trusted *x509.CertPool) Node {
			if strings.Contains(addr, "e:") {
				return oddNode{fakeNode{f, "e"}, c.change}
			}
			return f.Connect(addr, token, trusted)
		}

		synctest.Test(t, func(t *testing.T) {
			report, err := Run(t.Context(), cfg, &Request{})
			if err != nil {
				t.Fatal(err)
			}
			says := slices.EqualFunc(report.Differences, c.want, func(line, want string) bool {
				return strings.HasPrefix(line, "on e: ") && strings.Contains(line, want)
			})
			if !says || slices.Contains(report.Changed, "e") != c.needsCopy || report.Certified == c.uncertified {
				t.Errorf("%s: %+v", name, report)
			}
		})
	}
}
