package session_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/broker/session"
)

// The client leaves some messages unacknowledged, also some with borrowed identifiers.
func TestIdentifiersStayUniqueAroundUnacknowledgedMessages(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	s := session.NewPersistent[string](session.Limits{Send: 1024, QueueMessages: 1, QueueBytes: 1}, 0)
	acknowledge := func(id uint16, number uint64) {
		err := s.PubAck(id)
		report := s.Report()
		if err != nil || !slices.Equal(report.Done, []uint64{number}) {
			t.Fatalf("PUBACK %d completes %v, want %d: %v", id, report.Done, number, err)
		}
		s.Reported(report)
	}

	held := map[uint16]uint64{}
	for number := range uint64(300_000) {
		s.Push(numbered("m1", number))
		sent, ok := pop(s, 0)
		if !ok {
			t.Fatalf("message %d waits", number)
		}

		_, taken := held[sent.PacketID]
		_, mustBorrow := held[session.PacketID(number)]
		if taken || sent.PacketID == 0 || mustBorrow == (sent.PacketID == session.PacketID(number)) {
			t.Fatalf("message %d has the identifier %d", number, sent.PacketID)
		}

		if random.IntN(3000) == 0 || mustBorrow && random.IntN(4) == 0 {
			held[sent.PacketID] = number
		} else {
			acknowledge(sent.PacketID, number)
		}
	}

	flights := slices.Collect(s.Flights())
	if len(flights) != len(held) {
		t.Errorf("%d flights are listed, want %d", len(flights), len(held))
	}
	for _, f := range flights {
		acknowledge(f.PacketID, held[f.PacketID])
	}
}

// A client may acknowledge on its new connection what it got on the old one.
func TestALateAckForABorrowedIdentifierCompletesNoOtherMessage(t *testing.T) {
	limits := session.Limits{Send: 16, QueueMessages: 1, QueueBytes: 1}
	const borrower = 65535

	old := session.NewPersistent[string](limits, 0)
	old.Push(numbered("m1", 0))
	pop(old, 0)
	old.Push(numbered("m1", borrower))
	old.StopWaiting()
	borrowed, _ := pop(old, 0)

	// Message 0 was acknowledged meanwhile, so the borrower comes again with its own identifier.
	s := session.NewPersistent[string](limits, borrower+1)
	again := numbered("m1", borrower)
	again.Again = true
	s.Push(again)
	resent, _ := pop(s, 0)
	if borrowed.PacketID == 0 || borrowed.PacketID == resent.PacketID {
		t.Fatalf("the identifiers are %d and %d", borrowed.PacketID, resent.PacketID)
	}

	for number := uint64(borrower + 1); number < 3*borrower; number++ {
		s.Push(numbered("m1", number))
		sent, ok := pop(s, 0)
		switch {
		case !ok:
			t.Fatalf("message %d waits", number)
		case number < 2*borrower && s.PubAck(borrowed.PacketID) == nil:
			t.Fatalf("the late PUBACK completes message %d", number)
		case number == 2*borrower:
			_ = s.PubAck(resent.PacketID)
		case number > 2*borrower && sent.PacketID != session.PacketID(number):
			t.Fatalf("the identifier of message %d is still reserved", number)
		}

		_ = s.PubAck(sent.PacketID)
		s.Reported(s.Report())
	}
}

// The client keeps the borrower's own identifier, and then one spare identifier after the other.
func TestEveryIdentifierThatAMessageMayBorrowIsReservedOnResuming(t *testing.T) {
	limits := session.Limits{Send: 16, QueueMessages: 1, QueueBytes: 1}
	const borrower = 65535

	var borrowed []uint16
	for held := []uint64{0}; len(held) < limits.Send; slices.Sort(held) {
		old := session.NewPersistent[string](limits, 0)
		for _, number := range held {
			old.Push(numbered("m1", number))
			pop(old, 0)
		}
		old.Push(numbered("m1", borrower))
		old.StopWaiting()

		if old.Blocked() {
			_ = old.PubAck(session.PacketID(held[len(held)-1]))
			old.Reported(old.Report())
			if _, ok := pop(old, 0); !ok {
				t.Error("the borrower still waits although an identifier is free")
			}
			break
		}
		sent, _ := pop(old, 0)
		borrowed = append(borrowed, sent.PacketID)
		held = append(held, uint64(sent.PacketID-1))
	}
	if len(borrowed) < 4 {
		t.Errorf("the borrower waits after trying only %v", borrowed)
	}

	s := session.NewPersistent[string](limits, borrower+1)
	again := numbered("m1", borrower)
	again.Again = true
	s.Push(again)
	pop(s, 0)

	for number := uint64(borrower + 1); number < 3*borrower; number++ {
		s.Push(numbered("m1", number))
		sent, ok := pop(s, 0)
		if !ok || slices.Contains(borrowed, sent.PacketID) {
			t.Fatalf("message %d has the identifier %d; a late PUBACK may have %v", number, sent.PacketID, borrowed)
		}
		_ = s.PubAck(sent.PacketID)
		s.Reported(s.Report())
	}
}
