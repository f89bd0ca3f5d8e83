package follower

import (
	"crypto/ecdsa"
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// Limits on batches. They are part of the machine level.
const (
	MaxBatches    = 64        // in one event
	MaxBatchBytes = 256 << 10 // of Batch.Entries, unless the batch has only one transaction
	MaxHeader     = 140       // bytes that a batch takes in a payload besides its Entries
)

// headerMark begins the header of a batch. It is a varint that is not in its shortest form, so no
// transaction begins with it.
const headerMark = "\x80\x00"

// Nonce is the random value that a follower chooses for each start.
type Nonce [16]byte

// Batch is a run of a follower's transactions with its signature. In an event's payload it is one
// entry for the header, and one for each transaction.
type Batch struct {
	Key       Key
	Nonce     Nonce
	Serial    uint64 // tells the follower which of its batches was skipped
	Count     int    // of the transactions; at least 1
	Signature event.Signature
	Entries   []byte // the transactions, as event.AppendTransaction writes them; points into the input
}

// AppendBatch signs entries for the epoch with the given domain, and appends them with their header.
func AppendBatch(
	dst []byte,
	key *ecdsa.PrivateKey,
	domain event.Domain,
	nonce Nonce,
	serial uint64,
	entries []byte,
) ([]byte, error) {
	b := Batch{Key: KeyOf(&key.PublicKey), Nonce: nonce, Serial: serial, Entries: entries}
	for range b.Transactions {
		b.Count++
	}
	if !b.withinLimits() {
		return dst, fmt.Errorf("a batch cannot have %d transactions in %d bytes", b.Count, len(entries))
	}

	signature, err := event.SignHash(key, b.hash(domain))
	if err != nil {
		return dst, err
	}

	dst = event.AppendTransaction(dst, []byte(headerMark), b.signedFields(), signature[:])
	return append(dst, entries...), nil
}

func (b *Batch) withinLimits() bool {
	if b.Count == 1 {
		return len(b.Entries) <= event.MaxPayload-MaxHeader
	}
	return b.Count > 1 && len(b.Entries) <= MaxBatchBytes
}

// signedFields returns the header without its mark and signature.
func (b *Batch) signedFields() []byte {
	fields := make([]byte, 0, MaxHeader)
	fields = append(fields, b.Key[:]...)
	fields = append(fields, b.Nonce[:]...)
	fields = binary.AppendUvarint(fields, b.Serial)
	return binary.AppendUvarint(fields, uint64(b.Count))
}

func (b *Batch) hash(domain event.Domain) [sha256.Size]byte {
	return hashFor("foxmq follower batch\x00", domain[:], b.signedFields(), b.Entries)
}

// Verify reports whether the owner of b.Key has signed the batch for the epoch with this domain.
func (b *Batch) Verify(domain event.Domain) bool { return b.Key.Signed(b.hash(domain), &b.Signature) }

// Transactions is an iterator over the batch's transactions.
func (b *Batch) Transactions(yield func(tx []byte) bool) {
	d := codec.NewDecoder(b.Entries, ErrMalformed)
	for len(d.Rest) > 0 {
		tx := d.Block(event.MaxPayload)
		if d.Err != nil || !yield(tx) {
			return
		}
	}
}

// DecodeBatch decodes a batch that takes up all of b. It does not verify it.
func DecodeBatch(b []byte) (Batch, error) {
	d := codec.NewDecoder(b, ErrMalformed)
	batch := readBatch(&d)
	if len(d.Rest) > 0 {
		d.Fail("extra bytes after the batch")
	}
	return batch, d.Err
}

// Split divides an event's payload. The entries before the first header are its creator's own
// transactions, and Split returns how many there are. Batches follow. From the first entry that
// begins no well-formed batch, and after MaxBatches, the rest of the payload is void.
func Split(e *event.Event) (own int, batches []Batch) {
	d := codec.NewDecoder(e.Payload, ErrMalformed)
	for len(d.Rest) > 0 && d.Err == nil {
		before := d.Rest
		entry := d.Block(event.MaxPayload)
		if IsHeader(entry) {
			d.Rest = before
			break
		}
		own++
	}

	for len(d.Rest) > 0 && len(batches) < MaxBatches {
		b := readBatch(&d)
		if d.Err != nil {
			break
		}
		batches = append(batches, b)
	}
	return own, batches
}

// IsHeader reports whether an entry of a payload ends its creator's own transactions.
func IsHeader(entry []byte) bool {
	return len(entry) >= len(headerMark) && string(entry[:len(headerMark)]) == headerMark
}

func readBatch(d *codec.Decoder) Batch {
	b, ok := decodeHeader(d.Block(MaxHeader))
	if !ok {
		d.Fail("invalid header of a batch")
	}

	entries := d.Rest
	for i := 0; i < b.Count && d.Err == nil; i++ {
		d.Block(event.MaxPayload)
	}
	b.Entries = entries[:len(entries)-len(d.Rest)]

	if !b.withinLimits() {
		d.Fail("a batch is empty or too large")
	}
	return b
}

func decodeHeader(entry []byte) (b Batch, ok bool) {
	if !IsHeader(entry) {
		return b, false
	}

	d := codec.NewDecoder(entry[len(headerMark):], ErrMalformed)
	b.Key = Key(d.Fixed(len(b.Key)))
	b.Nonce = Nonce(d.Fixed(len(b.Nonce)))
	b.Serial = d.Uvarint()
	b.Count = int(d.AtMost(MaxBatchBytes))
	b.Signature = event.Signature(d.Fixed(len(b.Signature)))
	return b, d.Err == nil && len(d.Rest) == 0
}
