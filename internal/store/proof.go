package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"path/filepath"
	"slices"
	"sync"

	"github.com/foxmq/foxmq/internal/util/container"
)

// proofs is the content of the file CERTIFICATES. It has a proof for each checkpoint that could be
// the current one after a crash. Proofs are not stored in state.db, because release 0.1.0
// must still be able to read that file. It is safe for concurrent use.
type proofs struct {
	path string
	mu   sync.Mutex
	all  []proof // newest last; guarded by mu
}

// proof is the data with which peers verify one checkpoint.
type proof struct {
	of    [sha256.Size]byte // hash of the checkpoint's Meta
	bytes []byte
}

// openProofs reads a data directory's proofs. Unreadable ones are ignored, since a checkpoint is
// valid without a proof.
func openProofs(dir string) *proofs {
	p := &proofs{path: filepath.Join(dir, nameProofs)}
	if b, err := readSummed(OS(), p.path); err == nil {
		p.all = decodeProofs(b)
	}
	return p
}

// find returns the proof of the checkpoint with that Meta, or nil.
func (p *proofs) find(meta []byte) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	of := sha256.Sum256(meta)
	return container.Find(p.all, func(one proof) bool { return one.of == of }).bytes
}

// add stores the proof of a checkpoint.
func (p *proofs) add(meta, b []byte) error {
	if b == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	of := sha256.Sum256(meta)
	all := slices.DeleteFunc(slices.Clone(p.all), func(one proof) bool { return one.of == of })
	all = append(all, proof{of, bytes.Clone(b)})
	if err := writeSummed(OS(), p.path, encodeProofs(all)); err != nil {
		return err
	}
	p.all = all
	return nil
}

// prune is called after a commit. It keeps only the proofs of the new checkpoint and of the
// previous one, which a View may need.
func (p *proofs) prune() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.all = p.all[max(0, len(p.all)-2):]
}

func encodeProofs(all []proof) (b []byte) {
	for _, one := range all {
		b = append(b, one.of[:]...)
		b = binary.BigEndian.AppendUint32(b, uint32(len(one.bytes)))
		b = append(b, one.bytes...)
	}
	return b
}

// decodeProofs decodes the output of encodeProofs. It stops at the first incomplete entry.
func decodeProofs(b []byte) (all []proof) {
	const head = sha256.Size + 4
	for len(b) >= head {
		size := binary.BigEndian.Uint32(b[sha256.Size:])
		if uint64(size) > uint64(len(b)-head) {
			break
		}

		end := head + int(size)
		all = append(all, proof{
			of:    [sha256.Size]byte(b),
			bytes: b[head:end:end],
		})
		b = b[end:]
	}
	return all
}
