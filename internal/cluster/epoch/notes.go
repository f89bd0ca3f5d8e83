package epoch

import (
	"crypto/ecdsa"
	"errors"
	"fmt"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Notes holds the facts about epochs that a member stores next to its checkpoints. The zero value
// describes a member in epoch 0 that has lost no events.
type Notes struct {
	Links     []Link // the links between all epochs from 0 to the current one
	Forgotten bool   // the member has lost events that it signed in this epoch, and has created none since

	// The member has signed ("sealed") the state that ends this epoch, and must create no more
	// events in it.
	Sealed bool

	BeganEmpty bool // the current epoch began with an empty state, and this member signed that state
	Behind     bool // the member has missed a change of members, so it cannot catch up from its old data
}

// Number returns the number of the current epoch.
func (n *Notes) Number() uint64 { return uint64(len(n.Links)) }

// Domains returns the domains of all epochs, the current one last. A domain is the hash that binds
// signatures to one epoch. The argument first is the domain of epoch 0.
func (n *Notes) Domains(first event.Domain) []event.Domain {
	domains := []event.Domain{first}
	for i := range n.Links {
		domains = append(domains, n.Links[i].Next())
	}
	return domains
}

// Domain returns the domain of the current epoch. The argument first is the domain of epoch 0.
func (n *Notes) Domain(first event.Domain) event.Domain {
	return n.Domains(first)[len(n.Links)]
}

// Lists returns the list of members of each epoch, the current one last. The argument keys holds
// the founding members' keys.
func (n *Notes) Lists(keys []*ecdsa.PublicKey) []*membership.List {
	lists := []*membership.List{membership.Founding(keys)}
	for i, l := range n.Links {
		lists = append(lists, lists[i])
		if l.Change != nil {
			lists[i+1] = l.Change.List
		}
	}
	return lists
}

// List returns the members of the current epoch.
func (n *Notes) List(keys []*ecdsa.PublicKey) *membership.List { return n.Lists(keys)[len(n.Links)] }

// Follow verifies further links, each against the members of the epoch that it ends, and returns
// the notes for the epoch to which they lead. The argument keys holds the founding members' keys,
// and first is the domain of epoch 0. A change of members does not clear Forgotten, because the
// member may have signed the lost events after the change.
func (n *Notes) Follow(links []Link, keys []*ecdsa.PublicKey, first event.Domain) (Notes, error) {
	domain := n.Domain(first)
	list := n.List(keys)
	forgotten := n.Forgotten
	for _, l := range links {
		switch {
		case l.Change != nil && l.Change.Proves(list, domain):
			list = l.Change.List
		case l.Change == nil && l.Verify(list.Keys(), domain) == nil:
			forgotten = false
		default:
			return Notes{}, ErrLink
		}
		domain = l.Next()
	}
	return Notes{Links: slices.Concat(n.Links, links), Forgotten: forgotten}, nil
}

// notesVersion is the first byte of encoded notes.
const notesVersion = 1

// flags returns the fields that the second byte of encoded notes holds, from its lowest bit on.
func (n *Notes) flags() []*bool { return []*bool{&n.Forgotten, &n.Sealed, &n.BeganEmpty, &n.Behind} }

// Append appends the notes' encoding.
func (n *Notes) Append(dst []byte) []byte {
	flags := byte(0)
	for bit, set := range n.flags() {
		if *set {
			flags |= 1 << bit
		}
	}

	dst = append(dst, notesVersion)
	dst = append(dst, flags)
	return AppendLinks(dst, n.Links)
}

// ErrNotes is returned if encoded notes are corrupt or were written by a newer program.
var ErrNotes = errors.New("epoch notes are corrupt or from a newer version")

// DecodeNotes decodes the output of Append. Empty input gives the zero Notes.
func DecodeNotes(b []byte) (n Notes, err error) {
	if len(b) == 0 {
		return n, nil
	}
	if len(b) < 2 || b[0] != notesVersion || b[1]>>len(n.flags()) != 0 {
		return n, ErrNotes
	}

	for bit, set := range n.flags() {
		*set = b[1]>>bit&1 == 1
	}
	n.Links, err = DecodeLinks(b[2:])
	if err != nil {
		return Notes{}, fmt.Errorf("%w: %w", ErrNotes, err)
	}
	n.BeganEmpty = n.BeganEmpty && len(n.Links) > 0
	return n, nil
}
