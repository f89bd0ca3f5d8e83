package main

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/test/kit"
)

func TestAdminListenerFallsBackOnlyFromTheDefaultPort(t *testing.T) {
	if testing.Short() {
		t.Skip("takes the default port, which a node on this machine may need")
	}

	first, err := net.Listen("tcp", admin.DefaultAddr)
	if err != nil {
		t.Skip("the test must not ask a listener that is not its own: ", err)
	}
	other := &httptest.Server{
		Listener: first,
		Config: &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/healthz" { // the user commands of other packages' tests look for a node here
				t.Errorf("the first node is asked for %s", r.URL)
			}
		})},
	}
	other.Start()
	defer other.Close()
	t.Chdir(t.TempDir())
	const start, taken = "run -L 127.0.0.1:0 -C 127.0.0.1:0 --allow-anonymous-login",
		"choose another port with --admin-addr"

	t.Run("chosen", func(t *testing.T) {
		expectTyped(t, start+" flag --admin-addr "+admin.DefaultAddr, 1, taken)
		if err := os.WriteFile("foxmq.toml", []byte("admin-addr = '"+admin.DefaultAddr+"'"), 0o600); err != nil {
			t.Fatal(err)
		}
		expectTyped(t, start+" .", 1, taken)
		for dir, want := range map[string]bool{".": false, "flag": true} {
			if o, err := foxmq.Load(dir); err != nil || o.AdminFallback != want {
				t.Errorf("Load(%q): AdminFallback is %v: %v", dir, o.AdminFallback, err)
			}
		}
		s, err := foxmq.New(foxmq.Options{AdminAddr: admin.DefaultAddr})
		if err != nil || s.Run(kit.Context(t)) == nil {
			t.Errorf("a program's choice is no error: %v", err)
		}
		t.Setenv("FOXMQ_ADMIN_ADDR", admin.DefaultAddr)
		expectTyped(t, start+" variable", 1, taken)
	})

	log, err := os.Create("log")
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	ctx, stop := context.WithCancel(t.Context())
	var node sync.WaitGroup
	defer node.Wait()
	defer stop()
	node.Go(func() { run(ctx, strings.Fields(start), stdio{nil, io.Discard, log}) })
	kit.Await(t, "the note of the port", func() bool {
		_, err := os.Stat("foxmq.d/data/0/" + admin.FallbackFile)
		return err == nil
	})
	kit.Await(t, "the node", func() bool { code, _ := typed(t, "health"); return code == 0 })
	expectTyped(t, "status", 0, "ready")
	expectTyped(t, "members", 0, "list 1") // which takes the token
	if said, _ := os.ReadFile("log"); !strings.Contains(string(said), apiclient.LocalAddr("foxmq.d")) {
		t.Errorf("the log does not name the port:\n%s", said)
	}
	stop()
	node.Wait()
	expectTyped(t, "health", 1, "refused")
}
