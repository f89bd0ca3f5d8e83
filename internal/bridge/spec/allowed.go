package spec

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/util/files"
)

// serversFile is in a node's secrets directory. If it exists, the node runs only bridges to the
// servers that it lists. Each line has a server, and may pin settings after it:
//
//	redis.example.org:6380  tls=true  password.file=redis
const serversFile = "allowed-servers"

// serverList is the content of serversFile.
type serverList struct {
	lines []serverLine
	// pinned says that some line has settings. Then every line allows only the settings that it
	// has, since a single line that allowed any secret would expose the secrets of all other lines.
	pinned  bool
	problem error // what is wrong with the first line that is not understood
}

// serverLine is a line of serversFile that is understood.
type serverLine struct {
	server   string
	settings map[string]string // by their keys in File
}

// pinnable matches the keys of the settings that a line can pin.
var pinnable = `(?:tls|` + strings.Join(connector.SecurityKeys, "|") +
	`|(?:password|secret|secret-headers\.[^\s=]+)\.(?:file|variable))`

var (
	// settingsStart finds the end of the server. A space alone does not end it, since a URL may
	// have one.
	settingsStart = regexp.MustCompile(`(?i)[\s\pZ][\s\pZ{]*(?:[\w.-]+[\s\pZ]*=|` + pinnable + `(?:[\s\pZ:]|$))`)
	// anyPin tells a line that is meant to pin settings from other text, which earlier releases
	// ignored.
	anyPin      = regexp.MustCompile(`(?i)(?:^|[\s\pZ{]|^[^/]*[,;])` + pinnable + `[\s\pZ]*=`)
	knownKey    = regexp.MustCompile(`^` + pinnable + `$`)
	nextSetting = regexp.MustCompile(`^([^\s=]+) *= *("[^"]+"|'[^']+'|[^\s"'=,]+)(?:[ ,]+|$)`)
	lineEnd     = regexp.MustCompile(`\r\n?|\n`)
)

// checkServers returns an error unless the file allows the bridge, or does not exist. It also
// returns the value for connector.Bridge.Allowed. Errors do not name servers: a URL may have a
// token in it.
func (p *Plan) checkServers(file string) ([]string, error) {
	text, err := files.ReadText(file)
	if err != nil {
		return nil, files.UnlessMissing(err)
	}
	list := parseServers(string(text))

	settings := connector.Security(p.Connector)
	settings["tls"] = strconv.FormatBool(p.Traits.Encrypted)
	var allowed []string
	for _, line := range list.lines {
		if !list.pinned || maps.Equal(line.settings, settings) {
			allowed = append(allowed, line.server)
		}
	}

	for _, server := range p.Traits.Servers {
		if !slices.Contains(allowed, server) {
			return nil, fmt.Errorf("%s %w", file, list.refusal(server, settings))
		}
	}
	if !list.pinned {
		return nil, nil // such a list need not have the brokers that a server announces
	}
	return allowed, nil
}

// refusal says why the list does not allow a server with these settings.
func (l *serverList) refusal(server string, settings map[string]string) error {
	err := fmt.Errorf("lacks a server of the bridge; add it as it is written in %s", File)
	if slices.ContainsFunc(l.lines, func(line serverLine) bool { return line.server == server }) {
		var words []string
		for _, key := range slices.Sorted(maps.Keys(settings)) {
			words = append(words, fmt.Sprintf("%s=%q", key, settings[key]))
		}
		err = fmt.Errorf("has other settings for the server; correct the line or the bridge, which has %s",
			strings.Join(words, " "))
	}

	if l.problem != nil {
		return fmt.Errorf("%w (%w)", err, l.problem)
	}
	return err
}

// parseServers reads serversFile. It leaves out the lines that it does not understand.
func parseServers(text string) *serverList {
	list := &serverList{}
	for i, text := range lineEnd.Split(text, -1) {
		text, _, _ = strings.Cut(text, "#")
		text = strings.TrimSpace(text)

		server, rest := text, ""
		if at := settingsStart.FindStringIndex(text); at != nil {
			server, rest = text[:at[0]], text[at[0]:]
		}
		list.pinned = list.pinned || anyPin.MatchString(text)

		settings, err := parseSettings(rest)
		switch {
		case err == nil:
			list.lines = append(list.lines, serverLine{server, settings})
		case list.problem == nil:
			list.problem = fmt.Errorf("line %d allows nothing: %w", i+1, err)
		}
	}
	return list
}

// parseSettings reads the part of a line that follows the server.
func parseSettings(text string) (map[string]string, error) {
	settings := map[string]string{}
	for text = strings.TrimSpace(strings.Map(plainSpace, text)); text != ""; {
		match := nextSetting.FindStringSubmatch(text)
		if match == nil {
			return nil, errors.New("want settings such as tls=true password.file=NAME after the server")
		}
		text = text[len(match[0]):]

		key, value := match[1], strings.Trim(match[2], `"'`)
		switch {
		case !knownKey.MatchString(key):
			return nil, fmt.Errorf("unknown setting %.40q; want tls, %s or a secret such as password.file",
				key, strings.Join(connector.SecurityKeys, ", "))
		case settings[key] != "":
			return nil, fmt.Errorf("%s is set twice; remove one", key)
		case key == "tls" && value != "true" && value != "false":
			return nil, errors.New("tls: want true or false")
		}
		settings[key] = value
	}

	if settings["tls"] == "" {
		settings["tls"] = "true"
	}
	return settings, nil
}

// plainSpace replaces tabs, and the no-break spaces that come with text copied from a web page.
func plainSpace(r rune) rune {
	if unicode.IsSpace(r) {
		return ' '
	}
	return r
}
