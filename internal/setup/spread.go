package setup

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

const memberNote = `This directory is for a member of a cluster, so a node does not run alone with it.
If the address book and the key are missing, look in the site's directory "delivered".
`

const unlessDelivered = "unless foxmq deploy has delivered it"

// spread gives the hosts the common files, and takes away those that are no longer common.
func (s *site) spread(common map[string][]byte) {
	stale := maps.Clone(s.record.Written)
	ca := encodeCertificate(s.authority.Certificate.Raw)
	byName := map[string]*host{}

	for _, h := range s.record.Hosts {
		byName[h.Name] = h
		wanted := map[string][]byte{}
		if !h.Existing {
			wanted[CAFile] = ca // an existing host may keep its clients' authority under that name
			maps.Copy(wanted, common)
			wanted[config.SettingsFile] = s.settingsText(h, common[config.SettingsFile])
			if h.isMember() {
				wanted[config.MemberFile] = []byte(memberNote)
			}
		}

		if h.isMember() && s.trust != nil {
			delete(stale, h.file(config.TrustFile)) // spreadTrust writes it
		}
		for _, name := range slices.Sorted(maps.Keys(wanted)) {
			mode := fs.FileMode(secretMode) // any common file may have a secret
			if name == CAFile {
				mode = publicMode
			}
			s.update(h.file(name), wanted[name], mode)
			delete(stale, h.file(name))
		}
	}

	for _, name := range slices.Sorted(maps.Keys(stale)) {
		h := byName[hostOfPath(name)]
		if h == nil {
			continue
		}

		delete(s.record.Written, name)
		isForGit := name == h.file(identity.GitIgnoreFile) // an earlier release copied it, and it may hide secrets
		if s.draft.digest(name) == stale[name] && !isForGit {
			s.draft.remove(name)
			h.changed = true
			h.dropped = append(h.dropped, strings.TrimPrefix(name, h.dir()+"/"))
			s.warnf("removed %s; "+unlessDelivered+", remove it on %s too", s.path(name), h.Name)
		}
	}
}

// update writes a file, unless the operator has added or edited it.
func (s *site) update(name string, data []byte, mode fs.FileMode) {
	wanted := digestOf(data)
	if !s.isEdited(name) || s.draft.digest(name) == wanted {
		s.draft.write(name, data, mode)
		s.record.Written[name] = wanted
		return
	}

	written := s.record.Written[name]
	s.notef("kept %s, which was edited", s.path(name))
	s.record.Written[name] = written // also if there was no entry, so that it is listed only once
	if wanted != written {
		s.warnf("%s does not get the site's changes; make them by hand, or remove the file", s.path(name))
	}
}

// isEdited reports whether a file exists, and is not as setup has written it.
func (s *site) isEdited(name string) bool {
	present := s.draft.digest(name)
	essential := matchesAny(path.Base(name),
		config.SettingsFile, config.PermissionsFile, config.TrustFile, CAFile, EnvFile)
	if essential && present == digestOf(nil) {
		return false // an empty file is the result of a failed write
	}
	return present != "" && present != s.record.Written[name]
}

// listOwnFiles reports what the operator has added below the directory of hosts.
func (s *site) listOwnFiles() error {
	var errs []error
	known := map[string]bool{}
	for _, h := range s.record.Hosts {
		known[h.Name] = true
		for _, name := range s.draft.list(h.dir()) {
			inSite := h.file(name)
			if _, planned := s.draft.planned[inSite]; planned || name == identity.GitIgnoreFile {
				continue
			}

			data, _ := readRegular(s.path(inSite)) // it may be a link that only works on the host
			errs = append(errs, s.refuseAuthority(inSite, data))
			if _, written := s.record.Written[inSite]; !written && !h.expects(name) {
				s.notef("kept %s, which was added", s.path(inSite))
			}
		}
	}

	for name := range s.draft.planned {
		known[hostOfPath(name)] = true // also a host that this run removes
	}
	entries, _ := os.ReadDir(s.path(HostsDir)) // a new site has none
	for _, e := range entries {
		if e.IsDir() && !known[e.Name()] {
			s.warnf("%q in %s is not in %s, and gets no updates", e.Name(), s.path(HostsDir), recordFile)
		}
	}
	return errors.Join(errs...)
}

// expects reports whether a file in the host's directory is one that setup makes for this host alone.
func (h *host) expects(name string) bool {
	if name == config.AddressBookFile {
		return h.Stage != ""
	}
	return name == tlsFile || name == tokenFile || name == joinFile || name == h.KeyFile
}

// explainRestarts reports the order of restarts if a follower gets new settings. With same-access, it
// is not ready while its access rules differ from those that the members run with.
func (s *site) explainRestarts() {
	getsSettings := func(h *host) bool {
		name := h.file(config.SettingsFile)
		after, _ := s.draft.read(name)
		differs := !reflect.DeepEqual(settingsAtStart(s.draft.before(name)), settingsAtStart(after))
		return !h.added && !h.Existing && differs
	}
	isWaitingFollower := func(h *host) bool { return !h.isMember() && getsSettings(h) }

	if slices.ContainsFunc(s.record.Hosts, isWaitingFollower) && slices.ContainsFunc(s.record.members(), getsSettings) {
		s.notef("for the new settings, restart the members first, one at a time, and then the followers")
	}
}

// settingsAtStart returns the settings in a file's text that a node reads only when it starts.
func settingsAtStart(text []byte) map[string]any {
	settings := map[string]any{}
	_ = tomlfile.Decode(config.SettingsFile, text, &settings) // check reports a broken file
	config.DropReloaded(settings)
	return settings
}
