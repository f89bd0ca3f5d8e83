package tomlfile

import "strconv"

// longestPath limits the paths whose keys Lines returns. Each key below a longer path would repeat it, and waste memory.
const longestPath = 1024

// Lines returns the line of each key of a document by its path: "auth.allow-anonymous-login", "addresses[1].addr". Of
// an invalid document it returns the keys before the first error.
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
		if lines[below] == 0 { // a name with a dot may spell the path of another key
			lines[below] = c.line
		}
		noteLines(lines, below, c)
	}
}

// Located is a value that Decode stores together with its line, which is 0 if the document lacks the key.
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
