package identity

import (
	"errors"
	"fmt"
	"strings"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/membership"
)

// Refusal explains why a node does not start with the given files. The files have not been changed.
type Refusal struct {
	cause  string
	remedy string
}

func refuse(remedy, cause string, args ...any) *Refusal {
	return &Refusal{cause: fmt.Sprintf(cause, args...), remedy: remedy}
}

func (r *Refusal) Error() string { return r.cause }

// Hint says what to do about it.
func (r *Refusal) Hint() string { return r.remedy }

// otherKeys returns the Refusal of a data directory whose cluster has other keys than the address book.
func otherKeys(dir, path string, l *membership.List, err error) error {
	differ, ok := errors.AsType[*addressbook.KeysError](err)
	if !ok && !errors.Is(err, errOtherCluster) {
		return err
	}
	if !ok || len(differ.Missing) == len(l.Members) {
		return refuse("use that cluster's address book, or a new directory: --data-dir",
			"%s belongs to another cluster: no key of it is in %s", dir, path)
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
		parts = append(parts, fmt.Sprintf("it lacks that of node %d (%s)", number, addressbook.Fingerprint(key)))
	}
	for _, key := range differ.Added[:min(len(differ.Added), maxNamed)] {
		parts = append(parts, "it adds "+addressbook.Fingerprint(key))
	}
	if more := len(differ.Missing) + len(differ.Added) - len(parts); more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(parts, ", ")
}
