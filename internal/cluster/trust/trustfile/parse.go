// Package trustfile reads, writes and edits trust.toml. Package trust has the rules that it holds.
//
// Parse finds what is wrong with a file in any cluster, and File.Check what is wrong with it in a
// given one. A member votes only for a file that passes both.
package trustfile

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
	"github.com/foxmq/foxmq/internal/util/unicode15"
)

// Name is the file's name in a configuration directory.
const Name = "trust.toml"

// MaxSize limits the file. It leaves the largest rules room for comments.
const MaxSize = 1 << 20

// Keys of the file, besides those of a scope.
const (
	keyOff            = "off"
	keyAdministrators = "administrators"
	keyNodes          = "nodes"
	keyScope          = "scope"
)

// ErrEmpty is wrapped by the error for a file that has at most comments.
var ErrEmpty = errors.New("the file is empty; write it with `foxmq trust draft`, or say off = true to switch rules off")

// Error is an error with its file and line.
type Error = tomlfile.Error

// File is a valid trust.toml.
type File struct {
	Rules *trust.Rules

	path  string
	spec  trust.Spec     // in the order of the file
	lines map[string]int // by the key's path
}

// Read reads and parses a file. The error for a missing one wraps fs.ErrNotExist.
func Read(path string) (*File, error) {
	data, err := files.SettingsLimit.ReadBytes(path)
	if err != nil {
		return nil, err
	}
	return ParseAs(path, data)
}

// Parse parses the content of a file that errors call trust.toml.
func Parse(data []byte) (*File, error) { return ParseAs(Name, data) }

// ParseAs parses the content of a file. The path is used only in errors and warnings.
func ParseAs(path string, data []byte) (*File, error) {
	text, document, err := decode(path, ToUTF8(data))
	if err != nil {
		return nil, err
	}
	if len(document) == 0 {
		return nil, &Error{File: path, Line: 1, Err: ErrEmpty}
	}

	f := &File{path: path, lines: tomlfile.Lines(text)}
	if err := f.readDocument(document); err != nil {
		return nil, err
	}

	f.Rules, err = trust.New(f.spec)
	if err != nil {
		return nil, f.locate(err)
	}
	return f, nil
}

// table is a table of TOML. Unlike a struct, it tells keys apart that differ in their capitals.
type table = map[string]any

func decode(path string, data []byte) (text []byte, document table, err error) {
	if len(data) > MaxSize {
		return nil, nil, fmt.Errorf("%s: the file is larger than 1 MiB; check that it is the right file", path)
	}

	text, err = files.Text(path, data)
	if err == nil {
		err = tomlfile.Decode(path, text, &document)
	}
	return text, document, err
}

// errorAt returns an error at the line of a key, or at the first line if the key is missing.
func (f *File) errorAt(key, format string, args ...any) error {
	return &Error{File: f.path, Line: max(1, f.lines[key]), Err: fmt.Errorf(format, args...)}
}

func element(list string, i int) string { return fmt.Sprintf("%s[%d]", list, i) }

func entryPath(scope int, key string, i int) string {
	return element(element(keyScope, scope)+"."+key, i)
}

// locate adds the line to an error of trust.New.
func (f *File) locate(err error) error {
	invalid, ok := errors.AsType[*trust.Error](err)
	switch {
	case !ok:
		return err
	case invalid.Scope < 0:
		return f.errorAt(keyNodes+"."+f.spec.Nodes[invalid.Index].Name, "%w", err)
	case invalid.Key == "":
		return f.errorAt(element(keyScope, invalid.Scope), "%w", err)
	}
	return f.errorAt(entryPath(invalid.Scope, invalid.Key, invalid.Index), "%w", invalid.Err)
}

// keysOf returns the keys of a table in the order of the file. Their paths begin with prefix.
func (f *File) keysOf(prefix string, t table) []string {
	return slices.SortedFunc(maps.Keys(t), func(a, b string) int {
		return cmp.Or(f.lines[prefix+a]-f.lines[prefix+b], strings.Compare(a, b))
	})
}

func (f *File) readDocument(document table) error {
	var administrators []string
	for _, key := range f.keysOf("", document) {
		var err error
		switch value := document[key]; key {
		case keyOff:
			err = f.readOff(value)
		case keyAdministrators:
			administrators, err = f.readList(key, key, value)
		case keyNodes:
			err = f.readNodes(value)
		case keyScope:
			err = f.readScopes(value)
		default:
			err = f.errorAt(key, "unknown key %.100q; want administrators, [nodes], [[scope]] or off", key)
		}
		if err != nil {
			return err
		}
	}
	return f.appoint(administrators)
}

