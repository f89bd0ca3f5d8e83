package users

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// ErrUnknown is wrapped by errors about an unknown user.
var ErrUnknown = errors.New("unknown")

// ErrSpelling is wrapped by errors about a user's record that is not laid out as Record writes it, on lines of its own.
var ErrSpelling = errors.New("record cannot be changed automatically; edit the file")

// Entry is a user in the result of List.
type Entry struct {
	Name string `json:"name"`
	Limits
}

// List returns the users in the file, sorted by name.
func List(path string) ([]Entry, error) {
	data, err := files.Users.Read(path)
	if err != nil {
		return nil, fmt.Errorf("read users: %w", err)
	}
	a, err := parseAccounts(path, data)
	if err != nil {
		return nil, err
	}
	list := make([]Entry, len(a.names))
	for i, name := range a.names {
		list[i] = Entry{name, a.limits[name]}
	}
	return list, nil
}

// Remove removes a user from the file, and keeps everything else.
func Remove(path, name string) error {
	name = Normal(name)
	return rewrite(path, name, (*document).cut, func(a *accounts) {
		a.names = slices.DeleteFunc(a.names, func(n string) bool { return n == name })
		delete(a.hashes, name)
		delete(a.limits, name)
	})
}

// SetHash replaces a user's password hash, and keeps everything else, including the user's limits.
func SetHash(path, name, text string) error {
	h, err := passwords.ParseArgon2id(text)
	if err != nil {
		return err
	}
	name = Normal(name)
	var old *passwords.Hash
	change := func(d *document, record lines) { d.replace(record, old.String(), text) }
	return rewrite(path, name, change, func(a *accounts) { old, a.hashes[name] = a.hashes[name], h })
}

// rewrite applies change to the lines of a user's record. It writes the file only if parsing the result gives the old accounts with nothing
// but effect applied.
func rewrite(path, name string, change func(*document, lines), effect func(*accounts)) error {
	data, mode, err := readForEdit(path)
	if err != nil {
		return err
	}
	want, err := parseAccounts(path, data)
	if err != nil {
		return err
	}
	if want.hashes[name] == nil {
		return fmt.Errorf("%s: user %q is %w", path, name, ErrUnknown)
	}
	effect(want)
	d := document(strings.SplitAfter(string(data), "\n"))
	for _, record := range slices.Backward(recordsOf(name, data)) {
		change(&d, record)
	}
	data = []byte(strings.Join(d, ""))
	if len(bytes.TrimSpace(data)) == 0 {
		data = []byte("[users]\n") // a node ignores an empty file
	}
	if got, err := parseAccounts(path, data); err != nil || !got.equal(want) {
		return fmt.Errorf("%s: user %q: %w", path, name, ErrSpelling)
	}
	return replace(path, data, mode)
}

// equal reports whether both have the same content.
func (a *accounts) equal(other *accounts) bool {
	return a.allowAnonymous == other.allowAnonymous && a.silentErrors == other.silentErrors &&
		slices.Equal(a.names, other.names) && maps.Equal(a.limits, other.limits) &&
		maps.EqualFunc(a.hashes, other.hashes, (*passwords.Hash).Equal)
}

// document has the lines of a file, with their line endings.
type document []string

// lines is a range of lines, 1-based and inclusive.
type lines struct{ first, last int }

// recordsOf returns the lines of a user's table, including comments, and those of the user's keys elsewhere in the file.
func recordsOf(name string, data []byte) (all []lines) {
	inside := false
	for _, e := range tomlfile.Expressions(data) {
		mine := len(e.Path) > 1 && e.Path[0] == "users" && Normal(e.Path[1]) == name
		switch {
		case mine && inside:
			all[len(all)-1].last = e.Last
		case mine:
			all = append(all, lines{e.First, e.Last})
		}
		inside = mine
	}
	return all
}

// cut removes the lines, and one of two surrounding empty lines.
func (d *document) cut(l lines) {
	from, to := l.first-1, l.last
	if d.isEmpty(from-1) && d.isEmpty(to) {
		if to < len(*d) && (*d)[to] != "" {
			to++
		} else if from > 0 {
			from--
		}
	}
	*d = slices.Delete(*d, from, to)
}

// isEmpty reports whether the line with that index is empty or missing. The last one may lack its line ending.
func (d document) isEmpty(i int) bool {
	return i < 0 || i >= len(d) || strings.TrimSpace(d[i]) == ""
}

func (d document) replace(l lines, old, text string) {
	for i := l.first - 1; i < l.last; i++ {
		d[i] = strings.Replace(d[i], old, text, 1)
	}
}
