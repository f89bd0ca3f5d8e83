package passwords

import (
	"strings"
	"testing"
)

// Each is the hash of "secret" by another program: mosquitto_passwd, crypt(3), or Python's hashlib
// in the form of the program named.
var foreign = []struct{ what, text, weak string }{
	{
		"Mosquitto",
		"$7$101$2Voip+mhjOYPj7xD$AIYsjRoQjuyB+p/v56RbKdpzVMh5+LjZDLVq7xMqoqZY+2QgtSjAUraIByTVc1tZCy7yimhUloV8Dxe0lz3xkw==",
		"",
	},
	{
		"Mosquitto 1",
		"$6$b7UKNZBAVyZ7n/pc$WGfoYg+8n57i3vyyVQDGy4IXxwYdeOIl2VFwDBtXkf8NgIc/wNj2UNso/kdBifR4znbTMPrmjXLbJGhs6Ardbg==",
		"",
	},
	{"bcrypt", "$2b$05$abcdefghijklmnopqrstuuOQiyCxlgf/oeuTqixKmWdcYUh4Hjl0a", ""},
	{"bcrypt of PHP", "$2y$05$abcdefghijklmnopqrstuuOQiyCxlgf/oeuTqixKmWdcYUh4Hjl0a", ""},
	{"Passlib, SHA-1", "$pbkdf2$1000$MDEyMzQ1Njc4OWFiY2RlZg$21EupWTmSOvnK3Sp99FL7THUyuQ", ""},
	{"Passlib, SHA-256", "$pbkdf2-sha256$1000$MDEyMzQ1Njc4OWFiY2RlZg$tiKWHy4FAGCWE8gn6GtKhaxD2OeeAUUWXFT/p1aaNl8", ""},
	{
		"Passlib, SHA-512",
		"$pbkdf2-sha512$1000$MDEyMzQ1Njc4OWFiY2RlZg$vgFvU7zWIDgDAUi7d8ayt.cfRiPWVVWfv8iQRsGZaZviWzsSNgWYXEE5PmvI/VELMsOmEbqLz0PKuePNjOk41A",
		"",
	},
	{"Django", "pbkdf2_sha256$1000$seasalt$+hs9qSCcGyNSGDNojIEbomuX9WI/mzTF5yfwAXqyKOo=", ""},
	{
		"mosquitto-go-auth",
		"PBKDF2$sha512$1000$MDEyMzQ1Njc4OWFiY2RlZg==$vgFvU7zWIDgDAUi7d8ayt+cfRiPWVVWfv8iQRsGZaZviWzsSNgWYXEE5PmvI/VELMsOmEbqLz0PKuePNjOk41A==",
		"",
	},
	{"mosquitto-auth-plug", "PBKDF2$sha256$901$dHdlbHZlIGJ5dGVz$fHxcwg0qTJHkU+ZwhIBoXM1uQaTOAA3r", ""},
	{"mosquitto-go-auth, salt as text", "PBKDF2$sha256$901$sea salt!$rVfPQD6AqSAqd7tf1s1WjLwG6JSR9YL9", ""},
	{"LDAP, MD5", "{MD5}Xr4ilOzQ4PCOq3aQ0qbuaQ==", "MD5"},
	{"LDAP, salted MD5", "{SMD5}w9WzKTvzrAFoj0LCe2mS0TAxMjM0NTY3ODlhYmNkZWY=", "MD5"},
	{"LDAP, SHA-1", "{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=", "SHA-1"},
	{"LDAP, salted SHA-1", "{SSHA}FTtLy4UHGF6CE6rK0obse+lIYuYwMTIzNDU2Nzg5YWJjZGVm", "SHA-1"},
	{"LDAP, SHA-256", "{SHA256}K7gNU3sdo+OL0wNhqoVWhr3g6s1xYv72ol/pe/Unols=", "unsalted"},
	{"LDAP, salted SHA-256", "{SSHA256}s6Cg+woK9jB5WED62wgbWPiwfW/BXES96rk7oBGXqjgwMTIzNDU2Nzg5YWJjZGVm", ""},
	{
		"LDAP, salted SHA-512",
		"{SSHA512}veVOCoSwGP72Xht1aILusDwsSUHyefI11yC6xJHBHZsnVJg6s2+oRchFr/YJLsRuAM0iTVMjwQpm2iqyxIn43DAxMjM0NTY3ODlhYmNkZWY=",
		"",
	},
}

func TestParse(t *testing.T) {
	for _, test := range foreign {
		h, err := Parse(test.text)
		if err != nil {
			t.Errorf("%s: %v", test.what, err)
			continue
		}
		check(t, test.what, h, test.weak)
	}
}

