package leaf

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/util/merkle"
)

func someEntries() []Entry {
	short := Item{
		Kind: Message, Node: 2, ClientID: "c", User: "u", Topic: "t", QoS: 2,
		Retain: true, HasExpiry: true, Expiry: 300, Salt: Salt{1},
		Properties: []byte{1, 1}, Payload: []byte("bid"),
	}
	long := Item{Kind: Message, ClientID: "d", Number: 1, Topic: "t", Payload: make([]byte, copied+1)}
	ended := Item{Kind: Ended, Node: 1, ClientID: "c"}
	return []Entry{
		{Time: 5, Gaps: 2, Event: [8]byte{3}},
		{Items: []Item{short}},
		{Items: []Item{ended}},
		{Items: []Item{ended, short, long}},
	}
}

// TestLeafCoversEveryBit: a peer cannot alter a stored entry without changing its leaf, except by
// erasing a message.
func TestLeafCoversEveryBit(t *testing.T) {
	var h Hasher
	for _, e := range someEntries() {
		leaf := h.Leaf(&e)
		for range 2 {
			got, b := Entry{}, e.Append(nil)
			rest, err := got.Decode(b)
			if err != nil || len(rest) > 0 || !reflect.DeepEqual(got, e) || h.Leaf(&got) != leaf {
				t.Fatalf("%+v comes back as %+v, or with another leaf: %v", e, got, err)
			}
			if got, err := h.LeafOfEncoded(b); err != nil || got != leaf {
				t.Fatalf("the encoding of %+v has another leaf: %v", e, err)
			}
			for bit := range 8 * len(b) {
				b[bit/8] ^= 1 << (bit % 8)
				if _, err := got.Decode(b); err == nil && h.Leaf(&got) == leaf {
					t.Fatalf("bit %d of %+v is not covered", bit, e)
				}
				b[bit/8] ^= 1 << (bit % 8)
			}
			for i := range e.Items {
				e.Items[i].Erase()
			}
		}
	}
}

// However the batches fall, the tree is that of the entries' leaves.
func TestTreeHasTheLeaves(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var tree Tree
	var want merkle.Edge
	for i := range 20_000 {
		e := someEntries()[max(1, random.IntN(8)-4)]
		switch it := &e.Items[0]; random.IntN(10) {
		case 0:
			e.Items = nil
		case 1:
			it.Erase()
		case 2:
			it.Topic = strings.Repeat("t", random.IntN(30_000))
		default:
			it.Salt[0], it.Payload = byte(i), bytes.Repeat([]byte{byte(i)}, random.IntN(copied+100))
		}
		want.Add(new(Hasher).Leaf(&e), nil)
		tree.Add(&e)
		clear(e.Items)
		if random.IntN(100) == 0 && *tree.Edge() != want {
			t.Fatalf("wrong edge after %d entries", i+1)
		}
	}
}

func TestLeafDoesNotAllocate(t *testing.T) {
	var h Hasher
	for i, e := range someEntries() {
		if n := testing.AllocsPerRun(10, func() { h.Leaf(&e) }); n > 0 {
			t.Errorf("entry %d: %v allocations", i, n)
		}
	}
}

func FuzzEntry(f *testing.F) {
	for _, e := range someEntries() {
		f.Add(e.Append(nil))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var e Entry
		if rest, err := e.Decode(b); err == nil && !bytes.Equal(append(e.Append(nil), rest...), b) {
			t.Errorf("%x is written back as %x", b, e.Append(nil))
		}
	})
}
