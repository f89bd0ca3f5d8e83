package inspect

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"github.com/foxmq/foxmq/internal/util/container"
)

// copyNouns names the kinds of copies that are other messages than the erased one.
var copyNouns = map[string]string{
	"certificate": "the Sparkplug certificate of this birth",
	"birth":       "the Sparkplug birth of this certificate",
	"refused":     "a copy that a bridge has set aside",
}

// Warnings tells an operator which copies remain, and how to erase each.
func (l CopyList) Warnings() []string {
	all := container.Map(l.Copies, Copy.warning)
	if l.More > 0 {
		all = append(all, fmt.Sprintf("further copies that remain: %d", l.More))
	}
	return all
}

func (c Copy) warning() string {
	noun := cmp.Or(copyNouns[c.Kind], "a copy")
	erase := "foxmq history erase " + c.Position

	switch {
	case c.Retained:
		return fmt.Sprintf("%s remains retained; run foxmq retained delete %s, then %s",
			noun, shellQuote(c.Name), erase)
	case c.Kind == "session", c.Kind == "queue":
		return fmt.Sprintf("a copy waits in the %s %q; once it is delivered or discarded, run %s",
			c.Kind, c.Name, erase)
	}
	return fmt.Sprintf("%s remains in the history; run %s", noun, erase)
}

// shellQuote quotes a topic, which a client has chosen, so that it is safe to show and to paste
// into a shell.
func shellQuote(name string) string {
	if !strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
	}

	escaped := strconv.Quote(name)
	return "$'" + strings.ReplaceAll(escaped[1:len(escaped)-1], "'", `\x27`) + "'"
}
