package setup

import (
	"bytes"
	"cmp"
	"fmt"
	"net"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/shell"
)

// planAddresses makes the address books follow the members' names and settings.
func (s *site) planAddresses(c *cluster) error {
	anyMoves := false
	for _, h := range s.record.members() {
		if err := s.followSettings(h, c); err != nil {
			return err
		}

		if h.formerAddr != "" && h.formerAddr != h.clusterAddr() {
			anyMoves = true
			s.moveInBooks(h)
			if h.MovedFrom == "" || c.hasAddress(h.formerAddr) { // else the members still have an earlier one
				h.MovedFrom = h.formerAddr
			}
		}
	}

	if anyMoves {
		s.warnOfStaleInvitations()
	}
	s.explainMoves(c)
	return nil
}

// followSettings records the port on which a member listens for other nodes.
func (s *site) followSettings(h *host, c *cluster) error {
	settings, err := s.settingsOf(h)
	if err != nil {
		return err
	}

	port := h.listenPort(settings)
	h.Forwarded = port != 0 && h.Port == 0 && (h.Forwarded || s.wasForwarded(h, c))

	// A port that the operator has named stays, since a router may forward it.
	if (h.Port != 0 || h.Forwarded) && port != 0 && port != h.ListenPort {
		s.warnf("%s listens on port %d, but other nodes dial %s; unless that is forwarded, use --rename %[1]s=%[4]s",
			h.Name, port, h.clusterAddr(), (&host{id: h.id, Port: port}).clusterAddr())
	}
	h.ListenPort = port
	return nil
}

// listenPort returns the port of cluster-addr, or 0 if that is the one which setup would choose.
func (h *host) listenPort(settings inForce) int {
	_, text := settings.address(clusterListener)
	port, _ := strconv.Atoi(text)
	if !settings.Changed(clusterListener.addr) || port == cmp.Or(h.Port, clusterPort) {
		return 0
	}
	return port
}

// wasForwarded reports whether release 0.5.0 has left a member that listens on another port than the
// others dial. That release ignored cluster-addr, and wrote no earlierFile.
func (s *site) wasForwarded(h *host, c *cluster) bool {
	if h.added || h.ListenPort != 0 || s.draft.has(earlierFile) {
		return false
	}

	name := h.file(config.SettingsFile)
	before, _ := s.readSettings(name, s.draft.before(name)) // a mistake there may be mended by now
	port := h.listenPort(before)
	return port != 0 && !c.hasAddress((&host{id: h.id, Port: port}).clusterAddr())
}

// moveInBooks changes a member's address in the address books that the site has.
func (s *site) moveInBooks(moved *host) {
	from := []byte(strconv.Quote(moved.formerAddr))
	to := []byte(strconv.Quote(moved.clusterAddr()))

	for _, h := range s.record.members() {
		for _, dir := range []string{h.dir(), path.Join(deliveredDir, h.Name)} {
			name := path.Join(dir, config.AddressBookFile)
			if text, _ := s.draft.read(name); bytes.Contains(text, from) {
				s.draft.write(name, bytes.ReplaceAll(text, from, to), publicMode)
			}
		}
	}
}

// explainMoves reports how to change the books that running nodes keep, until all have done that.
func (s *site) explainMoves(c *cluster) {
	members := s.record.members()
	allAnswer := !slices.ContainsFunc(c.answers, func(a *answer) bool { return a.ownKey() == "" && !a.shutOut })
	mayHaveRun := func(h *host) bool { return h.Stage != stageFounding }
	noneHasRun := c.members == nil && !slices.ContainsFunc(members, mayHaveRun)

	for _, h := range members {
		isDone := c.members != nil && !c.hasAddress(h.MovedFrom) && (allAnswer || c.lone() != nil)
		if isDone || noneHasRun || h.MovedFrom == h.clusterAddr() {
			h.MovedFrom = ""
		}
	}

	if line := s.editOfBooks(); line != "" {
		names := container.Map(members, func(h *host) string { return h.Name })
		s.step("Members have moved. Run this in the configuration directory on "+strings.Join(names, ", ")+
			". Running nodes reload the book:", line)
	}
}

// editOfBooks returns the command that gives an address book the moved members' addresses, or "".
func (s *site) editOfBooks() string {
	var edits []string
	for _, h := range s.record.members() {
		if h.MovedFrom != "" {
			edit := fmt.Sprintf(`s/"%s"/"%s"/`, regexp.QuoteMeta(h.MovedFrom), h.clusterAddr())
			edits = append(edits, "-e "+shell.Quote(edit))
		}
	}
	if len(edits) == 0 {
		return ""
	}

	// The sed of macOS needs a suffix for the earlier file.
	return "sed -i.bak " + strings.Join(edits, " ") + " " + config.AddressBookFile
}

// checkPortsAreKnown fails if running members dial a port that a member leaves at its next start.
// Restarting such members one by one would cut them off from each other.
func (s *site) checkPortsAreKnown() error {
	if s.surveyed.isUnfounded() {
		return nil
	}

	for _, h := range s.record.members() {
		if name, _, _ := net.SplitHostPort(h.MovedFrom); name == h.id && s.surveyed.hasAddress(h.MovedFrom) {
			err := fmt.Errorf("%s moves to %s, but members still dial %s", h.Name, h.clusterAddr(), h.MovedFrom)
			return hint.With(err, "first run this in the configuration directory on all members: %s", s.editOfBooks())
		}
	}
	return nil
}

// hasAddress reports whether any host that answers has a member at an address.
func (c *cluster) hasAddress(addr string) bool {
	return addr != "" && slices.ContainsFunc(c.answers, func(a *answer) bool {
		return slices.ContainsFunc(a.members, func(m admin.Member) bool { return m.Address == addr })
	})
}

// warnOfStaleInvitations reports the followers whose tokens lead to no member any more.
func (s *site) warnOfStaleInvitations() {
	addrs := container.Map(s.record.members(), (*host).clusterAddr)
	for _, h := range s.record.Hosts {
		token, err := follower.ParseToken(s.readSecret(h.file(joinFile)))
		if err == nil && !slices.ContainsFunc(token.Addrs, func(a string) bool { return slices.Contains(addrs, a) }) {
			s.warnf("the invitation of %s has only earlier addresses; once the members have moved, "+
				"--follower %[1]s --remove %[1]s makes another", h.Name)
		}
	}
}
