package config

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// maxStray limits the files that StrayFiles names.
const maxStray = 10

var (
	// fixedFiles are read by their names: by a node or, the last one, by foxmq bridge apply.
	fixedFiles = []string{
		SettingsFile, AddressBookFile, UsersFile, PermissionsFile, TokensFile, TrustFile, "bridges.toml",
	}

	// otherFiles are written by nodes or by setup, or have what bridges and clients need.
	otherFiles = []string{
		MemberFile, "key_*.pem", "key_*.crt", "authority_*.pem", "authority_*.crt", "history_*.toml",
		"ca.crt", "data", "secrets", "authorities",
	}

	// backupName matches what editors, package managers and people call a copy that is not to be read.
	backupName = regexp.MustCompile(`(?i)^[.#]|~$|[-_.]\d{4}-?\d\d|\.\d+$|` +
		`(^|[-_. ])(bak|backups?|old|orig|save|copy|sw[op]|tmp|off|disabled|example|sample|dist|` +
		`dpkg|ucf|rej|lock|rpm[a-z]+)\d*\b`)

	// A file with one of these extensions has settings, or a certificate, a key or a revocation list.
	settingsName    = regexp.MustCompile(`(?i)\.(toml|tml|tom|tmol|toml\w+|ya?ml|json|conf|cfg|ini)\b`)
	certificateName = regexp.MustCompile(`(?i)\.(pem|crt|cer|der|key|crl|p12|pfx)(\.txt)?$`)

	mosquittoFiles = []string{"mosquitto.conf", "passwd", "passwords", "pwfile", "acl", "aclfile", "*.acl", "*.passwd"}
)

// StrayFiles returns a finding for each file in the configuration directory that looks as if a node
// read it, although nothing does. Notes, scripts, backups and hidden files are none of those.
func (n Node) StrayFiles() (errs []error) {
	entries, _ := os.ReadDir(n.Dir) // whoever reads the files reports that
	read := n.filesInUse()
	for _, e := range entries {
		name := e.Name()
		if slices.Contains(fixedFiles, name) || matchesAny(name, otherFiles) || backupName.MatchString(name) {
			continue
		}

		path := filepath.Join(n.Dir, name)
		info, err := os.Stat(path)
		if err != nil || isAmong(read, path) {
			continue
		}

		if info.IsDir() {
			err = n.strayDir(path, read)
		} else {
			err = n.strayFile(path)
		}
		if err != nil {
			errs = append(errs, err)
		}
	}

	if more := len(errs) - maxStray; more > 1 {
		err := fmt.Errorf("%s: this node does not read %d more files", n.Dir, more)
		errs = append(errs[:maxStray], hint.With(err, "give the node a directory of its own"))
	}
	return errs
}

// isAmong also finds a file that is read through a link, or on a file system that ignores case.
func isAmong(read []os.FileInfo, path string) bool {
	info, err := os.Stat(path)
	return err == nil && slices.ContainsFunc(read, func(r os.FileInfo) bool { return os.SameFile(r, info) })
}

// NamedPaths returns the files and directories that the settings name, except those of settings without
// effect.
func (n Node) NamedPaths() (paths []string) {
	all := fields(n.Settings)
	for _, f := range all {
		_, isIdle := n.whyIdle(f, all)
		if (f.Type() == "file" || f.Type() == "directory") && f.String() != "" && !isIdle {
			paths = append(paths, f.String())
		}
	}
	return append(paths, n.listenerFiles()...)
}

// filesInUse returns the files that have a fixed name, or that a setting or a user source names.
func (n Node) filesInUse() (found []os.FileInfo) {
	paths := []string{n.SettingsFile, filepath.Join(n.Dir, "secrets")}
	for _, name := range fixedFiles {
		paths = append(paths, filepath.Join(n.Dir, name))
	}
	for _, f := range fields(n.Settings) {
		if f.isPath() {
			paths = append(paths, f.String())
		}
	}

	// A relative path starts at the node's working directory, which need not be that of foxmq check.
	for _, text := range texts(n.fileValues()) {
		paths = append(paths, ExpandDir(n.SettingsFile, text))
		if strings.ContainsAny(text, `/\.`) {
			paths = append(paths, filepath.Join(n.Dir, filepath.Base(text)))
		}
	}

	// A bridge's secret may be a link to a file beside the directory.
	secrets, _ := os.ReadDir(filepath.Join(n.Dir, "secrets"))
	for _, e := range secrets {
		paths = append(paths, filepath.Join(n.Dir, "secrets", e.Name()))
	}

	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			found = append(found, info)
		}
	}
	return found
}

