package sources

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// types has each kind of source, by the value of the setting `type`.
var types = map[string]kind{
	ofCluster:    {decoded(newCluster), 0},
	"http":       {decoded(newHTTP), remoteCache},
	"jwt":        {decoded(newJWT), 0},
	"mariadb":    {decoded(mySQL.source), remoteCache},
	"mosquitto":  {decoded(newMosquitto), 0},
	"mysql":      {decoded(mySQL.source), remoteCache},
	"postgresql": {decoded(postgreSQL.source), remoteCache},
	"redis":      {decoded(newRedis), remoteCache},
}

// remoteCache is how long the answers of remote sources are cached by default.
const remoteCache = 5 * time.Minute

// kind says how to open the sources of one type.
type kind struct {
	open func(t *table) (Source, error) // reports mistakes with table.fail

	// The default cache time; 0 for a source that does not ask a server at each login.
	cache time.Duration
}

// Common has the settings that all types of sources have. Their tables embed it.
type Common struct {
	Type        string `toml:"type"`
	Name        string `toml:"name"`         // shown in the log, the status and metrics; default: the type
	Default     string `toml:"default"`      // applies if no rule matches: "deny" (the default) or "allow"
	Cache       *Time  `toml:"cache"`        // how long an answer is reused for an identical login
	Timeout     Time   `toml:"timeout"`      // how long to wait for an answer
	MaxRequests int    `toml:"max-requests"` // concurrent requests
}

// Time is a duration in a source's settings. It is written as in other settings, such as "90s".
type Time time.Duration

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *Time) UnmarshalText(text []byte) error {
	d, err := config.ParseTime(string(text), 0, 24*time.Hour)
	*t = Time(d)
	return err
}

// The defaults and bounds of Common. Timeouts are short, because all sources share one deadline for
// a login (--connect-timeout).
const (
	defaultTimeout  = 3 * time.Second
	minTimeout      = 100 * time.Millisecond
	maxTimeout      = 4 * time.Second
	defaultRequests = 8
	maxRequests     = 1024
)

// table is one [[source]] table of the settings file.
type table struct {
	file string
	data []byte // the file's text, with all lines outside this table blanked so that line numbers are kept
	log  *zap.Logger

	origin strings.Builder // all input that the source was opened with; a reload keeps the source if this is unchanged

	lifetimes []tlsutil.Lifetime // of the authorities in its ca-file
	readings  []files.Reading    // of its secrets, keys and authorities
}

// decoded returns a function that reads a table into a struct with the keys of its type, and passes
// that to open. Other keys are errors.
func decoded[T any](open func(*table, *T) (Source, error)) func(*table) (Source, error) {
	return func(t *table) (Source, error) {
		var doc struct {
			Source []T `toml:"source"`
		}
		if err := tomlfile.Decode(t.file, t.data, &doc); err != nil {
			return nil, err
		}
		return open(t, &doc.Source[0])
	}
}

// path returns the file that a value of the table names.
func (t *table) path(value string) string { return config.ExpandDir(t.file, value) }

// fail returns an error about a key of the table, with its file and line.
func (t *table) fail(key, format string, args ...any) error {
	lines := tomlfile.Lines(t.data)
	line := cmp.Or(lines["source[0]."+key], lines["source[0]"])
	return &tomlfile.Error{
		File: t.file,
		Line: line,
		Err:  fmt.Errorf("source: %s: %w", key, fmt.Errorf(format, args...)),
	}
}

