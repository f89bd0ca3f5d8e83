package deploy

import (
	"cmp"
	"errors"
	"fmt"
	"os/user"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

const unitProperties = "LoadState,User,Group,SupplementaryGroups,WorkingDirectory," +
	"Environment,EnvironmentFiles,ExecStart,FragmentPath,DropInPaths"

const (
	clusterAddrSetting = "cluster-addr"
	defaultClusterAddr = "0.0.0.0:19793"
)

// unit is how systemd runs the node, with the operator's additions.
type unit struct {
	program    string
	args       []string // those after "run"
	env        []string
	workingDir string
	dataDir    string

	user, group string
	moreGroups  []string

	// findUser sets these.
	owner  Owner
	groups []int
}

var (
	startLine = regexp.MustCompile(`path=(.*?) ; argv\[\]=(.*?) ; ignore_errors=`)
	shownWord = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\S+`)
	escaped   = regexp.MustCompile(`\\(.)`)
	variable  = regexp.MustCompile(`\$\$|\$\{\w+\}`)

	// A word of a command has quoted parts, escaped characters and plain ones.
	wordPart    = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|\\.|[^\s"'\\]+`)
	commandWord = regexp.MustCompile(`(?:` + wordPart.String() + `)+`)
	spaceCodes  = strings.NewReplacer(`\\`, `\\`, `\s`, `\ `, `\x20`, `\ `)
)

// parseUnit reads the output of systemctl show, and the files that it names.
func parseUnit(shown string) (*unit, error) {
	properties := map[string]string{}
	var fromFiles []string
	for line := range strings.Lines(shown) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		properties[name] = value
		if name == "EnvironmentFiles" { // it has a line for each
			pattern, _, _ := strings.Cut(value, " (ignore_errors=")
			for _, file := range matchingFiles(pattern) {
				fromFiles = append(fromFiles, readVariables(file)...)
			}
		}
	}
	if state := properties["LoadState"]; state != "loaded" {
		return nil, hint.With(fmt.Errorf("%s is %s", unitName, state), "install the .deb or .rpm there, or unmask it")
	}

	u := &unit{
		env:        container.Map(shownWord.FindAllString(properties["Environment"], -1), unquote),
		workingDir: cmp.Or(strings.TrimLeft(properties["WorkingDirectory"], "!-~"), "/"),
		user:       cmp.Or(properties["User"], "root"),
		group:      properties["Group"],
		moreGroups: strings.Fields(properties["SupplementaryGroups"]),
	}
	u.env = append(u.env, fromFiles...)

	dropIns := container.Map(shownWord.FindAllString(properties["DropInPaths"], -1), unquote)
	written := writtenStart(append([]string{properties["FragmentPath"]}, dropIns...))
	return u, u.parseStart(properties["ExecStart"], written)
}

