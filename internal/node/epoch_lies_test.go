package node_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/node/recovery"
	"github.com/foxmq/foxmq/internal/node/transfer"
)

// withholder is the member that lies in the tests of this file.
const withholder = 3

// unsealing is a network on which nobody hears the seal of the withholder.
type unsealing struct {
	*network
	liar *node.Config
}

// Request implements node.Transport.
func (u unsealing) Request(ctx context.Context, peer int, request []byte) (io.ReadCloser, error) {
	if request[0] != transfer.AskReport {
		return u.network.Request(ctx, peer, request)
	}

	request = append([]byte{transfer.AskReport}, u.unseal(request[1:])...)
	answer, err := transfer.Short(ctx, u.network, peer, request, 1<<20)
	if err != nil {
		return nil, err
	}
	return io.NopCloser(bytes.NewReader(u.unseal(answer))), nil
}

// unseal changes only the withholder's reports of epoch 0.
func (u unsealing) unseal(b []byte) []byte {
	report, _, err := event.DecodeRecoveryReport(b[1:])
	if b[0] != 0 || err != nil || report.Creator != withholder {
		return b
	}

	report.Next = event.Domain{}
	if err := report.Sign(u.liar.Key, u.liar.Domain); err != nil {
		panic(err)
	}
	return report.Append([]byte{0})
}

// haltAndCopy stops members, and returns copies of their data directories.
func (d *durable) haltAndCopy(members ...int) (dirs []string) {
	d.t.Helper()
	for _, i := range members {
		if err := d.halt(i); err != nil && !errors.Is(err, node.ErrEpoch) {
			d.t.Fatal(err)
		}
		dir := filepath.Join(d.t.TempDir(), "copy")
		if err := os.CopyFS(dir, os.DirFS(d.path(i))); err != nil {
			d.t.Fatal(err)
		}
		dirs = append(dirs, dir)
	}
	return dirs
}

// All members are restored. The liar collects the others' seals, and keeps its own. It then hands out
// later data, and shows the link when nobody else can rebuild the sealed state.
func TestALateLinkMakesNobodySetDataAside(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}
	for name, keep := range map[string]int64{"events": 0, "checkpoint": -1} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { showLinkLate(t, keep) }) })
	}
}

func showLinkLate(t *testing.T, keep int64) {
	all, correct := []int{0, 1, 2, withholder}, []int{0, 1, 2}
	d := newDurable(t, 4)
	d.keep = keep
	for i, m := range d.members {
		d.configs[i].RiseAfter = time.Second // from level.MemberChanges on, links travel in a second way
		m.transport = unsealing{m.net, &d.configs[withholder]}
	}

	d.boot(all...)
	eventually(t, "the level has risen", func() bool { return d.members[0].node.Level() == level.Highest })
	d.load(0, 10, all...)
	early := d.haltAndCopy(all...)
	d.boot(all...)
	for d.members[0].node.Status().Round < 2*consensus.DefaultRoundsKept {
		d.awaitCheckpoint(withholder)
	}
	newest := d.agree(0, all...)
	late := d.haltAndCopy(all...)[withholder]

	for i, dir := range early {
		d.restore(i, dir)
	}
	d.boot(all...)
	eventually(t, "the liar has the link", d.members[withholder].ended)
	linked := d.haltAndCopy(withholder)[0]

	// The others' seals become void when they hear that the liar is further.
	d.restore(withholder, late)
	d.boot(withholder)
	for _, i := range correct {
		eventually(t, "a member has the later data", func() bool {
			d.restartStopped(correct...)
			return d.members[i].node.Status().Index >= newest.Index
		})
	}
	time.Sleep(5 * time.Second)

	d.haltAndCopy(withholder)
	d.restore(withholder, linked)
	d.boot(withholder)
	for range 10 {
		time.Sleep(time.Second / 2)
		d.restartStopped(all...)
	}

	d.haltAndCopy(withholder)
	for _, i := range correct {
		if aside := d.stores[i].Aside(); len(aside) > 0 {
			t.Fatalf("node %d has set its data aside", i)
		}
		d.awaitReason(i, "waiting for member 3: too many members have lost events that they signed"+recovery.HowToFound)
		if _, err := d.members[i].node.Found(); err != nil {
			t.Fatal(err)
		}
	}
	d.active(1, correct...)
	d.load(10_000, 10, correct...)
	d.agree(newest.Index, correct...)
}