// split returns the source tables of a file, and its other settings. Each table keeps its line
// numbers, for errors.
func split(file string, data []byte) (all []*table, others map[string]any, err error) {
	if err := tomlfile.Decode(file, data, &others); err != nil {
		return nil, nil, err
	}
	config.DropReloaded(others)

	lines := bytes.SplitAfter(data, []byte{'\n'})
	copied := 0 // how many lines the data of the current table has so far
	for _, e := range tomlfile.Expressions(data) {
		if !strings.EqualFold(strings.TrimSuffix(e.Path[0], "s"), config.SourcesKey) {
			continue
		}
		misspelled := e.Path[0] != config.SourcesKey // to pass over it would drop the source, and its rules
		if !misspelled && len(e.Path) == 1 && bytes.HasPrefix(bytes.TrimSpace(lines[e.First-1]), []byte("[[")) {
			all, copied = append(all, &table{file: file}), 0
		} else if misspelled || len(e.Path) == 1 || len(all) == 0 {
			return nil, nil, &tomlfile.Error{
				File: file,
				Line: e.First,
				Err:  errors.New("write [[source]] above the settings of each source"),
			}
		}
		t := all[len(all)-1]
		t.data = append(t.data, bytes.Repeat([]byte{'\n'}, e.First-1-copied)...)
		t.data, copied = append(t.data, bytes.Join(lines[e.First-1:e.Last], nil)...), e.Last
	}
	return all, others, nil
}

func (t *table) build() (*managed, error) {
	var doc struct {
		Source []Common `toml:"source"`
	}
	var given struct {
		Source []map[string]any `toml:"source"`
	}
	if err := tomlfile.Decode(t.file, t.data, &given); err != nil {
		return nil, err
	}
	fmt.Fprintf(&t.origin, "%#v", given)
	name, _ := given.Source[0]["type"].(string)
	kind, ok := types[name]
	if !ok {
		return nil, t.fail("type", "want one of %s", strings.Join(slices.Sorted(maps.Keys(types)), ", "))
	}
	if err := tomlfile.DecodeKnown(t.file, t.data, &doc); err != nil {
		return nil, err
	}
	c := doc.Source[0]
	c.Cache = cmp.Or(c.Cache, new(Time(kind.cache)))
	c.Name = cmp.Or(c.Name, name)
	c.Default = cmp.Or(c.Default, "deny")
	c.Timeout = cmp.Or(c.Timeout, Time(defaultTimeout))
	c.MaxRequests = cmp.Or(c.MaxRequests, defaultRequests)
	switch {
	case c.Default != "allow" && c.Default != "deny":
		return nil, t.fail("default", `want "allow" or "deny"`)
	case time.Duration(c.Timeout) < minTimeout || time.Duration(c.Timeout) > maxTimeout:
		return nil, t.fail("timeout", "want a time from %v to %v", minTimeout, maxTimeout)
	case c.MaxRequests < 1 || c.MaxRequests > maxRequests:
		return nil, t.fail("max-requests", "want a number from 1 to %d", maxRequests)
	case name == ofCluster:
		// No limits: there is no server to protect, and slow password checks must not block
		// other logins.
		c.Timeout, c.MaxRequests = Time(math.MaxInt64), math.MaxInt32
	}
	source, err := kind.open(t) // last, since it passes the common settings to libraries that do not check them
	if err != nil {
		return nil, err
	}
	return &managed{
		name: c.Name, kind: name, source: source, allow: c.Default == "allow", timeout: time.Duration(c.Timeout),
		requests: fair.NewSemaphore(int64(c.MaxRequests), 1), cache: newCache(time.Duration(*c.Cache)), log: t.log,
		origin: t.origin.String(), lifetimes: t.lifetimes,
	}, nil
}

// Secret names the location of a secret: a file, or an environment variable.
type Secret struct {
	File     string `toml:"file"`
	Variable string `toml:"variable"`
}

var errNoSecret = errors.New(`want { file = "PATH" } or { variable = "NAME" }`)

// secret returns a secret, without the line end that editors add.
func (t *table) secret(s Secret) (text string, err error) {
	switch {
	case (s.File == "") == (s.Variable == ""):
		return "", errNoSecret
	case s.File == "":
		text = os.Getenv(s.Variable)
	default:
		t.readings = append(t.readings, files.Look(t.path(s.File)))
		text, err = files.ReadSecret(t.path(s.File))
		if err != nil {
			return "", err
		}
	}
	if text == "" {
		return "", errors.New("the secret is empty")
	}
	t.origin.WriteString(text)
	return text, nil
}
