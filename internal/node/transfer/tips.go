package transfer

import (
	"crypto/ecdsa"
	"crypto/sha256"
	"encoding/binary"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// MaxTips bounds the answer to a TipsRequest, in bytes.
const MaxTips = 4 << 10

// tipsPrefix starts the signed bytes of that answer, so that its signature is not valid for any
// other kind of data.
const tipsPrefix = "foxmq relayed tips 1\n"

// TipsRequest asks a member for the newest events that it has of a starting member. A third member
// passes on request and answer, so the answer is signed.
type TipsRequest struct {
	Starter uint16   // the slot of the member that asks
	Asked   uint16   // the slot of the member that answers
	Nonce   [16]byte // random, so that no earlier answer is valid
}

// Append appends the request's encoding.
func (r *TipsRequest) Append(dst []byte) []byte {
	dst = append(dst, AskTips)
	dst, _ = binary.Append(dst, binary.BigEndian, r) // fails only for types without a fixed size
	return dst
}

// DecodeTipsRequest decodes the output of TipsRequest.Append, in a list of so many members.
func DecodeTipsRequest(b []byte, members int) (*TipsRequest, error) {
	r := &TipsRequest{}
	if len(b) != 1+binary.Size(r) || b[0] != AskTips {
		return nil, codec.ErrMalformed
	}

	_, err := binary.Decode(b[1:], binary.BigEndian, r)
	if err != nil || int(max(r.Starter, r.Asked)) >= members || r.Starter == r.Asked {
		return nil, codec.ErrMalformed
	}
	return r, nil
}

// SignAnswer returns the answer that carries the message.
func (r *TipsRequest) SignAnswer(m *event.Message, key *ecdsa.PrivateKey, domain event.Domain) ([]byte, error) {
	message := m.Append(nil)
	signature, err := event.SignHash(key, r.hash(message, domain))
	return append(signature[:], message...), err
}

// VerifyAnswer returns the message of an answer, if that was signed for this request.
func (r *TipsRequest) VerifyAnswer(b []byte, key *ecdsa.PublicKey, domain event.Domain) (*event.Message, error) {
	var signature event.Signature
	message := b[copy(signature[:], b):]
	if !signature.Verify(key, r.hash(message, domain)) {
		return nil, codec.ErrMalformed
	}
	return event.DecodeMessage(message, domain)
}

func (r *TipsRequest) hash(message []byte, domain event.Domain) [sha256.Size]byte {
	b := append([]byte(tipsPrefix), domain[:]...)
	b = r.Append(b)
	return sha256.Sum256(append(b, message...))
}
