package tokens

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.uber.org/zap"
)

func TestOnlyTheNodesOwnTokenIsFound(t *testing.T) {
	dir, other, token := t.TempDir(), t.TempDir(), New()
	path := filepath.Join(dir, OwnFile)
	if err := Save(dir, token, "127.0.0.1:1"); err != nil {
		t.Fatal(err)
	}
	if got, err := Find(path, "127.0.0.1:1"); got != token || Own(dir) != token {
		t.Errorf("found %q: %v", got, err)
	}
	os.Symlink(path, filepath.Join(other, OwnFile))
	os.WriteFile(filepath.Join(other, AddrFile), []byte("127.0.0.1:2"), 0o600)
	for _, named := range []string{path, filepath.Join(other, OwnFile), filepath.Join(other, AddrFile), OwnFile} {
		if got, err := Find(named, "127.0.0.1:2"); err == nil {
			t.Errorf("another listener names %s and is sent %q", named, got)
		}
	}
	RemoveAddr(dir)
	if _, err := Find(path, "127.0.0.1:1"); err == nil {
		t.Error("found for a node that has stopped")
	}
	if os.WriteFile(path, []byte(token[:10]), 0o600); !validOwn.MatchString(Own(dir)) {
		t.Error("a torn file gives a short token")
	}
}

func TestFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tokens.toml")
	os.WriteFile(path, []byte("\uFEFF[vera]\r\nrole = 'viewer'\r\nsha256 = '"+strings.ToUpper(hash("hers"))+"'\r\n"),
		0o600)
	his, err := Add(path, Caller{"jörg@example.org", Publisher})
	s, openErr := Open("own", path, zap.NewNop())
	if err != nil || openErr != nil {
		t.Fatal(err, openErr)
	}
	for token, want := range map[string]Caller{
		"own": Owner, "hers": {"vera", Viewer}, his: {"jörg@example.org", Publisher}, "": {}, hash(his): {},
	} {
		if got, ok := s.Identify(token); got != want || ok != (want != Caller{}) {
			t.Errorf("%q is held by %v", token, got)
		}
	}
	for _, c := range []Caller{{"vera", Viewer}, Owner, {"a\nb", Viewer}, {"x", "king"}} {
		if _, err := Add(path, c); err == nil {
			t.Errorf("%v is added", c)
		}
	}
	_, err = parse("f", fmt.Appendf(nil,
		"[a]\nrole = 'king'\nsha256 = %[1]q\n[b]\nrole = 'viewer'\nsha256 = %[1]q\n[c]\nsha256 = 'SECRET'", hash("")))
	if !regexp.MustCompile(`^f:1.*king.*\nf:4.*same token.*\nf:7.*sha256[^S]*$`).MatchString(fmt.Sprint(err)) {
		t.Error(err)
	}
}