// writtenStart returns the words of the last ExecStart in a unit's files.
func writtenStart(paths []string) (words []string) {
	for _, file := range paths {
		text, _ := files.ReadText(file) // without it, each space separates arguments
		joined := ""
		for line := range strings.Lines(string(text)) {
			line = strings.TrimSpace(line)
			if strings.IndexAny(line, "#;") == 0 {
				continue
			}
			if part, goesOn := strings.CutSuffix(line, `\`); goesOn {
				joined += part + " "
				continue
			}

			if name, value, _ := strings.Cut(joined+line, "="); strings.TrimSpace(name) == "ExecStart" {
				words = splitCommand(spaceCodes.Replace(value))
			}
			joined = ""
		}
	}
	return words
}

func splitCommand(text string) []string {
	return container.Map(commandWord.FindAllString(text, -1), func(word string) string {
		return wordPart.ReplaceAllStringFunc(word, func(part string) string {
			if part[0] == '"' || part[0] == '\'' {
				part = part[1 : len(part)-1]
			}
			return escaped.ReplaceAllString(part, "$1")
		})
	})
}

// separate returns the words of a command. Systemctl shows them without their quotes, so only the unit's
// files tell which spaces are part of a word. The bus would tell too, but not every host has one.
func separate(shown string, written []string) ([]string, error) {
	isAmbiguous := func(word string) bool { return word == "" || strings.ContainsFunc(word, unicode.IsSpace) }
	if !slices.ContainsFunc(written, isAmbiguous) {
		return strings.Fields(shown), nil
	}
	if strings.HasSuffix(shown, " "+strings.Join(written[1:], " ")) { // the first word may have a prefix
		return written, nil
	}
	return nil, hint.With(errors.New("cannot tell apart the arguments in the ExecStart of "+unitName),
		"run systemctl daemon-reload there, or move the argument with spaces into foxmq.toml or a variable")
}

// expand replaces the variables in a command's words, as systemd does at each start.
func (u *unit) expand(words []string) (expanded []string) {
	for _, word := range words {
		if name, whole := strings.CutPrefix(word, "$"); whole && strings.IndexAny(name, "{$") != 0 {
			expanded = append(expanded, splitCommand(u.getenv(name))...)
			continue
		}

		expanded = append(expanded, variable.ReplaceAllStringFunc(word, func(found string) string {
			if found == "$$" {
				return "$"
			}
			return u.getenv(strings.Trim(found, "${}"))
		}))
	}
	return expanded
}

func (u *unit) parseStart(shown string, written []string) error {
	other := hint.With(errors.New(unitName+" does not run foxmq with "+packagedDir),
		"let its ExecStart name that directory, or copy the files by hand")
	match := startLine.FindStringSubmatch(shown)
	if match == nil {
		return other
	}

	words, err := separate(match[2], written)
	if err != nil {
		return err
	}
	words = u.expand(words)
	isDir := func(word string) bool { return path.Clean(word) == packagedDir }
	if len(words) < 2 || words[1] != "run" || !slices.ContainsFunc(words, isDir) {
		return other
	}
	u.program = match[1]
	u.args = words[2:]

	u.dataDir = u.setting("data-dir")
	if u.dataDir == "" {
		return hint.With(errors.New(unitName+" names no data directory"), "add --data-dir to its ExecStart")
	}
	return nil
}

func (u *unit) flag(name string) (value string, found bool) {
	for i, arg := range slices.Backward(u.args) {
		if value, found := strings.CutPrefix(arg, "--"+name+"="); found {
			return value, true
		}
		if i > 0 && u.args[i-1] == "--"+name {
			return arg, true
		}
	}
	return "", false
}

// setting returns a text setting of the node, or "".
func (u *unit) setting(name string) string {
	return u.settingWith(name, readWithin(packagedDir, config.SettingsFile))
}

// clusterAddr returns where the node would listen for other nodes with a settings file.
func (u *unit) clusterAddr(settings []byte) string {
	if i := slices.Index(u.args, "-C"); i >= 0 && i+1 < len(u.args) {
		return u.args[i+1]
	}
	return cmp.Or(u.settingWith(clusterAddrSetting, settings), defaultClusterAddr)
}

func (u *unit) settingWith(name string, settings []byte) string {
	if value, found := u.flag(name); found {
		return value
	}

	inFile, _ := entriesOf(settings)[name].(string)
	inFile = config.ExpandDir(path.Join(packagedDir, config.SettingsFile), inFile)
	return cmp.Or(u.getenv(config.Variable(name)), inFile)
}

func (u *unit) getenv(name string) string {
	for _, entry := range slices.Backward(u.env) {
		if value, found := strings.CutPrefix(entry, name+"="); found {
			return value
		}
	}
	return ""
}

// matchingFiles returns the files of an EnvironmentFile in systemd's order. Systemd uses glob(3), which
// sorts whole paths, negates a set with "!", and lets no wildcard match a leading dot.
func matchingFiles(pattern string) []string {
	pattern = path.Clean(pattern)
	found, err := filepath.Glob(strings.ReplaceAll(pattern, "[!", "[^"))
	if err != nil {
		return []string{pattern} // a bracket without its partner is a plain character
	}

	parts := strings.Split(pattern, "/")
	isHidden := func(file string) bool {
		for i, name := range strings.Split(filepath.ToSlash(file), "/") {
			if strings.HasPrefix(name, ".") && i < len(parts) && !strings.HasPrefix(parts[i], ".") {
				return true
			}
		}
		return false
	}
	slices.Sort(found)
	return slices.DeleteFunc(found, isHidden)
}

// readVariables reads an EnvironmentFile. If one that systemd needs is missing, the start fails.
func readVariables(file string) (env []string) {
	text, _ := files.ReadText(file)
	for line := range strings.Lines(strings.ReplaceAll(string(text), "\\\n", "")) {
		name, value, found := strings.Cut(strings.TrimSpace(line), "=")
		if found && !strings.ContainsAny(name, "#;") {
			env = append(env, strings.TrimSpace(name)+"="+unquote(strings.TrimSpace(value)))
		}
	}
	return env
}

func unquote(word string) string {
	last := len(word) - 1
	switch {
	case last < 1 || word[0] != word[last]:
	case word[0] == '"':
		return escaped.ReplaceAllString(word[1:last], "$1")
	case word[0] == '\'':
		return word[1:last]
	}
	return word
}

// relocate makes the arguments or variables that name the configuration directory name another.
func relocate(words []string, dir string) []string {
	moved := []string{} // nil would let a program inherit root's variables
	for _, word := range words {
		before, after, found := strings.Cut(word, packagedDir)
		if found && (before == "" || strings.HasSuffix(before, "=")) && (after == "" || after[0] == '/') {
			word = before + dir + after
		}
		moved = append(moved, word)
	}
	return moved
}

func (u *unit) findUser() error {
	account, err := user.Lookup(u.user)
	if err != nil {
		account, err = user.LookupId(u.user)
	}
	if err != nil {
		return fmt.Errorf("the user %s of %s is not in /etc/passwd", u.user, unitName)
	}

	memberships, _ := account.GroupIds() // the check reports a file that it cannot read without them
	for _, name := range slices.Concat([]string{cmp.Or(u.group, account.Gid)}, memberships, u.moreGroups) {
		if group, err := user.LookupGroup(name); err == nil {
			name = group.Gid
		}
		id, err := strconv.Atoi(name)
		if err != nil {
			return fmt.Errorf("the group %s of %s is not in /etc/group", name, unitName)
		}
		u.groups = append(u.groups, id)
	}

	u.owner.GID = u.groups[0]
	u.owner.UID, err = strconv.Atoi(account.Uid)
	return err
}
