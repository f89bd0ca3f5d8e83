package mosquitto

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/foxmq/foxmq/internal/util/unicode15"
)

// Digest returns a hash of the users' names and the rights that are in force. It depends neither on
// passwords, nor on comments or the order of the users.
func (f *Files) Digest() []byte {
	h := sha256.New()
	fmt.Fprintln(h, unicode15.QuoteList(f.Users()))

	if a := f.rights.Load(); a != nil {
		a.anonymous.describe(h, "anonymous")
		a.patterns.describe(h, "patterns "+string(cmp.Or(f.version, Version20)))
		for _, name := range slices.Sorted(maps.Keys(a.users)) {
			a.users[name].describe(h, "user "+name)
		}
	}
	return h.Sum(nil)
}

func (r *rights) describe(w io.Writer, heading string) {
	fmt.Fprintln(w, heading)
	for _, rule := range slices.Concat(r.denied, r.allowed) {
		fmt.Fprintln(w, rule.Allow, rule.Publish, rule.Subscribe, rule.Filter)
	}
}
