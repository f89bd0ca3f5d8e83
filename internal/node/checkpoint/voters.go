package checkpoint

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/sha256"
	"errors"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/consensus/verify"
)

// Voters are the members whose signatures certify a state.
type Voters struct {
	Keys   []*ecdsa.PublicKey
	Domain event.Domain      // the domain under which they sign
	Begun  [sha256.Size]byte // digest of their epoch's first state, which needs no votes; zero: there is none
	Least  int               // how many votes are enough; 0: as many as a certificate has
	Events *verify.Verifier  // verifies events with the same keys
}

// Check verifies that the voters have certified an offer, and returns its position and consensus snapshot. It also verifies the
// signatures of the snapshot's events.
func (v *Voters) Check(o *Offer) (*Position, *driver.Snapshot, error) {
	m, err := DecodeMeta(o.Meta)
	if err != nil {
		return nil, nil, err
	}
	base, err := driver.DecodeSnapshot(o.Base, v.Domain)
	if err != nil {
		return nil, nil, err
	}
	if err := base.Check(len(v.Keys)); err != nil {
		return nil, nil, err
	}
	p := &Position{Epoch: m.Epoch, Level: m.Level, Round: m.Round, Chain: m.Chain, State: m.State, Base: base.Anchor(), Tree: m.Tree}
	if base.Round != p.Round || !v.certify(o.Votes, p) { // the signatures also bind the epoch
		return nil, nil, errors.New("checkpoint is not signed by a supermajority")
	}
	if base, err = base.Adopt(len(v.Keys), p.Base); err != nil {
		return nil, nil, err
	}
	for _, events := range [][]*event.Event{base.Events, base.Last} {
		if len(v.Events.Valid(slices.Clone(events))) < len(events) {
			return nil, nil, errors.New("an event is not signed by its creator")
		}
	}
	return p, base, nil
}

// certify reports whether enough members voted for the position, or began their epoch with it.
func (v *Voters) certify(votes []event.Vote, p *Position) bool {
	digest := p.Digest()
	if digest == v.Begun {
		return true
	}
	voted := map[int]bool{}
	for i := range votes {
		vote := &votes[i]
		if vote.Creator < len(v.Keys) && vote.Round == p.Round && vote.Digest == digest && !voted[vote.Creator] &&
			vote.Verify(v.Keys[vote.Creator], v.Domain) {
			voted[vote.Creator] = true
		}
	}
	return len(voted) >= cmp.Or(v.Least, event.Members(len(v.Keys)).Certifying())
}
