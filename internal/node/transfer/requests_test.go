package transfer

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/codec"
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

// FuzzChangesRequest checks that no request makes a server send a record twice, or compare too much.
func FuzzChangesRequest(f *testing.F) {
	ranges := []Range{{Last: []byte("c"), Size: rangeBytes}, {Last: []byte("x"), Size: comparedBytes}}
	f.Add((&ChangesRequest{Ranges: ranges}).Append(nil))
	f.Add((&ChangesRequest{After: []byte("a"), Ranges: ranges}).Append(nil))

	records := func(after []byte, each func(key, value []byte) error) (err error) {
		for _, key := range bytes.Fields([]byte("a b c m x z")) {
			if err == nil && bytes.Compare(key, after) > 0 {
				err = each(key, nil)
			}
		}
		return err
	}

	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := DecodeChangesRequest(b)
		if err != nil {
			return
		}
		if !bytes.Equal(r.Append(nil), b) || r.Size() > maxCompared {
			t.Fatalf("%x is read as %+v", b, r)
		}

		var answer bytes.Buffer
		w := codec.NewBlockWriter(&answer)
		if err := errors.Join(r.Answer(records, w), w.Flush()); err != nil {
			t.Fatal(err)
		}
		_ = records(nil, func(key, _ []byte) error {
			if bytes.Count(answer.Bytes(), key) > 1 {
				t.Errorf("%+v gets the record %s twice", r, key)
			}
			return nil
		})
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

// FuzzTipsRequest checks that an accepted request names two different members of the list.
func FuzzTipsRequest(f *testing.F) {
	f.Add((&TipsRequest{Starter: 3, Nonce: [16]byte{1}}).Append(nil))
	f.Add((&TipsRequest{Asked: 4}).Append(nil))
	f.Add((&TipsRequest{Starter: 1, Asked: 1}).Append(nil))

	f.Fuzz(func(t *testing.T, b []byte) {
		const members = 4
		r, err := DecodeTipsRequest(b, members)
		if err != nil {
			return
		}

		twoMembers := r.Starter < members && r.Asked < members && r.Starter != r.Asked
		if !twoMembers || !bytes.Equal(r.Append(nil), b) {
			t.Errorf("%x is read as %+v", b, r)
		}
	})
}

// FuzzFollowerRequest decodes the bytes after the kind as each request of a follower, and as the
// answer to AskJoin. What is accepted must be within its bounds, and encode to the bytes that were
// read. A request may have further bytes.
func FuzzFollowerRequest(f *testing.F) {
	f.Add((&FollowRequest{FeedRequest{1, 2, 300}, []uint64{0, 7}, []event.ID{{1}}}).Append(nil)[1:])
	f.Add((&KeptRequest{[]event.Domain{{1}}, []event.Tip{{Creator: 3, Seq: 9}}}).Append(nil)[1:])
	f.Add(JoinAnswer{Number: 256}.Append(nil))

	f.Fuzz(func(t *testing.T, b []byte) {
		request := append([]byte{AskFollow}, b...)
		if r, err := DecodeFollowRequest(request); err == nil {
			if len(r.Have) > event.MaxMembers || len(r.Want) > MaxWanted || !bytes.HasPrefix(request, r.Append(nil)) {
				t.Errorf("%x is read as %+v", request, r)
			}
		}

		request[0] = AskKept
		if r, err := DecodeKeptRequest(request); err == nil {
			if len(r.Domains) > maxDomains || len(r.Tips) > MaxKeptTips || !bytes.HasPrefix(request, r.Append(nil)) {
				t.Errorf("%x is read as %+v", request, r)
			}
		}

		if a, err := DecodeJoinAnswer(b); err == nil && !bytes.Equal(a.Append(nil), b) {
			t.Errorf("%x is read as %+v", b, a)
		}
	})
}
