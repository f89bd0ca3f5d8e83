package tomlfile

import (
	"bytes"
	"strconv"

	"github.com/pelletier/go-toml/v2/unstable"
)

// Lines returns the line of each key of a document by its path: "auth.allow-anonymous-login", "addresses[1].addr". Of
// an invalid document it returns the keys before the first error.
func Lines(data []byte) map[string]int {
	w := walker{data: data, lines: map[string]int{}, counts: map[string]int{}}
	var p unstable.Parser
	p.Reset(data)
	for p.NextExpression() {
		switch e := p.Expression(); e.Kind {
		case unstable.Table:
			w.table = w.path("", e.Key())
		case unstable.ArrayTable:
			w.enterArray(e.Key())
		case unstable.KeyValue:
			w.keyValue(w.table, e)
		}
	}
	return w.lines
}

type walker struct {
	data   []byte
	lines  map[string]int
	counts map[string]int // elements so far of each array of tables, by path
	table  string         // path of the current table

	counted, breaks int // how many line breaks there are before an offset
}

// path appends a key's parts to a path and records the line of each. A part that names an array of tables means its
// last element.
func (w *walker) path(path string, key unstable.Iterator) string {
	for key.Next() {
		path = join(path, string(key.Node().Data))
		if n := w.counts[path]; n > 0 {
			path += index(n - 1)
		}
		w.note(path, key.Node())
	}
	return path
}

func (w *walker) enterArray(key unstable.Iterator) {
	path := ""
	for key.Next() {
		path = join(path, string(key.Node().Data))
		if key.IsLast() {
			w.counts[path]++
		}
		if n := w.counts[path]; n > 0 {
			path += index(n - 1)
		}
		w.note(path, key.Node())
	}
	w.table = path
}

func (w *walker) keyValue(table string, kv *unstable.Node) {
	w.value(w.path(table, kv.Key()), kv.Value())
}

// value records the keys inside a value.
func (w *walker) value(path string, v *unstable.Node) {
	children := v.Children()
	for i := 0; children.Next(); i++ {
		switch c := children.Node(); {
		case v.Kind == unstable.InlineTable && c.Kind == unstable.KeyValue:
			w.keyValue(path, c)
		case v.Kind == unstable.Array:
			w.note(path+index(i), c)
			w.value(path+index(i), c)
		}
	}
}

// note records the first line of a path. A value without text of its own, such as an empty array, has none.
func (w *walker) note(path string, n *unstable.Node) {
	if _, known := w.lines[path]; known || n.Raw.Length == 0 {
		return
	}
	at := int(n.Raw.Offset)
	if at < w.counted {
		w.counted, w.breaks = 0, 0
	}
	w.breaks += bytes.Count(w.data[w.counted:at], []byte{'\n'})
	w.counted = at
	w.lines[path] = 1 + w.breaks
}

func index(i int) string { return "[" + strconv.Itoa(i) + "]" }

func join(path, part string) string {
	if path == "" {
		return part
	}
	return path + "." + part
}
