package merkle

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// Messages of every size, up to beyond the longest that is paired, are hashed alone, with one of
// the same size, and among others.
func TestAgreesWithTheStandardLibrary(t *testing.T) {
	source := rand.NewChaCha8([32]byte{1})
	random := rand.New(source)
	var b Batch
	var sums []Hash
	for size := range 2200 {
		for _, sizes := range [][]int{
			{},
			{size},
			{size, size},
			{random.IntN(200), size, random.IntN(200), size + 1, size, random.IntN(200)},
		} {
			var want []Hash
			for _, size := range sizes {
				message := make([]byte, size)
				_, _ = source.Read(message)
				want = append(want, sha256.Sum256(message))
				b.Buffer = append(b.Buffer, message...)
				b.End()
			}
			each := make([]Hash, b.Len())
			b.sumEach(each)
			if sums = b.Sum(sums); len(sums) != len(want) || b.Len() != 0 {
				t.Fatalf("sizes %v: %d hashes, %d messages left", sizes, len(sums), b.Len())
			}
			for i := range want {
				if sums[i] != want[i] || each[i] != want[i] {
					t.Fatalf("sizes %v, message %d: got %x, and %x one by one; want %x",
						sizes, i, sums[i], each[i], want[i])
				}
			}
		}
	}
}

func BenchmarkSum(b *testing.B) {
	for _, size := range []int{65, 300} {
		message := make([]byte, size)
		b.Run(fmt.Sprint("batch/", size), func(b *testing.B) {
			var batch Batch
			var sums []Hash
			for b.Loop() {
				batch.Buffer = append(batch.Buffer, message...)
				if batch.End(); batch.Len() == 64 {
					sums = batch.Sum(sums)
				}
			}
		})
		b.Run(fmt.Sprint("standard/", size), func(b *testing.B) {
			for b.Loop() {
				sha256.Sum256(message)
			}
		})
	}
}

func FuzzBatch(f *testing.F) {
	f.Add([]byte("one,two,a longer one,"))
	f.Add(bytes.Repeat([]byte(strings.Repeat("x", 56)+","), 5))
	f.Fuzz(func(t *testing.T, data []byte) {
		var b Batch
		var want []Hash
		for message := range bytes.SplitSeq(data, []byte(",")) {
			want, b.Buffer = append(want, sha256.Sum256(message)), append(b.Buffer, message...)
			b.End()
		}
		if got := b.Sum(nil); !slices.Equal(got, want) {
			t.Errorf("got %x, want %x", got, want)
		}
	})
}
