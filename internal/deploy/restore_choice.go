package deploy

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/booklist"
	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/setup"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// This file decides which cluster a restore starts. Its members are always those of the site. If they
// have the keys of the backup's members, it is the backup's own cluster. Otherwise it is a new one.

// books returns the address books that the site and its members have.
func (r *restore) books() (books []*addressbook.Book) {
	for _, h := range r.members() {
		for _, text := range [][]byte{r.surveys[h].Book, h.Keys.Book} {
			if book, err := addressbook.Parse(config.AddressBookFile, text); err == nil {
				books = append(books, book)
			}
		}
	}
	return books
}

func (r *restore) isOfBackup(book *addressbook.Book) bool {
	if book.Origin().Hash() == r.backup.Founding.Hash() {
		return true
	}

	// The first book of a cluster does not name it once a member has moved.
	return book.Later == nil && r.backup.Founding.CompareKeys(book) == nil
}

// hasNeverRun reports whether neither the site nor a host shows that the members have used their keys.
func (r *restore) hasNeverRun() bool {
	return !slices.ContainsFunc(r.members(), func(h *host) bool {
		hasSigned := slices.Contains(h.node.Histories, setup.HistoryFile(h.Keys.Fingerprint))
		return h.Keys.Delivered || h.Keys.Joining || hasSigned
	})
}

// checkOrigin refuses the backup of another cluster, which may have been named by mistake.
func (r *restore) checkOrigin() error {
	isResumed := r.restoration.Interrupted == r.backup.Founding.ClusterID()
	if r.NewCluster || isResumed || r.hasNeverRun() || slices.ContainsFunc(r.books(), r.isOfBackup) {
		return nil
	}
	return hint.With(errors.New("the backup is of another cluster than the site's"),
		"foxmq restore --check shows its members; --new-cluster restores it all the same")
}

// whyNewCluster says why the backup's own cluster cannot continue, or returns "".
func (r *restore) whyNewCluster() string {
	members := r.members()
	isNewcomer := func(h *host) bool { return r.memberOfBackup(h) == nil }
	isLater := func(book *addressbook.Book) bool {
		return r.isOfBackup(book) && booklist.Of(book).Number > r.backup.List.Number && !book.Later.Proposed
	}
	isOther := func(book *addressbook.Book) bool { return !r.isOfBackup(book) }
	keyless := slices.DeleteFunc(slices.Clone(members), r.hasKey)

	switch {
	case len(members) != len(r.backup.List.Members), slices.ContainsFunc(members, isNewcomer):
		return "the site has other members or keys than the backup"
	case slices.ContainsFunc(r.books(), isLater):
		return "the members have changed since the backup"
	case slices.ContainsFunc(r.books(), isOther): // an old copy of the site must not revive retired keys
		return "the hosts have run another cluster since"
	case len(keyless) > 0:
		return "there is no private key for " + namesOf(keyless)
	case r.NewCluster:
		return "--new-cluster asks for it"
	}
	return ""
}

// needsNewKeys reports whether the site lacks the keys and the address book for a new cluster.
func (r *restore) needsNewKeys() bool {
	isUsed := func(book *addressbook.Book) bool { return book.Later != nil || r.isOfBackup(book) }
	books := r.books()
	for _, h := range r.members() {
		for _, book := range books {
			if listed(book, h) != nil && isUsed(book) {
				return true
			}
		}
		if !r.hasKey(h) {
			return true
		}
	}
	return !r.hasNeverRun()
}

// listed returns the entry of an address book that has a host's key, or nil.
func listed(book *addressbook.Book, h *host) *addressbook.Member {
	for i, m := range book.Members {
		if addressbook.Fingerprint(m.Key) == h.Keys.Fingerprint {
			return &book.Members[i]
		}
	}
	return nil
}

// memberOfBackup returns the member that has a host's key, or nil.
func (r *restore) memberOfBackup(h *host) *membership.Member {
	for i, m := range r.backup.List.Members {
		if addressbook.Fingerprint(m.Key) == h.Keys.Fingerprint {
			return &r.backup.List.Members[i]
		}
	}
	return nil
}

