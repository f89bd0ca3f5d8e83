package mqttbridge

import (
	"cmp"
	"errors"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// The broker answers nothing while a round at QoS 0 is on its way, so a round that takes too long
// ends the connection. The first one fits a thin link, and later ones follow the link's speed.
const (
	minRoundBytes = 8 << 10
	maxRoundBytes = 256 << 10
	thinLink      = 8 << 10 // bytes a second
)

// longestRound returns the time within which a round must be answered.
func (s *Settings) longestRound() time.Duration { return s.stretched(0).longestMessage() }

// roundRoom returns how many bytes a round may have beyond the first Settings.Window records of each key.
func (c *conn) roundRoom() int {
	first := int(thinLink * c.settings.longestRound().Seconds())
	return min(max(cmp.Or(c.roundBytes, first), minRoundBytes), maxRoundBytes)
}

// adaptRound sets the room of the next round, given the last one's time and whether it was full.
func (c *conn) adaptRound(took time.Duration, full bool) {
	switch limit := c.settings.longestRound(); {
	case !full:
	case took > limit*2/3:
		c.roundBytes = c.roundRoom() / 2
	case took < limit/3:
		c.roundBytes = c.roundRoom() * 2
	}
}

// planRound returns how many records of each group go into the next round, and whether they use up
// its room. Those at QoS 0 do not count against the window, but wait behind a full one.
func (c *conn) planRound(records []connector.Record, groups [][]int) (counts []int, full bool) {
	window := c.settings.window()
	if c.chainBroke {
		// A chain shows only its first failing key. Without one, each key gets an answer of its own.
		window = 1
	}

	counts = make([]int, len(groups))
	room := c.roundRoom()
	for g, group := range groups {
		unanswered := 0
		for _, i := range group {
			beyondWindow := counts[g] >= window
			if unanswered == window || beyondWindow && room <= 0 {
				break
			}

			counts[g]++
			if records[i].QoS > 0 {
				unanswered++
			}
			if beyondWindow {
				room -= sizeOf(&records[i])
			}
		}
	}
	return counts, room <= 0
}

// repeatOvertakers has the records of a round sent again that have passed a failed one with their key
// and topic. Otherwise the retry of that older one would be the topic's last value.
func repeatOvertakers(records []connector.Record, round []int, outcomes []error) {
	failed := map[[2]string]bool{}
	for _, i := range round {
		switch sequence := [2]string{records[i].Key, records[i].Target}; {
		case outcomes[i] == nil && failed[sequence]:
			outcomes[i] = connector.ErrUnsent
		case !connector.Finished(outcomes[i]) && !errors.Is(outcomes[i], connector.ErrUnsent):
			failed[sequence] = true
		}
	}
}

func sizeOf(r *connector.Record) int { return len(r.Target) + len(r.Properties) + len(r.Payload) }
