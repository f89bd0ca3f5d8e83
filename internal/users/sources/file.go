package sources

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// types are the types of sources.
var types = map[string]kind{
	ofCluster:    {newCluster, 0},
	"http":       {newHTTP, remoteCache},
	"jwt":        {newJWT, 0},
	"mariadb":    {mySQL.source, remoteCache},
	"mosquitto":  {newMosquitto, 0},
	"mysql":      {mySQL.source, remoteCache},
	"postgresql": {postgreSQL.source, remoteCache},
	"redis":      {newRedis, remoteCache},
}

// remoteCache is how long answers of sources hold that may be away.
const remoteCache = 5 * time.Minute

// kind is a type of sources.
type kind struct {
	open  func(t *table) (Source, error) // reads the table with decode, and reports mistakes with table.fail
	cache time.Duration                  // the default; 0 if the source is on this machine and always answers
}

// Common are the keys that all types of sources have. Their tables embed it.
type Common struct {
	Type        string `toml:"type"`
	Name        string `toml:"name"`         // in the log, the status and metrics; default: the type
	Default     string `toml:"default"`      // what becomes of what no rule matches: "deny", the default, or "allow"
	Cache       Time   `toml:"cache"`        // how long an answer holds for the same login
	Timeout     Time   `toml:"timeout"`      // for an answer
	MaxRequests int    `toml:"max-requests"` // at a time
}

// Time is a duration in a table: a text as in other settings, such as "90s".
type Time time.Duration

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *Time) UnmarshalText(text []byte) error {
	d, err := config.ParseTime(string(text), 0, 24*time.Hour)
	*t = Time(d)
	return err
}

// The defaults and bounds of Common. A timeout of more would outlast the broker's patience with a login.
const (
	defaultTimeout  = 3 * time.Second
	leastTimeout    = 100 * time.Millisecond
	mostTimeout     = 4 * time.Second
	defaultRequests = 8
	mostRequests    = 1024
)

// table is one [[source]] in a file.
type table struct {
	file string
	data []byte // the file with all other lines empty
	log  *zap.Logger

	origin strings.Builder // what was read to open the source: if it is still the same, so is the source
}

// decode reads the table into a struct with the keys of its type. Other keys are errors.
func decode[T any](t *table) (*T, error) {
	var doc struct {
		Source []T `toml:"source"`
	}
	if err := tomlfile.Decode(t.file, t.data, &doc); err != nil {
		return nil, err
	}
	return &doc.Source[0], nil
}

// fail says what is wrong with a key of the table, and where that stands.
func (t *table) fail(key, format string, args ...any) error {
	lines := tomlfile.Lines(t.data)
	line := lines["source[0]."+key]
	if line == 0 {
		line = lines["source[0]"]
	}
	return &tomlfile.Error{File: t.file, Line: line, Err: fmt.Errorf("source: %s: %w", key, fmt.Errorf(format, args...))}
}

// readPEM reads a file of certificates or public keys.
func (t *table) readPEM(path string) ([]byte, error) {
	data, err := files.ReadPEM(path)
	t.origin.Write(data)
	return data, err
}

// split returns the tables of a file, and its other settings. Each table has the lines of its own, so that errors name the right one.
func split(file string, data []byte) (all []*table, others map[string]any, err error) {
	if err := tomlfile.Decode(file, data, &others); err != nil {
		return nil, nil, err
	}
	delete(others, config.SourcesKey)
	lines := bytes.SplitAfter(data, []byte{'\n'})
	copied := 0 // lines that the last table has
	for _, e := range tomlfile.Expressions(data) {
		if e.Path[0] != config.SourcesKey {
			continue
		}
		if len(e.Path) == 1 {
			if !bytes.HasPrefix(bytes.TrimSpace(lines[e.First-1]), []byte("[[")) {
				return nil, nil, &tomlfile.Error{File: file, Line: e.First, Err: errors.New("write [[source]] above the settings of each source")}
			}
			all, copied = append(all, &table{file: file}), 0
		}
		if len(all) == 0 {
			return nil, nil, &tomlfile.Error{File: file, Line: e.First, Err: errors.New("write [[source]] above the settings of each source")}
		}
		t := all[len(all)-1]
		t.data = append(t.data, bytes.Repeat([]byte{'\n'}, e.First-1-copied)...)
		t.data, copied = append(t.data, bytes.Join(lines[e.First-1:e.Last], nil)...), e.Last
	}
	return all, others, nil
}

// member makes the source that a table describes.
func (t *table) member() (*member, error) {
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
	source, err := kind.open(t)
	if err != nil {
		return nil, err
	}
	if err := tomlfile.DecodeKnown(t.file, t.data, &doc); err != nil { // cannot be: open has read the same keys
		return nil, err
	}
	c := doc.Source[0]
	if _, set := given.Source[0]["cache"]; !set {
		c.Cache = Time(kind.cache)
	}
	c.Name = cmp.Or(c.Name, name)
	c.Default = cmp.Or(c.Default, "deny")
	c.Timeout = cmp.Or(c.Timeout, Time(defaultTimeout))
	c.MaxRequests = cmp.Or(c.MaxRequests, defaultRequests)
	switch {
	case c.Default != "allow" && c.Default != "deny":
		return nil, t.fail("default", `want "allow" or "deny"`)
	case time.Duration(c.Timeout) < leastTimeout || time.Duration(c.Timeout) > mostTimeout:
		return nil, t.fail("timeout", "want a time from %v to %v", leastTimeout, mostTimeout)
	case c.MaxRequests < 1 || c.MaxRequests > mostRequests:
		return nil, t.fail("max-requests", "want a number from 1 to %d", mostRequests)
	case name == ofCluster: // it asks nobody. Logins that wait for a password check must not keep out those that need none
		c.Timeout, c.MaxRequests = Time(math.MaxInt64), math.MaxInt32
	}
	return &member{
		name: c.Name, kind: name, source: source, allow: c.Default == "allow", timeout: time.Duration(c.Timeout),
		requests: fair.NewSemaphore(int64(c.MaxRequests), 1), cache: newCache(time.Duration(c.Cache)), log: t.log,
		origin: t.origin.String(),
	}, nil
}
