package transfer

import (
	"bytes"
	"crypto/sha256"
	"testing"
)

func FuzzFetchRequest(f *testing.F) {
	f.Add((&CheckpointRequest{Round: 5}).Append(nil))
	f.Add((&CheckpointRequest{Digest: [sha256.Size]byte{1}, After: []byte("key")}).Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := DecodeCheckpointRequest(b)
		if err == nil && !bytes.Equal(r.Append(nil), b) {
			t.Errorf("%x is read as %+v", b, r)
		}
	})
}

func FuzzLogRequest(f *testing.F) {
	f.Add((&LogRequest{Birth: 5}).Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := DecodeLogRequest(b)
		if err == nil && !bytes.Equal(r.Append(nil), b) {
			t.Errorf("%x is read as %+v", b, r)
		}
	})
}
