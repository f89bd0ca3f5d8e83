//go:build !amd64 || purego

package merkle

func (b *Batch) sum(sums []Hash) { b.sumEach(sums) }
