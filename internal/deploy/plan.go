package deploy

import (
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/setup"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// action is what a node needs once its files are in place. The mildest comes first.
type action int

const (
	nothing action = iota
	reload
	restart
	start
)

func (a action) String() string { return [...]string{"nothing", "reload", "restart", "start"}[a] }

// host is a host of the site during a run.
type host struct {
	*setup.Delivery
	overwrite, sendKey bool // the operator has asked for that

	conn  *connection
	files *hostFiles
	node  Node // as last seen

	change   change
	edited   []string // the files of the change that are not from the site
	action   action
	causes   []string // of a restart
	warnings []string
	leftOut  error // why the run goes on without it

	founds        bool // it is a member of a cluster that was never founded
	lacksFounders bool // it would wait for a member that is left out

	isNew    bool // it was a newcomer during the plan
	listens  bool // for probes
	probed   map[*setup.Delivery]Target
	isCutOff bool

	mustBeReady bool // after its action
	wasReady    bool // before its action

	begun, finished bool // its action
}

// isDue reports whether the run has yet to act on the host.
func (h *host) isDue() bool { return h.leftOut == nil && h.action != nothing && !h.begun }

// onlyReloads reports whether the host's action needs no other host.
func (h *host) onlyReloads() bool { return h.action == reload && h.node.Ready }

// names returns the files whose state on the host matters.
func (h *host) names() []string {
	all := []string{config.SettingsFile, config.AddressBookFile}
	if h.Keys.KeyFile != "" {
		all = append(all, h.Keys.KeyFile)
	}
	return slices.AppendSeq(append(all, h.Dropped...), maps.Keys(h.Files))
}

// remains reports whether a file that the site has dropped may stay on the host for good.
func (h *host) remains(name string) bool {
	return h.files == nil || h.has(name) && len(h.files.Delivered[name]) == 0
}

func (h *host) has(name string) bool { return h.files.Digests[name] != "" }

// planFiles finds the files to write and to remove. It fails if one of these was edited on the host.
func (h *host) planFiles(authority *x509.Certificate) error {
	c := &h.change
	c.Wanted = map[string]string{}
	c.Before = map[string]string{}
	c.Write = map[string][]byte{}
	for name, data := range h.Files {
		if !mayDeliver(name) {
			continue // the record of a host whose directory was copied into the site
		}
		c.Wanted[name] = setup.Digest(data)
		if c.Wanted[name] != h.files.Digests[name] {
			c.Write[name] = data
		}
	}
	for _, name := range slices.Sorted(maps.Keys(h.files.Delivered)) {
		if name == identity.GitIgnoreFile {
			continue // an earlier release has delivered it
		}

		// An earlier site with the same authority may have delivered the files that this one leaves to the host.
		isOurs := !h.Existing || len(h.Earlier[name]) > 0
		if c.Wanted[name] == "" && h.has(name) && isOurs && !slices.Contains(h.Unsent, name) {
			c.Remove = append(c.Remove, name)
		}
	}
	c.addPast(h.files.Delivered, h.Earlier)

	for _, name := range slices.Sorted(maps.Keys(c.contents())) {
		c.Before[name] = h.files.Digests[name]
		if h.has(name) && !h.cameFromSite(name, authority) {
			h.edited = append(h.edited, name)
		}
	}
	if len(h.edited) > 0 && !h.overwrite {
		return hint.With(fmt.Errorf("edited on the host: %s", harmless(strings.Join(h.edited, ", "))),
			"to keep an edit, copy the file from %s into the site's hosts/%s; to discard it, add --overwrite %[2]s",
			packagedDir, h.Name)
	}
	return nil
}

// cameFromSite reports whether the host's file was delivered, or copied from the site by hand.
func (h *host) cameFromSite(name string, authority *x509.Certificate) bool {
	digest := h.files.Digests[name]
	if slices.Contains(h.files.Delivered[name], digest) || slices.Contains(h.Earlier[name], digest) {
		return true
	}
	if name != tlsFile {
		return false
	}

	// The sites of earlier releases have no digests of the certificates that they have replaced.
	cert, err := x509.ParseCertificate(h.files.Certificate)
	return err == nil && cert.CheckSignatureFrom(authority) == nil
}

// planKeys finds out whether a member needs its address book and key, and may have them. An error
// means that its node cannot run.
func (h *host) planKeys() error {
	k := &h.Keys
	hasBook := h.has(config.AddressBookFile)
	isListed := slices.Contains(h.files.BookKeys, k.Fingerprint)
	lacksKey := k.KeyFile != "" && !h.has(k.KeyFile)

	switch {
	case !h.Member:
		return nil
	case k.Delivered && len(h.files.BookKeys) > 0 && !isListed && k.Fingerprint != "":
		return hint.With(errors.New("its address book does not list its key, so it is no member of this cluster"),
			"foxmq setup takes it out with --remove %s, or gives it a new key with --member %[1]s", h.Name)
	case k.Delivered && h.node.Running:
		return nil
	case k.Delivered && (hasBook || k.Book == nil) && (h.files.HasKey || !lacksKey), isListed && !lacksKey:
		return nil // the check says whether it can run
	case k.Book == nil && !isListed && !hasBook, k.Book == nil && !isListed && k.Joining:
		return hint.With(errors.New("the site has no address book for it yet"),
			"first change the members; foxmq setup with --member %s prints the command", h.Name)
	}

	// Without a private key in the site, the host has made its own.
	hasOther := hasBook && !isListed || lacksKey && h.files.HasKey
	hasOtherKey := k.KeyFile != "" && !lacksKey && !k.Delivered && h.files.Digests[k.KeyFile] != setup.Digest(k.Key)
	isOfEarlierSite := h.founds && hasBook && !isListed && len(h.node.Histories) == 0 // whose first deploy has failed
	switch {
	case k.Delivered && !h.sendKey:
		return hint.With(errors.New("it has lost its address book or key"),
			"make sure that no other machine runs with its key, and add --send-key %s", h.Name)
	case (k.Replace || hasOther) && !h.sendKey:
		return hint.With(errors.New("the site has a key or address book that replaces its own"),
			"if it has left its cluster, or its place in it, add --send-key %s", h.Name)
	case isOfEarlierSite:
	case hasBook && !isListed && h.node.Running && (h.node.Orders || !k.Joining):
		return hint.With(errors.New("it still runs with another key and its address book"),
			"approve the change of members, or stop the node; deploy replaces no current address book")
	case hasOtherKey:
		return hint.With(fmt.Errorf("its %s is another key than the site's", k.KeyFile),
			"deploy overwrites no key; move that file away on the host")
	}

	h.change.Keys = map[string][]byte{}
	if lacksKey || hasOtherKey {
		h.change.Keys[k.KeyFile] = k.Key
	}
	if k.Book != nil && (!hasBook || !isListed && !k.Delivered) {
		h.change.Keys[config.AddressBookFile] = k.Book
	}
	return nil
}

// planAction chooses the mildest action that puts the files in force. Settings are those that change.
func (h *host) planAction(settings []string) {
	causes := slices.Concat(settings, slices.Collect(maps.Keys(h.change.Keys)))
	for _, name := range h.node.Awaits {
		if _, returns := h.change.Write[name]; !returns { // a node reloads a file that was gone
			causes = append(causes, name)
		}
	}
	for _, name := range h.change.Remove {
		if slices.Contains(keptWhenGone, name) {
			causes = append(causes, name)
		}
	}
	if h.files.RestartOwed {
		causes = append(causes, "an interrupted run")
	}
	slices.Sort(causes)
	h.causes = slices.Compact(causes)

	switch {
	case !h.node.Running, h.founds: // founders serve nobody yet, so they start anew together
		h.action = start
	case len(h.causes) > 0:
		h.action = restart
	case len(h.change.contents()) > 0, h.files.Unfinished, len(h.node.Unread) > 0, h.node.Unasked != "":
		h.action = reload
	default:
		h.action = nothing
	}
}

// describePlan returns the host's line of the plan.
func (h *host) describePlan() string {
	if h.action == nothing {
		return "up to date"
	}

	var steps []string
	sent := slices.Concat(slices.Sorted(maps.Keys(h.change.Write)), slices.Sorted(maps.Keys(h.change.Keys)))
	if len(sent) > 0 {
		steps = append(steps, "send "+strings.Join(sent, ", "))
	}
	if len(h.change.Remove) > 0 {
		steps = append(steps, "remove "+strings.Join(h.change.Remove, ", "))
	}
	last := h.action.String()
	if h.action == restart {
		last += " for " + strings.Join(h.causes, ", ")
	}
	return strings.Join(append(steps, last), "; ")
}
