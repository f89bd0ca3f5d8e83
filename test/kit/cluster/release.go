package cluster

import (
	"archive/zip"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
)

// Release returns the path of the program of the first release, which supports machine level 1.
func Release(t testing.TB) string {
	t.Helper()
	return released(t, "2afcfe38d7d61de58c60b0993f02977e7a365dcd")
}

// SecondRelease returns the path of the program of the second release, which supports machine
// level 6.
func SecondRelease(t testing.TB) string {
	t.Helper()
	return released(t, "005877746456cb0f24cc58f3d1601aa692d592fa")
}

// ThirdRelease returns the path of the program of the third release, which supports machine
// level 7.
func ThirdRelease(t testing.TB) string {
	t.Helper()
	return released(t, "f535a69efc74d05a01bc739019e9dfc3f11849ab")
}

// buildingRelease ensures that a process builds each release only once.
var buildingRelease sync.Mutex

// released returns the path of a commit's program, which it builds from the repository's history.
// It skips the test if git, the commit or a module is missing.
func released(t testing.TB, release string) string {
	t.Helper()
	buildingRelease.Lock()
	defer buildingRelease.Unlock()
	dir, err := binaries()
	kit.Must(t, err)
	made := sha256.Sum256([]byte(runtime.Version() + " " + os.Getenv("FOXMQ_BUILD")))

	// Cached between test runs.
	kept := filepath.Join(filepath.Dir(dir), fmt.Sprintf("release-%.7s-%x", release, made[:8]))
	if _, err := os.Stat(kept); err == nil {
		return kept
	}
	source, bin := t.TempDir(), filepath.Join(dir, "foxmq-release")
	if err := checkOut(t, release, source); err != nil {
		t.Skipf("left out: %s needs the program of release %.7s: %v", t.Name(), release, err)
	}
	kit.Must(t, compile(source, bin, "-trimpath"))
	kit.Must(t, os.Rename(bin, kept))
	return kept
}

// checkOut writes the source code of a commit's program to an empty directory, and checks that the
// modules it needs are available. An error says what is missing and how to get it.
func checkOut(t testing.TB, commit, dir string) error {
	t.Helper()
	root, err := output("", "git", "rev-parse", "--show-toplevel")
	if err != nil {
		return fmt.Errorf("git or the history is missing; install git and use a clone of the repository: %w", err)
	}
	archive, err := output(strings.TrimSpace(root), "git", "archive", "--format=zip", commit,
		"--", ".", ":!test", ":!docs", ":!packaging") // packaging has a symbolic link, which CopyFS cannot read
	if err != nil {
		return fmt.Errorf("the commit is missing; run git fetch --unshallow: %w", err)
	}
	source, err := zip.NewReader(strings.NewReader(archive), int64(len(archive)))
	kit.Must(t, err)
	kit.Must(t, os.CopyFS(dir, source))
	if _, err := output(dir, "go", "list", "-deps", daemon); err != nil {
		return fmt.Errorf("modules are missing; run this test once while online: %w", err)
	}
	return nil
}
