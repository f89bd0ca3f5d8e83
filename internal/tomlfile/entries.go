package tomlfile

import (
	"bytes"
	"cmp"

	"github.com/pelletier/go-toml/v2/unstable"
)

// entriesAtATime is how many entries DecodeEntries gives to the library at once.
const entriesAtATime = 500

// DecodeEntries is Decode for a document in which one table has very many entries, such as [users.alice] and [users.bob]. That
// table must be a map in v.
//
// The library compares each key with all earlier ones, which takes many seconds for 100,000 entries. So it gets the document in
// parts that have no entry in common.
func DecodeEntries(file string, data []byte, table string, v any) error {
	for _, part := range split(data, table) {
		var text []byte
		for _, s := range part {
			text = append(text, data[s.start:s.end]...)
		}
		if err := Decode(file, text, v); err != nil {
			return cmp.Or(Decode(file, withLineNumbers(data, part), v), err)
		}
	}
	return nil
}

// section is a table's header with the keys below it, as offsets in the document.
type section struct{ start, end int }

// split groups the sections of a document so that all those of one entry are in the same part. The first part also has what is
// outside the table. A document that defines entries in another way than by headers stays whole.
func split(data []byte, table string) [][]section {
	var (
		parts   = [][]section{nil}
		partOf  = map[string]int{} // by the name of an entry
		header  []string           // of the current section
		part    int                // of the current section
		start   int                // of the current section
		scanner unstable.Parser
	)
	scanner.Reset(data)
	for scanner.NextExpression() {
		e := scanner.Expression()
		key, offset := keyOf(e)
		if e.Kind == unstable.KeyValue {
			if len(header) < 2 && append(header, key...)[0] == table {
				return [][]section{{{0, len(data)}}}
			}
			continue
		}
		end := bytes.LastIndexByte(data[:offset], '\n') + 1
		parts[part] = append(parts[part], section{start, end})
		header, part, start = key, 0, end
		if len(key) < 2 || key[0] != table {
			continue
		}
		if _, known := partOf[key[1]]; !known {
			partOf[key[1]] = len(partOf) / entriesAtATime
		}
		if part = partOf[key[1]]; part == len(parts) {
			parts = append(parts, nil)
		}
	}
	parts[part] = append(parts[part], section{start, len(data)}) // with a syntax error, if there is one
	return parts
}

// withLineNumbers returns the text of a part with empty lines in place of the other parts, so that errors name the right line.
func withLineNumbers(data []byte, part []section) (text []byte) {
	end := 0
	for _, s := range part {
		text = append(text, bytes.Repeat([]byte{'\n'}, bytes.Count(data[end:s.start], []byte{'\n'}))...)
		text, end = append(text, data[s.start:s.end]...), s.end
	}
	return text
}
