package files

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func TestLimit(t *testing.T) {
	limit := SizeLimit{1 << 20, "do this"}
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
	_, err := ReadPEM("/dev/zero")
	if fmt.Sprint(err) != "/dev/zero: the file is larger than 16 MiB; check that it is the right file" {
		t.Error(err)
	}
}

func TestRead(t *testing.T) {
	for _, test := range []struct{ what, data, want, err string }{
		{what: "UTF-8", data: "ä = 1\r\n", want: "ä = 1\r\n"},
		{what: "a byte-order mark", data: "\uFEFFa = 1\n", want: "a = 1\n"},
		{what: "nothing"},
		{what: "UTF-16 of Windows", data: "\xFF\xFEa\x00\n\x00", err: ": the file is in UTF-16; save it as UTF-8"},
		{what: "big-endian UTF-16", data: "\xFE\xFF\x00a\x00\n", err: ": the file is in UTF-16; save it as UTF-8"},
		{what: "UTF-16 without a mark", data: "a\x00\n\x00", err: ": the file is in UTF-16; save it as UTF-8"},
		{what: "a code page", data: "a\nb\xE4\n", err: ":2: byte 0xe4 is not UTF-8; save the file as UTF-8"},
	} {
		path := filepath.Join(t.TempDir(), "f")
		if err := os.WriteFile(path, []byte(test.data), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := ReadText(path)
		if string(got) != test.want || (err == nil) != (test.err == "") || err != nil && err.Error() != path+test.err {
			t.Errorf("%s: %q, %v", test.what, got, err)
		}
	}
	if _, err := ReadText(filepath.Join(t.TempDir(), "none")); err == nil || !strings.Contains(err.Error(), "none") {
		t.Errorf("without a file: %v", err)
	}
}

func TestReadPEMNamesWhatItCannotUse(t *testing.T) {
	for what, test := range map[string]struct{ data, err string }{
		"a key": {"-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n", ""},
		"a comment in Latin-1": {
			"friendlyName: M\xFCller\n-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n", "",
		},
		"an encrypted key": {
			"-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n", "is encrypted",
		},
		"the older encryption": {
			"-----BEGIN EC PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n\nAAAA\n-----END EC PRIVATE KEY-----\n",
			"is encrypted",
		},
		"DER": {"\x30\x82\x01\x00\x02\x01\x00", "must be in PEM form"},
	} {
		path := filepath.Join(t.TempDir(), "f")
		if err := os.WriteFile(path, []byte(test.data), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := ReadPEM(path)
		if (err == nil) != (test.err == "") || err != nil && !strings.Contains(err.Error(), test.err) {
			t.Errorf("%s: %v", what, err)
		}
	}
}
