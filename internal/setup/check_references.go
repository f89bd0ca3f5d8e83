package setup

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// reference is a value in a foxmq.toml that names a file, or a variable with a secret.
type reference struct {
	key   string // with the tables above it, as in source[0].secret.file or listener[1].tls-key-file[0]
	value string
}

func (r reference) isVariable() bool { return strings.HasSuffix(r.key, ".variable") }

// references returns those in the text of a foxmq.toml, whose mistakes others report.
func references(text []byte) []reference {
	text, _ = files.Text(config.SettingsFile, text)
	var document map[string]any
	if tomlfile.Decode(config.SettingsFile, text, &document) != nil {
		return nil
	}
	return appendReferences(nil, "", document)
}

func appendReferences(all []reference, key string, value any) []reference {
	switch value := value.(type) {
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(value)) {
			all = appendReferences(all, strings.TrimPrefix(key+"."+name, "."), value[name])
		}
	case []any:
		for i, element := range value {
			all = appendReferences(all, fmt.Sprintf("%s[%d]", key, i), element)
		}
	case string:
		if value != "" && matchesAny(key, "*-file", `*-file\[*]`, "*.file", "*.variable") {
			all = append(all, reference{key, value})
		}
	}
	return all
}

// variableName matches the start of the name of a variable in a foxmq.toml.
var variableName = regexp.MustCompile(`\bvariable["']?\s*=\s*["']+\w`)

// withoutVariables renames the variables in a foxmq.toml, so that the check reads none of the operator's.
func withoutVariables(text []byte) []byte {
	return variableName.ReplaceAll(text, []byte("${0}_ON_THE_HOST_"))
}

// checkReferences reports the files that a host's settings name, but that are not in the copy of its
// directory. The function that it returns tells whether a finding of the check is about one of these,
// or about another thing that only the host has.
func (s *site) checkReferences(h *host, dir string, found *findings) func(finding string) bool {
	name := h.file(config.SettingsFile)
	text, _ := s.draft.read(name)
	lines := tomlfile.Lines(withoutMark(text))
	copied := filepath.Join(dir, config.SettingsFile)

	var absent []string // paths, and the beginnings of errors about variables
	for _, r := range references(text) {
		file := config.ExpandDir(copied, r.value)
		if r.isVariable() {
			// The error has the line of one of the keys above the variable.
			for key := r.key; strings.Contains(key, "."); key = key[:strings.LastIndex(key, ".")] {
				absent = append(absent, fmt.Sprintf("%s:%d: source", copied, lines[key]))
			}
			continue
		}
		if files.Within(file, dir) && files.Exists(file) {
			continue
		}

		absent = append(absent, file)
		if f, isDoubtful := s.judgeAbsent(h, r, dir); isDoubtful {
			f.text = s.settingsLine(h, lines[r.key]) + ": " + f.text
			found.add(h, f)
		}
	}

	return func(finding string) bool {
		return slices.ContainsFunc(absent, func(place string) bool { return mentions(finding, place) })
	}
}

// judgeAbsent judges a path that leads to no file of a host's directory. Only a setting that is new is
// an error: for an earlier one, the operator may have put the file on the host.
func (s *site) judgeAbsent(h *host, r reference, dir string) (f finding, isDoubtful bool) {
	isNew := s.isNewReference(h, r)
	name, inDir := nameInDir(r.value)

	switch {
	case isAbsolute(r.value), inDir && !filepath.IsLocal(name):
		return f, false
	case inDir && (name == joinFile && !h.isMember() || isKeyFile(name)): // setup has its own checks for these
		return f, false
	case inDir && slices.Contains(s.draft.listPlanned(h.dir()), name):
		return f, false // a link that works only on the host
	case inDir:
		f.isError = isNew
		f.text = fmt.Sprintf("%s names %s, which is not among the host's files", r.key, name)
		f.remedy = "put it into " + s.path(commonDir) + "; if only the hosts have it, write its absolute path"
		return f, true
	}

	// The files of the site arrive in the configuration directory, where a node does not work by default.
	name = strings.TrimPrefix(path.Clean(filepath.ToSlash(r.value)), config.DefaultDir+"/")
	isInSite := filepath.IsLocal(name) && files.Exists(filepath.Join(dir, name))
	f.isError = isNew && isInSite && name == path.Clean(r.value)
	f.text = fmt.Sprintf("%s = %q is relative to the node's working directory", r.key, r.value)
	f.remedy = "write an absolute path, or one that begins with " + config.DirVariable
	if isInSite {
		f.remedy = fmt.Sprintf("write %q", config.DirVariable+"/"+name)
	}
	return f, true
}

func (s *site) isPlanned(h *host, name string) bool {
	_, planned := s.draft.planned[h.file(name)]
	return planned
}

// isNewReference reports whether this run gives a reference to its first host, or takes its file away.
func (s *site) isNewReference(h *host, r reference) bool {
	if name, inDir := nameInDir(r.value); inDir && s.isPlanned(h, name) && !s.draft.has(h.file(name)) {
		return true
	}

	return !slices.ContainsFunc(s.record.Hosts, func(other *host) bool {
		before := references(s.draft.before(other.file(config.SettingsFile)))
		return slices.ContainsFunc(before, func(earlier reference) bool { return earlier.value == r.value })
	})
}

// nameInDir returns the name in the configuration directory for a path that begins with that directory.
func nameInDir(value string) (name string, inDir bool) {
	name, inDir = strings.CutPrefix(filepath.ToSlash(value), config.DirVariable+"/")
	return path.Clean(cmp.Or(strings.TrimLeft(name, "/"), ".")), inDir
}

// absolute matches the start of an absolute path on any system, since a host may run another than this.
var absolute = regexp.MustCompile(`^([/\\]|[A-Za-z]:[/\\])`)

func isAbsolute(value string) bool { return absolute.MatchString(value) }

// mentions reports whether a text has a path as a whole word.
func mentions(text, place string) bool {
	word, err := regexp.Compile(`(^|[\s"(])` + regexp.QuoteMeta(place) + `($|[\s":;,)])`)
	return err == nil && word.MatchString(text)
}
