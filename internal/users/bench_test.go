package users

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/users/passwords"
)

// BenchmarkReconnect is the login of one of 10,000 clients that were connected a short while ago.
func BenchmarkReconnect(b *testing.B) {
	const clients = 10_000
	var file strings.Builder
	h := cheap("secret")
	for i := range clients {
		file.WriteString(Record(fmt.Sprint("client", i), h))
	}
	a, err := parseAccounts("f", []byte(file.String()))
	if err != nil {
		b.Fatal(err)
	}
	l := newAuthenticator()
	for i := range clients {
		if err := try(l, a, here, fmt.Sprint("client", i), "secret"); err != nil {
			b.Fatal(err)
		}
	}
	checked, from := 0, netip.MustParseAddr(here)
	l.queue.free = 0 // a check would wait for ever
	password := []byte("secret")
	for b.Loop() {
		if _, _, err := l.authenticate(b.Context(), a, from, a.names[checked%clients], password); err != nil {
			b.Fatal(err)
		}
		checked++
	}
}

// BenchmarkCheck is one password checked with the parameters of our own hashes: what a core can do
// in a second.
func BenchmarkCheck(b *testing.B) {
	h, err := passwords.ParseArgon2id(Hash([]byte("secret")))
	if err != nil {
		b.Fatal(err)
	}
	password := []byte("secret")
	for b.Loop() {
		if !h.Matches(password) {
			b.Fatal("it does not match")
		}
	}
}

// BenchmarkMayPublish is the check of a PUBLISH whose topic the last of ten entries allows.
func BenchmarkMayPublish(b *testing.B) {
	var file strings.Builder
	for i := range 10 {
		fmt.Fprintf(&file, "[[permissions.'*'.topic]]\nfilter = 'sites/%d/+/state/#'\nallowed = ['publish']\n", i)
	}
	p, err := parsePermissions("f", []byte(file.String()))
	if err != nil {
		b.Fatal(err)
	}
	who := names{user: "alice", client: "c"}
	for b.Loop() {
		if !publishes(p, who, "sites/9/door/state/open") {
			b.Fatal("denied")
		}
	}
}

// BenchmarkLoad parses the files of 100,000 users, in each way to write them.
func BenchmarkLoad(b *testing.B) {
	_, hash := NewSecret()
	accounts := func(data []byte) error { _, err := parseAccounts("f", data); return err }
	permissions := func(data []byte) error { _, err := parsePermissions("f", data); return err }
	for _, file := range []struct {
		name, head, entry string
		parse             func([]byte) error
	}{
		{"tables", "", "[users.device-%d]\npassword-hash = '" + hash + "'\n", accounts},
		{"inline", "[users]\n", "device-%d = { password-hash = '" + hash + "' }\n", accounts},
		{"dotted", "", "users.device-%d.password-hash = '" + hash + "'\n", accounts},
		{
			"permissions",
			"",
			"[[permissions.device-%d.topic]]\nfilter = 'devices/%[1]d/#'\nallowed = ['publish', 'subscribe']\n",
			permissions,
		},
	} {
		b.Run(file.name, func(b *testing.B) {
			data := []byte(file.head)
			for i := range 100_000 {
				data = fmt.Appendf(data, file.entry, i)
			}
			for b.Loop() {
				if err := file.parse(data); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