func check(t *testing.T, what string, h *Hash, weak string) {
	t.Helper()
	if !h.Matches([]byte("secret")) {
		t.Errorf("%s: the password does not match", what)
	}
	for _, wrong := range []string{"", "secre", "secret ", "Secret"} {
		if h.Matches([]byte(wrong)) {
			t.Errorf("%s: %q matches", what, wrong)
		}
	}
	if h.Weakness() != weak {
		t.Errorf("%s: weak because %q, want %q", what, h.Weakness(), weak)
	}
}

func TestColumns(t *testing.T) {
	for _, test := range []struct {
		how                Algorithm
		digest, salt, weak string
	}{
		{Algorithm{}, foreign[0].text, "ignored", ""},
		{Algorithm{Name: "plain"}, "secret", "", "plain"},
		{Algorithm{Name: "plain"}, "secretsalt", "salt", "plain"},
		{Algorithm{Name: "plain", SaltFirst: true}, "saltsecret", "salt", "plain"},
		{Algorithm{Name: "plain", SaltFirst: true}, "secret", "salt", "plain"},
		{Algorithm{Name: "plain", Unsalted: true}, "secret", "ret", "plain"},
		{
			Algorithm{Name: "pbkdf2-sha384", Iterations: 9},
			"428d398c1bda77c6cf5aa663c428d3d8f487eefadff37a88c1cd6112eae950f0fbdcdd02384d7ecfd8b6bde5adfc676e",
			"salt",
			"",
		},
		{Algorithm{Name: "md5"}, "5EBE2294ECD0E0F08EAB7690D2A6EE69", "", "MD5"},
		{Algorithm{Name: "md5", SaltFirst: true}, "d42a0f742ffc1be4e1cc0845c2429c97", "salt", "MD5"},
		{Algorithm{Name: "sha1"}, "8152bc582f58c854f580cb101d3182813dec4afe", "salt", "SHA-1"},
		{Algorithm{Name: "sha256"}, "K7gNU3sdo+OL0wNhqoVWhr3g6s1xYv72ol/pe/Unols=", "", "unsalted"},
		{
			Algorithm{Name: "sha256", SaltFirst: true},
			"bede90386d450cea8b77b822f8887065e4e5abf132c2f9dccfcc7fbd4cba5e35",
			"salt",
			"",
		},
		{Algorithm{Name: "sha256"}, "f84fa2149dbb62ed4e0cf1f550d2949b33a6513d3a7707e08502511c79ccb0ee", "salt", ""},
		{
			Algorithm{Name: "sha512", SaltFirst: true},
			"9901847ff8c76bd5fb473b7bd2e4f4ddd110332a52a888fd69deb276613885ddf382e5cf1210ed0decdb8010ae3994331a9e0639c3ca7e9e8b110dd50978ce76",
			"salt",
			"",
		},
		{
			Algorithm{Name: "pbkdf2-sha256", Iterations: 1000},
			"a8df899f3c4f204d967e0ad63c092987c10055ebb017b3d9d28add218d4f7aad",
			"salt",
			"",
		},
		{
			Algorithm{Name: "hmac-sha256", Key: "key"},
			"25cf3c44c8f39313e8cbf7c23e22fe8b2ee8b288ee5206b0a6397583a1f7f0ef",
			"",
			"unsalted",
		},
		{Algorithm{Name: "bcrypt"}, foreign[2].text, foreign[2].text, ""},
		{
			Algorithm{Name: "sha256", Unsalted: true},
			"K7gNU3sdo+OL0wNhqoVWhr3g6s1xYv72ol/pe/Unols=",
			"ignored",
			"unsalted",
		},
	} {
		h, err := test.how.Hash(test.digest, test.salt)
		if err != nil {
			t.Errorf("%+v: %v", test.how, err)
			continue
		}
		check(t, test.how.Name, h, test.weak)
	}
}

func TestAHashThatShowsItsKindIsKnownByIt(t *testing.T) {
	for _, name := range []string{"plain", "sha256"} {
		for _, test := range foreign {
			h, err := Algorithm{Name: name}.Hash(test.text, "salt")
			if err != nil || !h.Matches([]byte("secret")) || h.Matches([]byte(test.text)) {
				t.Errorf("%s with %s: the password does not match, or the hash itself does: %v", test.what, name, err)
			}
		}
	}
}

