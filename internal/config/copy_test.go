package config

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestADirectoryIsLeftOutUnlessAllItsFilesAreCopied(t *testing.T) {
	from, to := t.TempDir(), t.TempDir()
	for name, text := range map[string]string{
		SettingsFile: "a = '$CONFIG_DIR/all/a'\nb = '$CONFIG_DIR/all/b'\nc = '$CONFIG_DIR/some/a'\n",
		"all/a":      "", "all/b": "", "some/a": "", "some/b": "", "none/a": "",
	} {
		path := filepath.Join(from, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	copied, unknown, err := CopyForNewNode(from, to)
	if err != nil || len(copied) != 4 || !slices.Equal(unknown, []string{"none", "some"}) {
		t.Errorf("copied %q, left out %q: %v", copied, unknown, err)
	}
}
