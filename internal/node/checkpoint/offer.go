package checkpoint

import (
	"bufio"
	"cmp"
	"crypto/ecdsa"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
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

	unread *io.LimitedReader // instead of Base, if that is larger than maxUnchecked
}

// Bounds on the parts of an offer, in bytes.
const (
	maxMeta  = 64 << 10
	maxVotes = 256 << 10
	maxBase  = 1 << 30

	maxUnchecked = 8 << 20 // the largest snapshot that ReadOffer reads into memory
)

// Reasons to refuse an offer.
var (
	errUnsigned = errors.New("checkpoint is not signed by a supermajority")
	errLast     = errors.New("last events are out of order, or not signed by their creators")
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

// ReadOffer reads the output of Append. The votes in it are decoded for the given domain, which
// identifies the cluster and epoch. A large snapshot stays in r until Voters.Check reads it.
func ReadOffer(r *bufio.Reader, domain event.Domain) (*Offer, error) {
	o := &Offer{}
	var err error
	o.Meta, err = codec.ReadBlock(r, maxMeta)
	if err != nil {
		return nil, fmt.Errorf("metadata: %w", err)
	}

	o.Records, err = binary.ReadUvarint(r)
	if err != nil {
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

	if err := o.readBase(r); err != nil {
		return nil, fmt.Errorf("consensus snapshot: %w", err)
	}
	return o, nil
}

func (o *Offer) readBase(r *bufio.Reader) error {
	size, err := binary.ReadUvarint(r)
	switch {
	case err != nil:
	case size > maxBase:
		err = fmt.Errorf("%w: %d bytes, at most %d allowed", codec.ErrMalformed, size, maxBase)
	case size > maxUnchecked:
		o.unread = &io.LimitedReader{R: r, N: int64(size)}
	default:
		o.Base, err = codec.ReadAnnounced(r, int(size), maxUnchecked)
	}
	return err
}

// Voters are the members whose signatures certify a state.
type Voters struct {
	Keys   []*ecdsa.PublicKey
	Domain event.Domain      // identifies the cluster and epoch that they sign for
	Begun  [sha256.Size]byte // digest of their epoch's first state, which needs no votes; zero: there is none
	Least  int               // how many votes are enough; 0: a full certificate is needed
	Events *verify.Verifier  // verifies events with the same keys

	// Spool lends the file in which a large snapshot waits until it is known to be certified. If
	// Spool is nil, the snapshot waits in memory, which is not safe for a peer's offer.
	Spool func(use func(*os.File) error) error
}

// Check verifies that the voters have certified an offer, and returns its position and consensus
// snapshot. It also verifies the signatures of the snapshot's events.
func (v *Voters) Check(o *Offer) (*Position, *driver.Snapshot, error) {
	m, err := DecodeMeta(o.Meta)
	if err != nil {
		return nil, nil, err
	}
	p := &Position{Epoch: m.Epoch, Level: m.Level, Round: m.Round, Chain: m.Chain, State: m.State, Tree: m.Tree}

	encoded, err := v.loadBase(o, *p)
	if err != nil {
		return nil, nil, fmt.Errorf("consensus snapshot: %w", err)
	}
	base, err := driver.DecodeSnapshot(encoded, v.Domain)
	if err != nil {
		return nil, nil, err
	}
	if err := base.Check(len(v.Keys)); err != nil {
		return nil, nil, err
	}

	p.Base = base.Anchor()
	if base.Round != p.Round || !v.certify(o.Votes, p) { // votes are signed for v.Domain; p.Epoch stays unchecked
		return nil, nil, errUnsigned
	}

	base, err = base.Adopt(len(v.Keys), p.Base)
	if err != nil {
		return nil, nil, err
	}
	events := slices.Concat(base.Events, base.Last)
	if len(v.Events.Valid(events)) < len(events) {
		return nil, nil, errors.New("an event is not signed by its creator")
	}
	return p, base, nil
}

// loadBase returns the encoded snapshot of an offer for the position p, whose Base is not known
// yet. Of a spooled snapshot it loads only what the members have signed.
func (v *Voters) loadBase(o *Offer, p Position) (encoded []byte, err error) {
	if o.unread == nil {
		return o.Base, nil
	}
	size := int(o.unread.N)
	if v.Spool == nil {
		return codec.ReadAnnounced(o.unread, size, maxUnchecked)
	}

	err = v.Spool(func(file *os.File) error {
		if _, err := io.CopyN(file, bufio.NewReaderSize(o.unread, 1<<20), int64(size)); err != nil {
			return err
		}
		snapshot, err := indexSnapshot(file, size, v)
		if err != nil {
			return err
		}

		p.Base = snapshot.anchor()
		if !v.certify(o.Votes, &p) {
			return errUnsigned
		}
		encoded, err = snapshot.load()
		return err
	})
	return encoded, err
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
		matches := vote.Round == p.Round && vote.Digest == digest
		newVoter := vote.Creator < len(v.Keys) && !voted[vote.Creator]
		if matches && newVoter && vote.Verify(v.Keys[vote.Creator], v.Domain) {
			voted[vote.Creator] = true
		}
	}
	return len(voted) >= cmp.Or(v.Least, event.Members(len(v.Keys)).Certifying())
}
