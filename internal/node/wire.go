package node

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/foxmq/foxmq/internal/util/codec"
)

// The requests that nodes send each other. docs/wire.md describes them and their answers.

// The first byte of a request.
const (
	askCheckpoint = 1 // a fetchRequest
	askLog        = 2 // a logRequest
	askLevel      = 3 // which machine levels the peer supports; nothing follows
	askPromise    = 4 // the peer's level promise
	askReport     = 5 // the peer's recovery report; this node's own follows
	askLinks      = 6 // the links from an epoch on
	askFeed       = 7 // a feedRequest
	askReady      = 8 // asks a member to submit the replica.Confirm that follows
)

// request is a request whose answer may be long.
type request interface{ append(dst []byte) []byte }

// fetchRequest asks for an offer of a checkpoint, or for the records of one that was offered.
type fetchRequest struct {
	digest [sha256.Size]byte // digest of the offered checkpoint; zero: the request is for an offer
	round  uint64            // the lowest round that may be offered
	after  []byte            // only the records after this key; empty: all
}

func (r *fetchRequest) append(dst []byte) []byte {
	dst = append(dst, askCheckpoint)
	dst = append(dst, r.digest[:]...)
	dst = binary.BigEndian.AppendUint64(dst, r.round)
	return append(dst, r.after...)
}

func decodeFetchRequest(b []byte) (*fetchRequest, error) {
	const fixed = 1 + sha256.Size + 8
	if len(b) < fixed || b[0] != askCheckpoint {
		return nil, codec.ErrMalformed
	}
	r := &fetchRequest{round: binary.BigEndian.Uint64(b[1+sha256.Size:]), after: b[fixed:]}
	copy(r.digest[:], b[1:])
	return r, nil
}

// logRequest asks for the events of the peer's log that were born in that round or later.
type logRequest struct{ birth uint64 }

func (r *logRequest) append(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(append(dst, askLog), r.birth)
}

func decodeLogRequest(b []byte) (*logRequest, error) {
	if len(b) != 1+8 || b[0] != askLog {
		return nil, codec.ErrMalformed
	}
	return &logRequest{birth: binary.BigEndian.Uint64(b[1:])}, nil
}
