package reference_test

import (
	"strings"
	"testing"

	"github.com/foxmq/foxmq/test/kit/golden"
)

// divider parts a drawing from what is expected of it.
const divider = "----\n"

// TestDrawnGraphs runs the graphs of testdata, which a person can check with
// docs/internals/consensus.md at hand, through the oracle and the engine.
func TestDrawnGraphs(t *testing.T) {
	golden.Files(t, "testdata/*.txt", func(t *testing.T, path, text string) {
		drawing, _, _ := strings.Cut(text, divider)
		got, err := narrate(drawing)
		if err != nil {
			t.Fatal(err)
		}
		golden.Compare(t, path, drawing+divider+got)
	})
}

// TestDrawingsAreChecked shows that a typo in a drawing is an error, not a different graph.
func TestDrawingsAreChecked(t *testing.T) {
	for _, drawing := range []string{
		"a1\na3", "a1\na2:b", "a1\na1", "a1 b1\na2:b7", "a1@x", "a1!",
		"a1 b1\na2:bb", "a1\na2@0", "kept\na1", "coins 3\na1",
	} {
		if story, err := narrate(drawing); err == nil {
			t.Errorf("%q passes for a graph:\n%s", drawing, story)
		}
	}
}

// narrate tells what becomes of a drawing.
func narrate(drawing string) (string, error) {
	d, err := parseDrawing(drawing)
	if err != nil {
		return "", err
	}
	n := newNarrator(d)
	if err := d.Run(n); err != nil {
		return "", err
	}
	return n.story()
}
