package spec

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/util/container"
)

// checkLoops refuses a bridge if messages would return to the cluster without the property that
// lists the clusters they have passed. The argument `before` has the bridges that precede it in
// the file.
func (p *Plan) checkLoops(before []*Plan) (err error) {
	if !p.Traits.EndsLoops {
		err = p.checkReturn(p)
	}
	for _, other := range before {
		eitherUnmarked := len(p.Traits.Unmarked)+len(other.Traits.Unmarked) > 0
		if common(p.Traits.Unmarked, other.Traits.Unmarked) != "" {
			err = cmp.Or(err, p.checkReturn(other), other.checkReturn(p))
		} else if p.MQTT != nil && eitherUnmarked && common(p.Traits.Servers, other.Traits.Servers) != "" {
			err = cmp.Or(err, p.checkCircle(other), other.checkCircle(p))
		}
	}
	return err
}

// common returns a text that both lists have, or "".
func common(a, b []string) string {
	return container.Find(a, func(text string) bool { return slices.Contains(b, text) })
}

// checkCircle returns an error if the bridge `back` would import a message that p has sent, under a
// topic that p would send again.
func (p *Plan) checkCircle(back *Plan) error {
	again := slices.DeleteFunc(slices.Clone(back.In), func(in In) bool {
		return !slices.ContainsFunc(p.Out, func(out Out) bool {
			return TopicsOverlap(in.template.pattern(in.filter()), out.Filter)
		})
	})
	return p.checkReturn(&Plan{Table: Table{Name: back.Name, In: again}})
}

// checkReturn returns an error if `back`, a bridge to the same server, would import a message that
// p has sent.
func (p *Plan) checkReturn(back *Plan) error {
	overlap := channelsOverlap
	if p.MQTT != nil {
		overlap = TopicsOverlap
	}
	for _, out := range p.Out {
		for _, in := range back.In {
			if overlap(out.template.pattern(out.Filter), in.filter()) {
				return fmt.Errorf(
					"%q would come back as %q of %s, and could not be recognized as a loop; give the in and out rules different prefixes with `to`",
					out.Filter, in.From, back.Name)
			}
		}
	}
	return nil
}

// TopicsOverlap reports whether some topic may match both image, which is a filter or a result of
// template.pattern, and an MQTT filter.
func TopicsOverlap(image, filter string) bool {
	a, b := strings.Split(image, "/"), strings.Split(filter, "/")
	for ; len(a) > 0 && len(b) > 0; a, b = a[1:], b[1:] {
		start, open := literal(a[0], "+#")
		switch {
		case b[0] == "#":
			return true
		case b[0] != "+" && b[0] != start && (!open || !strings.HasPrefix(b[0], start)):
			return false
		case strings.Contains(a[0], "#"):
			return true
		}
	}
	rest := append(a, b...) // one of them is empty
	return len(rest) == 0 || rest[0] == "#"
}

// channelsOverlap reports whether a channel may match both image (from template.pattern) and a
// Redis pattern, judging by literal prefixes.
func channelsOverlap(image, pattern string) bool {
	a, openA := literal(image, "+#")
	b, openB := literal(pattern, `*?[\`)
	return a == b || openA && strings.HasPrefix(b+"/", a) || openB && strings.HasPrefix(a, b)
}

// literal returns the text before the first wildcard, and whether there is one.
func literal(pattern, wildcards string) (start string, open bool) {
	if at := strings.IndexAny(pattern, wildcards); at >= 0 {
		return pattern[:at], true
	}
	return pattern, false
}
