package setup

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/node/recovery"
)

// A first deploy may fail because of a wrong name, port or host. Until the cluster is founded, its address
// book may change freely, and no member could approve a change. Only the hosts' disks prove that it never
// was. So setup offers the book for the present members, and deploy decides.

// awaitsFounders reports whether a node has no data, and waits for other members to found the cluster.
func awaitsFounders(ctx context.Context, node Node) bool {
	status, _, err := node.Status(ctx)
	return err == nil && strings.HasSuffix(status.Reason, recovery.AwaitsFounders)
}

// isUnfounded reports whether members answer, and all of these wait to found the cluster. So does one that
// has lost its disk, so no silent member may stay that has run before.
func (c *cluster) isUnfounded() bool {
	mayHaveData := func(a *answer) bool {
		if a.ownKey() != "" {
			return !a.awaitsFounders
		}
		return a.host.Stage == "" && !a.host.removed
	}
	return c.members != nil && !slices.ContainsFunc(c.answers, mayHaveData)
}

// explainFounding says that a change of members or addresses may need no other command than deploy.
func (s *site) explainFounding(named *selection, c *cluster) {
	anyLeaves := slices.ContainsFunc(named.removed, (*host).isMember)
	anyHasRun := slices.ContainsFunc(s.record.members(), func(h *host) bool { return h.Stage == "" })

	switch {
	case c.isUnfounded() && (anyLeaves || len(named.members)+len(named.renamed) > 0):
		s.notef("the members still wait to found the cluster; foxmq deploy gives them the new address book")
	case c.members == nil && !anyHasRun && (anyLeaves || len(named.members) > 0):
		s.notef("if the cluster has never been ready, skip foxmq members; foxmq deploy founds it with these members")
	}
}

// bookFile returns where the site keeps a member's address book.
func (h *host) bookFile() string {
	if h.Stage == "" {
		return path.Join(deliveredDir, h.Name, config.AddressBookFile)
	}
	return h.file(config.AddressBookFile)
}

// foundingBooks returns the address books with which the site's members would found the cluster. It returns
// nil if the site shows that the cluster exists, or has no founder left whose disk could tell.
func (s *site) foundingBooks() map[*host][]byte {
	members := s.record.members()
	books := map[*host]*addressbook.Book{}
	listed := map[string]addressbook.Member{}
	for _, h := range members {
		text, _ := s.draft.read(h.bookFile())
		book, err := addressbook.Parse(config.AddressBookFile, text)
		switch {
		case h.Existing, s.isShutOut(h), err == nil && book.Later != nil:
			return nil
		case err == nil:
			books[h] = book
			for _, m := range book.Members {
				listed[addressbook.Fingerprint(m.Key)] = m
			}
		}
	}

	present, err := s.bookOfMembers(listed)
	if err != nil || len(books) == 0 {
		return nil
	}
	texts := map[*host][]byte{}
	for _, h := range members {
		if own := books[h]; own != nil && own.CompareKeys(present) == nil {
			texts[h], _ = s.draft.read(h.bookFile())
		} else if texts[h], err = present.Text(); err != nil {
			return nil
		}
	}
	return texts
}

// bookOfMembers lists the site's members. Those that a book has keep their addresses, which may be edited.
func (s *site) bookOfMembers(listed map[string]addressbook.Member) (*addressbook.Book, error) {
	book := &addressbook.Book{}
	for _, h := range s.record.members() {
		member, isListed := listed[h.Key]
		if !isListed {
			key, err := addressbook.LoadPublicKey(s.draft.source(h.publicKeyFile()))
			if err != nil {
				return nil, err
			}
			member = addressbook.Member{Key: key, Addr: h.clusterAddr()}
		}
		book.Members = append(book.Members, member)
	}
	return book, book.Validate()
}

// planFounding makes all members founders, if deploy has asked for that.
func (s *site) planFounding() {
	if !s.founds {
		return
	}

	for h, text := range s.foundingBooks() {
		if h.Stage == stageJoining {
			h.Stage = stageFounding
		}
		h.MovedFrom = ""
		s.draft.write(h.bookFile(), text, publicMode)
	}
}

// KeepFoundingBooks notes in the site that its members found the cluster with Keys.FoundingBook.
func (all *Deliveries) KeepFoundingBooks(ctx context.Context) error {
	all.Steps = nil // no book is left to edit

	cfg := all.config
	if cfg.Dir == "" {
		return nil // the deliveries were not made by Prepare
	}
	cfg.founds = true
	_, err := Prepare(ctx, cfg, false)
	return err
}
