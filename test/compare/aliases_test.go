package compare

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// aliases gives stable names to the values that vary between two runs. Versions and tokens are
// numbered in the order of their first appearance, so equal ones stay equal and others stay distinct.
type aliases struct {
	space    namespace
	versions []string
	tokens   []string
}

var (
	// A position is spelt in three ways: as properties, in JSON, and as a version in text.
	positionProperties = regexp.MustCompile(`(?:foxmq-number=(\d+) )?foxmq-index=(\d+)`)
	positionFields     = regexp.MustCompile(`"index":(\d+)(?:,"number":(\d+))?`)

	versionText = regexp.MustCompile(`("version":"|(?:condition|foxmq-if) \\?"|foxmq-failed=|"failed":")(\d[\d.]*)`)

	tokenText = regexp.MustCompile(`\b\d{16}\b`)      // a time in microseconds
	levelText = regexp.MustCompile(`foxmq-level=\d+`) // it rises with every release
	timeText  = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z`)
)

// replace returns a text that the broker has sent, with aliases in the place of values that vary.
func (a *aliases) replace(text string) string {
	text = strings.ReplaceAll(text, string(a.space), "~")
	text = levelText.ReplaceAllString(text, "foxmq-level=LEVEL")
	text = timeText.ReplaceAllString(text, "TIME")
	text = tokenText.ReplaceAllStringFunc(text, func(token string) string {
		return "TOKEN" + placeIn(&a.tokens, token)
	})

	text = replaceGroups(positionProperties, text, func(number, index string) string {
		return "foxmq-index=" + a.ofPosition(index, number)
	})
	text = replaceGroups(positionFields, text, func(index, number string) string {
		return `"index":` + a.ofPosition(index, number)
	})
	return replaceGroups(versionText, text, func(before, version string) string {
		return before + a.ofPosition(version, "")
	})
}

// withoutPosition blanks the position of a snapshot, holder or presence. It is that of the latest
// change in the whole broker, which depends on the other scripts.
func (m message) withoutPosition() message {
	if m.isNotice() && m.topic != "$foxmq/result" {
		m.properties = positionProperties.ReplaceAllString(m.properties, "foxmq-index=ANY")
		m.payload = positionFields.ReplaceAllString(m.payload, `"index":ANY`)
	}
	return m
}

func replaceGroups(pattern *regexp.Regexp, text string, change func(first, second string) string) string {
	return pattern.ReplaceAllStringFunc(text, func(match string) string {
		groups := pattern.FindStringSubmatch(match)
		return change(groups[1], groups[2])
	})
}

func (a *aliases) ofPosition(index, number string) string {
	version := index + when(number != "" && number != "0", "."+number)
	return "VERSION" + placeIn(&a.versions, version)
}

// placeIn returns a value's place in a list, counted from 1. It appends a new value.
func placeIn(list *[]string, value string) string {
	if !slices.Contains(*list, value) {
		*list = append(*list, value)
	}
	return strconv.Itoa(slices.Index(*list, value) + 1)
}

// resolve returns a step as this broker must get it: with the namespace for "~", and with the newest
// values that any client was told for VERSION and TOKEN.
func (a *aliases) resolve(s step) step {
	newest := func(list []string) string {
		if len(list) == 0 {
			return fmt.Sprint(int64(1) << 40) // well-formed, and never in use
		}
		return list[len(list)-1]
	}

	values := strings.NewReplacer("~", string(a.space), "VERSION", newest(a.versions), "TOKEN", newest(a.tokens))
	s.options = strings.Fields(values.Replace(strings.Join(s.options, " ")))
	return s
}
