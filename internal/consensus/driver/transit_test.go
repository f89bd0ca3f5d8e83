package driver

import (
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// A missing event is requested later while heavy events come from their creator, but not later
// than maxTransit.
func TestRequestsWaitForHeavyEvents(t *testing.T) {
	for name, c := range map[string]struct {
		from, payload int
		until, want   int64 // when the last event arrives; when the request leaves
	}{
		"light":     {1, heavyPayload - 1, 1e9, firstDelay},
		"forwarded": {2, heavyPayload, 1e9, firstDelay},
		"a burst":   {1, heavyPayload, 20 * ms, 20*ms + heavyGap},
		"endless":   {1, heavyPayload, 1e9, firstDelay + maxTransit},
	} {
		d := New(Config{Members: 4})
		d.peers[2].connected, d.peers[2].delay = true, firstDelay
		e := &event.Event{Creator: 1, Payload: make([]byte, c.payload)}
		d.time = 0
		d.want(event.Tip{ID: event.ID{1}}, 2, true)
		for len(d.peers[2].out) == 0 && d.time < 1e9 {
			if d.time += ms; d.time <= c.until {
				d.noteTransit(arrival{e, c.from})
			}
			d.sendRequests()
		}
		if d.time != c.want {
			t.Errorf("%s: requested after %d ms, want %d", name, d.time/ms, c.want/ms)
		}
	}
}