// strayFile returns the finding for a file that nothing reads, or nil if that is no surprise.
func (n Node) strayFile(path string) error {
	name := filepath.Base(path)
	err := fmt.Errorf("%s: this node does not read this file", printable(path))

	meant := meantFile(name)
	switch {
	case meant != "" && files.Exists(filepath.Join(n.Dir, meant)):
		return hint.With(err, "it reads only %s; move the content there, or remove this file", meant)
	case meant != "" && strings.Contains(strings.ToLower(name), ".toml"):
		return hint.With(err, "rename it to %s", meant)
	case meant != "":
		return hint.With(err, "rename it to %s, and write it in TOML", meant)
	case matchesAny(strings.ToLower(name), mosquittoFiles):
		return hint.With(err, "foxmq import translates Mosquitto's files; or remove it")
	case certificateName.MatchString(name):
		return hint.With(err, "name it in a setting, such as tls-cert-file or tls-client-ca-file, or remove it; "+
			"a bridge's files belong in secrets/")
	case settingsName.MatchString(name):
		err = hint.With(err, "rename or remove it; the files are %s", strings.Join(fixedFiles, ", "))
		return hint.OnTypo(err, "", name, fixedFiles)
	}
	return nil
}

// meantFile returns the fixed name that differs only in case, separators, plural or extension, or "".
func meantFile(name string) string {
	stem := func(name string) string {
		name, _, _ = strings.Cut(strings.ToLower(name), ".")
		return strings.TrimSuffix(strings.NewReplacer("-", "", "_", "", " ", "").Replace(name), "s")
	}

	// Other extensions are no slip: users.csv, foxmq.log. The program itself has none.
	isText := filepath.Ext(name) == "" && name != "foxmq" || strings.EqualFold(filepath.Ext(name), ".txt")
	for _, fixed := range fixedFiles {
		if stem(name) == stem(fixed) && (isText || settingsName.MatchString(name)) {
			return fixed
		}
	}
	return ""
}

// strayDir returns a finding if a directory has a file that the node lacks, as after a copy that went
// one level too deep, or looks as if its files were included.
func (n Node) strayDir(dir string, read []os.FileInfo) error {
	if name := filepath.Base(dir); strings.EqualFold(strings.TrimSuffix(name, "s"), "secret") {
		err := fmt.Errorf("%s: this node does not read this directory", printable(dir))
		return hint.With(err, "bridges find their files in %s", filepath.Join(n.Dir, "secrets"))
	}

	for _, name := range fixedFiles {
		path := filepath.Join(dir, name)
		if _, err := os.Stat(path); err == nil && !files.Exists(filepath.Join(n.Dir, name)) {
			err := fmt.Errorf("%s: this node does not read this file", printable(path))
			return hint.With(err, "move it up into %s, or out of it", n.Dir)
		}
	}

	// Other programs read all files of a directory such as conf.d.
	if strings.HasSuffix(dir, ".d") && filepath.Base(dir) != DefaultDir {
		entries, _ := os.ReadDir(dir)
		for _, e := range entries {
			path := filepath.Join(dir, e.Name())
			if settingsName.MatchString(e.Name()) && !backupName.MatchString(e.Name()) && !isAmong(read, path) {
				err := fmt.Errorf("%s: this node does not read this file", printable(path))
				return hint.With(err, "it includes no directory; the files are %s", strings.Join(fixedFiles, ", "))
			}
		}
	}
	return nil
}

// texts returns all strings in a decoded value.
func texts(value any) (all []string) {
	switch v := value.(type) {
	case map[string]any:
		for _, inner := range v {
			all = append(all, texts(inner)...)
		}
	case []any:
		for _, inner := range v {
			all = append(all, texts(inner)...)
		}
	case string:
		all = append(all, v)
	}
	return all
}

// printable quotes a path if it has characters that a reader would not see.
func printable(path string) string {
	if strings.TrimSpace(path) != path || strings.ContainsFunc(path, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return strconv.Quote(path)
	}
	return path
}
