// Package level1 loads recorded results of release 0.1.0, whose behaviour
// defines level 1 of the state machine. Tests check that the current code still gives the same
// results. LoadOf does this for later releases.
//
// To make a recording again, remove its file and run its test with -record, with the code of
// that commit.
package level1

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// first is the release that defines level 1.
const first = "2afcfe3"

var record = flag.Bool("record", false, "create missing recordings; works only with the code of their release")

// Recording reports whether the -record flag is set, which asks tests to create missing recordings.
func Recording() bool { return *record }

// Load reads the recording in a file. If -record is set and the file is missing, it first writes
// the result of make() there. That function is nil for a recording that was made in another way.
func Load[T any](t *testing.T, file string, make func() T) T {
	t.Helper()
	return LoadOf(t, first, file, make)
}

// LoadOf is Load for a recording of the release with the given commit.
func LoadOf[T any](t *testing.T, commit, file string, make func() T) T {
	t.Helper()
	if _, err := os.Stat(file); *record && make != nil && os.IsNotExist(err) {
		checkProgram(t, commit)
		write(t, file, make())
	}
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	unpacked, err := gzip.NewReader(f)
	if err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	var v T
	if err := json.NewDecoder(unpacked).Decode(&v); err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	return v
}

// checkProgram fails the test unless all code except tests equals that of the commit.
func checkProgram(t *testing.T, commit string) {
	t.Helper()
	changed, err := exec.Command("git", "diff", "--stat", commit, "--", ":/go.*", ":/cmd", ":/internal",
		":(exclude,top,glob)**/*_test.go", ":(exclude,top,glob)**/testdata/**").CombinedOutput()
	if err != nil || len(changed) > 0 {
		t.Fatalf("this is recorded with the program of commit %s only: %v\n%s", commit, err, changed)
	}
}

func write(t *testing.T, file string, v any) {
	t.Helper()
	var b bytes.Buffer
	packed, _ := gzip.NewWriterLevel(&b, gzip.BestCompression)
	err := errors.Join(json.NewEncoder(packed).Encode(v), packed.Close(), os.MkdirAll(filepath.Dir(file), 0o755))
	if err := errors.Join(err, os.WriteFile(file, b.Bytes(), 0o644)); err != nil {
		t.Fatal(err)
	}
}
