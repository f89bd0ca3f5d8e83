package identity

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/util/files"
)

// GitIgnoreFile is the file with which nodes keep what they write out of git. With their history files,
// a clone would wait for data that it never had.
const GitIgnoreFile = ".gitignore"

// ignoreMark is the first line of a GitIgnoreFile that a node has made. Nodes change no other one.
const ignoreMark = "# What FoxMQ's nodes write here. They add to this file as long as it begins with this line."

// KeepOutOfGit names the node's data, and what it writes beside its key, in the GitIgnoreFile of the
// configuration directory. It makes that file if there is none. The node does not depend on it.
func (id *Identity) KeepOutOfGit() error {
	path := filepath.Join(id.dir, GitIgnoreFile)
	if files.Exists(path) {
		// Another node may have made the file, or this one with other directories.
		return extendIgnoreFile(path, id.placePatterns())
	}

	switch {
	case files.Within(id.DataDir, id.dir):
		// A new follower has not made the directory yet.
		if err := os.MkdirAll(id.dir, 0o700); err != nil {
			return err
		}
	case !files.Within(id.KeyDir, id.dir):
		return nil // the node writes nothing there
	}

	patterns := id.patternsIn(id.dir, keyDirNames...)
	patterns = append(patterns, id.placePatterns()...)
	patterns = append(patterns, id.earlierPatterns()...)
	err := createIgnoreFile(path, patterns)
	if errors.Is(err, fs.ErrExist) { // another node was faster
		return extendIgnoreFile(path, patterns)
	}
	return err
}

// IgnoreMade adds a key or certificate that the node has just made to the GitIgnoreFile. No pattern can
// name these in advance, since operators commit files of the same names.
func (id *Identity) IgnoreMade(path string) error {
	patterns := id.patternsIn(filepath.Dir(path), filepath.Base(path))
	return extendIgnoreFile(filepath.Join(id.dir, GitIgnoreFile), patterns)
}

// CertificateFile returns where the node writes the certificate for clients to trust, if it generates one.
func (id *Identity) CertificateFile() string {
	return filepath.Join(id.KeyDir, fmt.Sprintf("key_%d.crt", id.Self))
}

// placePatterns returns the patterns that depend on where this node has its data and its key.
func (id *Identity) placePatterns() []string {
	// The operator may commit a member's key, so git must not ignore its directory as a whole.
	holdsKey := !id.Follower && files.Within(id.KeyDir, id.DataDir)

	var patterns []string
	if !files.Within(id.dir, id.KeyDir) {
		patterns = id.patternsIn(id.KeyDir, keyDirNames...)
	}

	switch place, within := id.placeOf(id.DataDir); {
	case !within:
		return patterns
	case holdsKey || place == "/":
		return append(patterns, id.patternsIn(id.DataDir, dataNames...)...)
	case id.hasDefaultData:
		return append(patterns, "/data/")
	default:
		return append(patterns, place, strings.TrimSuffix(place, "/")+".aside-*/")
	}
}

// earlierPatterns returns the keys and certificates that nodes have made while there was no GitIgnoreFile.
func (id *Identity) earlierPatterns() []string {
	var names []string
	authorities, _ := fs.Glob(os.DirFS(id.KeyDir), "authority_[0-9]*.crt") // the pattern is valid
	for _, name := range authorities {
		names = append(names, strings.Replace(name, "authority_", "key_", 1)) // they are written together
	}

	// A node that has grown into a cluster has copied its key out of its data directory.
	if first, err := readKey(aloneFile(id.DataDir, aloneKey)); err == nil && !id.Alone && first.Equal(id.Key) {
		names = append(names, aloneKey)
	}

	return id.patternsIn(id.KeyDir, names...)
}

// patternsIn returns a pattern for each name in a directory, or none if that is not within the
// configuration directory. The names may have wildcards.
func (id *Identity) patternsIn(dir string, names ...string) (patterns []string) {
	place, within := id.placeOf(dir)
	isCovered := id.Follower && dir == id.KeyDir // by the patterns for its data directory
	if !within || isCovered {
		return nil
	}

	for _, name := range names {
		patterns = append(patterns, place+name)
	}
	return patterns
}

// escapeWildcards makes git take a path literally.
var escapeWildcards = strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`)

// placeOf returns the pattern for a directory, which begins and ends with a slash. It reports false if
// the directory is not within the configuration directory, or no pattern can name it.
func (id *Identity) placeOf(dir string) (place string, within bool) {
	relative, err := filepath.Rel(files.RealPath(id.dir), files.RealPath(dir))
	switch {
	case err != nil || !filepath.IsLocal(relative) || strings.ContainsAny(relative, "\r\n"):
		return "", false
	case relative == ".":
		return "/", true
	}
	return "/" + escapeWildcards.Replace(filepath.ToSlash(relative)) + "/", true
}

// createIgnoreFile makes a GitIgnoreFile. If there is one, the error wraps fs.ErrExist.
func createIgnoreFile(path string, patterns []string) error {
	text := ignoreMark + "\n" + strings.Join(patterns, "\n") + "\n"
	made := path + "." + rand.Text()
	if err := files.Write(files.File{Path: made, Data: []byte(text), Mode: 0o644}); err != nil {
		return err
	}
	defer os.Remove(made) //nolint:errcheck // it is gone after a rename

	// Unlike a rename, a link cannot replace the file of a node that starts at the same time.
	err := os.Link(made, path)
	if err != nil && !files.Exists(path) { // the file system has no links
		return os.Rename(made, path)
	}
	return err
}

// extendIgnoreFile adds the patterns that a GitIgnoreFile lacks, if a node has made it.
func extendIgnoreFile(path string, patterns []string) error {
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() { // git follows no link either
		return files.UnlessMissing(err)
	}
	text, err := files.SettingsLimit.ReadBytes(path)
	if err != nil {
		return err
	}

	// Git may have changed the line ends.
	lines := strings.Split(strings.ReplaceAll(string(text), "\r\n", "\n"), "\n")
	if lines[0] != ignoreMark {
		return nil
	}

	// A pattern that the operator has negated, or made a comment, stays so.
	patterns = slices.DeleteFunc(patterns, func(pattern string) bool {
		return slices.ContainsFunc(lines, func(line string) bool { return strings.TrimLeft(line, "#! ") == pattern })
	})
	if len(patterns) == 0 {
		return nil
	}

	added := strings.Join(patterns, "\n") + "\n"
	if lines[len(lines)-1] != "" {
		added = "\n" + added
	}

	// Appending loses nothing that another node adds meanwhile.
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = file.WriteString(added)
	return errors.Join(err, file.Close())
}