// holdsKey reports whether a member's key is on its host.
func (r *restore) holdsKey(h *host) bool {
	keys := slices.Collect(maps.Values(r.surveys[h].Keys))
	if h.Keys.Fingerprint != "" && slices.Contains(keys, h.Keys.Fingerprint) {
		return true
	}

	// The check finds out whether that is so.
	mayBeElsewhere := slices.Contains(keys, unreadable) || len(keys) == 0 && h.Keys.Key == nil
	return mayBeElsewhere && slices.Contains(h.files.BookKeys, h.Keys.Fingerprint)
}

func (r *restore) hasKey(h *host) bool { return h.Keys.Key != nil || r.holdsKey(h) }

// bookOfBackup returns the address book of the backup's members, at the addresses of their hosts.
func (r *restore) bookOfBackup() (*addressbook.Book, error) {
	book := identity.BookOf(r.backup.Founding, r.backup.List)
	if r.backup.List.Number == 1 {
		book.Later = nil
	}

	for _, h := range r.members() {
		index, _ := book.Find(r.memberOfBackup(h).Key)
		book.Members[index].Addr = r.addressOf(h)
	}
	return book, book.Validate()
}

// addressOf returns where the other members reach a host. Setup has not written the address book of an
// existing cluster, whose nodes may have a network of their own.
func (r *restore) addressOf(h *host) string {
	if h.Existing {
		for _, book := range r.books() {
			if m := listed(book, h); m != nil {
				return m.Addr
			}
		}
	}
	return r.restoration.Address(h.Name)
}

// keysFor returns the address book for a member, and its key unless the host has that.
func (r *restore) keysFor(h *host, book []byte) map[string][]byte {
	keys := map[string][]byte{config.AddressBookFile: book}
	if r.holdsKey(h) {
		return keys
	}

	name := h.Keys.KeyFile
	if _, taken := r.surveys[h].Keys[name]; taken {
		name = setup.KeyFile(h.Keys.Fingerprint) // no other key is overwritten
	}
	keys[name] = h.Keys.Key
	return keys
}

// tokenOf returns the site's token for a follower, or nil.
func tokenOf(d *setup.Delivery) *follower.Token {
	token, _ := follower.ParseToken(strings.TrimSpace(string(d.Files[joinFile])))
	return token
}

// isRevoked reports whether the operator has shut a follower out. A restore must not invite it again.
func (r *restore) isRevoked(h *host) bool {
	token := tokenOf(h.Delivery)
	if token == nil {
		return false
	}

	id := token.Invitation().String()
	knows := func(m *host) bool { return slices.Contains(r.surveys[m].Revoked, id) }
	revokedBefore := r.backup.Invitations[id]
	return revokedBefore || slices.ContainsFunc(r.members(), knows)
}

// staysInvited reports whether a follower's token admits it to the restored cluster, and leads there.
func (r *restore) staysInvited(h *host) bool {
	token := tokenOf(h.Delivery)
	if token == nil || r.book == nil || token.Cluster != r.backup.Founding.Domain() {
		return false
	}

	_, isKnown := r.backup.Invitations[token.Invitation().String()]
	return isKnown && slices.ContainsFunc(r.book.Members, func(m addressbook.Member) bool {
		return slices.Contains(token.Addrs, m.Addr)
	})
}

// warnOfFormerMembers names the backup's members that the site lacks. The restore cannot stop them.
func (r *restore) warnOfFormerMembers() {
	addrs := container.Map(r.members(), r.addressOf)

	var former []string
	for _, m := range r.backup.List.Members {
		if at, found := r.backup.Founding.Find(m.Key); found {
			m.Addr = cmp.Or(m.Addr, r.backup.Founding.Members[at].Addr) // the first list has no addresses
		}
		if !slices.Contains(addrs, m.Addr) {
			former = append(former, m.Addr)
		}
	}
	if len(former) > 0 {
		r.Warn(fmt.Sprintf("the backup's members were also at %s; make sure that no node runs there any more",
			strings.Join(former, ", ")))
	}
}
