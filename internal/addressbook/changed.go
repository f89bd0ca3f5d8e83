package addressbook

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Later holds the extra content that an address book has once the cluster's members have changed.
// It tells a node that has only the book and its own key which cluster to join, so that the node
// does not create a new cluster.
type Later struct {
	Founding *Book  // the book that the cluster was created with, which identifies it
	List     uint64 // sequence number of this list of members
	Proposed bool   // the book was written while this list was only proposed, before the cluster had accepted it
	Numbers  []int  // member numbers, in the order of the book
}

// Origin returns the book that the cluster was created with (the founding book). If b.Later is nil,
// that is b itself.
func (b *Book) Origin() *Book {
	if b.Later != nil {
		return b.Later.Founding
	}
	return b
}

// Number returns the member number of the member at an index of the book.
func (b *Book) Number(index int) int {
	if b.Later != nil {
		return b.Later.Numbers[index]
	}
	return index
}

// laterTable is the TOML table that stores a Later. The founding book is stored as base64 of its
// canonical encoding, so that an operator's search and replace of addresses does not change it.
type laterTable struct {
	List     uint64 `toml:"list"`
	Proposed bool   `toml:"proposed"`
	Founding string `toml:"founding-book"`
}

// later parses the table [cluster] and the member numbers. Without that table the numbers
// are ignored.
func (f *file) later() (*Later, error) {
	if f.Cluster == nil {
		return nil, nil
	}

	// After an error the data is incomplete, and Decode refuses it.
	encoded, _ := base64.StdEncoding.DecodeString(f.Cluster.Founding)
	founding, err := Decode(encoded)
	if err != nil || f.Cluster.List < 2 {
		return nil, errors.New("[cluster] is not as foxmq wrote it; copy the address book of a member")
	}
	l := &Later{Founding: founding, List: f.Cluster.List, Proposed: f.Cluster.Proposed}
	for i, a := range f.Addresses {
		if a.Node == nil || *a.Node < 0 || *a.Node >= event.MaxMembers || slices.Contains(l.Numbers, *a.Node) {
			return nil, &memberError{
				i, "node", fmt.Errorf("want a number from 0 to %d that no other member has", event.MaxMembers-1),
			}
		}
		l.Numbers = append(l.Numbers, *a.Node)
	}
	return l, nil
}

func (l *Later) text() string {
	text := fmt.Sprintf(
		"# Addresses may be edited. To change members, run 'foxmq members'; the nodes then rewrite this file.\n\n"+
			"[cluster]\nlist = %d\nfounding-book = %q\n",
		l.List, base64.StdEncoding.EncodeToString(l.Founding.Encode()))
	if l.Proposed {
		text += "proposed = true\n"
	}
	return text
}
