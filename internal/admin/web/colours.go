package web

import (
	"fmt"
	"math"
	"sync"
)

const (
	chosenColours = 12  // pages.css has the classes c0, c1, … for so many members
	memberColours = 256 // members' numbers are below this
)

// colour returns the class of a member's colour. No two members have the same.
func colour(member int) string { return fmt.Sprint("c", member) }

// furtherColours returns the classes that pages.css lacks. Each hue is the golden angle from the one before, so that it falls into one
// of the widest gaps, and the lightness changes in turn.
var furtherColours = sync.OnceValue(func() (css []byte) {
	for n := chosenColours; n < memberColours; n++ {
		hue, lightness := math.Mod(137.508*float64(n), 360), 44+6*(2*n%5)
		css = fmt.Appendf(css, ".%s { --tone: light-dark(oklch(%d%% 0.13 %.1f), oklch(%d%% 0.11 %.1[3]f)); }\n", colour(n), lightness, hue, lightness+16)
	}
	return css
})
