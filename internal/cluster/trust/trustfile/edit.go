package trustfile

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// editor changes lines of a file, and keeps all others. The file must be TOML, but need not be valid
// rules. Line numbers stay those of the original.
type editor struct {
	mark        string   // the byte-order mark, if there is one
	lineEnd     string   // for new lines
	lines       []string // each with its end, by number; lines[0] is what comes before the first
	expressions []tomlfile.Expression
	document    table
}

func newEditor(data []byte) (*editor, error) {
	data = ToUTF8(data)
	text, document, err := decode(Name, data)
	if err != nil {
		return nil, err
	}

	e := &editor{
		mark:        string(data[:len(data)-len(text)]),
		lineEnd:     "\n",
		lines:       slices.AppendSeq([]string{""}, strings.Lines(string(text))),
		expressions: tomlfile.Expressions(text),
		document:    document,
	}
	if bytes.Contains(text, []byte("\r\n")) {
		e.lineEnd = "\r\n"
	}
	if len(text) > 0 && text[len(text)-1] != '\n' {
		e.lines[len(e.lines)-1] += e.lineEnd
	}
	return e, nil
}

func (e *editor) bytes() []byte { return []byte(e.mark + strings.Join(e.lines, "")) }

func (e *editor) find(path ...string) (x tomlfile.Expression, found bool) {
	for _, x := range e.expressions {
		if slices.Equal(x.Path, path) {
			return x, true
		}
	}
	return x, false
}

func (e *editor) isHeader(x tomlfile.Expression) bool {
	return strings.HasPrefix(strings.TrimSpace(e.lines[x.First]), "[")
}

func (e *editor) addAfter(number int, lines ...string) {
	if len(lines) > 0 {
		e.lines[number] += strings.Join(lines, e.lineEnd) + e.lineEnd
	}
}

// replace puts lines in the place of an expression. Its first line's comment stays on that line,
// and other comments get lines of their own.
func (e *editor) replace(x tomlfile.Expression, lines ...string) {
	var comments []string
	for n := x.First; n <= x.Last; n++ {
		switch comment := commentOf(e.lines[n]); {
		case n == x.First && len(lines) > 0:
			lines[0] += comment
		case comment != "":
			comments = append(comments, strings.TrimSpace(comment))
		}
		e.lines[n] = ""
	}
	e.addAfter(x.First, append(comments, lines...)...)
}

// commentOf returns the comment that ends a line, with the space before it, or "".
func commentOf(line string) string {
	var open byte // the quote that began the present string
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case open == '"' && c == '\\':
			i++
		case c == open:
			open = 0
		case open != 0:
		case c == '"' || c == '\'':
			open = c
		case c == '#':
			start := len(strings.TrimRight(line[:i], " \t"))
			return strings.TrimRight(line[start:], "\r\n")
		}
	}
	return ""
}

// checkHeader returns an error if a table is written without its header, and so not line by line.
func (e *editor) checkHeader(key, header string) error {
	i := slices.IndexFunc(e.expressions, func(x tomlfile.Expression) bool { return x.Path[0] == key })
	if i < 0 || len(e.expressions[i].Path) == 1 && e.isHeader(e.expressions[i]) {
		return nil
	}
	err := fmt.Errorf("this form cannot be edited; write the header %s, and each key on a line below it", header)
	return &Error{File: Name, Line: e.expressions[i].First, Err: err}
}

// SetNode adds a node to [nodes], or changes its fingerprint. All else stays as it is written. Like
// the other edits, it needs only valid TOML, and the caller parses the result.
func SetNode(data []byte, name string, f trust.Fingerprint) ([]byte, error) {
	if err := trust.CheckName(name); err != nil {
		return nil, fmt.Errorf("node %.100q: %w", name, err)
	}
	e, err := newEditor(data)
	if err != nil {
		return nil, err
	}
	if nodes, _ := e.document[keyNodes].(table); nodes[name] == f.String() {
		return data, nil
	}
	if err := e.checkHeader(keyNodes, "[nodes]"); err != nil {
		return nil, err
	}

	line := NodeLine(name, f)
	if x, found := e.find(keyNodes, name); found {
		e.replace(x, line)
		return e.bytes(), nil
	}
	for _, x := range slices.Backward(e.expressions) {
		if x.Path[0] == keyNodes {
			e.addAfter(x.Last, line)
			return e.bytes(), nil
		}
	}

	e.addAfter(len(e.lines)-1, "", "[nodes]", line)
	return e.bytes(), nil
}

// RemoveNode removes a node from [nodes] and from the administrators, if it is there.
func RemoveNode(data []byte, name string) ([]byte, error) {
	e, err := newEditor(data)
	if err != nil {
		return nil, err
	}
	if err := e.checkHeader(keyNodes, "[nodes]"); err != nil {
		return nil, err
	}

	if x, found := e.find(keyNodes, name); found {
		clear(e.lines[x.First : x.Last+1])
	}

	administrators, _ := e.document[keyAdministrators].([]any)
	var others []string
	for _, administrator := range administrators {
		if administrator != name {
			others = append(others, fmt.Sprint(administrator))
		}
	}
	if x, found := e.find(keyAdministrators); found && len(others) < len(administrators) {
		e.replace(x, ListLines(keyAdministrators, others)...)
	}
	return e.bytes(), nil
}

// Topics are the new topics of a scope.
type Topics struct {
	Scope trust.Scope // only Topics, Publish, First and Take count
	Notes []string    // they replace the notes that ScopeLines or SetTopics wrote
}

// SetTopics replaces the topics of a valid file's scopes. It takes an element for each scope, which
// is nil to leave that scope alone.
func SetTopics(data []byte, topics []*Topics) ([]byte, error) {
	e, err := newEditor(data)
	if err != nil {
		return nil, err
	}
	if err := e.checkHeader(keyScope, "[[scope]]"); err != nil {
		return nil, err
	}

	var scopes [][]tomlfile.Expression // each with its header first
	for _, x := range e.expressions {
		switch {
		case x.Path[0] != keyScope:
		case len(x.Path) == 1:
			scopes = append(scopes, []tomlfile.Expression{x})
		default:
			scopes[len(scopes)-1] = append(scopes[len(scopes)-1], x)
		}
	}
	if len(scopes) != len(topics) {
		return nil, errors.New("the topics belong to another file")
	}

	for i, scope := range scopes {
		if topics[i] != nil {
			e.setTopics(scope, topics[i])
		}
	}
	return e.bytes(), nil
}

func (e *editor) setTopics(scope []tomlfile.Expression, t *Topics) {
	// In a scope without topics, the notes follow the last key.
	last := scope[len(scope)-1].Last
	for n := scope[0].First; n < len(e.lines); n++ {
		if strings.HasPrefix(strings.TrimSpace(e.lines[n]), Comment(notePrefix)) {
			e.lines[n] = ""
		} else if n > last {
			break
		}
	}

	for _, x := range scope[1:] {
		if key := x.Path[1]; key == trust.KeyPublish || key == trust.KeyFirst || key == trust.KeyTake {
			e.replace(x)
		}
	}
	e.addAfter(last, topicLines(t.Scope, t.Notes)...)
}
