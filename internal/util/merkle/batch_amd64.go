//go:build !purego

package merkle

import (
	"crypto/fips140"

	"golang.org/x/sys/cpu"
)

// paired reports whether sumTwo may be used. AVX2 is checked first, since every processor with AVX2
// answers the CPUID query of hasSHA.
var paired = cpu.X86.HasAVX2 && hasSHA() && !fips140.Enabled()

// sum hashes each message together with the next message that has the same number of blocks.
func (b *Batch) sum(sums []Hash) {
	if !paired {
		b.sumEach(sums)
		return
	}
	var waiting [32]int // for each number of blocks: 1 + the index of an unpaired message, or 0
	for i, m := range b.messages {
		switch n := m.blocks(); {
		case n >= len(waiting):
			sums[i] = b.sumOne(i)
		case waiting[n] == 0:
			waiting[n] = 1 + i
		default:
			other := waiting[n] - 1
			sumTwo(&sums[other], &sums[i], &b.Buffer[b.messages[other].start], &b.Buffer[m.start], n)
			waiting[n] = 0
		}
	}
	for _, left := range waiting {
		if left > 0 {
			sums[left-1] = b.sumOne(left - 1)
		}
	}
}

// sumTwo hashes two padded messages of the same number of blocks, which must not be 0.
//
//go:noescape
func sumTwo(sumA, sumB *Hash, a, b *byte, blocks int)

// hasSHA reports whether the processor has the SHA extensions, which package cpu does not report.
func hasSHA() bool

// The initial hash value (FIPS 180-4, 5.3.3), in the order in which the instructions hold it: f, e,
// b, a and h, g, d, c.
//
//nolint:unused // sumTwo reads it
var initial = [8]uint32{0x9b05688c, 0x510e527f, 0xbb67ae85, 0x6a09e667, 0x5be0cd19, 0x1f83d9ab, 0xa54ff53a, 0x3c6ef372}

// Masks for PSHUFB, which reverse the bytes of each word and of the whole register.
//
//nolint:unused // sumTwo reads them
var (
	reverseWords = [16]byte{3, 2, 1, 0, 7, 6, 5, 4, 11, 10, 9, 8, 15, 14, 13, 12}
	reverseAll   = [16]byte{15, 14, 13, 12, 11, 10, 9, 8, 7, 6, 5, 4, 3, 2, 1, 0}
)

// The constants of the rounds (FIPS 180-4, 4.2.2).
//
//nolint:unused // sumTwo reads it
var constants = [64]uint32{
	0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
	0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
	0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
	0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
	0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
	0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
	0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
	0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
}
