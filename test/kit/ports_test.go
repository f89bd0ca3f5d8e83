package kit

import (
	"slices"
	"testing"
)

func TestAPortStaysWithItsTestWhileNothingListens(t *testing.T) {
	mine := FreePorts(t, 1, "tcp")[0]
	for range 3 {
		t.Run("another test", func(t *testing.T) {
			if slices.Contains(FreePorts(t, 200, "tcp"), mine) {
				t.Errorf("port %d is handed out twice", mine)
			}
		})
	}
}
