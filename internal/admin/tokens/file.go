package tokens

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// entry is a table of tokens.toml, whose key is the token's name.
type entry struct {
	Role   Role   `toml:"role"`
	SHA256 string `toml:"sha256"`
}

var (
	// A count in the pattern would copy these large classes, and take 2 MB.
	validName = regexp.MustCompile(`^[\pL\pN_.@-]+$`)

	validHash = regexp.MustCompile(`^[0-9a-f]{64}$`)
)

func (e entry) check(name string) error {
	switch {
	case !validName.MatchString(name) || utf8.RuneCountInString(name) > 64:
		return fmt.Errorf("name %.80q: want 1 to 64 letters, digits and _ . @ -", name)
	case name == Owner.Name:
		return fmt.Errorf("the name %s is reserved for the node's own token: choose another", name)
	case !validHash.MatchString(e.SHA256):
		return errors.New("sha256: want the token's hash in 64 hexadecimal digits, as foxmq token add writes it")
	case e.Role != Administrator && e.Role != Viewer && e.Role != Publisher:
		return fmt.Errorf("role %q: want administrator, viewer or publisher", e.Role)
	}
	return nil
}

// parse reads a file's content, and reports all mistakes.
func parse(path string, data []byte) (map[string]entry, error) {
	entries := map[string]entry{}
	if err := tomlfile.Decode(path, data, &entries); err != nil {
		return nil, err
	}
	var errs []error
	lines, names := tomlfile.Lines(data), map[string]string{}
	for _, name := range slices.SortedFunc(maps.Keys(entries), func(a, b string) int { return lines[a] - lines[b] }) {
		e := entries[name]
		e.SHA256 = strings.ToLower(e.SHA256)
		err := e.check(name)
		if other, taken := names[e.SHA256]; taken && err == nil {
			err = fmt.Errorf("%s has the same token as %s: give each its own", name, other)
		}
		if err != nil {
			errs = append(errs, &tomlfile.Error{File: path, Line: lines[name], Err: err})
		}
		entries[name], names[e.SHA256] = e, name
	}
	return entries, errors.Join(errs...)
}

func read(path string) (map[string]entry, error) {
	data, err := files.ReadText(path)
	if files.UnlessMissing(err) != nil {
		return nil, err
	}
	return parse(path, data)
}

func write(path string, entries map[string]entry) error {
	text := []byte("# Tokens for the admin listener. foxmq token writes this file, and keeps no other comments.\n")
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		text = fmt.Appendf(text, "\n[%q]\nrole = %q\nsha256 = %q\n", name, entries[name].Role, entries[name].SHA256)
	}
	if err := files.Overwrite(path, text); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return files.Write(files.File{Path: path, Data: text, Mode: 0o600})
}

// List returns the names and roles of the tokens in a file, sorted by name.
func List(path string) ([]Caller, error) {
	entries, err := read(path)
	return container.Map(slices.Sorted(maps.Keys(entries)),
		func(name string) Caller { return Caller{name, entries[name].Role} }), err
}

// Add generates a token, adds its hash to a file, and returns the token.
func Add(path string, c Caller) (string, error) {
	entries, err := read(path)
	if err != nil {
		return "", err
	}
	if _, taken := entries[c.Name]; taken {
		return "", fmt.Errorf("%s has a token named %s: remove it first, or choose another name", path, c.Name)
	}
	token := New()
	entries[c.Name] = entry{c.Role, hash(token)}
	if err := entries[c.Name].check(c.Name); err != nil {
		return "", err
	}
	return token, write(path, entries)
}

// Remove removes a token from a file.
func Remove(path, name string) error {
	entries, err := read(path)
	if err != nil {
		return err
	}
	if _, ok := entries[name]; !ok {
		return fmt.Errorf("%s has no token named %q: foxmq token list shows the names", path, name)
	}
	delete(entries, name)
	return write(path, entries)
}