func TestColumnsAreChecked(t *testing.T) {
	digest := strings.Repeat("ab", 32)
	for _, test := range []struct {
		how          Algorithm
		digest, want string
	}{
		{Algorithm{Name: "rot13"}, digest, `unknown password algorithm "rot13"`},
		{Algorithm{Name: "pbkdf2-rot13", Iterations: 1}, digest, `unknown password algorithm "pbkdf2-rot13"`},
		{Algorithm{Name: "rot-sha256"}, digest, `unknown password algorithm "rot-sha256"`},
		{Algorithm{Name: "hmac-sha256"}, digest, "HMAC needs its key"},
		{Algorithm{Name: "plain"}, "", "the stored password is empty"},
		{Algorithm{Name: "plain"}, "salt", "the stored password is empty"},
		{
			Algorithm{Name: "plain"},
			"$2b$31$abcdefghijklmnopqrstuuOQiyCxlgf/oeuTqixKmWdcYUh4Hjl0a",
			"the bcrypt hash's cost 31",
		},
		{Algorithm{Name: "plain"}, "$5$salt$" + digest, "not a password hash of a known form"},
		{Algorithm{Name: "sha512"}, digest, "the password hash is not a digest of that algorithm"},
		{Algorithm{Name: "sha256"}, "", "the password hash is not a digest of that algorithm"},
		{Algorithm{Name: "pbkdf2-sha256", Iterations: 1}, "", "the hash's key has 0 bytes"},
		{Algorithm{Name: "pbkdf2-sha256"}, digest, "PBKDF2 needs its number of iterations"},
	} {
		if _, err := test.how.Hash(test.digest, "salt"); err == nil || !strings.HasPrefix(err.Error(), test.want) {
			t.Errorf("%+v: %v, want %s", test.how, err, test.want)
		}
	}
}

// What nobody can wait for, and what would match any password, is refused.
func TestHashesOfOthersAreBounded(t *testing.T) {
	const salt = "2Voip+mhjOYPj7xD"
	key := foreign[0].text[len(foreign[0].text)-88:]
	for _, test := range []struct{ text, want string }{
		{"secret", "not a password hash of a known form"},
		{"", "not a password hash of a known form"},
		{
			"$2b$31$abcdefghijklmnopqrstuuOQiyCxlgf/oeuTqixKmWdcYUh4Hjl0a",
			"the bcrypt hash's cost 31 is over the limit of 15",
		},
		{"$2b$32$abcdefghijklmnopqrstuuOQiyCxlgf/oeuTqixKmWdcYUh4Hjl0a", "not a bcrypt hash"},
		{"$2b$05$abcdefghijklmnopqrstuu", "not a bcrypt hash"},
		{"$2b$", "not a bcrypt hash"},
		{"$7$2000000000$" + salt + "$" + key, "the hash has 2000000000 iterations, want 1 to 4194304"},
		{"$7$99999999999999999999$" + salt + "$" + key, "the hash's iterations are over the limit"},
		{"$7$0$" + salt + "$" + key, "the hash has 0 iterations"},
		{"$7$-1$" + salt + "$" + key, "the hash has -1 iterations"},
		{"$7$101$" + salt + "$", "the hash's key has 0 bytes"},
		{"$7$101$$" + key, "the hash's salt has 0 bytes"},
		{"$7$101$" + salt, "not a PBKDF2 hash"},
		{"$pbkdf2$4194304$" + salt + "$" + key, "the hash has 4194304 iterations, want 1 to 1048576"},
		{"$6$" + salt + "$", "not a hash of Mosquitto's form"},
		{"$6$salt$" + strings.Repeat("a", 86), "not a hash of Mosquitto's form"}, // of crypt(3)
		{"{SHA256}", "not a hash of LDAP's form"},
		{"{SSHA256}K7gNU3sdo+OL0wNhqoVWhr3g6s1xYv72ol/pe/Unols=", "not a hash of LDAP's form"},
		{"$argon2id$v=19$m=4194304,t=1,p=1$c29tZXNhbHQ$" + salt, "the hash's m=4194304 is over the limit of 262144"},
	} {
		_, err := Parse(test.text)
		if err == nil || !strings.HasPrefix(err.Error(), test.want) || strings.Contains(err.Error(), salt) {
			t.Errorf("%q: %v, want %s", test.text, err, test.want)
		}
	}
}

// One keyboard sends é as one character, another as two.
func TestSpellingsOfUnicodeMatch(t *testing.T) {
	h := New([]byte("caf\u00e9"))
	if !h.Matches([]byte("cafe\u0301")) || h.Matches([]byte("cafe")) {
		t.Error("the spellings of one password differ, or those of two do not")
	}
}

func FuzzParse(f *testing.F) {
	f.Add(NewSCRAM([]byte("x")))
	for _, h := range foreign {
		f.Add(h.text)
	}
	f.Fuzz(func(t *testing.T, s string) {
		h, err := Parse(s)
		if err != nil {
			return
		}
		if again, err := Parse(h.String()); err != nil || !again.Equal(h) {
			t.Errorf("%q becomes %q, %v", s, h, err)
		}
	})
}
