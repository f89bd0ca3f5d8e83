package node_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node/transfer"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// In this file member 3 is down, and the starter reaches the far member only through the middle member.
const starter, middle, far = 0, 1, 2

// relayAnswer returns what the middle member answers to a request for the far member.
type relayAnswer func(r transfer.TipsRequest) ([]byte, error)

// falseRelay is the starter's network, on which those answers can be replaced.
type falseRelay struct {
	*network
	answer atomic.Pointer[relayAnswer]
}

// Request implements node.Transport.
func (f *falseRelay) Request(ctx context.Context, peer int, request []byte) (io.ReadCloser, error) {
	r, err := transfer.DecodeTipsRequest(request, 4)
	answer := f.answer.Load()
	if err != nil || answer == nil || r.Asked != far {
		return f.network.Request(ctx, peer, request)
	}

	b, err := (*answer)(*r)
	return io.NopCloser(bytes.NewReader(b)), err
}

// bootApart starts the starter without its link to the far member.
func (d *durable) bootApart() {
	d.boot(starter)
	d.disconnect(starter, far) // no time has passed, so no message has
}

func (d *durable) expectNoStart(why string) {
	d.t.Helper()
	time.Sleep(10 * time.Second)
	if s := d.members[starter].node.Status(); s.State != "observing" && s.State != "lost" {
		d.t.Fatalf("%s: the member is %s", why, s.State)
	}
}

func TestARelayCannotMakeAMemberStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDurable(t, 4)
		logs, entries := observer.New(zap.WarnLevel)
		d.configs[starter].Logger = zap.New(logs)
		relay := &falseRelay{network: d.members[starter].net}
		d.members[starter].transport = relay

		d.boot(0, 1, 2, 3)
		d.load(0, 1, starter)
		d.halt(3)
		d.halt(starter)
		d.bootApart()

		domain := d.configs[starter].Domain
		signed := func(by int, domain event.Domain, tips ...event.Tip) relayAnswer {
			return func(r transfer.TipsRequest) ([]byte, error) {
				return r.SignAnswer(&event.Message{Answer: true, Tips: tips}, d.configs[by].Key, domain)
			}
		}
		lost := signed(far, domain, event.Tip{Creator: starter, Seq: 1000, ID: event.ID{1}})

		var first *transfer.TipsRequest
		for _, lie := range []struct {
			name   string
			answer relayAnswer
		}{
			{"an earlier release", func(r transfer.TipsRequest) ([]byte, error) {
				first = &r
				return nil, codec.ErrMalformed
			}},
			{"no bytes", func(transfer.TipsRequest) ([]byte, error) { return nil, nil }},
			{"the relay's signature", signed(middle, domain)},
			{"another epoch", signed(far, event.Domain{0xee})},
			{"an earlier answer", func(transfer.TipsRequest) ([]byte, error) {
				return signed(far, domain)(*first)
			}},
			{"an answer about another member", func(r transfer.TipsRequest) ([]byte, error) {
				r.Starter = middle
				return signed(far, domain)(r)
			}},
			{"a tip is left out", func(r transfer.TipsRequest) ([]byte, error) {
				b, err := lost(r)
				return (&event.Message{Answer: true}).Append(b[:len(event.Signature{})]), err
			}},
			{"the event of a tip is withheld", lost},
		} {
			relay.answer.Store(&lie.answer)
			d.expectNoStart(lie.name)
		}
		if entries.FilterMessageSnippet("last event").FilterField(zap.Ints("missing_members", []int{2, 3})).Len() != 1 {
			t.Errorf("the member does not say once what it waits for: %v", entries.All())
		}

		relay.answer.Store(nil)
		d.active(0, starter)
		d.load(10, 1, starter, middle, far)
	})
}

// The starter's disk is an old image, which it cannot detect. The middle member has been down since then,
// and hears no gossip from the far one, so only the relayed answer tells of the starter's later events.
func TestARolledBackMemberDoesNotStartThroughAPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := []int{0, 1, 2, 3}
		d := newDurable(t, 4)
		silent := &mute{network: d.members[far].net}
		d.members[far].transport = silent

		d.boot(all...)
		d.load(0, 1, starter)
		d.agree(0, all...)
		time.Sleep(time.Second)
		image := d.haltAndCopy(starter, middle)[starter]
		d.boot(starter)
		d.load(10, 1, starter)
		d.halt(3)
		d.halt(starter)

		d.restoreImage(starter, image)
		silent.on.Store(true)
		d.boot(middle)
		d.bootApart()
		d.expectNoStart("its events are withheld")

		silent.on.Store(false)
		d.expectNoStart("it knows that it has lost events")

		d.connect(starter, far)
		d.active(0, starter, middle)
		d.load(20, 1, starter, middle, far)
		for _, p := range d.members[far].node.Status().Peers {
			if p.Forks > 0 {
				t.Errorf("a member has forked: %+v", p)
			}
		}
	})
}

// restoreImage is like restore, but keeps the directory and the file by which a copy is detected.
func (d *durable) restoreImage(i int, dir string) {
	d.t.Helper()
	files, err := os.ReadDir(d.path(i))
	for _, f := range files {
		if f.Name() != "PLACE" {
			err = errors.Join(err, os.RemoveAll(filepath.Join(d.path(i), f.Name())))
		}
	}

	err = errors.Join(err, os.Remove(filepath.Join(dir, "PLACE")), os.CopyFS(d.path(i), os.DirFS(dir)))
	if err != nil {
		d.t.Fatal(err)
	}
}
