package foxmq

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/gossip"
	"github.com/foxmq/foxmq/internal/node"
)

// peers connects the node with whoever its lists name.
type peers struct {
	*gossip.Transport
	id  *identity.Identity
	log *zap.Logger

	some  chan struct{}           // closed when there is anybody to talk to
	lists chan []*membership.List // capacity 1: those of the latest node, for keepBook
	node  *node.Node              // of the last roster; Seat's own
}

// Seat implements node.Network.
func (p *peers) Seat(r *node.Roster) node.Transport {
	roster := gossip.Roster{Peers: p.id.Locate(r.Peers), Members: r.Members, Handler: r.Node, Server: r}
	roster.Epoch, roster.Domain = r.Node.Epoch()
	for i := range roster.Peers {
		if !r.Dials(i) {
			roster.Peers[i].Addr = ""
		}
	}
	view := p.Transport.Seat(roster)
	if len(r.Peers) > 1 && !p.any() {
		close(p.some)
	}
	if r.Node != p.node {
		select {
		case <-p.lists:
		default:
		}
		p.node = r.Node
		p.lists <- r.Node.Lists()
	}
	return view
}

// any reports whether the node has had a peer since its start.
func (p *peers) any() bool {
	select {
	case <-p.some:
		return true
	default:
		return false
	}
}

// listenAgain is the pause between two attempts of a cluster of one to listen for newcomers.
const listenAgain = 5 * time.Second

// run exchanges messages as soon as there is a peer. A cluster of one goes on if it cannot listen: it has never needed the port.
func (p *peers) run(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-p.some:
	}
	for {
		err := p.Run(ctx)
		if !errors.Is(err, gossip.ErrSocket) || p.id.Peers() {
			return err
		}
		p.log.Error("cannot listen for newcomers; retrying", zap.Error(err), zap.String("hint", "--cluster-addr says where"))
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(listenAgain):
		}
	}
}

// keepBook keeps the address book up to date, beside the switch and not in its way.
func (p *peers) keepBook(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case lists := <-p.lists:
			if err := p.id.Follow(lists, p.log); err != nil {
				return err
			}
		}
	}
}

// list returns the present members at their present addresses.
func (i *instance) list() *membership.List {
	l := i.node.Node().List()
	return &membership.List{Number: l.Number, Members: i.id.Locate(l.Members)}
}

// alone reports whether the node has neither an address book nor ever had another member.
func (i *instance) alone() bool { return i.id.Alone && i.node.Node().List().Number == 1 }

// changes shows the way to the next list to the admin listener.
type changes struct{ *instance }

// Book implements admin.Changes.
func (c changes) Book() (admin.Book, error) {
	book := identity.BookOf(c.id.Founding, c.list())
	if c.alone() {
		book = c.id.Founding
	} else if book.Later.List == 1 {
		book.Later = nil
	}
	text, err := book.Text()
	return admin.Book{
		Text: string(text), Founding: base64.StdEncoding.EncodeToString(c.id.Founding.Encode()), Alone: c.alone(), Level: c.node.Level(),
	}, err
}

// Approve implements admin.Changes.
func (c changes) Approve(ctx context.Context, text string, lasts time.Duration) error {
	book, err := addressbook.Parse("address_book", []byte(text))
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", admin.ErrBadList, err)
	case book.Later == nil || book.Origin().Hash() != c.id.Founding.Hash():
		return fmt.Errorf("%w: its table [cluster] does not name this cluster; foxmq members writes one", admin.ErrBadList)
	}
	return refusedChange(c.node.Approve(ctx, identity.ListOf(book), lasts))
}

// Withdraw implements admin.Changes.
func (c changes) Withdraw(ctx context.Context) error {
	return refusedChange(c.node.Approve(ctx, nil, 0))
}

func refusedChange(err error) error {
	switch {
	case errors.Is(err, node.ErrLevel):
		return fmt.Errorf("%w: %w", admin.ErrLevel, err)
	case err == nil, errors.Is(err, context.DeadlineExceeded), errors.Is(err, node.ErrStopped):
		return err
	}
	return fmt.Errorf("%w: %w", admin.ErrNoChange, err)
}
