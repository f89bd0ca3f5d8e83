package topic_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// Nodes of different releases must rank alike.
func TestRanksNeverChange(t *testing.T) {
	if got := topic.Rank(topic.RankHash("fleet/7/pose"), topic.RankHash("wörker-1")); got != 0xbfc8fe2ad4989ee {
		t.Errorf("the rank is %#x", got)
	}
}

func TestSimilarNamesAreSpreadEvenly(t *testing.T) {
	for _, format := range []string{"%d", "robot-%04d", "fleet/%d/pose"} {
		for _, subscribers := range []int{2, 3, 16} {
			keys := make([]int, subscribers)
			for key := range 1000 * subscribers {
				var ranks []uint64
				for id := range subscribers {
					rank := topic.Rank(topic.RankHash(fmt.Sprintf(format, key)), topic.RankHash(fmt.Sprint(id)))
					ranks = append(ranks, rank)
				}
				keys[slices.Index(ranks, slices.Max(ranks))]++
			}
			if slices.Min(keys) < 880 || slices.Max(keys) > 1120 {
				t.Errorf("keys like %s are spread as %v", format, keys)
			}
		}
	}
}

func TestAMessageWithoutASenderHasItsTopicAsKey(t *testing.T) {
	if got := topic.ByClient.Key("t", ""); got != "t" {
		t.Errorf("the key is %q", got)
	}
}
