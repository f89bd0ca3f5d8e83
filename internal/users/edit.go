package users

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// ErrExists is wrapped by the error about a user who already exists.
var ErrExists = errors.New("already exists")

// Hash returns the hash of a password with a new salt, as it is in users.toml.
func Hash(password []byte) string { return passwords.New(password).String() }

// NewSecret returns a random secret, and its hash as it is in users.toml. Such a hash is quick
// to check.
func NewSecret() (secret, hash string) {
	secret, h := passwords.NewSecret()
	return secret, h.String()
}

// Credential is a user's name and hash.
type Credential struct{ Name, Hash string }

// Record returns a user's record for users.toml.
func Record(name, hash string) string {
	return fmt.Sprintf("[users.%s]\npassword-hash = %q\n", tomlKey(name), hash)
}

var needsQuotes = regexp.MustCompile(`[^\w-]`)

// tomlKey quotes a name that is not a bare key. Go escapes valid names in the same way as TOML.
func tomlKey(name string) string {
	if needsQuotes.MatchString(name) {
		return strconv.Quote(name)
	}
	return name
}

// Add adds users to the file, which it creates if necessary, and keeps everything else. The change
// is atomic.
func Add(path string, added ...Credential) error {
	data, err := readForAdd(path, added...)
	if err != nil {
		return err
	}
	if n := len(data); n > 0 && data[n-1] != '\n' {
		data = append(data, '\n')
	}
	return replace(path, appendRecords(data, added))
}

// appendRecords puts an empty line before each record, unless it begins the file.
func appendRecords(data []byte, added []Credential) []byte {
	for _, c := range added {
		if len(data) > 0 {
			data = append(data, '\n')
		}
		data = append(data, Record(c.Name, c.Hash)...)
	}
	return data
}

// MostInFile returns how many users with hashes like this one a file can hold at best.
func MostInFile(hash string) int64 { return files.UsersLimit.Bytes() / int64(len(Record("x", hash))) }

// CheckRoom returns an error if the file cannot hold these users with hashes like this one, beside
// its present content or instead of it.
func CheckRoom(path string, instead bool, names []string, hash string) error {
	var size int64
	if info, err := os.Stat(path); err == nil && !instead {
		size = info.Size()
	}
	for _, name := range names {
		size += int64(len(Record(name, hash)) + 1)
	}

	if size > files.UsersLimit.Bytes() {
		return fmt.Errorf("too many users: %d more would make %s larger than %d MiB; keep them in a database",
			len(names), path, files.UsersLimit.Bytes()>>20)
	}
	return nil
}

// MayAdd returns the error that Add would return for this name and the file's current content,
// without changing the file.
func MayAdd(path, name string) error {
	_, err := readForAdd(path, Credential{Name: name})
	return err
}

func readForAdd(path string, added ...Credential) ([]byte, error) {
	data, err := readForEdit(path)
	if err != nil {
		return nil, err
	}
	before, err := parseAccounts(path, data)
	if err != nil {
		return nil, err
	}
	for _, c := range added {
		if before.hashes[Normal(c.Name)] != nil {
			return nil, fmt.Errorf("%s: user %q %w", path, c.Name, ErrExists)
		}
	}
	return data, nil
}

// accessLine finds access rules in a file that does not parse.
var accessLine = regexp.MustCompile(`(?im)^[^\w#]*access\b`)

// Replace overwrites the file, so that it contains only the given users. It refuses to drop access
// rules, which would let clients in.
func Replace(path string, added ...Credential) error {
	data, err := readForEdit(path)
	if err != nil {
		return err
	}
	if old, err := parseAccounts(path, data); err == nil && len(old.access) > 0 ||
		err != nil && accessLine.Match(data) {
		return errors.Join(err,
			fmt.Errorf("%s has access rules, which would be lost; drop users with foxmq user remove", path))
	}
	return replace(path, appendRecords(nil, added))
}

func readForEdit(path string) ([]byte, error) {
	data, err := files.UsersLimit.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read users: %w", err)
	}
	return data, nil
}

