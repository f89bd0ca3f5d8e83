package node

import (
	"sync/atomic"
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// said is a transport that records the messages sent.
type said struct {
	deaf
	messages []*event.Message
}

func (s *said) Send(_ int, m *event.Message) bool { s.messages = append(s.messages, m); return true }

// take returns what was sent since the last time.
func (s *said) take() []*event.Message {
	messages := s.messages
	s.messages = nil
	return messages
}

// TestMute: while a log is being read, the node only asks its peers not to push. Afterwards it
// tells its peers that it only observes.
func TestMute(t *testing.T) {
	n := newTestNode(t, 4, nil)
	out := &said{}
	n.transport = out
	l := newLoop(n, out)
	l.handleMail(1, mail{connected: true}, 1)
	l.handleReady()
	if sent := out.take(); len(sent) != 1 || !sent[0].Boot {
		t.Fatalf("at first %d messages are sent", len(sent))
	}
	e := sealed(t, n, 3)
	e.Creator, e.Seq = 2, 2
	e.Parents = []event.Parent{{Creator: 2, Seq: 1, BirthRound: 2, ID: event.ID{1}}}
	if err := e.Seal(n.cfg.Domain); err != nil {
		t.Fatal(err)
	}
	n.fetcher.readingLog.Store(true)
	l.handleMail(1, mail{message: &event.Message{Events: []*event.Event{e}}}, 2)
	for now := int64(3); now < 10e9; now += 1e9 {
		l.driver.Tick(now)
		l.handleReady()
	}
	sent := out.take()
	if len(sent) == 0 {
		t.Error("peers are not told to stop pushing")
	}
	for _, m := range sent {
		if !m.NoPush || len(m.Want)+len(m.Events) > 0 {
			t.Errorf("%+v is sent while a log is read", m)
		}
	}
	n.fetcher.unmute()
	l.readInputs()
	l.handleReady()
	boot := false
	for _, m := range out.take() {
		boot = boot || m.Boot && !m.NoPush
	}
	if !boot {
		t.Error("peers are not told afterwards")
	}
}

func TestHistoryYieldsToATransfer(t *testing.T) {
	n := newTestNode(t, 4, nil)
	for _, kind := range []*atomic.Bool{&n.fetcher.fetching, &n.fetcher.readingLog} {
		n.fetcher.muteFor(kind)
		if !n.needsLink(false) || !n.needsLink(true) {
			t.Error("the history may use the link during a transfer")
		}

		n.fetcher.unmute()
		if n.needsLink(false) {
			t.Error("the history still waits after the transfer")
		}
	}
}

// A new member fetches its first checkpoint while its driver observes.
func TestMuteWhileFetchingWithoutBeingLost(t *testing.T) {
	l := newLoop(newTestNode(t, 4, nil), &said{})
	l.node.fetcher.fetching.Store(true)
	if !l.mute() {
		t.Error("peers go on pushing events that the node drops")
	}
}
