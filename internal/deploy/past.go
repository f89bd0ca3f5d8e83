package deploy

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/setup"
	"github.com/foxmq/foxmq/internal/util/container"
)

const (
	// pastPrefix begins the entries of record.Delivered that have a file's past in place of a digest.
	// There, release 0.6.0 keeps them on a host too, and an undo takes them back. No file has such a name.
	pastPrefix = recordFile + "-past/"

	maxReplaced     = 2 * setup.MaxEarlier // versions of one file
	maxRemovedFiles = 1024
)

// past is what a host remembers of a file, so that an older copy of the site cannot bring it back unnoticed.
type past struct {
	Replaced []string `json:"replaced,omitempty"` // the earlier versions, oldest first

	// Version is the present one. A file can return to a version, as when a user is added and removed, so
	// Times counts how often it has had this one. That is 0 if the site did not tell.
	Version string `json:"version"`
	Times   int    `json:"times,omitempty"`
}

// pastOf reads a file's past from a record. After an interrupted run, the record has several.
func pastOf(delivered map[string][]string, name string) (p past) {
	for _, text := range delivered[pastPrefix+name] {
		var next past
		if json.Unmarshal([]byte(text), &next) == nil {
			p = next
		}
	}
	return p
}

// after returns the past after a change to a version. The file has had the delivered versions on the
// host, and the earlier ones in the site.
func (p past) after(version string, delivered, earlier []string) past {
	next := past{Version: version, Times: timesOf(earlier, version)}
	if p.Version == version && p.Times > 0 {
		next.Times = p.Times // the file stays as it is
	}
	if p.Version != version && slices.Contains(p.Replaced, version) && slices.Contains(earlier, version) {
		next.Times = max(next.Times, 2) // a fresh checkout does not know of the first time
	}

	// What only the site has had counts as oldest, and so is forgotten first.
	for _, v := range slices.Concat(earlier, p.Replaced, delivered) {
		next.Replaced = slices.DeleteFunc(next.Replaced, func(known string) bool { return known == v })
		if v != version && v != setup.Removed {
			next.Replaced = append(next.Replaced, v)
		}
	}
	next.Replaced = next.Replaced[max(0, len(next.Replaced)-maxReplaced):]
	return next
}

func timesOf(versions []string, version string) int {
	return container.Count(versions, func(v string) bool { return v == version })
}

// hasPast reports whether the operator's side has added the files' past. Release 0.6.0 does not.
func (c *change) hasPast() bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(c.Wanted)), isPast)
}

func isPast(name string) bool { return strings.HasPrefix(name, pastPrefix) }

// addPast makes the change record the past of each file that the host or the site has had.
func (c *change) addPast(delivered, earlier map[string][]string) {
	names := map[string]bool{}
	for _, all := range []map[string][]string{delivered, earlier} {
		for name := range all {
			names[strings.TrimPrefix(name, pastPrefix)] = true
		}
	}
	for name := range c.Wanted {
		names[name] = true
	}

	wanted := map[string]string{}
	removed := 0
	for _, name := range slices.Sorted(maps.Keys(names)) {
		version, stays := c.Wanted[name]
		if stays {
			wanted[name] = version
		} else {
			version = setup.Removed
			removed++
		}

		if mayDeliver(name) && (stays || removed <= maxRemovedFiles) {
			next := pastOf(delivered, name).after(version, delivered[name], earlier[name])
			text, _ := json.Marshal(next) // it has only texts and a number
			wanted[pastPrefix+name] = string(text)
		}
	}
	c.Wanted = wanted
}
