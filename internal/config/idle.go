package config

import (
	"bytes"
	"fmt"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// SetupNote begins each SettingsFile that foxmq setup writes.
const SetupNote = "# Written by foxmq setup."

// addedBySetup are the settings that setup gives a host even if the site has turned TLS off.
var addedBySetup = []string{"mqtts-addr", "tls-cert-file", "tls-key-file"}

// Node is a node's configuration. Its methods find what is accepted there, but has no effect. Each
// finding is an error with a hint, and is only a reason to warn.
type Node struct {
	Settings     any // points to the struct of settings
	Dir          string
	SettingsFile string // need not exist
	Follower     bool
	InUse        []string // settings that have an effect whatever their tag "needs" says
}

// IdleSettings returns the findings of the tags "needs", "unless" and "only", for the settings that
// differ from their defaults.
func (n Node) IdleSettings() []error {
	return n.idle(func(f *field) bool { return !f.isDefault() })
}

// IdleDefaults is IdleSettings for the settings that were given with their default value, which only
// the flags show. Call it after Merge.
func (n Node) IdleDefaults(flags *pflag.FlagSet) []error {
	inFile := n.fileValues()
	defaultsInFile := 0
	for _, f := range fields(n.Settings) {
		if inFile[f.name()] != nil && f.isDefault() {
			defaultsInFile++
		}
	}

	return n.idle(func(f *field) bool {
		onlyListed := defaultsInFile >= manyDefaults && inFile[f.name()] != nil
		return flags.Changed(f.name()) && f.isDefault() && f.isOn() && !onlyListed
	})
}

// A file with manyDefaults lists the settings, as the example does, and asks for nothing by them.
const manyDefaults = 10

// IsForMembers reports whether a follower ignores a flag.
func IsForMembers(flag *pflag.Flag) bool {
	f, ok := flag.Value.(*field)
	return ok && f.isForMembers()
}

func (f *field) isForMembers() bool { return f.tag.Get("only") == "member" }

// idleCause is why settings have no effect. Both texts have a %s for the settings' names.
type idleCause struct{ text, remedy string }

// idle returns one error for each cause, which names all given settings that it affects.
func (n Node) idle(given func(*field) bool) (errs []error) {
	all := fields(n.Settings)
	var causes []idleCause
	names := map[idleCause][]string{}
	for _, f := range all {
		if !given(f) {
			continue
		}
		cause, isIdle := n.whyIdle(f, all)
		if !isIdle {
			continue
		}
		if names[cause] == nil {
			causes = append(causes, cause)
		}
		names[cause] = append(names[cause], f.name())
	}

	for _, cause := range causes {
		flags := listFlags(names[cause], "and")
		errs = append(errs, hint.With(fmt.Errorf(cause.text, flags), cause.remedy, flags))
	}
	return errs
}

func (n Node) whyIdle(f *field, all []*field) (cause idleCause, isIdle bool) {
	anyOn := func(names ...string) bool {
		return slices.ContainsFunc(all, func(f *field) bool { return slices.Contains(names, f.name()) && f.isOn() })
	}
	needs := SplitList(f.tag.Get("needs"))
	unless := f.tag.Get("unless")
	ignored := n.Follower && f.isForMembers()

	switch {
	case ignored && f.name() == "cluster-addr":
		// Binding to it would stop followers that share a host or their settings with a member.
		return idleCause{
			"a follower ignores %s: it dials the members from a free UDP port on all its addresses",
			"remove %s; a follower accepts no connection on that port",
		}, true
	case ignored:
		return idleCause{"a follower ignores %s", "give %s to the members instead"}, !n.sharesWithMembers(f.name())
	case anyOn(unless):
		return idleCause{"this node ignores %s, since --" + unless + " is set", "remove %s, or --" + unless}, true
	case len(needs) == 0 || anyOn(needs...) || slices.Contains(n.InUse, f.name()):
		return idleCause{}, false
	case slices.Contains(addedBySetup, f.name()) && n.isFromSetup() && n.fileHas(f.name()):
		return idleCause{}, false
	}

	others := listFlags(needs, "or")
	return idleCause{"this node ignores %s without " + others, "set " + others + ", or remove %s"}, true
}

// sharesWithMembers reports whether a follower has a setting from a file that members read too.
func (n Node) sharesWithMembers(name string) bool {
	return n.fileHas(name) && (n.isFromSetup() || n.hasAddressBook())
}

func (n Node) hasAddressBook() bool { return files.Exists(filepath.Join(n.Dir, AddressBookFile)) }

func (n Node) isFromSetup() bool { return bytes.HasPrefix(n.fileText(), []byte(SetupNote)) }

func (n Node) fileHas(key string) bool {
	_, found := n.fileValues()[key]
	return found
}

// fileText returns the text of the settings file. Merge reports any error.
func (n Node) fileText() []byte {
	text, _ := files.ReadText(n.SettingsFile)
	return text
}

func (n Node) fileValues() (values map[string]any) {
	_ = tomlfile.Decode(n.SettingsFile, n.fileText(), &values) // Merge reports that
	return values
}

// IsKnown reports whether the settings file, if there is one, could be read. Otherwise the settings
// may be others than the operator means.
func (n Node) IsKnown() bool {
	text, err := files.ReadText(n.SettingsFile)
	return files.UnlessMissing(err) == nil && tomlfile.Decode(n.SettingsFile, text, new(map[string]any)) == nil
}

// IdleLimits returns a finding if a follower, which has no vote, asks for limits in its own file.
func (n Node) IdleLimits() []error {
	if !n.Follower || len(TakeLimits(n.fileValues())) == 0 || n.sharesWithMembers(LimitsKey) {
		return nil
	}
	err := fmt.Errorf("%s: a follower ignores the table [%s]", n.SettingsFile, LimitsKey)
	return []error{hint.With(err, "give that table to the members instead")}
}

// listFlags writes names as in "--a, --b or --c".
func listFlags(names []string, conjunction string) string {
	last := len(names) - 1
	if last == 0 {
		return "--" + names[0]
	}
	return "--" + strings.Join(names[:last], ", --") + " " + conjunction + " --" + names[last]
}

// unexpanded matches what a shell would have replaced or removed in a path: a home directory, a
// variable, a command, or quotes.
var unexpanded = regexp.MustCompile(`^~|^["']|\$[A-Za-z_]\w*|\$\{[^}]*}|\$\([^)]*\)|%[A-Za-z_]\w*%`)

// LiteralPaths returns a finding for each path that was probably meant to be expanded. It is not, since
// a node may have its data in the place that the path has always named.
func (n Node) LiteralPaths() (errs []error) {
	check := func(what, path string) {
		part := unexpanded.FindString(path)
		if part == "" {
			return
		}

		full, _ := filepath.Abs(path) // fails only without a working directory
		err := fmt.Errorf("%s: %s is not expanded, so the path is %s", what, printable(part), printable(full))
		remedy := "write the full path, and move there what the node has stored"
		if strings.Contains(part, DirVariable[1:]) {
			remedy = "write the full path; " + DirVariable + "/ works only at the start of a value in " + SettingsFile
		}
		errs = append(errs, hint.With(err, "%s", remedy))
	}

	check("the configuration directory", n.Dir)
	if filepath.Dir(n.SettingsFile) != filepath.Clean(n.Dir) {
		check("SourcesFile", n.SettingsFile)
	}
	for _, f := range fields(n.Settings) {
		// A path below the configuration directory needs no second warning.
		isBelow := unexpanded.MatchString(n.Dir) && strings.HasPrefix(f.String(), filepath.Clean(n.Dir))
		if f.isPath() && !isBelow {
			check(f.name(), f.String())
		}
	}
	for _, path := range n.listenerFiles() {
		if !unexpanded.MatchString(n.Dir) {
			check("[[listener]]", path)
		}
	}
	return errs
}

func (f *field) isPath() bool {
	return slices.Contains([]string{"file", "directory", "path"}, f.Type())
}

// isOn reports whether the setting has a value other than false, 0, off or nothing.
func (f *field) isOn() bool {
	word, hasWord := f.tag.Lookup("or")
	return f.String() != "" && !f.value.IsZero() && !f.isOff() && (!hasWord || f.String() != word)
}

// isDefault reports whether the setting has the value of a flag that is not given, or of a field that
// is left zero.
func (f *field) isDefault() bool {
	if zero, differs := f.tag.Lookup("zero"); differs && f.String() == zero {
		return true
	}

	unset := &field{value: reflect.New(f.value.Type()).Elem(), tag: f.tag}
	unset.reset(f.tag.Get("default"))
	return f.String() == unset.String()
}
