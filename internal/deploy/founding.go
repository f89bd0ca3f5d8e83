package deploy

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/node/recovery"
	"github.com/foxmq/foxmq/internal/setup"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// hasData reports whether a data directory has been part of a cluster, or has a backup's state.
func hasData(dir string) bool { return store.ShowsUse(dir) || store.IsRestored(dir) }

// hasTakenPart reports whether a member is or was part of a cluster. A node that only waits for the other
// founders writes neither data nor a history file.
func (h *host) hasTakenPart() bool {
	hasSigned := func(key string) bool { return slices.Contains(h.node.Histories, setup.HistoryFile(key)) }
	keys := append([]string{h.Keys.Fingerprint}, h.files.BookKeys...)
	return h.node.Orders || h.files.HasData || slices.ContainsFunc(keys, hasSigned)
}

func (n *Node) awaitsFounders() bool { return strings.HasSuffix(n.Reason, recovery.AwaitsFounders) }

// isUnfounded reports whether all members of the site show that the cluster has never been founded. Only
// then may their address books be replaced, so that a first deploy can be corrected.
func (r *run) isUnfounded() bool {
	members := r.members()
	if len(members) < r.clusterSize() {
		return false
	}

	var anyWasStarted, anyHasBook bool
	for _, h := range members {
		if h.Keys.FoundingBook == nil || h.hasTakenPart() {
			return false
		}
		anyWasStarted = anyWasStarted || h.Keys.Delivered
		anyHasBook = anyHasBook || h.has(config.AddressBookFile)
	}
	return anyHasBook || !anyWasStarted // else they may have lost their disks
}

// planFounding makes the members of a cluster that was never founded its founders.
func (r *run) planFounding() {
	if !r.isUnfounded() {
		return
	}

	for _, h := range r.members() {
		r.hasNewBook = r.hasNewBook || !bytes.Equal(h.Keys.Book, h.Keys.FoundingBook) || len(r.site.Steps) > 0
		h.founds = true
		h.Keys.Book = h.Keys.FoundingBook
		h.Keys.Joining = false
	}
}

// keepNewBook notes a corrected address book in the site. The founders may have met since the plan.
func (r *run) keepNewBook(ctx context.Context) error {
	if !r.hasNewBook {
		return nil
	}

	r.refresh(r.members())
	if slices.ContainsFunc(r.members(), (*host).hasTakenPart) {
		return hint.With(errors.New("the members have just founded the cluster with their earlier address book"),
			"foxmq setup shows how to change a running cluster")
	}
	return r.site.KeepFoundingBooks(ctx)
}

// correctBook replaces the address book of an earlier attempt to found the cluster.
func (h *host) correctBook() {
	if !h.founds || h.files.Digests[config.AddressBookFile] == setup.Digest(h.Keys.Book) {
		return
	}

	if h.change.Keys == nil {
		h.change.Keys = map[string][]byte{}
	}
	h.change.Keys[config.AddressBookFile] = h.Keys.Book
}

// noteMissingFounders spares the others the wait if a member is left out, since founding takes all members.
func (r *run) noteMissingFounders() {
	missing := slices.DeleteFunc(slices.Clone(r.hosts), func(h *host) bool { return !h.Member || h.leftOut == nil })
	present := r.where(func(h *host) bool { return h.Member && h.leftOut == nil && !h.Keys.Joining })
	asked := container.Count(r.hosts, func(h *host) bool { return h.Member })
	if asked < r.clusterSize() { // the others may have the cluster's data
		return
	}
	if len(missing) == 0 || len(present) == 0 || slices.ContainsFunc(r.members(), (*host).hasTakenPart) {
		return
	}

	r.Warn("a new cluster waits for all its members, so it will not be ready without " + namesOf(missing))
	for _, h := range present {
		h.lacksFounders = true
	}
}
