package relay

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/codec"
)

func TestUpdateRepeatsNoDetails(t *testing.T) {
	u := update{Report: Report{Epoch: 1, Index: 2, Serves: true, Refusing: []string{"a"}, Access: []byte{9}}}
	for want, last := range map[string]*Report{
		"\x03\x01\x02\x00\x01\x01a\x01\x09": {},
		"\x01\x01\x02\x00":                  {Refusing: u.Refusing, Access: u.Access},
	} {
		if frame := u.encode(last); string(frame) != want {
			t.Errorf("frame %q, want %q", frame, want)
		}
		if got, err := decodeUpdate([]byte(want+"a later field"), 0, last); err != nil || !got.equal(&u.Report) {
			t.Errorf("%q gives %+v, %v", want, got, err)
		}
	}
}

// FuzzFrames reads a stream with every decoder. What one accepts must survive encoding, and no
// grant may take a window beyond its bounds.
func FuzzFrames(f *testing.F) {
	u := update{Report: Report{Refusing: []string{"a", "b"}, Access: []byte{1}}, votes: []event.Vote{{Round: 32}}}
	f.Add(codec.AppendBlock(nil, u.encode(&Report{})))
	f.Add(codec.AppendBlock(nil, Progress{Index: 300, Level: 8, Feeder: NoFeeder}.encode()))
	f.Add(codec.AppendBlock(nil, Progress{Level: 9, Summary: Summary{3, Messages{1, 2, 3, 1 << 40}}}.encode()))
	f.Add(codec.AppendBlock(nil, grant{received: 1, waiting: 1, limit: 5000}.encode()))
	f.Add(codec.AppendBlock(nil, grant{received: 9}.encode()))

	f.Fuzz(func(t *testing.T, stream []byte) {
		frames := newFrameReader(bytes.NewReader(stream), maxUpdate, 0)
		w := newWindow(0)
		for {
			frame, err := frames.next(t.Context())
			if err != nil {
				return
			}

			if u, err := decodeUpdate(frame, 0, &Report{}); err == nil {
				again, err := decodeUpdate(u.encode(&Report{}), 0, &Report{})
				if err != nil || !again.equal(&u.Report) || !slices.Equal(again.votes, u.votes) {
					t.Fatalf("%+v became %+v, %v", u, again, err)
				}
			}
			if p, err := decodeProgress(frame); err == nil {
				// A frame of release 0.4.0 ends early, and stands for one that goes on with zeros.
				if !bytes.HasPrefix(append(slices.Clip(frame), make([]byte, maxSmallFrame)...), p.encode()) {
					t.Fatalf("%+v is encoded differently", p)
				}
			}
			if g, err := decodeGrant(frame); err == nil {
				w.send(w.limit(), true)
				w.receive(g, time.Now())
			}
			if w.limit() < leastBatch || w.limit() > follower.MaxBatchBytes || w.grant.lost > w.sent {
				t.Fatalf("window %+v", w)
			}
		}
	})
}

func TestProgressHasOnlyPrintableText(t *testing.T) {
	for lacks, valid := range map[string]bool{"rules, --flag": true, "\x1b[2J": false, "a\nb": false, "\xff": false} {
		if _, err := decodeProgress(Progress{Lacks: lacks}.encode()); (err == nil) != valid {
			t.Errorf("%q: %v", lacks, err)
		}
	}
}
