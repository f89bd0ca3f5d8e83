package store

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// TestProofs: a proof is found with its checkpoint and no other, and one that cannot be read counts
// as none.
func TestProofs(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	if err := s.SetProof([]byte("of nothing")); !errors.Is(err, ErrNoCheckpoint) {
		t.Fatal(err)
	}
	has := func(want string) {
		t.Helper()
		v, err := s.View()
		if err != nil {
			t.Fatal(err)
		}
		defer v.Close()
		if string(v.Proof) != want {
			t.Errorf("the proof is %q, want %q", v.Proof, want)
		}
	}
	checkpoint(t, s, "base", "meta 1", nil)
	has("")
	if err := s.SetProof([]byte("proof 1")); err != nil {
		t.Fatal(err)
	}
	has("proof 1")
	checkpoint(t, s, "base", "meta 2", nil)
	has("")
	if err := errors.Join(s.SetProof([]byte("proof 2")), s.Close()); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, nameProofs)
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for size := 0; size < len(whole); size += 7 {
		if err := os.WriteFile(path, whole[:size], 0o600); err != nil {
			t.Fatal(err)
		}
		if got := look(t, dir).Proof; got != "" {
			t.Fatalf("of %d bytes %q is read", size, got)
		}
	}
	if err := os.WriteFile(path, whole, 0o600); err != nil {
		t.Fatal(err)
	}
	if got := look(t, dir).Proof; got != "proof 2" {
		t.Errorf("the proof is %q", got)
	}
}

// TestProofsOfDoubtfulCheckpoints: a failed Commit may have happened, so the proofs of all possible
// checkpoints are kept until one succeeds.
func TestProofsOfDoubtfulCheckpoints(t *testing.T) {
	dir := t.TempDir()
	p := openProofs(dir)
	add := func(meta string) {
		t.Helper()
		if err := p.add([]byte(meta), []byte("proof of "+meta)); err != nil {
			t.Fatal(err)
		}
	}
	has := func(metas ...string) {
		t.Helper()
		for _, meta := range metas {
			if got := openProofs(dir).find([]byte(meta)); string(got) != "proof of "+meta {
				t.Errorf("the proof of %s is %q", meta, got)
			}
		}
	}
	add("a")
	p.prune()
	for _, failed := range []string{"b", "c", "d"} {
		add(failed)
	}
	has("a", "b", "c", "d")
	p.prune()
	add("e")
	has("d", "e")
	if got := openProofs(dir).find([]byte("a")); got != nil {
		t.Errorf("the proof of a is kept: %q", got)
	}
}

// SetProof stores the proof of the last checkpoint, if it was unknown at its Commit. It is called
// by the goroutine that calls Commit.
func (s *Store) SetProof(proof []byte) error {
	if s.installed.Load() {
		return ErrInstalled
	}
	h, err := s.state.readHeader()
	if err != nil {
		return err
	}
	if h.Segment == 0 {
		return ErrNoCheckpoint
	}
	return s.proofs.add(h.Meta, proof)
}
