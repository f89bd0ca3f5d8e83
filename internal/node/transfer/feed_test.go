package transfer

import (
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

func TestFeedIsBounded(t *testing.T) {
	var f Feed
	payload := make([]byte, feedBytes/4)
	for round := range uint64(10) {
		f.Add([]*event.Event{{BirthRound: round, Payload: payload}})
	}
	if _, ok := f.Start(6); ok {
		t.Error("a node is fed that lacks events which are gone")
	}
	position, _ := f.Start(7)
	if e, _ := f.At(position); e == nil || e.BirthRound != 7 {
		t.Errorf("the oldest is at %d", position)
	}
	if e, grown := f.At(position - 1); e != nil || grown != nil {
		t.Error("a reader that has fallen behind goes on")
	}
	_, grown := f.At(10)
	f.Close()
	select {
	case <-grown:
	default:
		t.Error("a reader waits after the end")
	}
}
