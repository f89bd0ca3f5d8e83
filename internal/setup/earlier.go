package setup

import (
	"encoding/json"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"
)

const (
	// earlierFile lists the versions that each file in a host's directory has had, oldest first. A host
	// may have got any of these by hand, and foxmq deploy must not take that for an edit. They also
	// tell this copy of the site from others. The file is not part of setup.toml, which earlier
	// releases read strictly.
	earlierFile = ".earlier"

	// MaxEarlier limits the different versions of one file.
	MaxEarlier = 32

	// MaxListed limits the list of a file that keeps returning to its versions.
	MaxListed = 256

	// Removed is the version of a file that is gone. Any other version is a digest.
	Removed = "removed"
)

// Digest identifies the content of a file, as in Delivery.Earlier.
func Digest(data []byte) string { return digestOf(data) }

// versions has the list of each file. A version to which a file has returned is listed again.
type versions map[string][]string

func (v versions) note(name, version string) {
	if len(v[name]) > 0 || version != Removed {
		v[name] = AddVersion(v[name], version)
	}
}

// AddVersion adds a version to a file's list, unless the file has it at present. It forgets a version
// with all its entries, since deploy relies on their number.
func AddVersion(list []string, version string) []string {
	if len(list) > 0 && list[len(list)-1] == version {
		return list
	}
	list = append(slices.Clone(list), version)

	var recent []string
	for _, v := range slices.Backward(list) {
		if len(recent) < MaxEarlier && !slices.Contains(recent, v) {
			recent = append(recent, v)
		}
	}
	list = slices.DeleteFunc(list, func(v string) bool { return !slices.Contains(recent, v) })
	return list[max(0, len(list)-MaxListed):]
}

// readEarlier returns the versions by the files' paths. Without them, deploy takes a return to an earlier
// version for the work of an older copy of the site.
func (s *site) readEarlier() versions {
	text, _ := s.draft.read(earlierFile)
	var earlier versions
	if json.Unmarshal(text, &earlier) != nil || earlier == nil {
		return versions{}
	}
	return earlier
}

// planEarlier notes what the hosts' files contain before and after this run.
func (s *site) planEarlier(renamed []renaming) error {
	earlier := s.versionsBefore()
	for _, r := range renamed {
		for name, list := range maps.Clone(earlier) {
			if rest, found := strings.CutPrefix(name, r.from.dir()+"/"); found {
				earlier[r.to.file(rest)] = list
			}
		}
	}

	now := map[string]string{}
	for _, h := range s.record.Hosts {
		contents, _ := s.contentsOf(h)
		for name, data := range contents {
			now[h.file(name)] = digestOf(data)
		}
	}
	for name := range earlier {
		if now[name] == "" {
			now[name] = Removed
		}
	}
	for name, version := range now {
		earlier.note(name, version)
	}

	known := s.presentAndRemovedHosts()
	maps.DeleteFunc(earlier, func(name string, _ []string) bool { return !known[hostOfPath(name)] })
	text, err := json.Marshal(earlier)
	if err != nil {
		return err
	}
	s.draft.write(earlierFile, append(text, '\n'), secretMode)
	return nil
}

// versionsBefore returns the versions up to the start of this run. The operator or an earlier release
// may have changed files since the last one.
func (s *site) versionsBefore() versions {
	earlier := s.readEarlier()
	for name, digest := range s.lastWritten {
		if digest != "" && !slices.Contains(earlier[name], digest) {
			earlier.note(name, digest)
		}
	}

	for _, c := range s.draft.Changes {
		entersCommon := s.lastWritten[c.Path] == "" && s.record.Written[c.Path] != ""
		switch {
		case c.Before == "" && entersCommon: // release 0.6.0 notes no removal
			earlier.note(c.Path, Removed)
		case c.Before != "" && c.Before != digestOf(nil): // an empty file is the result of a failed write
			earlier.note(c.Path, c.Before)
		}
	}
	return earlier
}

// presentAndRemovedHosts returns their names. A removed host may return with the files that it had.
func (s *site) presentAndRemovedHosts() map[string]bool {
	names := map[string]bool{}
	for _, h := range s.record.Hosts {
		names[h.Name] = true
	}
	for _, file := range s.draft.listPlanned(removedDir) {
		name, _, _ := strings.Cut(file, "/")
		names[name] = true
	}
	return names
}

// unchangedSince returns when the files of a host were written, for those that this run leaves alone.
func (s *site) unchangedSince(d *Delivery) map[string]time.Time {
	times := map[string]time.Time{}
	for name := range d.Files {
		inSite := path.Join(HostsDir, d.Name, name)
		_, changes := s.draft.planned[inSite]
		info, err := os.Stat(s.path(inSite))

		// Build tools give all files a date long ago.
		if !changes && err == nil && info.ModTime().After(s.authority.Certificate.NotBefore) {
			times[name] = info.ModTime()
		}
	}
	return times
}