// replace writes new content, after checking that it parses: in TOML an appended user table cannot
// follow `users = { … }`, for example.
func replace(path string, data []byte) error {
	if err := files.UsersLimit.Check(path, int64(len(data))); err != nil {
		return fmt.Errorf("with the new record: %w", err)
	}
	if _, err := parseAccounts(path, data); err != nil {
		return fmt.Errorf("with the new record the file would not parse: %w", err)
	}
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return files.Write(files.File{Path: path, Data: data, Mode: 0o600}) // keeps password hashes private
	}
	return files.Overwrite(path, data)
}

// ErrUnknown is wrapped by errors about an unknown user.
var ErrUnknown = errors.New("unknown")

// ErrSpelling is wrapped by errors about a user's record that is not laid out as Record writes it,
// on lines of its own.
var ErrSpelling = errors.New("record cannot be changed automatically; edit the file")

// Entry is a user in the result of List.
type Entry struct {
	Name string `json:"name"`
	Limits
}

// List returns the users in the file, sorted by name.
func List(path string) ([]Entry, error) {
	data, err := files.UsersLimit.Read(path)
	if err != nil {
		return nil, fmt.Errorf("read users: %w", err)
	}
	a, err := parseAccounts(path, data)
	if err != nil {
		return nil, err
	}
	return container.Map(a.names, func(name string) Entry { return Entry{name, a.limits[name]} }), nil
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

// Forget adds a table to the file that makes nodes drop the rules and limits of a removed user.
func Forget(path, name string) error {
	if err := CheckName(name); err != nil {
		return err
	}
	if _, err := os.Stat(path); err != nil {
		return fmt.Errorf("read users: %w", err)
	}

	data, err := readForAdd(path, Credential{Name: name})
	if errors.Is(err, ErrExists) {
		return fmt.Errorf("%s still has user %q; remove it first", path, name)
	}
	if err != nil {
		return err
	}
	return replace(path, fmt.Appendf(data, "\n[[forget]]\nuser = %q\n", name))
}

// WasForgotten reports whether a [[forget]] table of users.toml names the user.
func (s *Store) WasForgotten(user string) bool { return s.accounts.Load().forgets[Normal(user)] > 0 }

// SetHash replaces a user's password hash, and keeps everything else, including the user's limits.
func SetHash(path, name, text string) error {
	given := accounts{hashes: map[string]*passwords.Hash{}}
	if _, err := given.add(name, text, limitKeys{}); err != nil { // refuses a kind of hash that the file cannot have
		return err
	}
	name = Normal(name)
	var old *passwords.Hash
	change := func(d *document, record lines) {
		for i := record.first - 1; i < record.last; i++ {
			(*d)[i] = strings.Replace((*d)[i], old.String(), text, 1)
		}
	}
	return rewrite(path, name, change, func(a *accounts) { old, a.hashes[name] = a.hashes[name], given.hashes[name] })
}

// rewrite applies change to the lines of a user's record. The function effect makes the same change
// to the parsed accounts. As a check, rewrite writes the file only if the changed text parses to
// those accounts.
func rewrite(path, name string, change func(*document, lines), effect func(*accounts)) error {
	data, err := readForEdit(path)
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
	return replace(path, data)
}

func (a *accounts) equal(other *accounts) bool {
	return a.allowAnonymous == other.allowAnonymous && a.silentErrors == other.silentErrors &&
		slices.Equal(a.names, other.names) && maps.Equal(a.limits, other.limits) &&
		maps.EqualFunc(a.hashes, other.hashes, (*passwords.Hash).Equal)
}

// document has the lines of a file, with their line endings.
type document []string

// lines is a range of lines, 1-based and inclusive.
type lines struct{ first, last int }

// recordsOf returns the lines of a user's table, including comments, and those of the user's keys
// elsewhere in the file.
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

// cut removes the lines. If there is an empty line both before and after them, it removes one of
// those too.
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

// isEmpty reports whether the line with index i is blank or does not exist.
func (d document) isEmpty(i int) bool {
	return i < 0 || i >= len(d) || strings.TrimSpace(d[i]) == ""
}
