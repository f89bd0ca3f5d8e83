package cluster

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
)

// Release returns the path of the program of the first release, which supports machine level 1.
func Release(t testing.TB) string {
	t.Helper()
	return released(t, "2afcfe38d7d61de58c60b0993f02977e7a365dcd")
}

// SecondRelease returns the path of the program of the second release, which supports machine level 6.
func SecondRelease(t testing.TB) string {
	t.Helper()
	return released(t, "005877746456cb0f24cc58f3d1601aa692d592fa")
}

// buildingRelease ensures that a process builds each release only once.
var buildingRelease sync.Mutex

// released returns the path of a commit's program, which it builds from the repository's history. It skips the test if git, the commit
// or a module is missing.
func released(t testing.TB, release string) string {
	t.Helper()
	buildingRelease.Lock()
	defer buildingRelease.Unlock()
	kept, err := keptRelease(release)
	if err != nil {
		t.Skipf("left out: %s needs the program of release %.7s: %v", t.Name(), release, err)
	}
	if _, err := os.Stat(kept); err == nil {
		return kept
	}
	dir, err := releaseSource(release)
	if err != nil {
		t.Skipf("left out: %s needs the program of release %.7s: %v", t.Name(), release, err)
	}
	bin, err := compile(dir, "foxmq-release", "-trimpath")
	if err == nil {
		err = os.Rename(bin, kept)
	}
	if err != nil {
		t.Fatalf("release %.7s: %v", release, err)
	}
	return kept
}

// keptRelease returns the path at which a release's program is cached between test runs.
func keptRelease(release string) (string, error) {
	dir, err := binaries()
	made := sha256.Sum256([]byte(runtime.Version() + " " + os.Getenv("FOXMQ_BUILD")))
	return filepath.Join(filepath.Dir(dir), fmt.Sprintf("release-%.7s-%x", release, made[:8])), err
}

// releaseSource returns a new directory with the source code of a release, and checks that the modules it needs are available. An error
// says what is missing and how to get it.
func releaseSource(release string) (string, error) {
	dir, err := binaries()
	if err != nil {
		return "", err
	}
	if dir, err = os.MkdirTemp(dir, release); err != nil {
		return "", err
	}
	if err := checkOut(release, dir); err != nil {
		return "", err
	}
	list := exec.Command("go", "list", "-deps", daemon)
	list.Dir = dir
	if _, err := list.Output(); err != nil {
		return "", fmt.Errorf("modules are missing; run this test once while online: %w", explain(err))
	}
	return dir, nil
}

// checkOut writes the source code of a commit, without test/ and docs/, to an empty directory.
func checkOut(commit, dir string) error {
	git, err := exec.LookPath("git")
	if err != nil {
		return fmt.Errorf("git is missing; install it: %w", err)
	}
	root, err := exec.Command(git, "rev-parse", "--show-toplevel").Output()
	if err != nil {
		return fmt.Errorf("the history is missing; use a clone of the repository: %w", explain(err))
	}
	command := exec.Command(git, "archive", "--format=zip", commit, "--", ".", ":!test", ":!docs")
	command.Dir = string(bytes.TrimSpace(root))
	archive, err := command.Output()
	if err != nil {
		return fmt.Errorf("the commit is missing; run git fetch --unshallow: %w", explain(err))
	}
	files, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		return err
	}
	return os.CopyFS(dir, files)
}

// explain adds the last line of a command's standard error to its error.
func explain(err error) error {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		said := bytes.TrimSpace(exit.Stderr)
		return fmt.Errorf("%w: %s", err, said[bytes.LastIndexByte(said, '\n')+1:])
	}
	return err
}
