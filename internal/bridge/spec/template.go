package spec

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// Fields are the values of a template's placeholders.
type Fields struct{ Topic, Client, Name, Key string }

// template is the parsed value of a rule's key `to`: text with placeholders in braces, such
// as "graz/{topic}".
type template []part

// part is some text and the placeholder that follows it.
type part struct {
	text  string
	field string // the placeholder's name; empty if no placeholder follows
	skip  int    // for {#} or a level number such as {2}: how many leading levels of the topic to skip
}

const levelField = "level"

// parseTemplate parses the template of a rule with this filter. It allows {topic}, {#}, level
// numbers and the placeholders in fields.
func parseTemplate(text, filter string, fields []string) (t template, err error) {
	for text != "" {
		var p part
		var opened, closed bool
		p.text, text, opened = strings.Cut(text, "{")
		p.field, text, closed = strings.Cut(text, "}")
		number, _ := strconv.Atoi(p.field)
		switch {
		case opened != closed || strings.Contains(p.text, "}"):
			return nil, errors.New("the braces do not match")
		case opened && strings.HasSuffix(p.text, "$"): // the syntax of the EMQX broker, such as ${topic}
			return nil, errors.New("write placeholders without $, such as {topic}")
		case !opened, p.field == "topic", slices.Contains(fields, p.field):
		case p.field == "#" && !strings.HasSuffix(filter, "#"):
			return nil, errors.New("{#} needs a filter that ends in #")
		case p.field == "#":
			p.skip = strings.Count(filter, "/")
		case number >= 1 && number <= topic.MaxLevels:
			p.field, p.skip = levelField, number-1
		default:
			return nil, fmt.Errorf("unknown placeholder %.40q: want {topic}, {#}, {%s} or a level such as {2}",
				p.field, strings.Join(fields, "}, {"))
		}
		t = append(t, p)
	}
	return t, nil
}

// oneLevel escapes a client ID so that it forms a single topic level without wildcards.
var oneLevel = strings.NewReplacer("%", "%25", "/", "%2F", "+", "%2B", "#", "%23")

// Map fills in the rule's template, and returns the topic, stream or channel under which the
// message is passed on.
func (m *Mapping) Map(f Fields) (name string) {
	for _, p := range m.template {
		name += p.text
		rest, found := below(f.Topic, p.skip)
		switch p.field {
		case "topic", "#":
			name += rest
			if !found { // a/# also matches a
				name = strings.TrimSuffix(name, "/")
			}
		case levelField:
			level, _, _ := strings.Cut(rest, "/")
			name += level
		case "client":
			name += oneLevel.Replace(f.Client)
		case "name":
			name += f.Name
		case "key":
			name += f.Key
		}
	}
	return name
}

// below returns a topic without the given number of leading levels, and whether any level remains.
func below(name string, levels int) (rest string, found bool) {
	for found = true; levels > 0 && found; levels-- {
		_, name, found = strings.Cut(name, "/")
	}
	return name, found
}

// sample returns an example of the template's result for a topic that matches filter, with "x" for
// every variable part.
func (t template) sample(filter string) (name string) {
	for _, p := range t {
		name += p.text
		if p.field == "topic" {
			name += strings.NewReplacer("+", "x", "#", "x").Replace(filter)
		} else if p.field != "" {
			name += "x"
		}
	}
	return name
}

// pattern returns a filter that matches every result of the template for topics matching filter.
// Its wildcards may share a level with text.
func (t template) pattern(filter string) (pattern string) {
	for _, p := range t {
		switch pattern += p.text; p.field {
		case "":
		case "topic":
			pattern += filter
		case "#":
			pattern += "#"
		default:
			pattern += "+"
		}
	}
	return pattern
}
