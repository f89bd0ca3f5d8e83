package users

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/internal/util/files"
)

// ErrExists is wrapped by the error about a user who already exists.
var ErrExists = errors.New("already exists")

// newFileMode keeps password hashes private.
const newFileMode = 0o600

// Hash returns the hash of a password with a new salt, as it is in users.toml.
func Hash(password []byte) string { return passwords.New(password).String() }

// NewSecret returns a random secret, and its hash as it is in users.toml. Such a hash is quick to check.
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

// tomlKey quotes a name that is not a bare key. Go escapes valid names in the same way as TOML.
func tomlKey(name string) string {
	bare := func(r rune) bool {
		return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-' || r == '_'
	}
	if strings.ContainsFunc(name, func(r rune) bool { return !bare(r) }) {
		return strconv.Quote(name)
	}
	return name
}

// Add adds users to the file, which it creates if necessary, and keeps everything else. The change is atomic.
func Add(path string, added ...Credential) error {
	data, mode, err := readForAdd(path, added...)
	if err != nil {
		return err
	}
	if n := len(data); n > 0 && data[n-1] != '\n' {
		data = append(data, '\n')
	}
	return replace(path, appendRecords(data, added), mode)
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

// MayAdd returns the error with which Add would fail for what is in the file now.
func MayAdd(path, name string) error {
	_, _, err := readForAdd(path, Credential{Name: name})
	return err
}

func readForAdd(path string, added ...Credential) (data []byte, mode fs.FileMode, err error) {
	if data, mode, err = readForEdit(path); err != nil {
		return nil, 0, err
	}
	before, err := parseAccounts(path, data)
	if err != nil {
		return nil, 0, err
	}
	for _, c := range added {
		if before.hashes[Normal(c.Name)] != nil {
			return nil, 0, fmt.Errorf("%s: user %q %w", path, c.Name, ErrExists)
		}
	}
	return data, mode, nil
}

// Replace makes these users the only ones in the file.
func Replace(path string, added ...Credential) error {
	_, mode, err := readForEdit(path)
	if err != nil {
		return err
	}
	return replace(path, appendRecords(nil, added), mode)
}

func readForEdit(path string) (data []byte, mode fs.FileMode, err error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, newFileMode, nil
	}
	if err == nil {
		data, err = files.Users.Read(path)
	}
	if err != nil {
		return nil, 0, fmt.Errorf("read users: %w", err)
	}
	return data, info.Mode().Perm(), nil
}

// replace validates the new content before writing it: a record cannot follow `users = { … }`, for example.
func replace(path string, data []byte, mode fs.FileMode) error {
	if err := files.Users.Check(path, int64(len(data))); err != nil {
		return fmt.Errorf("with the new record: %w", err)
	}
	if _, err := parseAccounts(path, data); err != nil {
		return fmt.Errorf("with the new record the file would not parse: %w", err)
	}
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return files.Write(files.File{Path: path, Data: data, Mode: mode})
	}
	return files.Overwrite(path, data)
}
