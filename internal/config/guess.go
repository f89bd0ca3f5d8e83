package config

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// Spelling writes the name of a setting as it stands in one place.
type Spelling func(name string) string

// AsFlag is the Spelling of the command line.
func AsFlag(name string) string { return "--" + name }

func asKey(name string) string { return name }

// OnUnknown adds a hint to an error about a name that is none of the node's settings, unless
// nothing fits. What people mean by a name comes before its similarity to a setting: log-level is
// no typo for hold-level.
func OnUnknown(err error, typed string, names []string, spell Spelling) error {
	if pointer := pointerFor(typed, names, spell); pointer != "" {
		return hint.With(err, "%s", pointer)
	}
	return err
}

// pointerFor returns the hint of OnUnknown, or "".
func pointerFor(typed string, names []string, spell Spelling) string {
	if advice := adviceFor(typed); advice != "" {
		return spellAll(advice, spell)
	}
	if meant := mistyped(typed, names); meant != "" {
		return "did you mean " + spell(meant) + "?"
	}
	return ""
}

// adviceFor returns the advice of the first of guesses that has the name, or "".
func adviceFor(typed string) string {
	typed = letters(typed)
	for _, g := range guesses {
		for name := range strings.FieldsSeq(g.names) {
			prefix, isPrefix := strings.CutSuffix(letters(name), "*")
			if typed == prefix || isPrefix && strings.HasPrefix(typed, prefix) {
				return g.advice
			}
		}
	}
	return ""
}

var placeholder = regexp.MustCompile(`{[a-z-]+}`)

// spellAll replaces each {name} in a text.
func spellAll(advice string, spell Spelling) string {
	return placeholder.ReplaceAllStringFunc(advice, func(s string) string { return spell(strings.Trim(s, "{}")) })
}

// words splits a name at its separators, and ignores case.
func words(name string) []string {
	return strings.FieldsFunc(strings.ToLower(name), func(r rune) bool { return strings.ContainsRune("-_. ", r) })
}

// letters returns what is common to max-inflight, MAX_INFLIGHT and maxInflight.
func letters(name string) string { return strings.Join(words(name), "") }

// mistyped returns the name that was meant, or "". It is stricter than hint.OnTypo, since a setting
// that only looks similar is accepted without complaint, and may then do harm.
func mistyped(typed string, names []string) (meant string) {
	least := 0
	for _, name := range names {
		distance := hint.Distance(letters(typed), letters(name))
		fits := isSlip(letters(typed), letters(name)) || hasWordsOf(words(typed), words(name))
		if fits && (meant == "" || distance < least) {
			meant, least = name, distance
		}
	}
	return meant
}

// hasWordsOf reports whether each typed word is the name's word in the same place, or a slip for
// it. After the first word, the name may be cut off.
func hasWordsOf(typed, name []string) bool {
	if len(typed) > len(name) || len(typed) < min(2, len(name)) {
		return false
	}
	for i, word := range typed {
		isCutOff := i > 0 && i == len(typed)-1 && strings.HasPrefix(name[i], word)
		if !isCutOff && !isSlip(word, name[i]) {
			return false
		}
	}
	return true
}

// isSlip reports whether a word was typed with at most one wrong letter, or two that have changed
// places. Two wrong letters often make another word: min for max, or send for bind.
func isSlip(typed, word string) bool {
	distance := hint.Distance(typed, word)
	if distance != 2 {
		return distance < 2
	}

	a, b := []byte(typed), []byte(word)
	slices.Sort(a)
	slices.Sort(b)
	return slices.Equal(a, b)
}

// logLevels are the values that people give to the setting log, which is the format.
var logLevels = strings.Fields("off none error warn warning notice info information verbose debug trace all")

// onValue adds a hint to an error about a setting's value, if that was meant for something else.
func onValue(err error, name, value string) error {
	if name == "log" && slices.Contains(logLevels, strings.ToLower(value)) {
		return hint.With(err, "%s", logLevelAdvice)
	}
	return err
}

// mosquittoLine matches an option of mosquitto.conf, which has no = between name and value.
var mosquittoLine = regexp.MustCompile(`^\s*([a-z][a-z\d_]*)[ \t]+[^=\s][^=]*$`)

// onSyntax adds a hint to an error in the text of a settings file, if its line is in Mosquitto's
// syntax.
func onSyntax(err error, text []byte, names []string) error {
	at, ok := errors.AsType[*tomlfile.Error](err)
	lines := strings.Split(string(text), "\n")
	if !ok || at.Line < 1 || at.Line > len(lines) {
		return err
	}

	option := mosquittoLine.FindStringSubmatch(lines[at.Line-1])
	if option == nil {
		return err
	}
	if pointer := pointerFor(option[1], names, asKey); pointer != "" {
		return hint.With(err, "write KEY = VALUE; %s", pointer)
	}
	return err
}
