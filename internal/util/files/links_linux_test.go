package files

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// Under /proc, an open file that was removed looks like a mounted file that was replaced.
func TestFileReplacedOutsideIsReportedOnce(t *testing.T) {
	open, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer open.Close()
	core, logs := observer.New(zap.InfoLevel)
	f := Watch(fmt.Sprintf("/proc/self/fd/%d", open.Fd()))
	f.Log = zap.New(core)
	for range 2 {
		if _, err := f.Poll(); err != nil || logs.Len() != 0 {
			t.Errorf("before: %v, %v", logs.All(), err)
		}
	}
	if err := os.Remove(open.Name()); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if _, err := f.Poll(); err != nil || logs.Len() != 1 {
			t.Errorf("after: %v, %v", logs.All(), err)
		}
	}
}
