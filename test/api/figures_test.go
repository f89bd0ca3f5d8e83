//go:build unix

package api

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"runtime"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

var figures = flag.Bool("figures", false, "measure lists and pages with 100,000 clients")

// TestFigures prints what looking costs with 100,000 clients on four nodes. These run in this
// process, since a test may not open so many sockets. For the same reason a node may admit fewer
// than its quarter: the rest are sessions without a connection.
func TestFigures(t *testing.T) {
	if !*figures {
		t.Skip("make bench OF=api runs it")
	}
	const clients, token = 100_000, "a-token-for-the-figures"
	c := foxmqtest.Start(t, 4, func(o *foxmq.Options) { o.AdminAddr, o.AdminToken = "127.0.0.1:0", token })
	asleep := clients - 4*listener.ConnectionLimit(clients/4, zap.NewNop())
	if asleep > 0 {
		asleep += 4000 // room for those that are still leaving
	}
	var group errgroup.Group
	group.SetLimit(1000)
	for i := range clients {
		group.Go(func() error { return crowd(t, c.Server(i%4), i, i < asleep) })
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
	base := "http://" + c.Server(0).Addr("admin").String()
	jar, _ := cookiejar.New(nil)
	browser := http.Client{Jar: jar}
	if _, err := browser.PostForm(base+"/login", url.Values{"token": {token}}); err != nil {
		t.Fatal(err)
	}
	look := func(path string) {
		req, _ := http.NewRequest(http.MethodGet, base+path, nil)
		req.Header.Set("Authorization", "Bearer "+token)
		resp, err := browser.Do(req)
		if err != nil {
			t.Error(err)
			return
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		if resp.StatusCode != http.StatusOK || resp.Request.URL.Path == "/login" ||
			bytes.Contains(body, []byte(`"reason"`)) {
			t.Errorf("%s: %s %.300s", path, resp.Status, body)
		}
	}
	fmt.Printf(
		"| with %d connected and %d sleeping | median | longest | processor time of all nodes |\n|---|---:|---:|---:|\n",
		clients-asleep, asleep,
	)
	for _, path := range []string{
		"/v1/clients", "/v1/clients?page=1000", "/v1/clients?sort=subscriptions_cnt",
		"/v1/clients?sort=send_rate&order=desc", "/v1/clients?limit=10000",
		"/v1/subscriptions", "/v1/subscriptions?page=1000", "/v1/subscriptions?match_topic=robot/7/go",
		"/v1/retained?filter=%2B/%2B/none",
		"/v1/topics?prefix=robot/", "/", "/nodes", "/clients", "/subscriptions",
	} {
		measure("`"+path+"`", 9, func() { look(path) })
	}
	publish := func() { c.Client(1).Publish(t.Context(), foxmq.Message{Topic: "probe"}) }
	measure("a publish", 300, publish)
	var done atomic.Bool
	group.Go(func() error {
		for ; !done.Load(); time.Sleep(200 * time.Millisecond) {
			look("/v1/clients")
		}
		return nil
	})
	measure("the same beside a list every 200 ms", 300, publish)
	done.Store(true)
	group.Wait()
}

// crowd adds a client with a subscription and a retained message.
func crowd(t *testing.T, s *foxmq.Server, i int, asleep bool) error {
	conn, err := s.Dial(t.Context())
	if err != nil {
		return err
	}
	connect := &mqtt.Connect{ClientID: fmt.Sprint("robot-", i)}
	if asleep {
		connect.SessionExpiry = 3600
		defer conn.Close()
	}
	p, _, err := kit.EnterThrough(conn, connect)
	if err != nil {
		return err
	}
	p.Send(&mqtt.Publish{Topic: fmt.Sprintf("robot/%d/state", i), Payload: []byte("idle"), Retain: true},
		&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: fmt.Sprintf("robot/%d/go", i)}}})
	_, err = p.Next()
	return err
}

func measure(what string, times int, f func()) {
	used := func() time.Duration {
		var u syscall.Rusage
		syscall.Getrusage(syscall.RUSAGE_SELF, &u)
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	runtime.GC()
	took, before := make([]time.Duration, times), used()
	for i := range took {
		start := time.Now()
		f()
		took[i] = time.Since(start)
	}
	slices.Sort(took)
	fmt.Printf("| %s | %d ms | %d ms | %d ms |\n",
		what, took[times/2].Milliseconds(), took[times-1].Milliseconds(), (used()-before).Milliseconds()/int64(times))
}
