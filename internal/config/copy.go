package config

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

var (
	// identitySettings and identityFiles say which node of which cluster a directory belongs to.
	identitySettings = []string{"data-dir", "secret-key", "secret-key-file", "join", "join-file"}
	identityFiles    = []string{
		AddressBookFile, MemberFile, "join-token", "key_*", "authority_*", "history_*.toml", "revoked_*.txt",
		"REPLACED", "data",
	}

	// sharedFiles are of use without a setting that names them.
	sharedFiles = []string{"*.toml", "secrets", "authorities", "ca.crt"}
)

// CopyForNewNode copies a node's settings, and the files that it reads in its configuration
// directory, but nothing of its identity or data. It returns the names of what it has copied, and of
// what it does not know. Only their owner can read the copies.
func CopyForNewNode(from, to string) (copied, unknown []string, err error) {
	entries, err := os.ReadDir(from)
	if err != nil {
		return nil, nil, files.UnlessMissing(err)
	}
	settings, named, err := settingsForNewNode(filepath.Join(from, SettingsFile))
	if err != nil {
		return nil, nil, err
	}

	for _, name := range named {
		if filepath.IsLocal(name) && !matchesAny(name, identityFiles) {
			copied = append(copied, name)
		} else {
			unknown = append(unknown, name)
		}
	}
	for _, e := range entries {
		switch name := e.Name(); {
		case matchesAny(name, identityFiles), name[0] == '.', slices.Contains(copied, name):
		case matchesAny(name, sharedFiles):
			copied = append(copied, name)
		case e.IsDir() && hasOnly(from, name, copied):
		default:
			unknown = append(unknown, name)
		}
	}

	for _, name := range copied {
		if name == SettingsFile {
			err = files.Write(files.File{Path: filepath.Join(to, name), Data: settings, Mode: 0o600})
		} else {
			err = copyTree(filepath.Join(from, name), filepath.Join(to, name))
		}
		if err != nil {
			return nil, nil, fmt.Errorf("copy the configuration: %w", err)
		}
	}
	return copied, unknown, nil
}

// hasOnly reports whether a subdirectory has files, and all of them are among the given ones.
func hasOnly(dir, subdirectory string, names []string) bool {
	entries, _ := os.ReadDir(filepath.Join(dir, subdirectory)) // none after an error
	isOther := func(e os.DirEntry) bool { return !slices.Contains(names, filepath.Join(subdirectory, e.Name())) }
	return len(entries) > 0 && !slices.ContainsFunc(entries, isOther)
}

func matchesAny(name string, patterns []string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		matched, _ := filepath.Match(pattern, name) // the patterns are valid
		return matched
	})
}

// settingsForNewNode returns the text of a settings file without identitySettings, and the files
// that the rest names by DirVariable.
func settingsForNewNode(path string) (text []byte, named []string, err error) {
	text, err = files.ReadText(path)
	if err != nil {
		return nil, nil, files.UnlessMissing(err)
	}

	lines := bytes.SplitAfter(text, []byte("\n"))
	for _, e := range tomlfile.Expressions(text) {
		if slices.Contains(identitySettings, e.Path[0]) {
			clear(lines[e.First-1 : e.Last])
		}
	}
	text = bytes.Join(lines, nil)

	var settings map[string]any
	err = tomlfile.Decode(path, text, &settings)
	named = namedFiles(filepath.Dir(path), settings)
	slices.Sort(named)
	return text, slices.Compact(named), err
}

// namedFiles returns the regular files that a decoded value names by DirVariable, relative to dir.
func namedFiles(dir string, value any) (names []string) {
	for _, text := range texts(value) {
		if rest, found := strings.CutPrefix(text, DirVariable); found {
			if info, err := os.Stat(filepath.Join(dir, rest)); err == nil && info.Mode().IsRegular() {
				names = append(names, filepath.Join(".", rest))
			}
		}
	}
	return names
}

// copyTree copies a file or directory. It follows symbolic links, of which mounted secrets consist.
func copyTree(from, to string) error {
	info, err := os.Stat(from)
	if err != nil {
		return err
	}

	if info.IsDir() {
		entries, err := os.ReadDir(from)
		for i := 0; err == nil && i < len(entries); i++ {
			err = copyTree(filepath.Join(from, entries[i].Name()), filepath.Join(to, entries[i].Name()))
		}
		return err
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file; move it away", from)
	}

	data, err := files.UsersLimit.ReadBytes(from)
	if err := errors.Join(err, os.MkdirAll(filepath.Dir(to), 0o700)); err != nil {
		return err
	}
	return files.Write(files.File{Path: to, Data: data, Mode: 0o600})
}
