package compare

import (
	"cmp"
	"slices"
	"sync"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
)

func TestListedDifferencesExist(t *testing.T) {
	other := mosquitto(t)
	t.Parallel()
	playExamples(t, other, open)
}

func TestListedDifferencesFromReleasesExist(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, other rival) { playExamples(t, other, extended) })
}

// playExamples checks that each example shows its difference despite the excuses of all others.
func playExamples(t *testing.T, r rival, usual setup) {
	var running sync.WaitGroup
	defer running.Wait()
	brokers := map[setup][2]*broker{}

	for i, d := range r.known {
		s := cmp.Or(d.setup, usual)
		if _, started := brokers[s]; !started {
			brokers[s] = r.start(t, s, false)
		}

		// Every line of an example is played.
		others := comparison{r, s, brokers[s], &totals{}}
		others.known = slices.Concat(r.known[:i], r.known[i+1:])
		for j := range others.known {
			others.known[j].avoid = nil
			others.known[j].ends = nil
		}
		running.Go(func() { others.reproduce(t, d) })
	}
}

// reproduce tries more than once, since a few differences need one packet to follow another closely,
// or a key to have a certain hash.
func (c comparison) reproduce(t *testing.T, d difference) {
	var m *mismatch
	shown := kit.Comes(*patience, func() bool {
		m = c.play(parseScript(d.example))
		return m != nil && m.other == d.other && m.today == d.today
	})

	switch {
	case m == nil:
		t.Errorf("%q: the brokers agree; remove it from %s", d.row, c.list)
	case !shown:
		t.Errorf("%q: want %s from %s, and %s from today's FoxMQ:\n%v", d.row, d.other, c.name(), d.today, m)
	}
}
