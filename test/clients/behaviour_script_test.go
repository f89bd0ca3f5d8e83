package clients

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/util/container"
)

// scenario is a paragraph of behaviour/scenarios.txt, which explains the syntax.
type scenario struct {
	title     string
	languages []string // those in which it runs
	witness   string   // the release whose programs rely on it, if any
	steps     []step
}

// step is a call, and what it must return.
type step struct {
	line   int
	keep   string // the name for the result
	handle string
	call   string
	args   string

	results     map[string]string // by language, or by "" for all others
	differences []difference
}

// result returns what a language must return.
func (st step) result(language string) string { return cmp.Or(st.results[language], st.results[""]) }

// difference is another result that a step has with a release's packages, or on its node.
type difference struct {
	languages []string
	packages  string // empty for any
	node      string // empty for any
	stops     bool   // the rest of the scenario depends on the usual result
	result    string
	reason    string
}

// difference returns the first one that applies, or nil.
func (st step) difference(language string, v versions) *difference {
	for _, d := range st.differences {
		samePackages := d.packages == "" || d.packages == v.packages
		sameNode := d.node == "" || d.node == v.node
		if samePackages && sameNode && slices.Contains(d.languages, language) {
			return &d
		}
	}
	return nil
}

var (
	stepLine   = regexp.MustCompile(`^(?:(\w+) = )?(?:(\w+)\.)?([a-z]+)(.*?)(?: +-> (.+))?$`)
	resultLine = regexp.MustCompile(`^ +([a-z ]+?) +-> (.+)$`)

	differenceLine = regexp.MustCompile(`^ +([a-z ]+?)(?: of ([\d.]+|today))?(?: on ([\d.]+))?( stops)?` +
		` -> (.+?) +# (.+)$`)
)

func readScenarios(t *testing.T, path string) (all []*scenario) {
	var current *scenario
	for i, line := range strings.Split(read(t, path), "\n") {
		if title, ok := strings.CutPrefix(line, "== "); ok {
			current = &scenario{title: title, languages: allLanguages}
			all = append(all, current)
		} else if line != "" && line[0] != '#' && !current.add(i+1, line) {
			t.Fatalf("%s:%d: cannot parse %q", path, i+1, line)
		}
	}
	return all
}

// add takes a line of the scenario, and reports whether it is valid.
func (s *scenario) add(number int, line string) bool {
	if names, ok := strings.CutPrefix(line, "only "); ok {
		s.languages = parseLanguages(names)
		return s.languages != nil
	}
	if release, ok := strings.CutPrefix(line, "witness "); ok {
		s.witness = release
		return slices.Contains(releases, release)
	}
	if m := differenceLine.FindStringSubmatch(line); m != nil {
		return s.addDifference(difference{
			languages: parseLanguages(m[1]),
			packages:  m[2],
			node:      m[3],
			stops:     m[4] != "",
			result:    m[5],
			reason:    m[6],
		})
	}

	if m := resultLine.FindStringSubmatch(line); m != nil {
		for _, name := range strings.Fields(m[1]) {
			s.steps[len(s.steps)-1].results[name] = m[2]
		}
		return true
	}

	m := stepLine.FindStringSubmatch(line)
	if m == nil {
		return false
	}
	s.steps = append(s.steps, step{
		line:    number,
		keep:    m[1],
		handle:  m[2],
		call:    m[3],
		args:    m[4],
		results: map[string]string{"": m[5]},
	})
	return true
}

// addDifference gives the last step a difference, and reports whether that can ever apply.
func (s *scenario) addDifference(d difference) bool {
	last := &s.steps[len(s.steps)-1]
	last.differences = append(last.differences, d)

	named := strings.Fields(strings.TrimPrefix(d.packages, today) + " " + d.node)
	return d.languages != nil && len(named) > 0 && allAmong(named, releases)
}

// parseLanguages returns nil if a name is unknown.
func parseLanguages(text string) []string {
	if text == "all" {
		return allLanguages
	}
	if names := strings.Fields(text); allAmong(names, allLanguages) {
		return names
	}
	return nil
}

func allAmong(names, known []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(known, name) })
}

func (s *scenario) needsPeer() bool {
	return slices.ContainsFunc(s.steps, func(st step) bool { return st.handle == "peer" })
}

func (s *scenario) startsProcesses() bool {
	return slices.ContainsFunc(s.steps, func(st step) bool { return st.call == "start" || st.call == "supervise" })
}

// values are the arguments or the result of a call. JSON has them in base64, since they may be binary.
type values struct {
	Words  [][]byte          `json:"words"`
	Fields map[string][]byte `json:"fields"`
}

func (v values) word(i int) string { return string(v.Words[i]) }

func (v values) field(name string) string { return string(v.Fields[name]) }

func (v values) texts() []string {
	return container.Map(v.Words, func(word []byte) string { return string(word) })
}

// String shortens large values.
func (v values) String() string {
	text := ""
	for _, word := range v.Words {
		text += fmt.Sprintf("%.60q ", word)
	}
	for name, value := range v.Fields {
		text += fmt.Sprintf("%s=%.300q ", name, value)
	}
	return fmt.Sprintf("%.1000s", text)
}

var (
	token      = regexp.MustCompile(`(?:([a-z][a-z-]*)=)?("(?:[^"\\]|\\.)*"|\S+)`)
	randomWord = regexp.MustCompile(`^<(\d+)>$`)
	rangeWord  = regexp.MustCompile(`^1\.\.(\d+)$`)
)

// parseValues splits a text into words and fields, and expands each.
func parseValues(text string, names *strings.Replacer) values {
	v := values{Words: [][]byte{}, Fields: map[string][]byte{}}
	for _, m := range token.FindAllStringSubmatch(text, -1) {
		name, words := m[1], expand(names.Replace(m[2]))
		if name == "" {
			v.Words = append(v.Words, words...)
		} else {
			v.Fields[name] = words[0]
		}
	}
	return v
}

func expand(word string) (words [][]byte) {
	if m := randomWord.FindStringSubmatch(word); m != nil {
		size, _ := strconv.Atoi(m[1])
		random := make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{}).Read(random) // never fails
		return [][]byte{random}
	}

	if m := rangeWord.FindStringSubmatch(word); m != nil {
		last, _ := strconv.Atoi(m[1])
		for n := range last {
			words = append(words, []byte(strconv.Itoa(n+1)))
		}
		return words
	}

	if unquoted, err := strconv.Unquote(word); err == nil {
		word = unquoted
	}
	return [][]byte{[]byte(word)}
}

func words(texts ...string) (v values) {
	for _, text := range texts {
		v.Words = append(v.Words, []byte(text))
	}
	return v
}

// matches reports whether a result has the wanted words, and the wanted fields among others. Of an
// error's text, a part is enough.
func matches(got, want values) bool {
	for name, value := range want.Fields {
		same := bytes.Equal
		if name == "error" {
			same = bytes.Contains
		}
		if !same(got.Fields[name], value) {
			return false
		}
	}

	if len(want.Words) > 0 && want.word(0) == "..." {
		if got.Fields["error"] != nil {
			return false
		}
		want.Words = want.Words[1:]
		got.Words = got.Words[max(0, len(got.Words)-len(want.Words)):]
	}
	return slices.EqualFunc(got.Words, want.Words, bytes.Equal)
}
