package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// Check judges a configuration directory as foxmq check does on a host. The directory has no address
// book and no member's key. Each of the results is a single finding.
type Check func(ctx context.Context, dir string) (warnings, errs []error)

// anyHost stands for the name in the path of a host's directory, so that the hosts' findings are equal.
const anyHost = "HOST"

// finding is a mistake or a doubt, with the hosts that have it.
type finding struct {
	isError bool
	text    string
	remedy  string
	hosts   []*host
}

// findings is what is wrong with the hosts' directories.
type findings []*finding

func (all *findings) add(h *host, f finding) {
	same := all.find(f.text)
	if same == nil {
		same = &f
		*all = append(*all, same)
	}

	same.isError = same.isError || f.isError
	if !slices.Contains(same.hosts, h) {
		same.hosts = append(same.hosts, h)
	}
}

func (all *findings) find(text string) *finding {
	return container.Find(*all, func(f *finding) bool { return f.text == text })
}

// checkHosts judges each host's directory as it will be after this run. It reports each finding once.
func (s *site) checkHosts(ctx context.Context) (err error) {
	scratch, err := s.makeScratch()
	if err != nil {
		return fmt.Errorf("make a directory to check the hosts' files in: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()

	var found findings
	hosts := slices.DeleteFunc(slices.Clone(s.record.Hosts), func(h *host) bool { return h.Existing })
	for i, h := range hosts {
		if err := s.checkHost(ctx, h, filepath.Join(scratch, strconv.Itoa(i)), &found); err != nil {
			return fmt.Errorf("copy the files of %s to check them: %w", h.Name, err)
		}
		s.checkOpenings(h, &found)
	}
	s.checkListeners(hosts, &found)

	var errs []error
	for _, f := range found {
		text := s.describeFinding(f, len(hosts))
		switch {
		case f.isError:
			errs = append(errs, hint.With(errors.New(text), "%s", f.remedy))
		case f.remedy != "":
			s.warnf("%s; %s", text, f.remedy)
		case !slices.Contains(s.report.Warnings, f.text): // planNames has those of trust.toml
			s.warnf("%s", text)
		}
	}
	return errors.Join(errs...)
}

// makeScratch returns an empty directory. It is in the site, so that a run that is killed leaves no
// secret elsewhere. The next run that has the lock removes what is left.
func (s *site) makeScratch() (string, error) {
	if s.report.Created && !s.isLocked { // the site may not exist, and the run discards its keys
		return os.MkdirTemp("", "foxmq-setup-")
	}

	dir, err := filepath.Abs(s.path(scratchDir))
	if err != nil {
		return "", err
	}
	if !s.isLocked { // a dry run, of which there may be several
		return os.MkdirTemp(filepath.Dir(dir), scratchDir+"-")
	}

	entries, err := os.ReadDir(s.Dir)
	for _, e := range entries {
		if matchesAny(e.Name(), scratchDir, scratchDir+"-[0-9]*") {
			err = errors.Join(err, os.RemoveAll(s.path(e.Name())))
		}
	}
	return dir, err
}

// describeFinding names the hosts of a finding, unless all have it or its file names them.
func (s *site) describeFinding(f *finding, checked int) string {
	anyDir := s.path(path.Join(HostsDir, anyHost))
	switch {
	case len(f.hosts) == 1 && strings.Contains(f.text, anyDir):
		return strings.ReplaceAll(f.text, anyDir, s.path(f.hosts[0].dir()))
	case len(f.hosts) == checked:
		return f.text
	}
	return "on " + strings.Join(container.Map(f.hosts, func(h *host) string { return h.Name }), ", ") + ": " + f.text
}

// checkHost runs the check on a copy of a host's directory.
func (s *site) checkHost(ctx context.Context, h *host, dir string, found *findings) error {
	if err := stage(dir, s.plannedFiles(h)); err != nil {
		return err
	}

	isLeftToHost := s.checkReferences(h, dir, found)
	warnings, errs := s.Check(ctx, dir)
	errs = slices.DeleteFunc(errs, func(err error) bool { return isLeftToHost(err.Error()) })
	if err := s.addErrors(ctx, h, dir, errs, found); err != nil {
		return err
	}

	for _, warning := range warnings {
		if text := warning.Error(); !isLeftToHost(text) {
			found.add(h, finding{text: s.inSite(h, dir, text), remedy: s.inSite(h, dir, hint.Of(warning))})
		}
	}
	return nil
}

// addErrors records the errors in the copy of a host's directory. One that the directory had before this
// run is a warning, since the host may run with flags that mend it. No flag mends a line of a file.
func (s *site) addErrors(ctx context.Context, h *host, dir string, errs []error, found *findings) error {
	var earlier []error
	if len(errs) > 0 && !h.added {
		if err := stage(dir, s.filesBefore(h)); err != nil {
			return err
		}
		_, earlier = s.Check(ctx, dir)
	}

	line := regexp.MustCompile(regexp.QuoteMeta(dir) + `[^\s:]+:\d`)
	for _, err := range errs {
		text := err.Error()
		f := finding{isError: true, text: s.inSite(h, dir, text), remedy: s.inSite(h, dir, hint.Of(err))}
		if !strings.Contains(text, dir) { // the settings contradict each other
			f.text = s.origin(h, config.SettingsFile) + ": " + f.text
		}

		hadIt := slices.ContainsFunc(earlier, func(other error) bool { return other.Error() == text })
		switch {
		case hadIt && !line.MatchString(text):
			f.isError = false
			f.remedy = strings.TrimSuffix("a host starts only if its flags or variables mend that; "+f.remedy, "; ")
		case h.added && found.find(f.text) != nil:
			f.isError = false // the hosts before it decide
		}
		found.add(h, f)
	}
	return nil
}

// filesBefore returns what a host's directory had before this run.
func (s *site) filesBefore(h *host) map[string][]byte {
	contents := map[string][]byte{}
	for _, name := range slices.Concat(s.draft.list(h.dir()), s.draft.listPlanned(h.dir())) {
		if data, err := readRegular(s.draft.source(h.file(name))); err == nil {
			contents[name] = data
		}
	}
	return contents
}

// plannedFiles returns what a host's directory will have.
func (s *site) plannedFiles(h *host) map[string][]byte {
	contents := map[string][]byte{}
	for _, name := range s.draft.listPlanned(h.dir()) {
		if _, planned := s.draft.planned[h.file(name)]; planned {
			contents[name], _ = s.draft.read(h.file(name))
		} else if data, err := readRegular(s.path(h.file(name))); err == nil { // a link may work only on the host
			contents[name] = data
		}
	}
	if h.isMember() && s.trust != nil && !s.isEdited(h.file(config.TrustFile)) {
		contents[config.TrustFile] = s.trust.text // spreadTrust comes after the invitations
	}
	return contents
}

// stage fills a directory with a host's files. It leaves out those that say which member it is: only
// the host has the current ones.
func stage(dir string, contents map[string][]byte) error {
	if err := os.RemoveAll(dir); err != nil {
		return err
	}

	contents[config.SettingsFile] = withoutVariables(contents[config.SettingsFile])
	for name, data := range contents {
		if isKeyFile(name) || matchesAny(name, config.AddressBookFile, config.MemberFile, "history_*.toml") {
			continue
		}

		file := filepath.Join(dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(file), dirMode); err != nil {
			return err
		}
		if err := os.WriteFile(file, data, secretMode); err != nil {
			return err
		}
	}
	return nil
}

// origin returns the path of the file in which the operator changes one of a host's files.
func (s *site) origin(h *host, name string) string {
	common := path.Join(commonDir, name)
	if s.draft.has(common) && !s.isEdited(h.file(name)) {
		return s.path(common)
	}
	return s.path(path.Join(HostsDir, anyHost, name))
}

// settingsLine returns the file and line in which the operator changes a line of a host's foxmq.toml.
func (s *site) settingsLine(h *host, line int) string {
	name := h.file(config.SettingsFile)
	if s.isEdited(name) {
		return fmt.Sprintf("%s:%d", s.origin(h, config.SettingsFile), line)
	}

	// The common text begins after the first empty line.
	text, _ := s.draft.read(name)
	own, _, _ := bytes.Cut(text, []byte("\n\n"))
	if line -= bytes.Count(own, []byte("\n")) + 2; line > 0 {
		return fmt.Sprintf("%s:%d", s.path(commonSettings), line)
	}
	return s.path(path.Join(HostsDir, anyHost, config.SettingsFile))
}

// inSite replaces the paths of a host's copy in a text by those of the site.
func (s *site) inSite(h *host, dir, text string) string {
	prefix := dir + string(filepath.Separator)
	settingsLine := regexp.MustCompile(regexp.QuoteMeta(prefix+config.SettingsFile) + `:\d+`)
	text = settingsLine.ReplaceAllStringFunc(text, func(place string) string {
		_, number, _ := strings.CutLast(place, ":")
		line, _ := strconv.Atoi(number)
		return s.settingsLine(h, line)
	})

	// Longer names come first, since one name may begin with another.
	var pairs []string
	for _, name := range slices.Backward(s.draft.listPlanned(commonDir)) {
		pairs = append(pairs, prefix+filepath.FromSlash(name), s.origin(h, name))
	}
	pairs = append(pairs, dir, s.path(path.Join(HostsDir, anyHost)))
	return strings.NewReplacer(pairs...).Replace(text)
}