func (f *File) readOff(value any) error {
	off, ok := value.(bool)
	if !ok {
		return f.errorAt(keyOff, "want off = true, without quotes")
	}
	f.spec.Off = off
	return nil
}

func (f *File) appoint(administrators []string) error {
	nodes := map[string]*trust.Node{}
	for i, n := range f.spec.Nodes {
		nodes[n.Name] = &f.spec.Nodes[i]
	}

	for i, name := range administrators {
		if nodes[name] == nil {
			const text = "administrator %.100q is not in [nodes]; add its fingerprint there, or remove it here"
			return f.errorAt(element(keyAdministrators, i), text, name)
		}
		nodes[name].Administrator = true
	}
	return nil
}

// Texts of errors that several places share.
const (
	notNFC    = "%+.100q is not in Unicode's form NFC; write %+.100q, or save the file in NFC"
	misplaced = "%s belongs at the top of the file; move it above [nodes] and every [[scope]]"
)

func (f *File) readList(path, key string, value any) ([]string, error) {
	values, ok := value.([]any)
	if !ok {
		return nil, f.errorAt(path, `want a list: %s = ["a", "b"]`, key)
	}

	var list []string
	for i, value := range values {
		text, ok := value.(string)
		switch {
		case !ok:
			return nil, f.errorAt(element(path, i), "%s: want each entry in quotes", key)
		case unicode15.NFC(text) != text:
			return nil, f.errorAt(element(path, i), notNFC, text, unicode15.NFC(text))
		case key == trust.KeyTake && strings.HasPrefix(text, topic.EMQXExclusive):
			text = topic.FromEMQXFilter(text) // the machine knows only FoxMQ's spelling
		}
		list = append(list, text)
	}
	return list, nil
}

func (f *File) readNodes(value any) error {
	nodes, ok := value.(table)
	if !ok {
		return f.errorAt(keyNodes, `want the header [nodes], and below it lines of NAME = "FINGERPRINT"`)
	}

	for _, name := range f.keysOf(keyNodes+".", nodes) {
		path := keyNodes + "." + name
		text, isText := nodes[name].(string)
		_, isTable := nodes[name].(table)
		fingerprint, err := trust.ParseFingerprint(strings.TrimSpace(text))

		switch {
		case !isText && (name == keyOff || name == keyAdministrators):
			return f.errorAt(path, misplaced, name)
		case isTable:
			return f.errorAt(path, `node %.100q: want NAME = "FINGERPRINT"; put a name with dots in quotes`, name)
		case !isText:
			return f.errorAt(path, "node %.100q: want one fingerprint in quotes; a scope begins with [[scope]]", name)
		case err != nil:
			return f.errorAt(path, "node %.100q: %w", name, err)
		case unicode15.NFC(name) != name:
			return f.errorAt(path, notNFC, name, unicode15.NFC(name))
		}
		f.spec.Nodes = append(f.spec.Nodes, trust.Node{Name: name, Fingerprint: fingerprint})
	}
	return nil
}

func (f *File) readScopes(value any) error {
	const remedy = "begin each scope with [[scope]], in double brackets"
	scopes, ok := value.([]any)
	if !ok {
		return f.errorAt(keyScope, remedy)
	}

	f.spec.Scopes = make([]trust.Scope, len(scopes))
	for i, value := range scopes {
		keys, ok := value.(table)
		if !ok {
			return f.errorAt(element(keyScope, i), remedy)
		}
		if err := f.readScope(element(keyScope, i)+".", keys, &f.spec.Scopes[i]); err != nil {
			return err
		}
	}
	return nil
}

func (f *File) readScope(prefix string, keys table, s *trust.Scope) error {
	lists := s.Lists()
	for _, key := range f.keysOf(prefix, keys) {
		i := slices.IndexFunc(lists, func(l trust.List) bool { return l.Key == key })
		switch {
		case key == keyOff || key == keyAdministrators:
			return f.errorAt(prefix+key, misplaced, key)
		case i < 0:
			return f.errorAt(prefix+key, "unknown key %.100q; want users, nodes, clients, publish, first or take", key)
		}

		entries, err := f.readList(prefix+key, key, keys[key])
		if err != nil {
			return err
		}
		*lists[i].Entries = entries
		s.Topics = s.Topics || lists[i].Topics
	}
	return nil
}
