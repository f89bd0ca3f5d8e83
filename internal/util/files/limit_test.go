package files

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

func TestLimit(t *testing.T) {
	limit := Limit{1 << 20, "do this"}
	for _, size := range []int{1 << 20, 1<<20 + 1} {
		data := bytes.Repeat([]byte{'#'}, size)
		paths := []string{filepath.Join(t.TempDir(), "file")}
		if err := os.WriteFile(paths[0], data, 0o600); err != nil {
			t.Fatal(err)
		}
		if runtime.GOOS == "linux" {
			paths = append(paths, pipeOf(t, data))
		}
		for _, path := range paths {
			got, err := limit.Read(path)
			if size == 1<<20 && (err != nil || !bytes.Equal(got, data)) {
				t.Errorf("%s at the limit: %d bytes, %v", path, len(got), err)
			}
			if size > 1<<20 && fmt.Sprint(err) != path+": the file is larger than 1 MiB; do this" {
				t.Errorf("%s beyond the limit: %v", path, err)
			}
		}
	}
}

// pipeOf returns the path of a pipe with the data, as a shell's <(…) does.
func pipeOf(t *testing.T, data []byte) string {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	go func() {
		defer w.Close()
		_, _ = w.Write(data) // the test sees what is missing
	}()
	return fmt.Sprint("/dev/fd/", r.Fd())
}

func TestADeviceWithoutEnd(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("no /dev/zero")
	}
	if _, err := ReadPEM("/dev/zero"); fmt.Sprint(err) != "/dev/zero: the file is larger than 16 MiB; check that it is the right file" {
		t.Error(err)
	}
}
