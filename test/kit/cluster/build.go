package cluster

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
)

// daemon is the package that the tests run.
const daemon = "github.com/foxmq/foxmq/cmd/foxmq"

// build builds the program under test, once per test process. To save time it first hard-links the
// binary of an earlier test process to the output path, since "go build" skips linking if its
// output is up to date. Afterwards it saves its own binary as "latest" for the next process.
// Sharing the file is safe because Go replaces an output file and never writes into it.
var build = sync.OnceValues(func() (string, error) {
	if err := touchSources(); err != nil {
		return "", err
	}
	dir, err := binaries()
	if err != nil {
		return "", err
	}
	bin, latest := filepath.Join(dir, "foxmq"), filepath.Join(filepath.Dir(dir), "latest")
	if runtime.GOOS == "windows" {
		bin += ".exe"
	}
	_ = os.Link(latest, bin) // if this fails, go build links a new one
	if err = compile("", bin); err == nil && os.Link(bin, filepath.Join(dir, "left")) == nil {
		_ = os.Rename(filepath.Join(dir, "left"), latest)
	}
	return bin, err
})

// compile builds foxmq from the module in the given directory, with these build flags and those in
// $FOXMQ_BUILD, such as -race.
func compile(module, bin string, flags ...string) error {
	_, err := output(module, "go", slices.Concat([]string{"build", "-o", bin}, flags,
		strings.Fields(os.Getenv("FOXMQ_BUILD")), []string{daemon})...)
	return err
}

// output runs a program in a directory, and returns its standard output. An error includes its
// standard error.
func output(dir, program string, args ...string) (string, error) {
	var stdout, stderr strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", program, args[0], err, strings.TrimSpace(stderr.String()))
	}
	return stdout.String(), nil
}

// binaries returns this process's directory for built programs. The first call creates it.
var binaries = sync.OnceValues(func() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	cache = filepath.Join(cache, "foxmq-test")
	if err := os.MkdirAll(cache, 0o700); err != nil {
		return "", err
	}
	return os.MkdirTemp(cache, "bin-")
})

// touchSources visits the daemon's sources, so that Go's test cache notices when they change. The
// cache only knows the files that a test imports or opens, not those of a program that it runs.
func touchSources() error {
	out, err := output("", "go", "list", "-find", "-f", `{{.Dir}}{{range .GoFiles}}{{"\n"}}{{.}}{{end}}`,
		"github.com/foxmq/foxmq")
	if err != nil {
		return err
	}
	lines := strings.Split(strings.TrimSpace(out), "\n") // the module's directory, then the root package's files
	for _, name := range append(lines[1:], "client", "cmd", "internal", "go.mod", "go.sum") {
		err := filepath.WalkDir(filepath.Join(lines[0], name),
			func(_ string, _ fs.DirEntry, err error) error { return err })
		if err != nil {
			return err
		}
	}
	return nil
}

// Binary returns the path of the foxmq binary under test.
func Binary(t testing.TB) string {
	t.Helper()
	bin, err := build()
	kit.Must(t, err)
	return bin
}

// Cleanup removes the programs that were built; call it at the end of TestMain.
func Cleanup() {
	if dir, err := binaries(); err == nil {
		_ = os.RemoveAll(dir)
	}
}
