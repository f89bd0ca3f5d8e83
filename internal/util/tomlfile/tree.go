package tomlfile

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/pelletier/go-toml/v2/unstable"
)

// maxDepth bounds how deep tables and arrays are nested, and so the recursion over a tree.
const maxDepth = 100

// node is a table, an array or a single value of a document.
type node struct {
	parent   *node
	name     string // "" in an array
	kind     unstable.Kind
	origin   origin // how the node was created, if it is a table
	depth    int
	line     int
	children []*node
	raw      []byte // a single value as it is written
	text     []byte // the content of a String
}

// origin says how a table was created, which decides whether later lines may add to it.
type origin uint8

const (
	ownHeader    origin = iota // by its own header: [a], or an element of [[a]]
	longerHeader               // implicitly, as the table a in the header [a.b]
	dottedKey                  // implicitly, as the table a in the line a.b = 1
)

// builder makes the tree of a document from the parser's expressions, and enforces that nothing is
// defined twice.
type builder struct {
	parser unstable.Parser
	named  map[childKey]*node
	offset int // byte offset of the last key or value
	line   int // line of the last key or value
}

type childKey struct {
	parent *node
	name   string
}

// parse returns the tree of a document. After an error, the tree has everything before the error.
func parse(file string, data []byte) (*node, error) {
	b := builder{named: map[childKey]*node{}, line: 1}
	b.parser.Reset(data)
	root := &node{kind: unstable.Table}
	for table := root; b.parser.NextExpression(); {
		var err error
		if e := b.parser.Expression(); e.Kind == unstable.KeyValue {
			err = b.keyValue(table, e)
		} else {
			table, err = b.header(root, e)
		}
		if err != nil {
			return root, &Error{File: file, Line: b.line, Err: err}
		}
	}
	err := b.parser.Error()
	if err == nil {
		return root, nil
	}
	if syntax, ok := errors.AsType[*unstable.ParserError](err); ok {
		b.advance(b.parser.Range(syntax.Highlight))
		if bytes.HasPrefix(data[b.offset:], []byte("\u00a0")) {
			err = errNoBreakSpace
		}
	}
	return root, &Error{File: file, Line: b.line, Err: err}
}

// errNoBreakSpace reports a non-breaking space, which is invisible and often comes with text copied
// from a web page.
var errNoBreakSpace = errors.New("there is a non-breaking space; write an ordinary one")

var errDepth = fmt.Errorf("tables and arrays are nested more than %d levels deep", maxDepth)

// advance moves b.offset and b.line forward to the start of a range. The parser reports no range
// for an array, so an array moves nothing.
func (b *builder) advance(to unstable.Range) {
	if offset := int(to.Offset); offset > b.offset {
		b.line += bytes.Count(b.parser.Data()[b.offset:offset], []byte{'\n'})
		b.offset = offset
	}
}

// add appends a new, unnamed table to the children of a node.
func (b *builder) add(parent *node) *node {
	n := &node{parent: parent, kind: unstable.Table, depth: parent.depth + 1, line: b.line}
	parent.children = append(parent.children, n)
	return n
}

// child returns the node that one part of a key names in a table. A missing node is created as a
// table of the given origin.
func (b *builder) child(table *node, part *unstable.Node, o origin) (n *node, isNew bool) {
	b.advance(part.Raw)
	key := childKey{table, string(part.Data)}
	n = b.named[key]
	if n != nil {
		return n, false
	}
	n = b.add(table)
	n.name = key.name
	n.origin = o
	b.named[key] = n
	return n, true
}

// header returns the table that [a.b] or [[a.b]] opens.
func (b *builder) header(table *node, e *unstable.Node) (*node, error) {
	var isNew bool
	for key := e.Key(); key.Next(); {
		table, isNew = b.child(table, key.Node(), longerHeader)
		switch {
		case table.depth > maxDepth:
			return nil, errDepth
		case key.IsLast(), table.kind == unstable.Table:
		case table.kind == unstable.ArrayTable:
			table = table.children[len(table.children)-1]
		default:
			return nil, fmt.Errorf("key %s already exists as a value", table.name)
		}
	}
	if e.Kind == unstable.Table {
		return table, table.define()
	}
	if !isNew && table.kind != unstable.ArrayTable {
		what := "value"
		if table.kind == unstable.Table {
			what = "table"
		}
		return nil, fmt.Errorf("key %s already exists as a %s, but should be an array table", table.name, what)
	}
	table.kind = unstable.ArrayTable
	return b.add(table), nil
}

// define notes that a table has its own header.
func (n *node) define() error {
	switch {
	case n.kind == unstable.ArrayTable:
		return fmt.Errorf("table %s already exists as an array of tables", n.name)
	case n.kind != unstable.Table:
		return fmt.Errorf("key %s should be a table, not a value", n.name)
	case n.origin == dottedKey:
		return fmt.Errorf("table %s already exists as defined by a dotted key", n.name)
	case n.origin == ownHeader:
		return fmt.Errorf("table %s already exists", n.name)
	}
	n.origin = ownHeader
	return nil
}

// keyValue adds a.b = value to a table.
func (b *builder) keyValue(n *node, e *unstable.Node) error {
	for key := e.Key(); key.Next() && n.depth <= maxDepth; {
		var isNew bool
		n, isNew = b.child(n, key.Node(), dottedKey)
		if !isNew && (key.IsLast() || n.kind != unstable.Table || n.origin != dottedKey) {
			return fmt.Errorf("key %s is already defined", n.name)
		}
	}
	return b.value(n, e.Value())
}

// value stores a parsed value, with its elements, in the new node n.
func (b *builder) value(n *node, v *unstable.Node) (err error) {
	if n.depth > maxDepth {
		return errDepth
	}
	n.kind, n.raw, n.text = v.Kind, b.parser.Raw(v.Raw), v.Data
	for children := v.Children(); err == nil && children.Next(); {
		if c := children.Node(); v.Kind == unstable.InlineTable {
			err = b.keyValue(n, c)
		} else {
			b.advance(c.Raw)
			err = b.value(b.add(n), c)
		}
	}
	return err
}

func (n *node) isTable() bool { return n.kind == unstable.Table || n.kind == unstable.InlineTable }
func (n *node) isArray() bool { return n.kind == unstable.Array || n.kind == unstable.ArrayTable }

// key returns the names from the root to the node, with dots between them.
func (n *node) key() string {
	switch {
	case n.parent == nil:
		return ""
	case n.parent.isArray():
		return n.parent.key()
	}
	return join(n.parent.key(), n.name)
}

func join(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}
