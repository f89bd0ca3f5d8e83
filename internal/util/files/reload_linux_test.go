package files

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestOldContentStaysIfTheFileCannotBeReadWhole(t *testing.T) {
	for what, c := range map[string]struct {
		replace func(path string) error
		want    string
	}{
		"a large file": {
			func(path string) error { return os.WriteFile(path, []byte(strings.Repeat("#", 16<<20+1)), 0o600) },
			"larger than 16 MiB",
		},
		"a device": {func(path string) error { return os.Symlink("/dev/zero", path) }, "larger than 16 MiB"},
		"a pipe":   {func(path string) error { return syscall.Mkfifo(path, 0o600) }, "is a pipe"},
	} {
		path, inForce := filepath.Join(t.TempDir(), "file"), ""
		core, logged := observer.New(zap.ErrorLevel)
		content := NewConfigFile(path, zap.New(core), func(data []byte) error { inForce = string(data); return nil })
		write(t, path, "old")
		if _, err := content.Read(); err != nil {
			t.Fatal(err)
		}
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		if err := c.replace(path); err != nil {
			t.Fatal(err)
		}
		for range 2 { // it is logged once
			if content.Refresh(false) || inForce != "old" {
				t.Errorf("%s was put in force", what)
			}
		}
		if all := logged.All(); len(all) != 1 || !strings.Contains(fmt.Sprint(all[0].ContextMap()), c.want) {
			t.Errorf("%s: the log is %v", what, all)
		}
	}
}
