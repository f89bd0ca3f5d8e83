package setup

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

const firstPermissions = `# Users may do only what foxmq user permit, or an entry in this file, allows them.
default = "deny"
`

// readCommon checks the files for all hosts, and returns them by name. It creates them for the first
// host that needs them.
func (s *site) readCommon() (map[string][]byte, error) {
	names := slices.DeleteFunc(s.draft.list(commonDir), isLeftover)
	names = slices.DeleteFunc(names, func(name string) bool { return name == config.TrustFile }) // see spreadTrust
	if !slices.ContainsFunc(s.record.Hosts, func(h *host) bool { return !h.Existing }) {
		if len(names) > 0 {
			s.warnf("hosts that were added with --existing get no files from %s but trust.toml", s.path(commonDir))
		}
		return map[string][]byte{}, nil
	}

	common := map[string][]byte{}
	var errs []error
	for _, name := range names {
		data, err := s.readCommonFile(name)
		errs = append(errs, err)
		common[name] = data
	}

	errs = append(errs,
		s.require(common, config.SettingsFile, firstSettings()),
		s.require(common, config.PermissionsFile, firstPermissions))
	return common, errors.Join(errs...)
}

// require creates a common file at first. Later it refuses to spread its loss, which would open the cluster.
func (s *site) require(common map[string][]byte, name, first string) error {
	inSite := path.Join(commonDir, name)
	inUse := slices.ContainsFunc(s.record.Hosts, func(h *host) bool { return !h.Existing && !h.added })

	text, exists := common[name]
	text = withoutMark(text)
	if exists || inUse {
		if tomlfile.Decode(name, text, new(map[string]any)) == nil && len(tomlfile.Expressions(text)) == 0 {
			return hint.With(fmt.Errorf("%s is missing or empty", s.path(inSite)),
				"restore it; the directories in %s have its last content", s.path(HostsDir))
		}
		return nil
	}

	common[name] = []byte(first)
	s.draft.write(inSite, common[name], publicMode)
	if !s.report.Created {
		s.warnf("%s is new; make it match the running members' file, and run setup again", s.path(inSite))
	}
	return nil
}

// isLeftover reports whether a file is one that an editor or a file manager has made for itself, or a
// node for git.
func isLeftover(name string) bool {
	return name == identity.GitIgnoreFile ||
		matchesAny(path.Base(name), "*~", ".*.sw?", ".#*", "#*#", ".DS_Store", "._*")
}

func isKeyFile(name string) bool { return matchesAny(name, "key_*.pem") }

func matchesAny(name string, patterns ...string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := path.Match(pattern, name) // the patterns are valid
		return matches
	})
}

// readCommonFile returns a file, and why hosts must not share it. checkHosts judges the rest.
func (s *site) readCommonFile(name string) ([]byte, error) {
	inSite := path.Join(commonDir, name)
	file := s.path(inSite)

	top, _, _ := strings.Cut(strings.ToLower(name), "/")
	if isKeyFile(top) ||
		matchesAny(top, tlsFile, tokenFile, joinFile, CAFile, config.AddressBookFile, "authority_*.pem") {
		return nil, fmt.Errorf("%s: each host has its own file of that name; remove or rename it", file)
	}

	data, err := readRegular(file)
	if err != nil {
		return nil, err
	}
	switch name {
	case config.SettingsFile:
		data = withoutMark(data)
		err = s.checkCommonSettings(file, data)
	case config.TokensFile:
		err = checkViewers(file)
	}
	return data, errors.Join(err, s.refuseAuthority(inSite, data))
}

// withoutMark removes a byte-order mark.
func withoutMark(text []byte) []byte { return bytes.TrimPrefix(text, []byte("\ufeff")) }

func (s *site) checkCommonSettings(file string, text []byte) error {
	if _, err := s.readSettings(commonSettings, text); err != nil {
		return err
	}

	lines := tomlfile.Lines(text)
	own := []string{"admin-token", "admin-token-file", "secret-key", "secret-key-file", "join", "join-file"}
	for _, key := range own {
		if line, set := lines[key]; set {
			return fmt.Errorf("%s:%d: hosts must not share %s; remove that line", file, line, key)
		}
	}
	return nil
}

// checkViewers refuses powerful tokens. A node sees each token that it checks, and could use a common
// one at the other nodes.
func checkViewers(file string) error {
	callers, err := tokens.List(file)
	for _, c := range callers {
		if c.Role != tokens.Viewer {
			return hint.With(fmt.Errorf("%s: %q has the role %s; hosts may share only viewers", file, c.Name, c.Role),
				"remove it, and add it to hosts/HOST/tokens.toml of one host")
		}
	}
	return err
}
