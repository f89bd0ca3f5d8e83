package tomlfile

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/pelletier/go-toml/v2/unstable"
)

// longestPath is the longest path whose nested keys Lines returns. Each such key repeats the path,
// so longer paths would waste memory.
const longestPath = 1024

// Lines returns the line of each key of a document by its path: "auth.allow-anonymous-login",
// "addresses[1].addr". For an invalid document it returns the keys before the first error.
func Lines(data []byte) map[string]int {
	root, _ := parse("", data)
	lines := map[string]int{}
	noteLines(lines, "", root)
	return lines
}

func noteLines(lines map[string]int, path string, n *node) {
	if len(path) > longestPath {
		return
	}
	for i, c := range n.children {
		below := join(path, c.name)
		if n.isArray() {
			below = path + "[" + strconv.Itoa(i) + "]"
		}
		if lines[below] == 0 { // a name with a dot can give the same path as another key
			lines[below] = c.line
		}
		noteLines(lines, below, c)
	}
}

// Located is a value that Decode stores together with its line, which is 0 if the document lacks
// the key.
type Located[T any] struct {
	Value T
	Line  int
}

// locator is implemented by every *Located.
type locator interface{ locate(line int) (value any) }

func (l *Located[T]) locate(line int) any {
	l.Line = line
	return &l.Value
}

// Expression is a table header or a key with its value in a document.
type Expression struct {
	Path  []string // full path of the table or key
	First int      // first line, 1-based
	Last  int      // last line
}

// Expressions returns the expressions of a valid document in order, without comments and
// empty lines.
func Expressions(data []byte) []Expression {
	var all []Expression
	var table []string
	b := builder{line: 1}
	for b.parser.Reset(data); b.parser.NextExpression(); {
		e := b.parser.Expression()
		var path []string
		for key := e.Key(); key.Next(); {
			b.advance(key.Node().Raw)
			path = append(path, string(key.Node().Data))
		}
		if e.Kind == unstable.KeyValue {
			path = slices.Concat(table, path)
		} else {
			table = path
		}
		all = append(all, Expression{Path: path, First: b.line})
	}
	lines := bytes.Split(data, []byte{'\n'})
	for i := range all {
		next := len(lines) + 1
		if i+1 < len(all) {
			next = all[i+1].First
		}
		all[i].Last = lastLine(lines[:next-1])
	}
	return all
}

// lastLine returns the number of the last line that is neither empty nor a comment.
func lastLine(lines [][]byte) int {
	for n := len(lines); n > 0; n-- {
		if line := bytes.TrimSpace(lines[n-1]); len(line) > 0 && line[0] != '#' {
			return n
		}
	}
	return 0
}
