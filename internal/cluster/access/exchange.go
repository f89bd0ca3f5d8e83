package access

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	checkEvery = time.Second
	// A member that did not take the digests is tried again after growing pauses. Even a refusal
	// may pass, since a new member refuses requests until it has the list of members.
	firstRetry, longestRetry = 2 * time.Second, 5 * time.Minute
)

// ErrUnsupported is the error of Exchange.Send for a member whose release exchanges no digests.
var ErrUnsupported = errors.New("the member does not exchange access digests")

// Link is a connection to another member.
type Link struct {
	Member int
	Serial uint64 // changes with each new connection
}

// Exchange sends a member's digests to the others, and keeps theirs. It sends nothing unless the
// digests or a connection have changed. It is safe for concurrent use once its fields are set.
type Exchange struct {
	Self  int
	Own   func() Digests // nil until they are known
	Links func() []Link
	Send  func(ctx context.Context, member int, own Digests) error // reaches that member's Receive

	received sync.Map // Digests by the member's number
	outdated sync.Map // has the members whose last answer was ErrUnsupported
}

// delivery is the sending of one version of the digests over one connection.
type delivery struct {
	member  int
	digests Digests
	done    bool
	next    time.Time
	pauses  pace.Backoff
}

// Run keeps the other members informed until ctx ends.
func (e *Exchange) Run(ctx context.Context) {
	var deliveries map[Link]*delivery
	for pace.Sleep(ctx, pace.Next(checkEvery)) {
		own := e.Own()
		if own == nil {
			continue
		}

		var due []*delivery
		current := map[Link]*delivery{}
		for _, link := range e.Links() {
			d := deliveries[link]
			if d == nil || !bytes.Equal(d.digests, own) {
				pauses := pace.Backoff{Min: firstRetry, Max: longestRetry}
				d = &delivery{member: link.Member, digests: own, pauses: pauses}
			}
			current[link] = d
			if !d.done && time.Now().After(d.next) {
				due = append(due, d)
			}
		}

		deliveries = current
		pace.Parallel(due, func(_ int, d *delivery) { e.deliver(ctx, d) })
	}
}

func (e *Exchange) deliver(ctx context.Context, d *delivery) {
	err := e.Send(ctx, d.member, d.digests)
	d.done = err == nil
	d.next = time.Now().Add(d.pauses.Next())

	// After a rollback, the member would never correct what it has reported.
	if errors.Is(err, ErrUnsupported) {
		e.outdated.Store(d.member, true)
	} else if d.done {
		e.outdated.Delete(d.member)
	}
}

// Receive takes the digests of another member.
func (e *Exchange) Receive(member int, digests Digests) {
	known := digests[:min(len(digests), int(partCount)*len(digest{}))]
	e.received.Store(member, Digests(bytes.Clone(known)))
}

// Differences compares this member and those that are connected to it.
func (e *Exchange) Differences() []Difference { return Differences(e.reports()) }

// Unlike returns the connected members that report another content of a part than this member has.
func (e *Exchange) Unlike(part Part) (members []int) {
	reports := e.reports()
	own := reports[e.Self].of(part)
	for member, digests := range reports {
		if d := digests.of(part); d != own && d != unknown {
			members = append(members, member)
		}
	}
	return members
}

func (e *Exchange) reports() Reports {
	reports := Reports{e.Self: e.Own()}
	for _, link := range e.Links() {
		_, outdated := e.outdated.Load(link.Member)
		if digests, ok := e.received.Load(link.Member); ok && !outdated {
			reports[link.Member] = digests.(Digests)
		}
	}
	return reports
}
