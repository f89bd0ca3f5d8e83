package compare

import (
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt"
)

const propertyPrefix = "foxmq-"

// step is a line of a script: a client's name, a verb, and options such as "qos=1" or "retain".
// Values are escaped as in URLs. README.md lists the verbs and their options.
type step struct {
	client  string
	verb    string
	options []string
}

// script is what some clients do, one after the other. Any line or option may be left out.
type script []step

func parseScript(text string) (s script) {
	for line := range strings.Lines(text) {
		if words := strings.Fields(line); len(words) >= 2 {
			s = append(s, step{words[0], words[1], words[2:]})
		}
	}
	return s
}

func (s script) String() string {
	var b strings.Builder
	for _, line := range s {
		b.WriteString("\t" + line.String() + "\n")
	}
	return b.String()
}

func (s step) String() string {
	return strings.Join(append([]string{s.client, s.verb}, s.options...), " ")
}

// all returns the values of an option that may be repeated.
func (s step) all(option string) (values []string) {
	for _, word := range s.options {
		if name, escaped, _ := strings.Cut(word, "="); name == option {
			value, _ := url.PathUnescape(escaped)
			values = append(values, value)
		}
	}
	return values
}

func (s step) connects() bool { return s.verb == "connect" || s.verb == "interrupt" }

func (s step) has(option string) bool { return len(s.all(option)) > 0 }

func (s step) text(option string) string { return strings.Join(s.all(option), "") }

func (s step) number(option string) int {
	n, _ := strconv.Atoi(s.text(option))
	return n
}

// properties returns the options that are FoxMQ's user properties, such as "foxmq-job=1".
func (s step) properties() (all mqtt.UserProperties) {
	for _, word := range s.options {
		if name, escaped, _ := strings.Cut(word, "="); strings.HasPrefix(name, propertyPrefix) {
			value, _ := url.PathUnescape(escaped)
			all = all.Add(name, value)
		}
	}
	return all
}

// shrink removes lines, and then options, for as long as the script still fails.
func (s script) shrink(fails func(script) bool) script {
	for size := len(s) / 2; size > 0; size /= 2 {
		for i := len(s) - 1 - size; i >= 0; i -= size {
			if shorter := slices.Concat(s[:i], s[i+size:]); fails(shorter) {
				s = shorter
			}
		}
	}

	for i := range s {
		for j := len(s[i].options) - 1; j >= 0; j-- {
			plainer := slices.Clone(s)
			plainer[i].options = slices.Concat(s[i].options[:j], s[i].options[j+1:])
			if fails(plainer) {
				s = plainer
			}
		}
	}
	return s
}
