package tokens

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/foxmq/foxmq/internal/util/files"
)

// A node that was given no token generates one. It keeps the token in its data directory, and next
// to it the address of its admin listener.
const (
	OwnFile  = "admin-token"
	AddrFile = "admin-addr"
)

var validOwn = regexp.MustCompile(`^` + prefix + `[A-Z2-7]{26,}$`)

// Own returns the token in a data directory, or a new token if there is no valid one.
func Own(dir string) string {
	if token, _ := readLine(filepath.Join(dir, OwnFile)); validOwn.MatchString(token) {
		return token
	}
	return New()
}

// Save writes a node's token and the address of its admin listener into its data directory.
func Save(dir, token, addr string) error {
	var errs []error
	for name, line := range map[string]string{OwnFile: token, AddrFile: addr} {
		path := filepath.Join(dir, name)
		if old, _ := readLine(path); old == line {
			errs = append(errs, os.Chmod(path, 0o600)) // a copy of the directory may have lost the mode
		} else {
			errs = append(errs, files.Write(files.File{Path: path, Data: []byte(line + "\n"), Mode: 0o600}))
		}
	}
	return errors.Join(errs...)
}

// SaveAddr writes only the address, for a node whose token the operator has set.
func SaveAddr(dir, addr string) error {
	return files.Write(files.File{Path: filepath.Join(dir, AddrFile), Data: []byte(addr + "\n"), Mode: 0o600})
}

// Addr returns the address that a running node has saved in its data directory, or "".
func Addr(dir string) string {
	addr, _ := readLine(filepath.Join(dir, AddrFile))
	return addr
}

// RemoveAddr removes the address file when the node stops, so that foxmq commands do not send the
// token to the next program on that port.
func RemoveAddr(dir string) { _ = os.Remove(filepath.Join(dir, AddrFile)) } // the file may not exist

// Find reads the token file whose path the admin listener at addr has reported. Any user of the
// machine could run a listener that names any file, so Find checks that the file holds a token, and
// belongs to the node with exactly that address.
func Find(path, addr string) (string, error) {
	wrong := fmt.Errorf("%q is not the token of the node at %s", path, addr)
	if !filepath.IsAbs(path) || filepath.Base(path) != OwnFile || strings.HasPrefix(filepath.ToSlash(path), "//") {
		return "", wrong
	}
	dir, err := os.OpenRoot(filepath.Dir(path)) // so that no symbolic link can lead to another node's token
	if err != nil {
		return "", err
	}
	defer dir.Close() //nolint:errcheck // only read
	token, tokenErr := lineOf(dir.Open(OwnFile))
	owner, addrErr := lineOf(dir.Open(AddrFile))
	switch {
	case tokenErr != nil:
		return "", tokenErr
	case addrErr != nil || owner != addr || !validOwn.MatchString(token):
		return "", wrong
	}
	return token, nil
}

func readLine(path string) (string, error) { return lineOf(os.Open(path)) }

// lineOf reads and closes a file of one short line.
func lineOf(f *os.File, err error) (string, error) {
	if err != nil {
		return "", err
	}
	defer f.Close()
	line, err := io.ReadAll(io.LimitReader(f, 1024))
	return strings.TrimSpace(string(line)), err
}
