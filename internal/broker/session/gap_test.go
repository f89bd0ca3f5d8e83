package session_test

import (
	"testing"

	"github.com/foxmq/foxmq/internal/broker/session"
)

// TestAGapInTheNumbersHurriesTheReport: the delivery behind a cursor's reserved numbers may have
// the packet identifier of one before them.
func TestAGapInTheNumbersHurriesTheReport(t *testing.T) {
	s := session.NewPersistent[string](session.Limits{Send: 10, QueueMessages: 10, QueueBytes: 10}, 0)
	for _, number := range []uint64{0, 65_535} {
		s.Push(session.Entry[string]{Number: number, Numbered: true, QoS: 1})
	}
	first, _ := pop(s, 0)
	if err := s.PubAck(first.PacketID); err != nil {
		t.Fatal(err)
	}
	if _, urgent := s.Unreported(); !urgent || s.Ready(0) {
		t.Errorf("before the report: urgent %v, ready %v", urgent, s.Ready(0))
	}
	if s.Reported(s.Report()); !s.Ready(0) {
		t.Error("not ready after the report")
	}
}
