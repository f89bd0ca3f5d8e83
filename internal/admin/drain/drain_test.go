package drain

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker"
)

func load(reference string, connections int64) Load {
	return Load{Reference: reference, Ready: true, Connections: connections, MaxConnections: 1000, MaxQueuedBytes: 100}
}

// clientOf returns an MQTT 5 client that every node may serve.
func clientOf(listener string) broker.Candidate {
	return broker.Candidate{V5: true, Listener: listener, Serves: func(int) bool { return true }}
}

func TestAClientIsReferredOnlyToANodeThatMayServeIt(t *testing.T) {
	const allowed = 2
	at := func(node int, reference string) Load {
		l := load(reference, 0)
		l.node = node
		return l
	}

	for name, test := range map[string]struct {
		rate   int
		others []Load
		want   string
	}{
		"drained":                  {1, []Load{at(1, "a"), at(allowed, "b"), at(3, "c")}, `"b" true`},
		"drained, with no node":    {1, []Load{at(1, "a")}, `"" true`},
		"crowded":                  {0, []Load{at(1, "a"), at(allowed, "b")}, `"b" true`},
		"crowded, with no node":    {0, []Load{at(1, "a")}, `"" false`},
		"a balancer":               {1, []Load{at(allowed, "")}, `"me" true`},
		"a balancer for all nodes": {1, []Load{at(1, ""), at(allowed, "")}, `"" true`},
	} {
		var o Offloader
		o.Drain(test.rate, 0)
		o.plan(new(load("me", 1000)), true, test.others)
		for range test.others {
			reference, leave := o.Redirect(broker.Candidate{V5: true, Serves: func(n int) bool { return n == allowed }})
			if got := fmt.Sprintf("%q %v", reference, leave); got != test.want {
				t.Errorf("%s: got %s, want %s", name, got, test.want)
			}
		}
	}
}

func TestDrainChoosesClientsAndTargets(t *testing.T) {
	unready, clogged := load("unready", 0), load("clogged", 0)
	unready.Ready, clogged.QueuedBytes = false, 80
	for _, c := range []struct {
		what   string
		own    Load
		others []Load
		rate   int
		want   string // connections after 1, 3 and 60 s, and where the others went
	}{
		{"room enough", load("me", 899), []Load{load("a", 0)}, 0, "[899 899 899] map[]"},
		{
			"crowded",
			load("me", 1000),
			[]Load{load("a", 700), load("b", 701), load("", 0), load("\x00", 0), unready, clogged},
			0,
			"[990 972 900] map[a:100]",
		},
		{"no reference", load("", 1000), []Load{load("a", 0)}, 0, "[1000 1000 1000] map[]"},
		{"nobody has room", load("me", 1000), []Load{load("a", 800)}, 0, "[1000 1000 1000] map[]"},
		{"drained", load("", 100), []Load{load("a", 0), load("b", 0)}, 10, "[100 80 0] map[a:50 b:50]"},
		{"drained beyond their room", load("me", 500), []Load{load("a", 700)}, 500, "[500 0 0] map[:400 a:100]"},
		{"drained alone", load("balancer", 5), nil, 10, "[5 0 0] map[balancer:5]"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var o Offloader
			o.Drain(c.rate, 2*time.Second)
			var connections []int64
			went := map[string]int{}
			ctx, cancel := context.WithTimeout(t.Context(), 62*time.Second)
			defer cancel()
			o.Run(ctx, Node{
				Load:   func() Load { connections = append(connections, c.own.Connections); return c.own },
				Others: func(context.Context) []Load { return c.others }, Log: zap.NewNop(),
				Confirm: func(context.Context) error { return nil },
				Shed: func(most int, redirect broker.Redirect) int {
					for range min(most, int(c.own.Connections)) {
						if reference, leave := redirect(clientOf("mqtt")); leave {
							went[reference]++
							c.own.Connections--
						}
					}
					return int(c.own.Connections)
				},
			})
			if got := fmt.Sprint([]int64{connections[1], connections[3], connections[60]}, went); got != c.want {
				t.Errorf("%s: got %s, want %s", c.what, got, c.want)
			}
		})
	}
}

func TestAHangingPeerDoesNotSlowTheDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o Offloader
		o.Drain(10, 0)
		left := 1000
		ctx, cancel := context.WithTimeout(t.Context(), 20500*time.Millisecond)
		defer cancel()
		o.Run(ctx, Node{
			Load:   func() Load { return load("me", int64(left)) },
			Others: func(ctx context.Context) []Load { <-ctx.Done(); return nil }, Log: zap.NewNop(),
			Confirm: func(context.Context) error { return nil },
			Shed:    func(most int, _ broker.Redirect) int { left -= most; return left },
		})
		if left > 820 {
			t.Errorf("%d clients are left after 20 steps of 10", left)
		}
	})
}

func TestNoOffloadingKeepsTheClientsOfAFullNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()

		new(Offloader).Run(ctx, Node{
			Load:         func() Load { return load("me", 1000) },
			Others:       func(context.Context) []Load { t.Error("it looks for other nodes"); return nil },
			Log:          zap.NewNop(),
			NoOffloading: true,
		})
	})
}

func TestDrainRefersToANodeThatIsLateButNotToOneThatIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 4500*time.Millisecond)
		defer cancel()

		var o Offloader
		var went []string
		o.Drain(1, 0)
		o.Run(ctx, Node{
			Load: func() Load { return load("me", 10) },
			Others: func(ctx context.Context) []Load {
				switch len(went) {
				case 1:
					return []Load{load("a", 0)}
				case 0, 2:
					<-ctx.Done()
				}
				return []Load{{silent: true}}
			},
			Shed: func(_ int, redirect broker.Redirect) int {
				reference, _ := redirect(clientOf("mqtt"))
				went = append(went, reference)
				return 1
			},
		})
		if fmt.Sprintf("%q", went) != `["" "a" "a" ""]` {
			t.Errorf("the clients are sent to %v", went)
		}
	})
}
