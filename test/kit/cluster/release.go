package cluster

import (
	"archive/zip"
	"crypto/sha256"
	_ "embed" // for releases.txt
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
)

//go:embed releases.txt
var releases string

// commitOf returns the commit of the release with the given number.
func commitOf(t testing.TB, number string) string {
	t.Helper()
	for line := range strings.Lines(releases) {
		if commit, ok := strings.CutPrefix(line, number+" "); ok {
			return strings.TrimSpace(commit)
		}
	}
	t.Fatalf("release %s is not in releases.txt", number)
	return ""
}

// ReleasesSince returns the numbers of a release and of all later ones, oldest first.
func ReleasesSince(first string) (numbers []string) {
	for line := range strings.Lines(releases) {
		number, _, _ := strings.Cut(line, " ")
		if number == first || len(numbers) > 0 {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

// buildingRelease ensures that a process builds each release only once.
var buildingRelease sync.Mutex

// Release returns the path of the program of a release, such as "0.3.0", which it builds from the
// repository's history. It skips the test if git, the commit or a module is missing.
func Release(t testing.TB, number string) string {
	t.Helper()
	commit := commitOf(t, number)

	buildingRelease.Lock()
	defer buildingRelease.Unlock()
	dir, err := binaries()
	kit.Must(t, err)
	made := sha256.Sum256([]byte(runtime.Version() + " " + os.Getenv("FOXMQ_BUILD")))

	// Cached between test runs.
	kept := filepath.Join(filepath.Dir(dir), fmt.Sprintf("release-%.7s-%x", commit, made[:8]))
	if _, err := os.Stat(kept); err == nil {
		return kept
	}

	source, bin := t.TempDir(), filepath.Join(dir, "foxmq-release")
	if err := checkOut(t, commit, source); err != nil {
		t.Skipf("left out: %s needs the program of release %s: %v", t.Name(), number, err)
	}
	kit.Must(t, compile(source, bin, "-trimpath"))
	kit.Must(t, os.Rename(bin, kept))
	return kept
}

// ReleasedFiles returns a directory with a folder of a release's source code, at its usual path. It
// skips the test if git or the commit is missing.
func ReleasedFiles(t testing.TB, number, folder string) string {
	t.Helper()
	dir := t.TempDir()
	if err := extract(t, commitOf(t, number), dir, folder); err != nil {
		t.Skipf("left out: %s needs the files of release %s: %v", t.Name(), number, err)
	}
	return dir
}

// BuildProgram builds the Go program in a directory with the packages of a release, and returns its
// path. An empty number means this version. It skips the test as Release does.
func BuildProgram(t testing.TB, dir, number string) string {
	t.Helper()
	dir, err := filepath.Abs(dir)
	kit.Must(t, err)
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	kit.Must(t, err)
	files = slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") })

	module, bin := "", filepath.Join(t.TempDir(), filepath.Base(dir))
	args := []string{"build", "-o", bin}
	if number != "" {
		module = t.TempDir()
		if err := checkOut(t, commitOf(t, number), module); err != nil {
			t.Skipf("left out: %s needs the packages of release %s: %v", t.Name(), number, err)
		}
		args = append(args, "-trimpath") // as in Release, which compiles the same packages
	}

	// Files that are named one by one take their imports from the current module, wherever they are.
	_, err = output(module, "go", append(args, files...)...)
	kit.Must(t, err)
	return bin
}

// checkOut writes the source code of a commit's program to an empty directory, and checks that the
// modules it needs are available. An error says what is missing and how to get it.
func checkOut(t testing.TB, commit, dir string) error {
	t.Helper()

	// packaging has a symbolic link, which CopyFS cannot read.
	if err := extract(t, commit, dir, ".", ":!test", ":!docs", ":!packaging"); err != nil {
		return err
	}
	if _, err := output(dir, "go", "list", "-deps", daemon); err != nil {
		return fmt.Errorf("modules are missing; run this test once while online: %w", err)
	}
	return nil
}

// extract writes some paths of a commit to an empty directory.
func extract(t testing.TB, commit, dir string, paths ...string) error {
	t.Helper()
	root, err := output("", "git", "rev-parse", "--show-toplevel")
	if err != nil {
		return fmt.Errorf("git or the history is missing; install git and use a clone of the repository: %w", err)
	}
	args := append([]string{"archive", "--format=zip", commit, "--"}, paths...)
	archive, err := output(strings.TrimSpace(root), "git", args...)
	if err != nil {
		return fmt.Errorf("the commit is missing; run git fetch --unshallow: %w", err)
	}
	source, err := zip.NewReader(strings.NewReader(archive), int64(len(archive)))
	kit.Must(t, err)
	kit.Must(t, os.CopyFS(dir, source))
	return nil
}
