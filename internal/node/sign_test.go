package node_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node/backup"
	"github.com/foxmq/foxmq/internal/node/transfer"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/test/kit"
)

// loneAt starts a lone member at a machine level.
func loneAt(t *testing.T, highest uint64) (*durable, *addressbook.Book) {
	d, book := founded(t, 1)
	d.configs[0].RiseAfter = time.Second
	d.configs[0].Highest = highest
	d.boot(0)
	eventually(t, "the level rises", func() bool { return d.members[0].node.Level() == highest })
	return d, book
}

// trickle has a lone member order so many events, one after the other.
func (d *durable) trickle(events int) {
	for range events {
		d.load(int(d.members[0].node.Status().Index), 0, 0)
	}
}

// countSigned stops a lone member, and counts the events in its log since the last checkpoint.
func (d *durable) countSigned() (signed, all int) {
	kit.Must(d.t, d.halt(0))
	s, err := store.Open(store.Config{Dir: d.path(0), Level: level.Highest})
	kit.Must(d.t, err)
	defer s.Close()

	kit.Must(d.t, s.Replay(func(record []byte) error {
		e, _, err := event.Decode(record, d.configs[0].Domain)
		if err == nil && e.Verify(d.configs[0].Keys[0]) {
			signed++
		}
		all++
		return err
	}))
	return signed, all
}

// expectSigned sends a request to a lone member, and checks the events of the answer.
func (d *durable) expectSigned(what string, r transfer.Request, least int) {
	d.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second) // a feed has no end
	defer cancel()
	var answer bytes.Buffer
	if err := d.members[0].node.Serve(ctx, 1, r.Append(nil), &answer); ctx.Err() == nil {
		kit.Must(d.t, err)
	}

	in := bufio.NewReader(&answer)
	_, err := binary.ReadUvarint(in) // the round that the member is deciding
	kit.Must(d.t, err)

	count := 0
	for more := true; more; {
		var events []*event.Event
		events, more, _ = transfer.ReadEvents(in, d.configs[0].Domain)
		for _, e := range events {
			if !e.Verify(d.configs[0].Keys[0]) {
				d.t.Fatalf("event %d of %s is not signed", e.Seq, what)
			}
		}
		count += len(events)
	}
	if count < least {
		d.t.Errorf("%s has %d events, want at least %d", what, count, least)
	}
}

func TestALoneMemberSignsHardlyAnyEventOfItsLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, _ := loneAt(t, level.Highest)
		d.awaitCheckpoint(0)
		d.trickle(20)
		if signed, all := d.countSigned(); signed != 1 || all < 20 {
			t.Errorf("%d of %d events are signed, want only the first of the segment", signed, all)
		}
	})
}

// An older program may open the log, and would serve it as it is.
func TestALoneMemberSignsAllAtAnOlderLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, _ := loneAt(t, level.LateSignatures-1)
		d.trickle(20)
		if signed, all := d.countSigned(); signed != all || all == 0 {
			t.Errorf("%d of %d events are signed", signed, all)
		}
	})
}

func TestWhatLeavesALoneMemberIsSigned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, book := loneAt(t, level.Highest)
		for range 2 { // the second time, the events come from the disk
			_, err := backup.Verify(t.Context(), bytes.NewReader(d.backup(0, book)), 1<<30)
			kit.Must(t, err)

			d.trickle(20)
			kit.Must(t, d.halt(0))
			d.boot(0)
			d.trickle(10)

			round := d.members[0].node.Status().Round
			d.expectSigned("the feed", &transfer.FeedRequest{Birth: round - 20, Pending: round}, 15)

			offer := &transfer.CheckpointRequest{} // the log after an offered checkpoint is kept
			kit.Must(t, d.members[0].node.Serve(t.Context(), 1, offer.Append(nil), io.Discard))
			d.trickle(10)
			d.expectSigned("the log", &transfer.LogRequest{Birth: round}, 5)
		}
	})
}
