package users

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const accessRules = `
[[access]]
action = "deny"
clients = ["old-*", "test"]

[[access]]
action = "deny"
networks = []

[[access]]
action = "allow"
users = ["j\u00fcrgen"]
networks = ["192.0.2.0/24", "::ffff:198.51.100.7", "2001:db8::/32"]

[[access]]
action = "deny"
users = ["ju\u0308rgen"]

[[access]]
action = "trust"
users = ["", "sensor-*"]
networks = ["10.0.0.0/8"]
`

func TestTheFirstAccessRuleDecides(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.toml")
	if err := os.WriteFile(path, []byte("\uFEFF"+strings.ReplaceAll(accessRules, "\n", "\r\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	_, hash := NewSecret()

	// Edits keep the rules.
	for _, err := range []error{Add(path, Credential{"a", hash}, Credential{"b", hash}), Remove(path, "a")} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if Replace(path, Credential{"c", hash}) == nil {
		t.Error("replacing all users drops the rules")
	}
	s, err := Open(Config{UsersFile: path})
	if err != nil || !s.Trusts() {
		t.Fatal("no rule trusts:", err)
	}
	for _, c := range []struct {
		user, client, from string
		denied, trusted    bool
	}{
		{"bob", "c", "10.0.0.1", false, false},
		{"sensor-1", "c", "10.0.0.1", false, true},
		{"", "c", "10.0.0.1", false, true},
		{"sensor-1", "c", "11.0.0.1", false, false},
		{"sensor-1", "c", "", false, false},
		{"sensor-1", "old-a/b", "10.0.0.1", true, false},
		{"bob", "test", "", true, false},
		{"bob", "test2", "", false, false},
		{"j\u00fcrgen", "c", "192.0.2.9", false, false},
		{"ju\u0308rgen", "c", "198.51.100.7", false, false},
		{"j\u00fcrgen", "c", "2001:db8::1", false, false},
		{"j\u00fcrgen", "c", "198.51.100.8", true, false},
		{"j\u00fcrgen", "c", "", true, false},
	} {
		from, _ := netip.ParseAddr(c.from) // zero for ""
		denied, trusted := s.Access(c.user, c.client, Origin{Address: from})
		if denied != c.denied || trusted != c.trusted {
			t.Errorf("%+v: denied %v, trusted %v", c, denied, trusted)
		}
	}
}

// Followers compare these bytes with those of members, which may run an earlier release.
func TestOnlyRulesWithListenersHaveANewDigest(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.toml")
	const rule = "[[access]]\naction = 'deny'\nnetworks = ['10.0.0.0/8']\n"
	if err := os.WriteFile(path, []byte(rule+rule+"listeners = ['a']\n"+rule+"listeners = []"), 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := Open(Config{UsersFile: path})
	if err != nil {
		t.Fatal(err)
	}

	const released = "deny [10.0.0.0/8] [] []"
	if got := string(s.AccessRules()); got != released+"\n"+released+" [a]\n"+released+" []\n" {
		t.Errorf("got %q", got)
	}
}

func TestBadAccessRulesNameTheLine(t *testing.T) {
	for rule, want := range map[string]string{
		"users = ['a']":                                       `:3: action = "": want "allow", "deny" or "trust"`,
		"action = 'permit'":                                   `:3: action = "permit"`,
		"action = 'trust'\nclients = ['a']":                   `:3: action = "trust" needs networks`,
		"action = 'deny'\nclients = ['*-old']":                `:3: "*-old": a * can stand only at the end`,
		"action = 'deny'\nnetworks = ['10.0.*']":              `:3: "10.0.*" is not a network such as`,
		"action = 'deny'\nlisteners = ['ws*']":                `:3: "ws*" is not the name of a listener`,
		"action = 'deny'\nnetworks = ['']":                    `:3: "" is not a network`,
		"action = 'deny'\nnetworks = ['::ffff:10.0.0.0/104']": `:3: "::ffff:10.0.0.0/104" is not a network`,
		"action = 'allow'\nnetwork = ['10.0.0.0/8']":          `:5: unknown key`,
		"action = 'allow'\nusers = 'bob'":                     `:5: `,
	} {
		_, err := parseAccounts("users.toml", []byte("[[access]]\naction = 'allow'\n[[access]]\n"+rule))
		if err == nil || !strings.Contains(err.Error(), "users.toml"+want) {
			t.Errorf("%s: %v, want %s", rule, err, want)
		}
	}
}

func TestASecondSpellingDropsNoRule(t *testing.T) {
	const deny = "[[access]]\naction = 'deny'\nusers = ['bob']\n"
	for _, more := range []string{"[[Access]]\naction = 'allow'\n", "Users = ['eve']\n", "Action = 'allow'\n"} {
		_, err := parseAccounts("users.toml", []byte(deny+more))
		if err == nil || !strings.Contains(err.Error(), "other capitals") {
			t.Errorf("%q: %v", more, err)
		}
	}
	const secret = "[[permissions.bob.topic]]\nfilter = 'secret/#'\ndenied = ['subscribe']\n"
	const other = "\nfilter = 'a'\nallowed = ['publish']\n"
	for _, more := range []string{
		"[[permissions.bob.Topic]]" + other,
		"Denied = ['publish']\n",
		"Filter = 'a'\n",
		"exact = false\nExact = true\n",
	} {
		_, err := parsePermissions("permissions.toml", []byte(secret+more))
		if err == nil || !strings.Contains(err.Error(), "other capitals") {
			t.Errorf("%q: %v", more, err)
		}
	}
}

func TestADamagedFileKeepsItsAccessRules(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.toml")
	_, hash := NewSecret()
	for text, kept := range map[string]bool{
		"[[ Access ]]\r\naction = deny":        true,
		"\u00a0[[access]]\naction = 'deny'":    true,
		"[users.access]\npassword-hash = oops": false,
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := Replace(path, Credential{"a", hash}); (err != nil) != kept {
			t.Errorf("replacing %q: %v", text, err)
		}
	}
}
