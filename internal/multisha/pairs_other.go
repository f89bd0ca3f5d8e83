//go:build !amd64 || purego

package multisha

func (b *Batch) sum(sums []Hash) { b.sumEach(sums) }
