package api

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

const nginx = "/usr/sbin/nginx"

// behindNginx returns the caller whose requests go through an nginx with default settings.
func (c caller) behindNginx() caller {
	remotes.Need(c.t, nginx)
	dir, addr := c.t.TempDir(), kit.FreeAddr(c.t, "tcp")
	config := fmt.Sprintf(`daemon off; master_process off; pid pid; events {}
		http {
			access_log off; client_body_temp_path a; proxy_temp_path b;
			fastcgi_temp_path c; uwsgi_temp_path d; scgi_temp_path e;
			server { listen %s; location / { proxy_pass http://%s; } }
		}`, addr, c.Admin)
	if err := os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(config), 0o600); err != nil {
		c.t.Fatal(err)
	}
	cmd := exec.CommandContext(c.t.Context(), nginx, "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	cmd.Stderr = c.t.Output()
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = cmd.Wait() })
	proxied := *c.Node
	proxied.Admin, c.Node = addr, &proxied
	c.Await("nginx", func() bool { ready, _ := c.Ready(); return ready })
	return c
}

// The two routes that stream their answers work through nginx.
func TestStreamsPassNginx(t *testing.T) {
	t.Parallel()
	_, nodes := start(t, cluster.Config{Nodes: 1})
	proxied := nodes[0].behindNginx()
	next := proxied.watch("filter=door")
	proxied.expect("POST /v1/publish", `{"topic": "door", "payload": "opened"}`, http.StatusOK, "index")
	if m := next(); m.Topic != "door" {
		t.Errorf("got %+v", m)
	}
	path := filepath.Join(t.TempDir(), "backup")
	said, err := exec.Command(cluster.Binary(t), "backup", path, "--admin-addr", proxied.Admin,
		"--admin-token", proxied.token).CombinedOutput()
	if err != nil || !bytes.Contains(said, []byte("index")) {
		t.Errorf("%v: %s", err, said)
	}
}
