package mosquitto_test

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

var update = flag.Bool("update", false, "write what Mosquitto does into testdata/cases")

// question is a line of testdata/cases: want|user|client id|login|password|-, want|user|client
// id|write|-|topic, or want|user|client id|read|subscription|topic. Want is yes or no.
type question struct{ want, user, client, action, with, topic string }

func questions(t *testing.T) (all []question) {
	t.Helper()
	data, err := os.ReadFile("testdata/cases")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(data)) {
		f := strings.Split(strings.TrimSuffix(line, "\n"), "|")
		if len(f) != 6 {
			t.Fatalf("%q has %d fields", line, len(f))
		}
		all = append(all, question{f[0], f[1], f[2], f[3], f[4], f[5]})
	}
	return all
}

// TestClientsHaveTheRightsThatMosquittoGives asks a node that uses Mosquitto's files.
func TestClientsHaveTheRightsThatMosquittoGives(t *testing.T) {
	startFoxMQ(t).compare(questions(t))
}

// TestMosquittoAnswersTheSame holds testdata/cases to a real Mosquitto with the same files.
func TestMosquittoAnswersTheSame(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}
	all := questions(t)
	startMosquitto(t).compare(all)
	if *update {
		var b strings.Builder
		for _, q := range all {
			fmt.Fprintln(&b, strings.Join([]string{q.want, q.user, q.client, q.action, q.with, q.topic}, "|"))
		}
		if err := os.WriteFile("testdata/cases", []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func (b *broker) compare(all []question) {
	b.t.Helper()
	for i, q := range all {
		got := "no"
		if b.decide(q) {
			got = "yes"
		}
		if *update {
			all[i].want = got
		} else if got != q.want {
			b.t.Errorf("%+v: %s", q, got)
		}
	}
}

// broker is a running Mosquitto or FoxMQ.
type broker struct {
	t     *testing.T
	addr  string
	admin *client.Client // may do everything
}

func newBroker(t *testing.T, addr string) *broker {
	return &broker{
		t,
		addr,
		kit.Dial(t, addr, client.Options{ClientID: "admin", Username: "admin", Password: "secret", Ping: true}),
	}
}

func startFoxMQ(t *testing.T) *broker {
	t.Helper()
	settings := filepath.Join(t.TempDir(), "foxmq.toml")
	const source = "[[source]]\ntype = 'mosquitto'\npassword-file = 'testdata/passwords'\nacl-file = 'testdata/acl'\nallow-anonymous = true\n"
	if err := os.WriteFile(settings, []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	node := foxmqtest.Start(t, 1, func(o *foxmq.Options) { o.SourcesFile, o.AllowAnonymousLogin = settings, false })
	return newBroker(t, node.Addr(0))
}

func startMosquitto(t *testing.T) *broker {
	t.Helper()
	const program = "/usr/sbin/mosquitto"
	if _, err := os.Stat(program); err != nil {
		if os.Getenv("CI") != "" {
			t.Fatal(err)
		}
		t.Skip("mosquitto is not installed")
	}
	dir := t.TempDir()
	addr := kit.FreeAddr(t, "tcp")
	_, port, _ := net.SplitHostPort(addr)
	lines := []string{"listener " + port + " 127.0.0.1", "allow_anonymous true", "user root"}
	for _, name := range []string{"password", "acl"} {
		from := map[string]string{"password": "passwords", "acl": "acl"}[name]
		data, err := os.ReadFile(filepath.Join("testdata", from))
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, from)
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		lines = append(lines, name+"_file "+path)
	}
	settings := filepath.Join(dir, "mosquitto.conf")
	if err := os.WriteFile(settings, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, "-c", settings)
	out, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	go func() { // it must not wait for whoever reads its log
		for s := bufio.NewScanner(out); s.Scan(); {
			if strings.Contains(s.Text(), "Error") {
				t.Log(s.Text())
			}
		}
	}()
	kit.Await(t, "Mosquitto listens", func() bool {
		c, err := net.Dial("tcp", addr)
		if err == nil {
			c.Close()
		}
		return err == nil
	})
	return newBroker(t, addr)
}

// decide does what a question is about. What begins with $SYS comes from the broker itself.
func (b *broker) decide(q question) bool {
	b.t.Helper()
	ctx := kit.Context(b.t)
	heard, marker := atomic.Bool{}, make(chan struct{}, 1)
	o := client.Options{ClientID: q.client, Username: q.user, Password: "secret", OnMessage: func(p *mqtt.Publish) {
		switch p.Topic {
		case q.topic:
			heard.Store(true)
		case "marker":
			select {
			case marker <- struct{}{}:
			default:
			}
		}
	}}
	if q.action == "login" {
		o.Password = q.with
	}
	c, err := client.Dial(ctx, b.addr, o)
	if q.action == "login" && refused(err) {
		return false
	}
	b.must(err)
	defer c.Close()
	switch q.action {
	case "login":
		return true
	case "write":
		err := c.Publish(ctx, q.topic, nil, 1, false)
		if !refused(err) {
			b.must(err)
		}
		return err == nil
	}
	b.must(c.Subscribe(ctx, "marker", 1))
	if err := c.Subscribe(ctx, q.with, 1); refused(err) { // Mosquitto would grant it, and deliver nothing
		return false
	} else {
		b.must(err)
	}
	if !strings.HasPrefix(q.topic, "$SYS/") {
		b.must(b.admin.Publish(ctx, q.topic, []byte("question"), 1, false))
	}
	b.must(b.admin.Publish(ctx, "marker", []byte("marker"), 1, false))
	b.wait(ctx, q, marker)
	return heard.Load()
}

func (b *broker) wait(ctx context.Context, q question, marker chan struct{}) {
	b.t.Helper()
	select {
	case <-marker:
	case <-ctx.Done():
		b.t.Fatalf("%+v: the marker does not come", q)
	}
}

func refused(err error) bool {
	_, ok := errors.AsType[*client.RefusedError](err)
	return ok
}

func (b *broker) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}
