// Package layers tests which packages of the project may import which.
// docs/internals/architecture.md describes them.
package layers

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

const module = "github.com/foxmq/foxmq"

// folders are those of internal/. Each may import only those before it.
var folders = []string{
	"util", "mqtt", "tlsutil", "consensus", "store", "platform", "config",
	"listener", "addressbook", "client", "cluster", "gossip",
	"replica", "unordered", "users", "trace", "history",
	"node", "join", "bridge", "broker", "login", "admin", "server", "migrate", "setup", "deploy",
}

// apart are folders that must not import some of those before them.
var apart = map[string][]string{
	"broker": {"node", "bridge", "gossip/"}, // the halves of a node meet only in server
	"bridge": {"node"},
	"node":   {"gossip/"},        // it declares the transport that it needs
	"login":  {"node", "bridge"}, // its stores open before the node exists
}

// pure are the packages that do no I/O, read no clock, draw no randomness and hold no lock.
var pure = regexp.MustCompile(`^internal/(consensus(/driver|/reference)?|` +
	`cluster/(epoch|follower|level|membership|trust)|` +
	`replica(/.*)?|broker/session|util/(merkle|share))$`)

// plain are the packages that a pure one may import, although they need not be pure.
var plain = regexp.MustCompile(`^internal/(consensus/event|mqtt(/topic)?|replica/loss|util/(codec|container|panics))$`)

// impure says why a pure package may not have an import.
var impure = map[string]string{
	"net":             "the core does no I/O",
	"os":              "the core does no I/O",
	"io/fs":           "the core does no I/O",
	"math/rand":       "randomness is handed in",
	"math/rand/v2":    "randomness is handed in",
	"crypto/rand":     "randomness is handed in",
	"sync":            "one goroutine owns the core",
	"sync/atomic":     "one goroutine owns the core",
	"go.uber.org/zap": "the core reports, its driver logs",
}

// listImports runs only once, since it takes a second.
var listImports = sync.OnceValues(func() ([]byte, error) {
	list := exec.Command("go", "list", "-f", `{{.ImportPath}} {{join .Imports " "}}`, module+"/...")
	list.Stderr = os.Stderr
	return list.Output()
})

// imports returns what each package of the module imports. Those of the module have their paths
// within it, the root "".
func imports(t *testing.T) map[string][]string {
	t.Helper()
	out, err := listImports()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}

	all := map[string][]string{}
	for line := range strings.Lines(string(out)) {
		names := strings.Fields(line)
		for i, name := range names {
			if rest, ours := strings.CutPrefix(name, module); ours {
				names[i] = strings.TrimPrefix(rest, "/")
			}
		}
		all[names[0]] = names[1:]
	}
	return all
}

// folder returns the folder of internal/ that has a package, or "".
func folder(name string) string {
	if parts := strings.Split(name, "/"); parts[0] == "internal" {
		return parts[1]
	}
	return ""
}

func TestFoldersImportOnlyThoseBeforeThem(t *testing.T) {
	for name, imported := range imports(t) {
		own := folder(name)
		if own != "" && !slices.Contains(folders, own) {
			t.Errorf(
				"%s is in no folder of the list: move it, or add its folder here and to docs/internals/architecture.md",
				name,
			)
		}
		for _, other := range imported {
			public := other == "" || other == "client"
			later := public || slices.Index(folders, folder(other)) > slices.Index(folders, own)
			// An entry that ends in a slash allows the packages below that folder.
			kept := slices.Contains(apart[own], folder(other)) ||
				slices.Contains(apart[own], strings.TrimPrefix(other, "internal/")+"/")
			if own != "" && (later || kept) || strings.HasPrefix(other, "test/") && !strings.HasPrefix(name, "test/") {
				t.Errorf("%s may not import %q", name, other)
			}
		}
	}
}

func TestSupportPackagesImportNoSuite(t *testing.T) {
	inKit := func(name string) bool { return strings.HasPrefix(name+"/", "test/kit/") }

	for name, imported := range imports(t) {
		for _, other := range imported {
			if inKit(name) && strings.HasPrefix(other, "test/") && other != "test/kit" {
				t.Errorf("%s imports %q, but of test/ it may import only test/kit", name, other)
			}
		}
	}
}

func TestTheArchitecturePageListsTheFoldersInOrder(t *testing.T) {
	page, err := os.ReadFile("../../docs/internals/architecture.md")
	if err != nil {
		t.Fatal(err)
	}
	var listed []string
	for _, row := range regexp.MustCompile("(?m)^\\| \\*\\*`(\\w+)`\\*\\* \\|").FindAllSubmatch(page, -1) {
		listed = append(listed, string(row[1]))
	}
	if !slices.Equal(listed, folders) {
		t.Errorf("the page has %v, want %v", listed, folders)
	}
}

func TestCoreIsPure(t *testing.T) {
	found := 0
	for name, imported := range imports(t) {
		if !pure.MatchString(name) || plain.MatchString(name) {
			continue
		}
		found++
		for _, other := range imported {
			if why, bad := impure[other]; bad {
				t.Errorf("%s imports %s: %s", name, other, why)
			} else if folder(other) != "" && !pure.MatchString(other) && !plain.MatchString(other) {
				t.Errorf("%s imports %s, which is not known to be pure", name, other)
			}
		}
	}
	if found < 12 {
		t.Errorf("only %d packages of the core were found: have some moved?", found)
	}
}
