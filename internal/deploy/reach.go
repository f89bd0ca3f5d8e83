package deploy

import (
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/setup"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// A probe may err: a firewall may admit only the service's user, and a name may appear only once the node
// runs. So a finding is a warning, and the nodes start. It only shortens the wait if they confirm it.

// meetingTime is how long nodes get to refute a finding.
const meetingTime = patience / 2

const (
	howToResolve = "add the name to DNS or /etc/hosts there, or run foxmq setup with --rename HOST=ADDRESS"
	howToOpen    = "open that UDP port in the firewalls, or run foxmq setup with --rename HOST=ADDRESS:PORT"
	howToMeet    = "see that the hosts resolve these names, and that no firewall drops UDP to these ports; " +
		"foxmq setup corrects a host with --rename or --remove; then deploy again"
)

// failedLookup finds the warning of foxmq check that a finding replaces.
var failedLookup = regexp.MustCompile(`^other nodes cannot reach a member: .*: lookup `)

// isNewcomer reports whether the run starts a node that has yet to reach the members.
func (h *host) isNewcomer() bool {
	isNew := !h.hasTakenPart()
	if !h.Member {
		isNew = !h.has(config.SettingsFile) || h.files.Unfinished
	}
	return isNew && h.leftOut == nil && h.action != nothing && !h.node.Ready
}

// dialed returns the address under which a host reaches each member, also itself.
func (r *run) dialed(h *host) map[*setup.Delivery]string {
	// The site may be damaged or lack these files; the check has judged the host's.
	addrs := map[*setup.Delivery]string{}
	token := tokenOf(h.Delivery)
	book, bookErr := addressbook.Parse(config.AddressBookFile, h.Keys.Book)

	for _, d := range r.site.Hosts {
		hasKey := func(m addressbook.Member) bool { return addressbook.Fingerprint(m.Key) == d.Keys.Fingerprint }
		addr := ""
		if h.Member && bookErr == nil {
			addr = container.Find(book.Members, hasKey).Addr
		} else if !h.Member && token != nil {
			addr = container.Find(token.Addrs, d.IsCalled)
		}
		if d.Member && addr != "" {
			addrs[d] = addr
		}
	}
	return addrs
}

// hostOf returns nil for a host that is not part of the run.
func (r *run) hostOf(d *setup.Delivery) *host {
	return container.Find(r.hosts, func(h *host) bool { return h.Delivery == d })
}

// probe warns of the names and ports at which newcomers and members do not reach each other. Hosts of
// release 0.6.0 refuse to take part.
func (r *run) probe() {
	newcomers := r.where((*host).isNewcomer)
	if len(newcomers) == 0 {
		return
	}
	pace.Parallel(newcomers, func(_ int, h *host) { h.listen() })

	// Members also dial a new member. Its own book has its address.
	ways := map[*host]map[*setup.Delivery]string{}
	for _, h := range slices.Concat(r.members(), newcomers) {
		ways[h] = map[*setup.Delivery]string{}
	}
	for _, h := range newcomers {
		addrs := r.dialed(h)
		for d, addr := range addrs {
			ways[h][d] = addr
			if other := r.hostOf(d); ways[other] != nil && h.Member && !slices.Contains(newcomers, other) {
				ways[other][h.Delivery] = addrs[h.Delivery]
			}
		}
		delete(ways[h], h.Delivery)
	}

	pace.Parallel(r.included(), func(_ int, h *host) { r.probeFrom(h, ways[h]) })
	for _, h := range newcomers {
		h.isNew = true
		h.isCutOff = r.isCutOff(h)
	}
}

func (h *host) listen() {
	if h.Member {
		_, err := h.conn.call(request{Op: opListen})
		h.listens = err == nil
	}
}

// listens reports whether a member should answer a probe.
func (r *run) listens(d *setup.Delivery) bool {
	h := r.hostOf(d)
	if h == nil || h.files == nil {
		return d.Keys.Delivered && slices.ContainsFunc(r.site.Hosts, wasAddedLater)
	}
	return h.listens || h.node.Running && !slices.Contains(h.causes, clusterAddrSetting)
}

// wasAddedLater reports whether a host shows that the cluster has run.
func wasAddedLater(d *setup.Delivery) bool { return !d.Member || d.Keys.Joining }

func (r *run) probeFrom(h *host, addrs map[*setup.Delivery]string) {
	members := slices.DeleteFunc(slices.Clone(r.site.Hosts), func(d *setup.Delivery) bool { return addrs[d] == "" })
	if len(members) == 0 {
		return
	}
	targets := container.Map(members, func(d *setup.Delivery) Target {
		return Target{Addr: addrs[d], Listens: r.listens(d)}
	})
	answer, err := h.conn.call(request{Op: opProbe, Targets: targets})
	if err != nil || len(answer.Targets) != len(targets) {
		return
	}

	h.warnings = slices.DeleteFunc(h.warnings, failedLookup.MatchString)
	h.probed = map[*setup.Delivery]Target{}
	for i, t := range answer.Targets {
		t.Addr = targets[i].Addr
		h.probed[members[i]] = t
		if name, _, _ := net.SplitHostPort(t.Addr); t.Unresolved {
			h.warnings = append(h.warnings, fmt.Sprintf("cannot resolve the name %s; %s", name, howToResolve))
		} else if t.Silent {
			h.warnings = append(h.warnings, fmt.Sprintf("no answer from %s over UDP; %s", t.Addr, howToOpen))
		}
	}
}

// failsToReach reports whether the probe has found no way from the host to a member.
func (h *host) failsToReach(d *setup.Delivery) bool {
	return h.probed[d].Unresolved || h.probed[d].Silent
}

// isCutOff reports whether the findings keep a newcomer from becoming ready. One direction is enough for
// two members. A founder needs all others, and any other node at least one.
func (r *run) isCutOff(h *host) bool {
	cut := 0
	for d := range h.probed {
		other := r.hostOf(d)
		mayDialBack := h.Member && (other == nil || !other.failsToReach(h.Delivery))
		if h.failsToReach(d) && !mayDialBack {
			cut++
		}
	}
	return cut > 0 && (h.founds || cut == len(h.probed))
}

// isAlone reports whether a running node lacks the members that it needs.
func (h *host) isAlone() bool {
	n := &h.node
	mayNotHaveJoined := !h.Member && h.isNew // until then, a follower has no admin listener
	seesNobody := !n.Silent && len(n.Peers) == 0 && (n.Unasked == "" || mayNotHaveJoined)
	return n.Running && !n.Orders && (n.awaitsFounders() || seesNobody)
}

// waitsInVain reports whether a node confirms the findings, or waits for a founder that has stopped again.
func (r *run) waitsInVain(h *host) bool {
	anyStopped := slices.ContainsFunc(r.members(), func(m *host) bool { return m.begun && !m.node.Running })
	return h.isCutOff && h.isAlone() || anyStopped && h.node.awaitsFounders()
}

// troubleOf is a host's trouble, but names the network if that is the likely cause. The node itself cannot
// know that the other members run.
func (r *run) troubleOf(h *host) error {
	trouble := h.trouble()
	if trouble == nil || !h.isAlone() || h.wasReady {
		return trouble
	}

	var unresolved, unreached []string
	addrs := r.dialed(h)
	for _, d := range r.site.Hosts {
		other := r.hostOf(d)
		runs := other != nil && other.node.Running || h.failsToReach(d)
		hasAnswered := h.probed[d].Listens && !h.failsToReach(d)
		switch {
		case addrs[d] == "", d == h.Delivery, h.sees(other), !runs:
		case hasAnswered && !h.node.awaitsFounders():
		case h.probed[d].Unresolved:
			name, _, _ := net.SplitHostPort(addrs[d])
			unresolved = append(unresolved, name)
		default:
			unreached = append(unreached, addrs[d])
		}
	}

	switch {
	case len(unresolved) > 0:
		err := errors.New("it runs, but cannot resolve these names of members: " + strings.Join(unresolved, ", "))
		return hint.With(err, "%s; then deploy again", howToResolve)
	case len(unreached) == 0:
		return trouble
	case h.node.awaitsFounders():
		trouble = errors.New("it runs, but has no connection over UDP with " + strings.Join(unreached, ", "))
	default:
		trouble = fmt.Errorf("%w; it has no connection over UDP with %s", trouble, strings.Join(unreached, ", "))
	}
	return hint.With(trouble, howToMeet)
}

// sees reports whether the node is connected with that of another host, which may be nil.
func (h *host) sees(other *host) bool {
	return other != nil && len(other.node.Members) > 0 && slices.Contains(h.node.Peers, other.node.Number)
}
