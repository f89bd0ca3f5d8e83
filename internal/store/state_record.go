package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
)

// keyPrefix is how many bytes of a key are stored unchanged. bbolt accepts keys of at most 32,768
// bytes, and repeats them in inner pages. The callers' keys can be longer: one may contain a client
// id and a topic filter of 65,535 bytes each.
const keyPrefix = 1024

// storedKey returns the key under which bbolt stores a record: the key itself, or for a long one
// its first keyPrefix bytes and its SHA-256. The second form is always longer than the first, so
// the two cannot be confused.
func storedKey(key []byte) []byte {
	if len(key) <= keyPrefix {
		return key
	}

	sum := sha256.Sum256(key)
	stored := make([]byte, 0, keyPrefix+len(sum))
	stored = append(stored, key[:keyPrefix]...)
	return append(stored, sum[:]...)
}

// storedSize returns an upper bound on the number of bytes that appendStored appends.
func storedSize(key, value []byte) int {
	if len(key) <= keyPrefix {
		return 4 + len(value)
	}
	return 4 + binary.MaxVarintLen32 + len(key) + len(value)
}

// appendStored appends the stored form of a record's value: a CRC-32C, then the key's length and
// the key if the key is long, then the value. The CRC covers the stored key and all that follows
// the CRC.
func appendStored(b, key, value []byte) []byte {
	start := len(b)
	b = append(b, 0, 0, 0, 0) // room for the CRC
	if len(key) > keyPrefix {
		b = binary.AppendUvarint(b, uint64(len(key)))
		b = append(b, key...)
	}
	b = append(b, value...)

	binary.BigEndian.PutUint32(b[start:], recordChecksum(storedKey(key), b[start+4:]))
	return b
}

// splitStored decodes a bbolt key (stored) and value (b) into the record's key and value; ok is
// false if the record is damaged. The key of a damaged record is still returned if it is readable.
// The results point into the arguments.
func splitStored(stored, b []byte) (key, value []byte, ok bool) {
	if len(b) >= 4 {
		value = b[4:]
		ok = binary.BigEndian.Uint32(b) == recordChecksum(stored, b[4:])
	}
	if len(stored) <= keyPrefix {
		return stored, value, ok
	}

	// A long key is stored in full before the value.
	size, n := binary.Uvarint(value)
	if n <= 0 || size > uint64(len(value)-n) {
		return nil, nil, false
	}
	key = value[n : n+int(size)]
	value = value[n+int(size):]
	if !ok && !bytes.Equal(storedKey(key), stored) {
		return nil, nil, false
	}
	return key, value, ok
}

func recordChecksum(stored, rest []byte) uint32 {
	return crc32.Update(crc32.Checksum(stored, castagnoli), castagnoli, rest)
}

// header describes the checkpoint in the state file. Meta is the caller's description of it, and
// the log continues at Segment. While a checkpoint is still being fetched from a peer, Segment is 0
// and Meta is the identity that was given to NewImport.
type header struct {
	Segment uint64
	Records uint64 // number of records, which reveals a lost page
	Meta    []byte
}

func (h header) encode() []byte {
	b := make([]byte, 4, 20+len(h.Meta))
	b = binary.BigEndian.AppendUint64(b, h.Segment)
	b = binary.BigEndian.AppendUint64(b, h.Records)
	b = append(b, h.Meta...)

	binary.BigEndian.PutUint32(b, crc32.Checksum(b[4:], castagnoli))
	return b
}

// decodeHeader decodes a header. It copies what it keeps.
func decodeHeader(b []byte) (header, bool) {
	if len(b) < 20 || binary.BigEndian.Uint32(b) != crc32.Checksum(b[4:], castagnoli) {
		return header{}, false
	}

	return header{
		Segment: binary.BigEndian.Uint64(b[4:]),
		Records: binary.BigEndian.Uint64(b[12:]),
		Meta:    bytes.Clone(b[20:]),
	}, true
}
