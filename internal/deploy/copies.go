package deploy

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/setup"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// maxNamed limits the users, tokens or rights that are named for one file.
const maxNamed = 20

// checkCopy fails if the run would undo what another copy of the site has deployed. It only warns if the
// operator has allowed that.
func (r *run) checkCopy() error {
	var texts []string
	hostsOf := map[string][]*host{}
	for _, h := range r.included() {
		for _, text := range h.undone() {
			if h.overwrite {
				h.warnings = append(h.warnings, text)
				continue
			}
			if hostsOf[text] == nil {
				texts = append(texts, text)
			}
			hostsOf[text] = append(hostsOf[text], h)
		}
	}
	if len(texts) == 0 {
		return nil
	}

	message := "this would undo what another copy of the site has deployed:"
	for _, text := range texts {
		message += "\n  " + namesOf(hostsOf[text]) + ": " + harmless(text)
	}
	return hint.With(errors.New(message),
		"deploy the newer copy, or bring this one up to date; if you mean to undo that, as with a revert, add --overwrite")
}

// undone says what the change undoes of the work of another copy. It adds warnings for new versions, which
// may come from a pipeline's fresh checkout as well as from an edit of an old copy.
func (h *host) undone() (said []string) {
	for _, name := range h.change.Remove {
		switch {
		case len(h.Earlier[name]) == 0:
			said = append(said, name+" is removed, and this copy has never had it")
		case !h.hasSeen(name) && !slices.Contains(h.edited, name):
			h.warnOfOtherCopy(name)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(h.change.Write)) {
		isNew := !h.has(name) && len(pastOf(h.files.Delivered, name).Replaced) == 0
		switch {
		case isNew, slices.Contains(h.edited, name), name == tlsFile && h.onlyRenews():
		case h.hasSeen(name) && !h.isOlderByDate(name):
		case !h.hasSeen(name) && h.isOlder(name):
			said = append(said, name+" goes back to an earlier version")
			if present, known := h.askOutline(name); known {
				said = append(said, firstOf(revivedOver(name, h.Files[name], present))...)
			}
		case h.isOlderByDate(name), !h.buildsOnHost(name):
			h.warnOfOtherCopy(name)
		}
	}
	return said
}

// hasSeen reports whether this copy of the site has had a file in the state that it has on the host.
func (h *host) hasSeen(name string) bool {
	version := h.files.Digests[name]
	if version == "" && len(h.files.Delivered[name]) > 0 {
		return true // no deploy has removed it
	} else if version == "" {
		version = setup.Removed
	}

	needed := 1
	isComplete := len(h.Earlier[name]) < setup.MaxListed
	if p := pastOf(h.files.Delivered, name); p.Version == version && isComplete {
		needed = max(1, p.Times)
	}
	return timesOf(h.Earlier[name], version) >= needed
}

// buildsOnHost reports whether the site's version of a file directly follows the one that the host has.
func (h *host) buildsOnHost(name string) bool {
	versions := append([]string{setup.Removed}, h.Earlier[name]...)
	return len(versions) > 1 && versions[len(versions)-2] == cmp.Or(h.files.Digests[name], setup.Removed)
}

// isOlder reports whether the site's version of a file is older than what the host has.
func (h *host) isOlder(name string) bool {
	return slices.Contains(pastOf(h.files.Delivered, name).Replaced, h.change.Wanted[name]) || h.isOlderByDate(name)
}

// isOlderByDate is all that can be known until a site has told the host the file's past.
func (h *host) isOlderByDate(name string) bool {
	since, isKnown := h.Since[name]
	return pastOf(h.files.Delivered, name).Times == 0 && isKnown && h.files.Written[name].After(since)
}

// onlyRenews reports whether the two certificates have the same key and names. Any copy may renew one.
func (h *host) onlyRenews() bool {
	ours, ourErr := x509.ParseCertificate(firstCertificate(h.Files[tlsFile]))
	theirs, theirErr := x509.ParseCertificate(h.files.Certificate)
	if ourErr != nil || theirErr != nil {
		return false
	}

	sameKey := bytes.Equal(ours.RawSubjectPublicKeyInfo, theirs.RawSubjectPublicKeyInfo)
	return sameKey && slices.Equal(certifiedNames(ours), certifiedNames(theirs))
}

// certifiedNames lists an address once. Since release 0.6.0, a certificate also has it as a DNS name.
func certifiedNames(cert *x509.Certificate) []string {
	names := slices.Clone(cert.DNSNames)
	for _, ip := range cert.IPAddresses {
		names = append(names, ip.String())
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// askOutline asks the host for the outline of a file. Release 0.6.0 does not tell.
func (h *host) askOutline(name string) (_ outline, known bool) {
	if !hasEntries(name) || !h.has(name) {
		return outline{}, true
	}
	answer, err := h.conn.call(request{Op: opOutline, Names: []string{name}})
	return answer.Outline, err == nil && answer.Outline != nil
}

func (h *host) warnOfOtherCopy(name string) {
	difference := ""
	if present, known := h.askOutline(name); known && hasEntries(name) {
		keys := differing(outlineOf(name, h.Files[name]), present)
		if len(keys) == 0 {
			return
		}
		difference = "; they differ in " + harmless(strings.Join(firstOf(keys), ", "))
	}
	h.warnings = append(h.warnings,
		name+" is from another copy of the site; if that one is newer, this undoes its changes"+difference)
}

func firstOf(texts []string) []string {
	if len(texts) <= maxNamed {
		return texts
	}
	return append(texts[:maxNamed], fmt.Sprintf("and %d more", len(texts)-maxNamed))
}
