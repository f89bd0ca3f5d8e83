package codec

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/iotest"
)

// written returns random bytes, plain and as a ChunkWriter encodes them.
func written(t testing.TB, size int) (plain, chunks []byte) {
	t.Helper()
	plain = make([]byte, size)
	rand.NewChaCha8([32]byte{byte(size)}).Read(plain)
	var out bytes.Buffer
	w := NewChunkWriter(&out)
	for rest := plain; len(rest) > 0; {
		n := min(len(rest), 1+len(rest)/3)
		if _, err := w.Write(rest[:n]); err != nil {
			t.Fatal(err)
		}
		rest = rest[n:]
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return plain, out.Bytes()
}

func TestChunkReaderReadsWhatWasWritten(t *testing.T) {
	for _, size := range []int{0, 1, chunkSize - 1, chunkSize, chunkSize + 1, 3*chunkSize + 5} {
		plain, chunks := written(t, size)
		for _, from := range []io.Reader{bytes.NewReader(chunks), iotest.HalfReader(bytes.NewReader(chunks))} {
			if got, err := io.ReadAll(NewChunkReader(from)); err != nil || !bytes.Equal(got, plain) {
				t.Errorf("of %d bytes %d are read: %v", size, len(got), err)
			}
		}
	}
}

// TestChunkReaderRefusesAlteredStreams changes each byte, cuts at each, and adds, removes and
// swaps chunks.
func TestChunkReaderRefusesAlteredStreams(t *testing.T) {
	refuse := func(what string, at int, altered []byte) {
		t.Helper()
		if _, err := io.ReadAll(NewChunkReader(bytes.NewReader(altered))); !errors.Is(err, ErrDamaged) {
			t.Fatalf("%s, at %d: %v", what, at, err)
		}
	}
	_, small := written(t, 300)
	for i := range small {
		altered := bytes.Clone(small)
		altered[i] ^= 1 << (i % 8)
		refuse("a bit changed", i, altered)
		refuse("cut short", i, small[:i])
	}
	refuse("something behind it", 0, append(bytes.Clone(small), 0))

	_, large := written(t, 3*chunkSize)
	const size = headSize + chunkSize
	one, two, rest := large[:size], large[size:2*size], large[2*size:]
	refuse("a chunk is missing", 0, slices.Concat(one, rest))
	refuse("a chunk comes twice", 0, slices.Concat(one, one, two, rest))
	refuse("two are exchanged", 0, slices.Concat(two, one, rest))
}

func TestChunksPassOnIOErrors(t *testing.T) {
	broken := errors.New("broken")
	_, chunks := written(t, 2*chunkSize)
	from := io.MultiReader(bytes.NewReader(chunks[:chunkSize]), iotest.ErrReader(broken))
	if _, err := io.ReadAll(NewChunkReader(from)); !errors.Is(err, broken) || errors.Is(err, ErrDamaged) {
		t.Errorf("reading: %v", err)
	}
	in, out := io.Pipe()
	_ = in.CloseWithError(broken)
	w := NewChunkWriter(out)
	_, _ = w.Write(make([]byte, chunkSize))
	if _, err := w.Write([]byte{1}); !errors.Is(err, broken) || !errors.Is(w.Close(), broken) {
		t.Errorf("writing: %v", err)
	}
}
