package files

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOverwriteLeavesTheFileInItsPlace(t *testing.T) {
	dir := t.TempDir()
	path, link := filepath.Join(dir, "f"), filepath.Join(dir, "link")
	if err := os.WriteFile(path, []byte("old text\n"), 0o640); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("f", link); err != nil {
		t.Skip(err)
	}
	before, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"new\n", "a text that is longer\n", ""} {
		if err := Overwrite(link, []byte(text)); err != nil {
			t.Fatal(err)
		}
		after, err := os.Lstat(path)
		if err != nil || !os.SameFile(before, after) || after.Mode() != before.Mode() {
			t.Errorf("it is another file, %v", err)
		}
		if got := content(t, dir); got["f"] != text || len(got) != 2 {
			t.Errorf("the directory holds %q", got)
		}
	}
}

func TestOverwriteReplacesWhatMayNotBeWritten(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "f")
	if err := os.WriteFile(path, []byte("old"), 0o400); err != nil {
		t.Fatal(err)
	}
	if err := Overwrite(path, []byte("new")); err != nil {
		t.Fatal(err)
	}
	if got := content(t, dir); got["f"] != "new" || len(got) != 1 {
		t.Errorf("the directory holds %q", got)
	}
}
