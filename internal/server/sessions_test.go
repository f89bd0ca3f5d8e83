package server_test

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/inside"
)

var manySessions = flag.Int("sessions", 34_000, "how many sessions TestRemovingManySessions removes")

// There are more sessions than are selected at a time, and they exceed the memory bound.
func TestRemovingManySessions(t *testing.T) {
	if testing.Short() {
		t.Skip("makes many sessions")
	}
	const token = "the-token-of-the-operator"
	ctx := t.Context()
	s, err := foxmq.New(foxmq.Options{AdminAddr: "127.0.0.1:0", AdminToken: token})
	kit.Must(t, err)
	ended := make(chan error)
	go func() { ended <- s.Run(ctx) }()
	t.Cleanup(func() { kit.Must(t, <-ended) })

	kit.Must(t, s.Ready(kit.Context(t)))
	i := inside.Instance(t, s)
	kit.Await(t, "the level", func() bool { _, ok := i.Node().Announcement(); return ok })
	var commands []command.Command
	for n := range uint64(*manySessions) {
		connect := &command.Connect{Connection: 1000 + n, ClientID: fmt.Sprint(n), Expiry: command.Never}
		commands = append(commands, connect, &command.End{Connection: connect.Connection})
	}
	for batch := range slices.Chunk(commands, 8192) {
		_, err := i.Broker().Order(ctx, fair.Key{}, batch...)
		kit.Must(t, err)
	}
	kit.Must(t, i.Node().OfferMemory(ctx, 1))

	access := apiclient.Access{Token: token}
	node := access.Client(s.Addr("admin").String())
	node.Timeout = time.Minute
	for _, want := range []int{*manySessions, 0} {
		began := time.Now()
		done, err := node.RemoveSessions(ctx, admin.SessionRemoval{All: true})
		if err != nil || done.Sessions != want {
			t.Fatalf("removed %d of %d: %v", done.Sessions, want, err)
		}
		t.Logf("removed %d in %v", want, time.Since(began))
	}
}
