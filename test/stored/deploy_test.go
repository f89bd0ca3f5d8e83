//go:build linux

package stored

import (
	"context"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/deploy"
	"github.com/foxmq/foxmq/internal/setup"
)

// TestFirstDeploy edits a site whose hosts a release's operator has copied by hand, and then deploys it.
func TestFirstDeploy(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		if r.level9 {
			t.Run(r.number, func(t *testing.T) { deployEdits(t, r) })
		}
	}
}

func deployEdits(t *testing.T, r release) {
	dir, _ := unpack(t, r.archive("site"))
	const edit = "# edited\n"
	for _, name := range []string{
		"common/foxmq.toml", "common/permissions.toml", "common/trust.toml", "hosts/" + siteFollower + "/foxmq.toml",
	} {
		file := filepath.Join(dir, "site", name)
		text, err := os.ReadFile(file)
		if err := errors.Join(err, os.WriteFile(file, append(text, edit...), 0o600)); err != nil {
			t.Fatal(err)
		}
	}

	site, err := setup.Prepare(t.Context(), setup.Config{
		Dir: filepath.Join(dir, "site"),
		Now: time.Now(),
		Settings: func() *pflag.FlagSet {
			flags := pflag.NewFlagSet("", pflag.ContinueOnError)
			config.Bind(flags, new(foxmq.Options))
			return flags
		},
		Check:   func(context.Context, string) (_, _ []error) { return nil, nil },
		Connect: func(string, string, *x509.CertPool) setup.Node { return unreachable{} },
	}, false)
	if err != nil {
		t.Fatal(err)
	}

	var serving sync.WaitGroup
	defer serving.Wait()
	dial := func(ctx context.Context, host string) (io.ReadWriteCloser, error) {
		machine := &deploy.Machine{Dir: filepath.Join(dir, host), Scratch: dir, Service: readyService{}}
		ours, theirs := net.Pipe()
		serving.Go(func() { machine.Serve(ctx, theirs, theirs) })
		return ours, nil
	}
	say := func(text string) { t.Log(text) }
	cfg := deploy.Config{Timeout: time.Minute, Dial: dial, Say: say, Warn: say}
	if err := deploy.Run(t.Context(), cfg, site); err != nil {
		t.Fatal(err)
	}

	for _, name := range []string{
		siteAdministrator + "/foxmq.toml", siteAdministrator + "/trust.toml",
		siteFollower + "/foxmq.toml", siteFollower + "/permissions.toml",
	} {
		if text, err := os.ReadFile(filepath.Join(dir, name)); !strings.Contains(string(text), edit) {
			t.Errorf("%s lacks the edit: %v\n%s", name, err, text)
		}
	}
}

// unreachable is an admin listener that setup cannot ask.
type unreachable struct{ setup.Node }

func (unreachable) Members(context.Context) (admin.MemberList, error) {
	return admin.MemberList{}, errors.New("no route to host")
}

// readyService is a node that is content with any files.
type readyService struct{}

func (readyService) Open(context.Context) (deploy.Owner, error) {
	return deploy.Owner{UID: os.Getuid(), GID: os.Getgid()}, nil
}

func (readyService) Check(context.Context, string) ([]string, error) { return nil, nil }

func (readyService) Restart(context.Context) error { return nil }

func (readyService) Reload(context.Context) error { return nil }

func (readyService) Stop(context.Context) error { return nil }

func (readyService) Node(context.Context, string) deploy.Node {
	return deploy.Node{Running: true, Ready: true, Orders: true, Votes: true}
}

func (readyService) Spare(context.Context, string) (inspect.Spare, error) {
	return inspect.Spare{Spare: true}, nil
}
