package identity

import (
	"crypto/ecdsa"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// owner identifies the cluster and the member that a data directory belongs to, as far as its
// contents show.
type owner struct {
	founding *addressbook.Book // the book of the cluster for which the events are signed; nil if no known book matches
	chain    chain             // the cluster's lists of members; set by the method belongs
	node     int               // the member number, or unknown if the directory has no identity file
	alone    bool              // the node ran without an address book
	empty    bool              // there are no events
}

const unknown = -1

// ownerOf determines the owner of a data directory. It checks the signatures of the events
// against the address books stored in the directory, and against the current address book if that
// is not nil.
func ownerOf(dir string, present *addressbook.Book) (owner, error) {
	sample, err := store.ReadSample(dir)
	if err != nil {
		return owner{}, err
	}
	links, noted := epochsOf(dir).Links, readNote(dir)
	alone, _ := addressbook.Load(aloneFile(dir, config.AddressBookFile)) // nil if there is none
	switch {
	case sample.Record == nil && sample.Base == nil:
		return owner{node: unknown, empty: true, alone: alone != nil && noted == nil}, nil
	case noted != nil && signedFor(noted.founding, &sample, links):
		return owner{founding: noted.founding, node: noted.node}, nil
	case present != nil && signedFor(present.Origin(), &sample, links):
		return owner{founding: present.Origin(), node: unknown}, nil
	case alone != nil && signedFor(alone, &sample, links):
		return owner{founding: alone, alone: true}, nil
	case noted != nil && unsigned(&sample):
		return owner{founding: noted.founding, node: noted.node}, nil
	case alone != nil && unsigned(&sample):
		return owner{founding: alone, alone: true}, nil
	}
	return owner{node: unknown}, nil
}

// belongs returns a refusal if the directory's data and the current address book belong to
// different clusters.
func (o *owner) belongs(dir, path string, present *addressbook.Book) error {
	switch {
	case o.alone:
		return refuse("to continue alone, or to grow by foxmq members add, move "+path+" and the key away; "+
			"to join the cluster without these data, move "+dir+" away",
			"%s is from when this node ran alone, and cannot join a cluster", dir)
	case o.founding == nil:
		return refuse("start this node once with the address book that it had before; then addresses may change",
			"%s was written with another address book than %s", dir, path)
	}
	o.chain = chainOf(dir, o.founding)
	return otherKeys(dir, path, o.chain.last(), o.chain.fits(o.founding, present))
}

// epochsOf returns a data directory's notes about epochs. If they are unreadable it returns empty
// notes, and the node reports the error later, when it starts.
func epochsOf(dir string) epoch.Notes {
	b, _ := store.ReadNotes(dir)
	notes, _ := epoch.DecodeNotes(b)
	return notes
}

// signedFor reports whether the directory belongs to the cluster that first started with the given
// address book. It does if that cluster's members have signed an event in the directory, or have
// signed the state with which a later epoch began.
func signedFor(founding *addressbook.Book, sample *store.Sample, links []epoch.Link) bool {
	if len(links) > 0 {
		_, err := (&epoch.Notes{}).Follow(links, founding.Keys(), founding.Domain())
		return err == nil
	}
	return signedByMember(firstEvent(sample, founding.Domain()), founding.Keys())
}

func signedByMember(e *event.Event, keys []*ecdsa.PublicKey) bool {
	return e != nil && e.Creator < len(keys) && e.Verify(keys[e.Creator])
}

// unsigned reports whether the directory contains no signed event. That is the case just after a
// restore from another cluster's backup.
func unsigned(sample *store.Sample) bool {
	if sample.Record != nil {
		return false
	}
	base, err := driver.DecodeSnapshot(sample.Base, event.Domain{})
	return err == nil && len(base.Events)+len(base.Last) == 0
}

func firstEvent(sample *store.Sample, domain event.Domain) *event.Event {
	if sample.Record != nil {
		e, _, _ := event.Decode(sample.Record, domain)
		return e
	}
	base, err := driver.DecodeSnapshot(sample.Base, domain)
	if err != nil {
		return nil
	}
	if events := slices.Concat(base.Events, base.Last); len(events) > 0 {
		return events[0]
	}
	return nil
}

// Ours reports whether a record of the log was signed for this node's cluster, in any of
// its epochs.
func (id *Identity) Ours(record []byte) bool {
	epochs := epochsOf(id.DataDir)
	lists := epochs.Lists(id.Founding.Keys())
	for i, domain := range slices.Backward(epochs.Domains(id.Founding.Domain())) {
		if signedByMember(firstEvent(&store.Sample{Record: record}, domain), lists[i].Keys()) {
			return true
		}
	}
	return false
}

// First reports whether a record can be the first one in the log of a node that started without
// data. Such a record is a member's event of round 1 without parents.
func (id *Identity) First(record []byte) bool {
	e := firstEvent(&store.Sample{Record: record}, id.Founding.Domain())
	return signedByMember(e, id.Founding.Keys()) && e.BirthRound == 1 && len(e.Parents) == 0
}

// refuse explains why a node does not start with the given files, and what to do about it. The
// files have not been changed.
func refuse(remedy, cause string, args ...any) error {
	return hint.With(fmt.Errorf(cause, args...), "%s", remedy)
}

// errForeignData is in the refusal of data whose cluster has nothing in common with the address book.
var errForeignData = errors.New("belongs to another cluster")

// otherKeys turns an error of chain.fits into a refusal that says how the address book's keys
// differ from those of the members in l.
func otherKeys(dir, path string, l *membership.List, err error) error {
	differ, ok := errors.AsType[*addressbook.KeysError](err)
	if !ok && !errors.Is(err, errOtherCluster) {
		return err
	}
	if !ok || len(differ.Missing) == len(l.Members) {
		return refuse("use that cluster's address book, or a new directory: --data-dir",
			"%s %w: none of that cluster's keys is in %s", dir, errForeignData, path)
	}
	return refuse("restore the keys: addresses may be edited, members change by foxmq members",
		"%s has other keys than the cluster of %s: %s", path, dir, difference(l, differ))
}

// maxNamed limits the missing or added keys that an error names.
const maxNamed = 4

// difference names the keys that a book lacks or adds.
func difference(l *membership.List, differ *addressbook.KeysError) string {
	var parts []string
	for _, key := range differ.Missing[:min(len(differ.Missing), maxNamed)] {
		number := l.Members[l.Find(key)].Number
		parts = append(parts, fmt.Sprintf("it lacks the key of node %d (%s)", number, addressbook.Fingerprint(key)))
	}
	for _, key := range differ.Added[:min(len(differ.Added), maxNamed)] {
		parts = append(parts, "it adds "+addressbook.Fingerprint(key))
	}
	if more := len(differ.Missing) + len(differ.Added) - len(parts); more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(parts, ", ")
}
