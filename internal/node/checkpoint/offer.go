package checkpoint

import (
	"bufio"
	"encoding/binary"
	"fmt"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// Offer describes a checkpoint to somebody who does not have it.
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

// ReadOffer reads what Append wrote. The events in it are signed under domain.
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
