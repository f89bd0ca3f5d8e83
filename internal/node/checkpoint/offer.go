package checkpoint

import (
	"bufio"
	"cmp"
	"crypto/ecdsa"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/consensus/verify"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// Offer describes a checkpoint to a peer that fetches it, or to the reader of a backup.
type Offer struct {
	Meta    []byte
	Records uint64       // how many records the state has
	Votes   []event.Vote // the certificate
	Base    []byte       // the consensus snapshot
}

// Bounds on the parts of an offer, in bytes.
const (
	maxMeta  = 64 << 10
	maxVotes = 256 << 10
	maxBase  = 1 << 30
)

// Append appends the encoding.
func (o *Offer) Append(dst []byte) []byte {
	dst = codec.AppendBlock(dst, o.Meta)
	dst = binary.AppendUvarint(dst, o.Records)
	dst = codec.AppendBlock(dst, EncodeVotes(o.Votes))
	return codec.AppendBlock(dst, o.Base)
}

// EncodeVotes returns the encoding of votes in which a certificate is stored and sent.
func EncodeVotes(votes []event.Vote) []byte { return (&event.Message{Votes: votes}).Append(nil) }

// ReadOffer reads the output of Append. The votes in it are decoded for the given domain, which identifies the cluster and epoch.
func ReadOffer(r *bufio.Reader, domain event.Domain) (*Offer, error) {
	o := &Offer{}
	var err error
	if o.Meta, err = codec.ReadBlock(r, maxMeta); err != nil {
		return nil, fmt.Errorf("metadata: %w", err)
	}
	if o.Records, err = binary.ReadUvarint(r); err != nil {
		return nil, fmt.Errorf("number of records: %w", err)
	}
	votes, err := codec.ReadBlock(r, maxVotes)
	if err != nil {
		return nil, fmt.Errorf("certificate: %w", err)
	}
	m, err := event.DecodeMessage(votes, domain)
	if err != nil {
		return nil, fmt.Errorf("certificate: %w", err)
	}
	o.Votes = m.Votes
	if o.Base, err = codec.ReadBlock(r, maxBase); err != nil {
		return nil, fmt.Errorf("consensus snapshot: %w", err)
	}
	return o, nil
}

// Voters are the members whose signatures certify a state.
type Voters struct {
	Keys   []*ecdsa.PublicKey
	Domain event.Domain      // identifies the cluster and epoch that they sign for
	Begun  [sha256.Size]byte // digest of their epoch's first state, which needs no votes; zero: there is none
	Least  int               // how many votes are enough; 0: a full certificate is needed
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
	if base.Round != p.Round || !v.certify(o.Votes, p) { // votes are signed for v.Domain; p.Epoch stays unchecked
		return nil, nil, errors.New("checkpoint is not signed by a supermajority")
	}
	if base, err = base.Adopt(len(v.Keys), p.Base); err != nil {
		return nil, nil, err
	}
	if events := slices.Concat(base.Events, base.Last); len(v.Events.Valid(events)) < len(events) {
		return nil, nil, errors.New("an event is not signed by its creator")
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
