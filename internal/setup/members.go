package setup

import (
	"cmp"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// planMembers drafts the members' books and keys.
func (s *site) planMembers(named *selection, c *cluster) error {
	if s.report.Created && !named.hosts[0].Existing {
		return s.found(named, func(index int, _ string) string { return addressbook.KeyFile(index) })
	}
	if s.renewal.Founders != nil {
		return s.foundAgain()
	}

	for i, h := range named.hosts {
		if len(named.keys) > 0 && addressbook.Fingerprint(named.keys[i]) != h.Key {
			return hint.With(fmt.Errorf("--public-key: %s has another key, which setup does not replace", h.Name),
				"--member %s prepares a change of its key", h.Name)
		}
	}

	var errs []error
	for _, a := range c.answers {
		if a.host.removed {
			continue
		}

		joins := slices.Contains(named.members, a.host)
		s.noteAnswer(a, c, joins)
		if !joins {
			errs = append(errs, s.checkUndelivered(a.host))
		}
	}
	return errors.Join(append(errs, s.planChange(named, c))...)
}

// found drafts the address book and the keys of a new cluster.
func (s *site) found(named *selection, keyFile func(index int, fingerprint string) string) error {
	book := &addressbook.Book{}
	for i, h := range named.hosts {
		key, err := s.giveKey(h, named.key(i), func(fingerprint string) string { return keyFile(i, fingerprint) })
		if err != nil {
			return err
		}
		h.Stage = stageFounding
		addr := cmp.Or(s.renewal.Founders[h.Name], h.clusterAddr())
		book.Members = append(book.Members, addressbook.Member{Key: key, Addr: addr})
	}

	if err := book.Validate(); err != nil {
		return err
	}
	if err := errors.Join(book.Unreachable(nil)...); err != nil {
		return err
	}
	text, err := book.Text()
	if err != nil {
		return err
	}
	for _, h := range named.hosts {
		s.draft.write(h.file(config.AddressBookFile), text, publicMode)
	}

	if n := event.Members(len(named.hosts)); n > 1 && n.Faulty() == 0 {
		s.warnf("%d members tolerate no failure; that takes four", n)
	}
	return nil
}

// key returns the public key that was given for the member at an index, or nil.
func (s *selection) key(i int) *ecdsa.PublicKey {
	if len(s.keys) == 0 {
		return nil
	}
	return s.keys[i]
}

// giveKey records a member's public key. If none is given, it drafts a private key.
func (s *site) giveKey(
	h *host, given *ecdsa.PublicKey, fileName func(fingerprint string) string,
) (*ecdsa.PublicKey, error) {
	if given != nil {
		h.setKey(given)
		return given, nil
	}

	key, err := addressbook.NewKey()
	if err != nil {
		return nil, err
	}
	encoded, err := addressbook.EncodeKey(key)
	if err != nil {
		return nil, err
	}

	h.setKey(&key.PublicKey)
	h.KeyFile = fileName(h.Key)
	s.draft.write(h.file(h.KeyFile), encoded, secretMode)
	return &key.PublicKey, nil
}

// noteAnswer takes the book and key from the directory of a host that has them. Its node updates the
// book and may erase the key, and copying would undo that.
func (s *site) noteAnswer(a *answer, c *cluster, joins bool) {
	h := a.host
	key := a.ownKey()
	_, listed := c.number(h)

	// A newcomer that was recovered has a key that setup has not made.
	recovered := c.lone() == a && s.draft.has(h.file(config.AddressBookFile))

	// The operator may reach a host only by ssh.
	isUsed := h.Stage != "" && a.err != nil && slices.Contains(s.usedKeys, h.Key)

	switch {
	case isUsed && !s.runsInSite(h, h.Key):
		s.deliver(h)
	case h.Stage == stageJoining && s.isOutdated(h, c) && !recovered:
		if !joins {
			s.warnf("%s is no member any more; --member %[1]s admits it again, --remove %[1]s takes it out", h.Name)
		}
	case h.Stage == stageJoining && key != h.Key && !recovered:
		s.notef("%s does not run with its new key yet; --member %[1]s shows the next step", h.Name)
	case key == "" && c.members != nil && !listed && h.Key != "" && !joins:
		s.warnf("%s is no member any more; --remove %[1]s takes it out of the site", h.Name)
	case a.shutOut: // keepName warns of it
	case a.err != nil:
		s.notef("%s does not answer: %v", h.Name, a.err)
	case !c.hasKey(key):
		s.warnf("%s answers, but not as a member of this cluster", h.Name)
	case h.Stage == "":
		h.Key = key
	case s.runsInSite(h, key):
	default:
		s.deliver(h)
		h.Key = key
		s.notef("%s answers: moved its book and key to %s", h.Name, s.path(path.Join(deliveredDir, h.Name)))
	}
}

// runsInSite reports whether a node runs in the site's own directory, and so needs its book and key there.
func (s *site) runsInSite(h *host, key string) bool { return s.draft.has(h.file(HistoryFile(key))) }

// HistoryFile returns the name of the file that a member writes when it first runs with a key.
func HistoryFile(fingerprint string) string { return "history_" + fingerprint + ".toml" }

// KeyFile returns a name for a key that cannot overwrite another one on its host.
func KeyFile(fingerprint string) string { return "key_" + fingerprint + ".pem" }

func (s *site) deliver(h *host) {
	for _, name := range []string{config.AddressBookFile, h.KeyFile} {
		if name != "" {
			s.draft.move(h.file(name), path.Join(deliveredDir, h.Name, name))
		}
	}
	s.draft.remove(h.publicKeyFile())
	h.Stage = ""
	h.KeyFile = ""
}

// checkUndelivered fails if a host that may still need its book and key could not start with them.
func (s *site) checkUndelivered(h *host) error {
	if h.KeyFile != "" {
		file := s.draft.source(h.file(h.KeyFile))
		key, err := addressbook.LoadKey(file)
		if err == nil && addressbook.Fingerprint(&key.PublicKey) != h.Key {
			err = fmt.Errorf("%s is not the key of %s", file, h.Name)
		}
		if err != nil {
			return hint.With(err, "restore that file, or start %s if it has it; --member %[1]s makes another", h.Name)
		}
		s.draft.protect(h.file(h.KeyFile))
	}

	if h.Stage == stageFounding {
		if _, err := addressbook.Load(s.draft.source(h.file(config.AddressBookFile))); err != nil {
			return hint.With(err, "copy another member's %s there", config.AddressBookFile)
		}
	}
	return nil
}
