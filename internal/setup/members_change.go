package setup

import (
	"crypto/ecdsa"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/shell"
)

// planChange drafts the keys of new members, and reports the commands that change the cluster. Setup
// does not run them, since they ask before a key is erased.
func (s *site) planChange(named *selection, c *cluster) error {
	var vacant []int // the numbers of the members that leave
	for _, h := range named.removed {
		if number, listed := c.number(h); listed {
			vacant = append(vacant, number)
		} else if h.isMember() && c.members == nil {
			s.warnf("no member answers; if %s is still a member, use foxmq members remove or replace", h.Name)
		}
	}

	if !c.isUnfounded() && len(vacant) > 0 && len(c.members)-len(vacant) < event.Members(len(c.members)).Quorum() {
		return hint.With(errors.New("--remove: the other members are too few to approve that change"),
			"first run foxmq members remove or replace, which needs the tokens of these hosts")
	}

	var newcomers []*host
	numbers := map[*host]int{} // the members whom newcomers replace
	for i, h := range named.members {
		number, listed := c.number(h)
		if err := s.prepareNewcomer(h, named.key(i), c); err != nil {
			return err
		}

		h.changed = true
		if s.isProposed(h, c) {
			continue
		}
		newcomers = append(newcomers, h)
		if listed {
			numbers[h] = number
			vacant = slices.DeleteFunc(vacant, func(n int) bool { return n == number })
		}
	}

	if c.isUnfounded() {
		return nil // nobody can approve a change; see explainFounding
	}
	if len(newcomers)-len(numbers) <= len(vacant) {
		for _, h := range newcomers {
			if _, replaces := numbers[h]; !replaces {
				numbers[h] = vacant[0]
				vacant = vacant[1:]
			}
		}
	}
	return s.explainChange(newcomers, numbers, vacant, c)
}

// prepareNewcomer gives a host the key with which it will join, unless an earlier run has done so.
func (s *site) prepareNewcomer(h *host, given *ecdsa.PublicKey, c *cluster) error {
	sameKey := given == nil || addressbook.Fingerprint(given) == h.Key
	prepared := h.Stage == stageJoining && sameKey && !s.isOutdated(h, c)
	switch {
	case prepared && s.checkUndelivered(h) == nil && s.draft.has(h.publicKeyFile()):
		return nil
	case c.members == nil && !h.added && h.Stage != stageJoining:
		return c.silence("replace the member " + h.Name)
	case given != nil && c.hasKey(addressbook.Fingerprint(given)):
		return fmt.Errorf("--public-key: a member has the key for %s already; make a new one", h.Name)
	}

	s.deliver(h)
	key, err := s.giveKey(h, given, KeyFile)
	if err != nil {
		return err
	}
	encoded, err := addressbook.EncodePublicKey(key)
	if err != nil {
		return err
	}

	h.Stage = stageJoining
	s.draft.write(h.publicKeyFile(), encoded, publicMode)
	return s.claimSecret(h.Key, h.publicKeyFile())
}

// isOutdated reports whether a newcomer's address book has none of the running members. It is then of
// the cluster before a recovery.
func (s *site) isOutdated(h *host, c *cluster) bool {
	book, err := addressbook.Load(s.draft.source(h.file(config.AddressBookFile)))
	if err != nil || c.members == nil || len(book.Members) == 1 && c.lone() == nil {
		return false
	}
	return !slices.ContainsFunc(book.Keys(), func(key *ecdsa.PublicKey) bool {
		return c.hasKey(addressbook.Fingerprint(key))
	})
}

// isProposed reports whether the operator has run a newcomer's command, and explains what is left.
func (s *site) isProposed(h *host, c *cluster) bool {
	book := h.file(config.AddressBookFile)
	switch {
	case s.draft.has(book):
		s.step("The change for "+h.Name+" was proposed. To propose another, remove its book. To approve it again:",
			"foxmq members approve "+s.quotedPath(book)+c.adminFlag())
	case c.hasKey(h.Key):
		s.step(h.Name+" is a member, but lacks the address book:", "foxmq members book >"+s.quotedPath(book))
	default:
		return false
	}
	return true
}

func (s *site) explainChange(newcomers []*host, numbers map[*host]int, leaving []int, c *cluster) error {
	var leave []string
	for _, number := range leaving {
		leave = append(leave, strconv.Itoa(number))
	}

	flags := c.adminFlag()
	switch {
	case len(numbers) > 0 && len(numbers) < len(newcomers):
		return errors.New("--member names both new hosts and present members; make one change after the other")
	case len(newcomers) == 0 && len(leave) == 0:
		return nil
	case len(newcomers) == 0:
		s.step("Change the members:", "foxmq members remove "+strings.Join(leave, " ")+flags)
		return nil
	case len(leave) > 0:
		flags += " --remove " + strings.Join(leave, ",")
	case c.lone() != nil && len(numbers) == 0:
		flags += " --own-addr " + shell.Quote(c.lone().host.clusterAddr())
	}
	s.step("Before copying, change the members. This writes the address book:", s.changeLine(newcomers, numbers, flags))

	if len(newcomers) > 1 || len(numbers) > 0 {
		return nil
	}
	for _, a := range c.answers {
		if number, listed := c.number(a.host); listed && a.err != nil {
			s.step("Or, if it takes the place of "+a.host.Name+", which "+a.absence()+":",
				s.changeLine(newcomers, map[*host]int{newcomers[0]: number}, flags))
		}
	}
	return nil
}

// changeLine returns the command that admits the newcomers, and puts the book into their directories.
func (s *site) changeLine(newcomers []*host, numbers map[*host]int, flags string) string {
	verb := "add"
	var args, keys []string
	for _, h := range newcomers {
		arg := h.clusterAddr()
		if number, replaces := numbers[h]; replaces {
			verb = "replace"
			arg = fmt.Sprintf("%d=%s", number, arg)
		}
		args = append(args, shell.Quote(arg))

		// The flag reads its value as CSV.
		key := s.path(h.publicKeyFile())
		if strings.ContainsAny(key, ",\"\n") {
			key = `"` + strings.ReplaceAll(key, `"`, `""`) + `"`
		}
		keys = append(keys, key)
	}

	first := newcomers[0]
	commands := []string{fmt.Sprintf("foxmq members %s %s%s --public-key %s -O %s",
		verb, strings.Join(args, " "), flags, quoteList(keys), s.quotedPath(first.dir()))}
	for _, h := range newcomers[1:] {
		commands = append(commands, "cp "+s.quotedPath(first.file(config.AddressBookFile))+" "+s.quotedPath(h.dir()))
	}
	return strings.Join(commands, " && ")
}

func (s *site) quotedPath(name string) string { return shell.QuotePath(s.path(name)) }

// adminFlag names the hosts that can approve a change, after a space.
func (c *cluster) adminFlag() string {
	asked := c.running()
	if len(asked) == 0 {
		asked = c.answers
	}

	var addrs []string
	for _, a := range asked {
		switch {
		case a.host.removed, a.shutOut:
		case strings.HasPrefix(a.addr, plainScheme): // a URL has another default port
			addrs = append(addrs, a.addr)
		default:
			addrs = append(addrs, strings.TrimSuffix(a.addr, ":"+adminPort))
		}
	}
	return " --admin " + quoteList(addrs)
}
