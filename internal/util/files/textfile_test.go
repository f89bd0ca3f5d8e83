package files

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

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
