package golden

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// failures is a test that counts its errors.
type failures struct {
	testing.TB
	errors []string
}

func (f *failures) Helper() {}

func (f *failures) Errorf(_ string, args ...any) { f.errors = append(f.errors, args[2].(string)) }

func TestCompare(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte("a\nb\nc\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for got, want := range map[string]string{
		"a\nb\nc\n": "", "a\nB\nc\n": "B\nc\n", "a\nb\n": "", "a\nb\nc\nd\n": "d\n",
	} {
		f := &failures{TB: t}
		Compare(f, path, got)
		if same := got == "a\nb\nc\n"; same != (len(f.errors) == 0) || strings.Join(f.errors, "") != want {
			t.Errorf("%q: the differences are %q", got, f.errors)
		}
	}
}

func TestPlay(t *testing.T) {
	path := filepath.Join(t.TempDir(), "script.txt")
	if err := os.WriteFile(path, []byte("# A script.\n> a\nA\n\n# More.\n> b\n> \n"), 0o600); err != nil {
		t.Fatal(err)
	}
	Play(t, path, func(*testing.T) func(string) string {
		return func(command string) string {
			if command == "a" {
				return "A\n"
			}
			return ""
		}
	})
}
