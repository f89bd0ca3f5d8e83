package history

import (
	"bufio"
	"bytes"
	"testing"

	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// FuzzExport checks that whatever is restored from an export is part of the true stream.
func FuzzExport(f *testing.F) {
	s := newStream(f, holding())
	s.until(plain + 2)
	s.apply(bridgeFor("t/1"))
	s.until(plain + 6)
	s.apply(Erasure(MessageID{Index: plain + 5}))
	m := s.outline()
	for _, settings := range []*Settings{nil, {Keep: "1h", Except: []string{"u/#"}}} {
		var file bytes.Buffer
		x := s.stores[0].Export(settings)
		must(f, x.Write(f.Context(), codec.NewBlockWriter(&file), m))
		x.Close()
		f.Add(file.Bytes())
	}
	f.Fuzz(func(t *testing.T, export []byte) {
		if NewRestore(m, "", "").Read(bufio.NewReader(bytes.NewReader(export))) != nil {
			return
		}
		store, _ := restored(t, m, export, "")
		for _, onDisk := range store.segments {
			g := *onDisk
			must(t, store.read(&g))
			var e leaf.Entry
			for c := g.seek(g.first); c.next(&e); {
				if index := c.index - 1; index > plain && new(leaf.Hasher).Leaf(&e) != s.leaves[index] {
					t.Errorf("index %d is restored as %+v", index, e)
				}
			}
		}
	})
}
