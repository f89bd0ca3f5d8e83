package users

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/users/passwords"
)

func TestWrongProofsAreThrottled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Store{auth: newAuthenticator()}
		s.accounts.Store(&accounts{})
		salts := map[string]bool{}
		var last error
		for range 100 {
			x, challenge, err := s.BeginSCRAM([]byte("n,,n=nobody,r=a"), func(string) *passwords.Hash { return nil })
			if err != nil {
				t.Fatal(err)
			}
			salts[strings.Split(string(challenge), ",")[1]] = true

			// The client does not wait for a delayed answer.
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			_, _, last = x.Finish(ctx, netip.MustParseAddr("192.0.2.1"), nil)
			cancel()
		}
		if !errors.Is(last, ErrBusy) || s.Stats().Slowed == 0 || len(salts) != 1 {
			t.Errorf("the last guess gets %v; %+v; %d salts", last, s.Stats(), len(salts))
		}
	})
}

func TestSCRAMHashes(t *testing.T) {
	// The password and salt are those of the example in RFC 7677.
	const hash = "SCRAM-SHA-256$4096:W22ZaJ0SNY7soEsUEjb6gQ==$WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=:wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU="
	for password, text := range map[string]string{"pencil": hash, "\xff\x01": passwords.NewSCRAM([]byte("\xff\x01"))} {
		h, err := passwords.Parse(text)
		if err != nil || !h.Matches([]byte(password)) || h.Matches([]byte("\xfe\x01")) {
			t.Errorf("the hash of %q does not check passwords: %v", password, err)
		}
	}
	for _, change := range [][2]string{
		{"4096", "0"},
		{"4096", "99999999999999999999"},
		{"WG5d", ""},
		{"wfPL", "!!!!"},
		{"W22ZaJ0SNY7soEsU", ""},
	} {
		_, err := parseAccounts("f", []byte(Record("u", strings.Replace(hash, change[0], change[1], 1))))
		if err == nil {
			t.Errorf("accepted with %q", change)
		}
	}
}

// No proof can be right, since the server's nonce is random. NONCE in a proof stands for
// that nonce.
func FuzzSCRAM(f *testing.F) {
	for _, first := range []string{
		"n,,n=ann,r=a", "y,a=ann,n=ann,r=a,x=y", "n,,n==2C=3D\xff,r=",
		"p=tls-unique,,n=ann,r=a", "n,,m=x,n=ann,r=a", "",
	} {
		f.Add(first, "c=biws,NONCE,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=")
		f.Add(first, "c=biws,NONCE,p=")
	}
	all, err := parseAccounts("f", []byte(Record("ann", passwords.NewSCRAM([]byte("x")))))
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, first, proof string) {
		s := &Store{auth: newAuthenticator()}
		s.accounts.Store(all)
		x, challenge, err := s.BeginSCRAM([]byte(first), func(string) *passwords.Hash { return nil })
		if err == nil {
			nonce, _, _ := strings.Cut(string(challenge), ",")
			_, _, err = x.Finish(t.Context(), netip.Addr{}, []byte(strings.Replace(proof, "NONCE", nonce, 1)))
		}
		if !errors.Is(err, ErrWrong) {
			t.Errorf("got %v", err)
		}
	})
}
