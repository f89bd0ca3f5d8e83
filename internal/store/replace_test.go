package store

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// replaceWith replaces the contents of a directory by a new store.
func replaceWith(t *testing.T, dir string, stepped func(string)) (aside string) {
	t.Helper()
	r, err := Replace(dir)
	if err != nil {
		t.Fatal(err)
	}
	if stepped != nil {
		r.stepped = stepped
	}
	s := open(t, r.Dir())
	checkpoint(t, s, "new base", "new meta", map[string][]byte{"a": []byte("new")})
	if err := errors.Join(s.SetNotes([]byte("new notes")), s.Close()); err != nil {
		t.Fatal(err)
	}
	aside, err = r.Finish()
	if err := errors.Join(err, r.Close()); err != nil {
		t.Fatal(err)
	}
	return aside
}

var (
	replaced    = picture{"old meta", "old base", "", map[string]string{"a": "old", "b": "old"}, []string{"old event"}}
	replacement = picture{"new meta", "new base", "", map[string]string{"a": "new"}, nil}
)

// replaceable makes a data directory that also has a file which is not the store's.
func replaceable(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	s := open(t, dir)
	checkpoint(t, s, "old base", "old meta", map[string][]byte{"a": []byte("old"), "b": []byte("old")})
	put(t, s, "old event")
	s.Close()
	if err := os.WriteFile(filepath.Join(dir, "lost+found"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestReplace(t *testing.T) {
	dir := replaceable(t)
	aside := replaceWith(t, dir, nil)
	if got := look(t, dir); !got.equal(replacement) {
		t.Errorf("the directory has %+v", got)
	}
	if notes, err := ReadNotes(dir); string(notes) != "new notes" || err != nil {
		t.Errorf("notes %q, %v", notes, err)
	}
	if got := look(t, aside); !got.equal(replaced) || !strings.HasPrefix(aside, dir) {
		t.Errorf("%s has %+v", aside, got)
	}
	if !exists(filepath.Join(dir, "lost+found")) {
		t.Error("what is not of a store has gone")
	}
	empty := filepath.Join(t.TempDir(), "data", "0")
	if aside := replaceWith(t, empty, nil); aside != "" {
		t.Errorf("of an empty directory something is set aside: %s", aside)
	}
	if got := look(t, empty); !got.equal(replacement) {
		t.Errorf("the directory that was empty has %+v", got)
	}
}

// TestReplaceIsWholeAfterACrash: after a crash at any step the directory is unchanged, or no store
// opens it until it is replaced. Nothing old is lost.
func TestReplaceIsWholeAfterACrash(t *testing.T) {
	c := &crashes{t: t, dir: replaceable(t)}
	replaceWith(t, c.dir, c.stepped)
	if len(c.steps) != 5 {
		t.Fatalf("steps %v", c.steps)
	}
	for _, step := range c.steps {
		dir := c.at[step]
		if _, err := Open(Config{Dir: dir}); err == nil || !strings.Contains(err.Error(), "run foxmq restore again") {
			t.Errorf("%s: Open says %v", step, err)
		}
		r, err := Replace(dir)
		if err != nil {
			t.Fatalf("%s: %v", step, err)
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		if got := look(t, dir); !got.equal(replacement) {
			t.Errorf("%s: the directory has %+v", step, got)
		}
		asides, _ := filepath.Glob(filepath.Join(dir, "aside-*"))
		if len(asides) != 1 || !look(t, asides[0]).equal(replaced) {
			t.Errorf("%s: set aside: %v", step, asides)
		}
	}
}

func TestReplaceGivesUp(t *testing.T) {
	dir := replaceable(t)
	s := open(t, dir)
	if _, err := Replace(dir); !errors.Is(err, ErrInUse) {
		t.Errorf("a directory that is in use is replaced: %v", err)
	}
	s.Close()
	r, err := Replace(dir)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Open(Config{Dir: dir}); !errors.Is(err, ErrInUse) {
		t.Errorf("a directory that is being replaced is opened: %v", err)
	}
	open(t, r.Dir()).Close()
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	if got := look(t, dir); !got.equal(replaced) || exists(r.Dir()) {
		t.Errorf("the directory has %+v", got)
	}
}
