package bridge

import "strings"

// Discreet returns a problem or a reason for callers who may see no payload. It ends where a quotation begins, since the other side
// may repeat a message in its answer. Redis does that in single quotes.
func Discreet(text string) string {
	for _, quotation := range []string{`"`, "with args beginning with"} {
		if before, _, found := strings.Cut(text, quotation); found {
			text = strings.TrimRight(before, ":, ")
		}
	}
	return text
}

// DiscreetStatus is Status for callers who may see no payload.
func (b *Bridges) DiscreetStatus() []Status {
	all := b.Status()
	for i := range all {
		if s := &all[i]; s.Running {
			s.Problem, s.LastRefusal = Discreet(s.Problem), Discreet(s.LastRefusal)
		}
	}
	return all
}

// Discreet removes what may be part of a payload.
func (o Overview) Discreet() Overview {
	for i := range o.Bridges {
		b := &o.Bridges[i]
		b.Problem, b.LastRefusal = Discreet(b.Problem), Discreet(b.LastRefusal)
	}
	return o
}
