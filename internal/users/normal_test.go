package users

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The two spellings of the same name and password.
const (
	composed   = "m\u00fcller"
	decomposed = "mu\u0308ller"
)

func TestNamesAndPasswordsInAnySpellingOfUnicode(t *testing.T) {
	for _, stored := range []string{composed, decomposed} {
		dir := t.TempDir()
		path, rules := filepath.Join(dir, "users.toml"), filepath.Join(dir, "permissions.toml")
		if err := Add(path, Credential{stored, Hash([]byte(stored))}); err != nil {
			t.Fatal(err)
		}
		entry := "[[permissions.\"" + stored + "\".topic]]\nfilter = \"no\"\n"
		if err := os.WriteFile(rules, []byte(entry), 0o600); err != nil {
			t.Fatal(err)
		}
		s, err := Open(Config{UsersFile: path, PermissionsFile: rules})
		if err != nil {
			t.Fatal(err)
		}
		for _, typed := range []string{composed, decomposed} {
			if _, err := s.Authenticate(t.Context(), netip.Addr{}, typed, []byte(typed)); err != nil {
				t.Errorf("%+q does not know %+q: %v", stored, typed, err)
			}
			if s.MayPublish(typed, "", "no", 0, false) {
				t.Errorf("the permissions of %+q do not hold for %+q", stored, typed)
			}
			if err := Add(path, Credential{typed, cheap("x")}); err == nil {
				t.Errorf("%+q is added beside %+q", typed, stored)
			}
		}
		if err := Remove(path, composed); err != nil {
			t.Error(err)
		}
	}
}

func TestAUserInTwoSpellingsIsAnError(t *testing.T) {
	_, err := parseAccounts("f", []byte(Record(composed, cheap("a"))+Record(decomposed, cheap("b"))))
	if err == nil || !strings.Contains(err.Error(), "there twice") {
		t.Error(err)
	}
}

func TestAnotherSpellingEvadesNoDenial(t *testing.T) {
	r, err := NewRules([]Rule{
		{Filter: "reviews/%u"},
		{Allow: true, Publish: true, Subscribe: true, Filter: "reviews/+"},
	}, false)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{composed: false, decomposed: false, "ann": true} {
		about := "reviews/" + name
		if r.MayPublish(decomposed, "c", about, 0, false) != want || r.MayReceive(decomposed, "c", about) != want {
			t.Errorf("%+q: want %v", about, want)
		}
	}
	if _, all := r.MayRead(decomposed, "c", "reviews/+", 0); all {
		t.Error("deliveries would not be checked")
	}
}

func TestAnotherSpellingEvadesNoDenialOfAQueue(t *testing.T) {
	for denied, queue := range map[string]string{
		"$queue/%u": composed, "$queue/%u/#": composed + ".dead", "$queue/q/jobs/%u": "q",
	} {
		r, err := NewRules([]Rule{{Filter: denied}}, true)
		if err != nil {
			t.Fatal(err)
		}
		for user, want := range map[string]bool{composed: false, decomposed: false, "ann": true} {
			join, _ := r.MayJoin(user, "c", queue, "jobs/"+composed, 1)
			if join != want || r.MayTake(user, "c", queue, "jobs/"+composed) != want {
				t.Errorf("%s, %+q: want %v", denied, user, want)
			}
		}
	}
}

func TestAnotherSpellingGivesNoSecondBid(t *testing.T) {
	r, err := NewRules([]Rule{
		{Allow: true, First: true, Filter: "seal/%u"}, {Allow: true, First: true, Filter: "winner"},
	}, false)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{composed: true, decomposed: false, "Kim": true, "\u212Aim": false} {
		if r.MayBid(name, "c", "seal/"+name, 1) != want || !r.MayBid(name, "c", "winner", 1) {
			t.Errorf("%+q: want a seal: %v, and a bid on the common topic", name, want)
		}
	}
}
