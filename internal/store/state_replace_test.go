package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// TestDamagedStateIsMadeAnew: a damaged state is rebuilt if the log has everything, and otherwise
// is an error.
func TestDamagedStateIsMadeAnew(t *testing.T) {
	isFirst := func(record []byte) bool { return string(record) == "one" }
	for _, c := range []struct {
		what, first string
		harm        func(segment string)
		opens       bool
	}{
		{"all is there", "one", func(string) {}, true},
		{"the log begins later", "another", func(string) {}, false},
		{"a segment is gone", "one", func(segment string) { os.Remove(segment) }, false},
		{"a record is damaged", "one", func(segment string) {
			b, _ := os.ReadFile(segment)
			b[len(b)-1] ^= 1
			os.WriteFile(segment, b, 0o600)
		}, false},
	} {
		dir := t.TempDir()
		s := open(t, dir)
		put(t, s, c.first, "two")
		checkpoint(t, s, "base", "meta", map[string][]byte{"a": []byte("1")})
		put(t, s, "three")
		s.Close()
		os.Truncate(filepath.Join(dir, nameState), 0)
		c.harm(filepath.Join(dir, nameLog, segmentName(1)))
		for range 2 { // the second time it is a state like any other
			s, err := Open(Config{Dir: dir, First: isFirst, Replicated: true})
			if (err == nil) != c.opens {
				t.Fatalf("%s: it opens with %v", c.what, err)
			}
			if err != nil {
				break
			}
			got := pictureOf(t, s)
			if fmt.Sprint(got.Log) != "[one two three]" || got.Meta != "" || len(got.State) > 0 {
				t.Errorf("%s: got %+v", c.what, got)
			}
			s.Close()
		}
	}
}

// A crash while the state is made anew leaves such a file.
func TestAStateWithoutHeaderIsMadeAnew(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	put(t, s, "one", "two")
	s.Close()
	headless := &state{path: filepath.Join(dir, nameState)}
	if err := errors.Join(os.Remove(headless.path), headless.open(false), headless.close()); err != nil {
		t.Fatal(err)
	}
	s, err := Open(Config{Dir: dir, First: func(record []byte) bool { return string(record) == "one" }})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if got := pictureOf(t, s); fmt.Sprint(got.Log) != "[one two]" {
		t.Errorf("got %+v", got)
	}
}
