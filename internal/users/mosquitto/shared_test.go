package mosquitto_test

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/mosquitto"
)

// openLongACL opens an ACL file that has the given lines, and many others for the user a.
func openLongACL(t *testing.T, v mosquitto.Version, lines string) (f *mosquitto.Files, path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "acl")
	write(t, path, "user a\n"+strings.Repeat("topic other\n", 20)+lines)
	f, err := mosquitto.Open("", path, v, zap.NewNop())
	if err != nil {
		t.Fatal(err)
	}
	return f, path
}

func TestClientsShareTheirRulesUntilAReload(t *testing.T) {
	f, path := openLongACL(t, "", `
pattern d/%u/%c/#
pattern write $SYS/broker/connection/%c/state
pattern read $aws/things/%c/#
pattern read homie/%c/$state
pattern read $queue/%c
pattern read $foxmq/claim/%c
`)
	first := f.Shared("a", "one")
	if first == nil || f.Shared("a", "two").Rules(false) != first.Rules(false) {
		t.Fatal("two clients of one user do not share their rules")
	}

	write(t, path, "user a\n"+strings.Repeat("topic new\n", 20))
	f.Refresh(true)
	if !f.Shared("a", "one").Rules(false).MayPublish("a", "one", "new", 0, false) {
		t.Error("the rules from before the reload still apply")
	}
}

// answers returns what the rules allow a client of the user a to do with a filter.
func answers(r *users.Rules, client, filter string) [6]bool {
	some, all := r.MayRead("a", client, filter, 0)
	join, create := r.MayJoin("a", client, client, filter, 0)
	receipt := r.MayAskReceipt("a", client, "$SYS/receipts/7", 0)
	return [6]bool{some, all, join, create, receipt, r.MayPublish("a", client, filter, 0, false)}
}

func TestAnIDThatChangesAPatternsMeaningGetsItsOwnRules(t *testing.T) {
	for pattern, client := range map[string]string{
		"read $foxmq/%c/#":      "claim",
		"read $foxmq/pres%c/#":  "ence",
		"write $fox%c/client/#": "mq",
		"read $q%c/jobs":        "ueue",
		"read $e%c/#":           "lection",
		"read $sh%c/#":          "are",
		"deny $SYS/%c/#":        "receipts",
		"deny $SYS/receipts/%c": "07",
		"deny a/$%c":            "{id}",
		"deny a/%%c":            "u",
	} {
		f, _ := openLongACL(t, "2.0", "pattern "+pattern+"\n")
		if f.Shared("a", client) != nil {
			t.Errorf("client %q shares the pattern %s", client, pattern)
		}
	}
}

func TestSharedRulesDecideAsAClientsOwn(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	one := func(of ...string) string { return of[random.IntN(len(of))] }
	filter := func(levels ...string) string {
		start := one("", "", "", "", "", "", "$aws/", "$foxmq/", "$foxmq/claim/", "$SYS/broker/", "$queue/")
		return start + one(levels...) + "/" + one(levels...) + one("", "/#")
	}

	shared := 0
	for range 150 {
		var lines strings.Builder
		for range 3 {
			text := filter("a", "a", "+", "%c", "%c", "%u", "a%c", one("%%c", "$%c", "b", "b"))
			fmt.Fprintln(&lines, one("topic", "pattern", "pattern"), one("read", "write", "readwrite", "deny"), text)
		}
		f, _ := openLongACL(t, mosquitto.Version(one("2.0", "2.1")), lines.String())

		for range 20 {
			client := one("a", "b", "u", "claim", "", "a/b", "+", "$a", "%u", "{a")
			s := f.Shared("a", client)
			if s == nil {
				continue
			}
			shared++

			open := random.IntN(2) == 0
			list, _ := f.Rules("a", client)
			own, err := users.NewRules(list, open)
			if err != nil {
				t.Fatal(err)
			}
			for range 20 {
				asked := filter("a", "b", "+", client, "a"+client, "%"+client, "$"+client)
				if got, want := answers(s.Rules(open), client, asked), answers(own, client, asked); got != want {
					t.Fatalf("client %q asks about %q: got %v, want %v, with\n%s", client, asked, got, want, &lines)
				}
			}
		}
	}
	if shared < 500 {
		t.Errorf("only %d clients have shared rules", shared)
	}
}
