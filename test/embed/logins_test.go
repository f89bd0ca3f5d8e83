package embed

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/client"
)

// register starts a node with an HTTP user source that accepts every name not beginning with x, and
// counts its requests.
func register(t testing.TB) (s *foxmq.Server, asked *atomic.Int64) {
	asked = &atomic.Int64{}
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked.Add(1)
		var who struct{ Username string }
		if err := json.NewDecoder(r.Body).Decode(&who); err != nil {
			t.Error(err)
		}
		result := "allow"
		if strings.HasPrefix(who.Username, "x") {
			result = "ignore"
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"result": "`+result+`"}`) // a client may have gone
	}))
	t.Cleanup(service.Close)
	return withSources(t, "[[source]]\ntype = 'http'\nurl = '"+service.URL+"'\n"), asked
}

// visit logs a user in through TCP, and out.
func visit(ctx context.Context, s *foxmq.Server, user string) error {
	c, err := client.Dial(ctx, s.Addr("mqtt").String(),
		client.Options{ClientID: user, Username: user, Password: "secret"})
	if err == nil {
		c.Close()
	}
	return err
}

func TestKnownUsersAskNoSourceAgain(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}
	const known = 1000
	s, asked := register(t)
	for _, logins := range []int{known, 10 * known} {
		group, ctx := errgroup.WithContext(t.Context())
		group.SetLimit(50)
		for n := range logins {
			group.Go(func() error { return visit(ctx, s, fmt.Sprint("user", n%known)) })
		}
		if err := group.Wait(); err != nil {
			t.Fatal(err)
		}
		if got := asked.Load(); got != known {
			t.Fatalf("after %d logins of %d users the source was asked %d times", logins, known, got)
		}
	}
}

// BenchmarkKnownUser measures the login of a user whom a source has let in before, alone and while
// others try names that nobody has.
func BenchmarkKnownUser(b *testing.B) {
	for _, strangers := range []int{0, 1000} {
		b.Run(fmt.Sprint("strangers=", strangers, "/s"), func(b *testing.B) {
			s, asked := register(b)
			ctx, cancel := context.WithCancel(b.Context())
			var crowd sync.WaitGroup
			crowd.Go(func() {
				tick := time.NewTicker(10 * time.Millisecond)
				defer tick.Stop()
				for n := 0; ctx.Err() == nil; <-tick.C {
					for range strangers / 100 {
						n++
						name := fmt.Sprint("x", n)
						crowd.Go(func() { _ = visit(ctx, s, name) }) // the login is refused
					}
				}
			})
			if err := visit(ctx, s, "known"); err != nil {
				b.Fatal(err)
			}
			before, start := asked.Load(), time.Now()
			for b.Loop() {
				if err := visit(ctx, s, "known"); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(asked.Load()-before)/time.Since(start).Seconds(), "strangers/s")
			cancel()
			crowd.Wait()
		})
	}
}
