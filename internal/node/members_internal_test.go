package node

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node/transfer"
)

// founders returns member 0 of four, and a function that makes a transition to a list without one
// member, with the given number of votes.
func founders(t *testing.T) (*Node, func(without, votes int) []epoch.Link) {
	book, keys, err := addressbook.Generate([]string{"a:1", "b:1", "c:1", "d:1"})
	if err != nil {
		t.Fatal(err)
	}
	n := newTestNode(t, 4, func(cfg *Config) { cfg.Keys, cfg.Key = book.Keys(), keys[0] })
	return n, func(without, votes int) []epoch.Link {
		next, err := n.list.Next([]int{without}, nil)
		c := membership.End(n.domain, next, snapshotEvery, [32]byte{1})
		for place := range votes {
			c.Votes = append(c.Votes, event.Vote{Creator: place, Round: c.Round, Digest: c.Next})
			err = errors.Join(err, c.Votes[place].Sign(keys[place], n.domain))
		}
		if err != nil {
			t.Fatal(err)
		}
		return []epoch.Link{{Change: c}}
	}
}

func TestOnlyOneWholeLinkIsFollowed(t *testing.T) {
	n, transition := founders(t)
	if n.transitions.receive(1, transition(2, 2)); len(n.transitions.known()) > 0 {
		t.Fatal("two votes of four are a transition")
	}
	n.transitions.receive(1, transition(3, 3))
	n.transitions.receive(2, transition(3, 4))
	if n.transitions.receive(3, transition(2, 2)); len(n.transitions.known()) != 1 || len(n.fatal) > 0 {
		t.Fatal("the same transition with other votes, or half of another, stops the node")
	}
	if n.transitions.receive(3, transition(2, 3)); len(n.fatal) == 0 || !errors.Is(<-n.fatal, ErrTwoLinks) {
		t.Error("a second transition does not")
	}
}

func TestAnotherEndThanTheTransitionIsDivergence(t *testing.T) {
	n, transition := founders(t)
	n.transitions.receive(1, transition(3, 3))
	for without, want := range map[int]error{3: errSwitch, 2: ErrDiverged} {
		n.switcher.graphEnd.Store(&graphEnd{Change: *transition(without, 0)[0].Change})
		if n.switcher.synced.Store(false); n.switcher.due() != nil {
			t.Error("the node does not wait for its log")
		}
		if n.switcher.synced.Store(true); !errors.Is(n.switcher.due(), want) {
			t.Errorf("got %v, want %v", n.switcher.due(), want)
		}
	}
}

func TestFormerMembersGetLinksOnly(t *testing.T) {
	n, transition := founders(t)
	before := n.list
	n.notes.Links, n.epoch = transition(1, 3), 1
	n.recovered.Empty = false // it has the state of that epoch
	n.init()
	close(n.transportSet)
	r, former := n.peerSet.Load(), 3
	if r.Peers[former].Number != 1 || r.Dials(former) {
		t.Fatalf("roster %+v", r)
	}
	for _, kind := range []byte{
		transfer.AskCheckpoint, transfer.AskLog, transfer.AskLevel, transfer.AskPromise,
		transfer.AskFeed, transfer.AskFollow, transfer.AskReady, '?',
	} {
		if err := r.Serve(t.Context(), former, []byte{kind}, io.Discard); !errors.Is(err, errNotAllowed) {
			t.Errorf("request %d: %v", kind, err)
		}
	}
	var answer bytes.Buffer
	err := r.Serve(t.Context(), former, []byte{transfer.AskLinks, 0}, &answer)
	if err != nil || !bytes.Equal(answer.Bytes(), n.notes.Links[0].Append([]byte{1})) {
		t.Errorf("transitions: %x, %v", answer.Bytes(), err)
	}
	n.restored.Store(true)
	n.level.Store(level.Queues)
	if err := n.switcher.mayApprove(&membership.List{Number: 3, Members: before.Members}); err == nil ||
		!strings.Contains(err.Error(), "former member") {
		t.Errorf("its key returns: %v", err)
	}
}

// The first checkpoint of the next list includes the changes of a checkpoint that the switch
// has interrupted.
func TestInterruptedCheckpointIsNotLost(t *testing.T) {
	c := &checkpointer{jobs: make(chan checkpointJob, 1)}
	c.jobs <- checkpointJob{changes: map[string][]byte{"kept": {1}, "changed": {1}, "deleted": {1}}}
	later := map[string][]byte{"changed": {2}, "deleted": nil}
	c.returnUnwritten(later)
	if !reflect.DeepEqual(later, map[string][]byte{"kept": {1}, "changed": {2}, "deleted": nil}) {
		t.Error(later)
	}
}

// A removed member asks about the epoch that removed it. A peer that has not begun that epoch does
// not count, even if it has the transition.
func TestAPeerInTheOldEpochDoesNotReleaseARemovedMember(t *testing.T) {
	n, transition := founders(t)
	n.transitions.receive(2, transition(1, 3))
	var answer bytes.Buffer
	err := n.transitions.serve(1, []byte{transfer.AskLinks, 1}, &answer)
	if err != nil || !bytes.Equal(answer.Bytes(), []byte{0}) {
		t.Errorf("answer %x, %v", answer.Bytes(), err)
	}
}

func TestARemovedMemberSaysWhomItWaitsFor(t *testing.T) {
	core, logs := observer.New(zap.WarnLevel)
	n := newTestNode(t, 4, func(cfg *Config) { cfg.Logger = zap.New(core) })
	n.left = true
	n.cfg.Self = -1
	n.recovered.Empty = false
	n.transitions.hasState = map[int]bool{0: true, 2: true}

	for _, now := range []int64{0, 1, removedWarnEvery, removedWarnEvery + 1} {
		n.cfg.Now = func() int64 { return now }
		if err := n.switcher.checkRemoved(); err != nil {
			t.Fatal(err)
		}
	}
	if all := logs.All(); len(all) != 1 || !reflect.DeepEqual(all[0].ContextMap()["waits_for"], []any{1, 3}) {
		t.Errorf("the log has %v", all)
	}
}
