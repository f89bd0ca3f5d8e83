package layers

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/foxmq/foxmq"

// place returns a package's path within the module; ok is false if it is not in the module.
func place(path string) (name string, ok bool) {
	rest, ok := strings.CutPrefix(path+"/", module+"/")
	return strings.TrimSuffix(rest, "/"), ok
}

// packages has the project's packages that each of them may import, all of which must be higher in the list. A package
// that is missing fails the test.
var packages = []struct {
	name string
	may  []string
}{
	// L0: vocabulary. Depends on nothing of ours, or on a neighbour that it is made of.
	{"internal/mqtt", nil},
	{"internal/topic", nil},
	{"internal/event", nil},
	{"internal/logging", nil},
	{"internal/fair", nil},
	{"internal/textfile", nil},
	{"internal/tomlfile", nil},
	{"internal/atomicfile", nil},
	{"internal/filewatch", []string{"internal/textfile"}},
	{"internal/chunked", nil},
	{"internal/blocks", nil},
	{"internal/queues", nil},
	{"internal/latency", nil},
	{"internal/loss", nil},
	{"internal/share", nil},
	{"internal/multisha", nil},
	{"internal/merkle", []string{"internal/multisha"}},
	{"internal/ledger", []string{"internal/merkle", "internal/multisha"}},
	{"internal/signatures", []string{"internal/event"}},
	{"internal/nowait", nil},
	{"internal/udp", []string{"internal/nowait"}},
	{"internal/clock", []string{"internal/atomicfile"}},
	{"internal/addressbook", []string{"internal/atomicfile", "internal/event", "internal/textfile", "internal/tomlfile"}},
	{"internal/passwords", nil},
	{"internal/users", []string{"internal/atomicfile", "internal/filewatch", "internal/passwords", "internal/textfile", "internal/tomlfile", "internal/topic"}},
	{"internal/mosquitto", []string{"internal/filewatch", "internal/passwords", "internal/textfile", "internal/topic", "internal/users"}},
	{"internal/tokens", []string{"internal/atomicfile", "internal/filewatch", "internal/textfile", "internal/tomlfile"}},
	{"internal/ask", nil},
	{"internal/tlsutil", []string{"internal/addressbook"}},
	{"internal/hint", nil},
	{"internal/inuse", []string{"internal/hint"}},
	{"internal/config", []string{"internal/hint", "internal/textfile", "internal/tomlfile", "internal/topic"}},
	{"internal/build", nil},
	// L1: the pure core.
	{"internal/consensus", []string{"internal/event"}},
	{"internal/consensus/driver", []string{"internal/event", "internal/consensus", "internal/queues"}},
	{"internal/consensus/literal", []string{"internal/event", "internal/consensus"}},
	{"internal/consensus/graphtest", []string{"internal/event", "internal/consensus", "internal/consensus/literal"}},
	{"internal/level", []string{"internal/event"}},
	{"internal/membership", []string{"internal/event"}},
	{"internal/epoch", []string{"internal/event", "internal/membership"}},
	{"internal/replica", []string{
		"internal/ledger", "internal/loss", "internal/merkle", "internal/share",
		"internal/event", "internal/level", "internal/membership", "internal/mqtt", "internal/queues", "internal/topic", "internal/replica/lthash",
	}},
	{"internal/replica/lthash", nil},
	{"internal/session", []string{"internal/mqtt", "internal/queues"}},
	// L2: what touches disk and wire.
	{"internal/gossip", []string{"internal/event", "internal/addressbook", "internal/queues", "internal/tlsutil", "internal/udp", "internal/membership"}},
	{"internal/websocket", nil},
	{"internal/guard", []string{"internal/logging"}},
	{"internal/quiclistener", []string{"internal/udp"}},
	{"internal/listener", []string{
		"internal/atomicfile", "internal/fair", "internal/filewatch", "internal/hint", "internal/textfile", "internal/tlsutil",
	}},
	{"internal/ports", []string{
		"internal/guard", "internal/inuse", "internal/listener", "internal/logging", "internal/quiclistener", "internal/tlsutil",
		"internal/hint", "internal/websocket",
	}},
	{"internal/history", []string{
		"internal/ask", "internal/atomicfile", "internal/blocks", "internal/ledger", "internal/merkle", "internal/replica", "internal/topic",
	}},
	{"internal/clusterusers", []string{"internal/passwords", "internal/replica", "internal/users"}},
	{"internal/sources", []string{
		"internal/clusterusers", "internal/config", "internal/fair", "internal/filewatch", "internal/logging", "internal/mosquitto", "internal/passwords",
		"internal/textfile", "internal/tomlfile",
		"internal/users",
	}},
	{"internal/client", []string{"internal/mqtt"}},
	{"internal/endpoint", []string{"internal/quiclistener", "internal/websocket"}},
	{"internal/pipe", []string{"internal/mqtt"}},
	{"internal/bridge/side", []string{"internal/config", "internal/mqtt", "internal/textfile"}},
	{"internal/bridge/kafka", []string{"internal/bridge/side"}},
	{"internal/bridge/webhook", []string{"internal/bridge/side", "internal/logging"}},
	{"internal/bridge/remote", []string{"internal/bridge/side", "internal/client", "internal/endpoint", "internal/mqtt", "internal/topic"}},
	{"internal/bridge/redis", []string{"internal/bridge/side", "internal/mqtt"}},
	{"internal/store/vfs", nil},
	{"internal/store/faultfs", []string{"internal/store/vfs"}},
	{"internal/store", []string{"internal/atomicfile", "internal/clock", "internal/store/vfs"}},
	{"internal/checkpoint", []string{
		"internal/ledger",
		"internal/blocks", "internal/consensus", "internal/consensus/driver", "internal/event", "internal/level", "internal/replica",
		"internal/replica/lthash", "internal/signatures", "internal/store",
	}},
	{"internal/receipt", []string{"internal/addressbook", "internal/event", "internal/hint", "internal/ledger", "internal/membership", "internal/merkle"}},
	{"internal/backup", []string{
		"internal/addressbook", "internal/blocks", "internal/checkpoint", "internal/chunked", "internal/consensus/driver", "internal/epoch",
		"internal/event", "internal/history", "internal/level", "internal/signatures", "internal/store", "internal/membership", "internal/replica",
	}},
	{"internal/graph", []string{"internal/consensus", "internal/event", "internal/queues", "internal/replica"}},
	{"internal/trace", []string{"internal/ask", "internal/event", "internal/graph", "internal/queues", "internal/replica", "internal/topic"}},
	{"internal/pending", []string{"internal/event", "internal/fair", "internal/latency", "internal/queues", "internal/replica"}},
	// L3: the two halves of a node. They do not know each other; only the package at the root knows both.
	{"internal/liveness", []string{"internal/ask", "internal/event"}},
	{"internal/assembly", []string{
		"internal/blocks", "internal/consensus/driver", "internal/epoch", "internal/event", "internal/level", "internal/membership",
	}},
	{"internal/apply", []string{
		"internal/checkpoint", "internal/consensus", "internal/consensus/driver", "internal/event", "internal/graph", "internal/level",
		"internal/membership", "internal/pending", "internal/replica",
	}},
	{"internal/node", []string{
		"internal/apply", "internal/ledger", "internal/liveness",
		"internal/addressbook", "internal/assembly", "internal/backup", "internal/blocks", "internal/checkpoint", "internal/clock", "internal/consensus",
		"internal/consensus/driver", "internal/epoch", "internal/event", "internal/fair", "internal/level", "internal/pending", "internal/replica",
		"internal/graph", "internal/latency", "internal/signatures", "internal/store", "internal/membership", "internal/queues", "internal/receipt",
	}},
	{"internal/identity", []string{
		"internal/addressbook", "internal/atomicfile", "internal/config", "internal/consensus/driver", "internal/epoch", "internal/event",
		"internal/filewatch", "internal/store", "internal/textfile", "internal/tomlfile", "internal/membership",
	}},
	{"internal/broker", []string{
		"internal/history", "internal/ledger", "internal/loss", "internal/share",
		"internal/nowait", "internal/event", "internal/fair", "internal/latency", "internal/logging", "internal/mqtt", "internal/topic", "internal/replica", "internal/session",
		"internal/trace", "internal/users", "internal/receipt",
	}},
	// L4: what looks at all of it.
	{"internal/inspect", []string{"internal/ask", "internal/broker", "internal/latency", "internal/mqtt", "internal/replica", "internal/session", "internal/topic"}},
	{"internal/offload", []string{"internal/ask", "internal/broker", "internal/config"}},
	{"internal/bridge/plan", []string{
		"internal/bridge/kafka", "internal/bridge/redis", "internal/bridge/remote", "internal/bridge/side", "internal/bridge/webhook",
		"internal/config", "internal/replica", "internal/textfile", "internal/tomlfile", "internal/topic",
	}},
	{"internal/bridge", []string{
		"internal/ask", "internal/bridge/plan", "internal/bridge/side", "internal/fair", "internal/history", "internal/ledger", "internal/mqtt",
		"internal/loss", "internal/queues", "internal/replica", "internal/topic",
	}},
	{"internal/admin", []string{
		"internal/bridge", "internal/broker", "internal/bridge/plan", "internal/replica",
		"internal/history",
		"internal/client", "internal/config", "internal/inspect", "internal/mqtt", "internal/offload", "internal/replica", "internal/tokens",
		"internal/graph", "internal/topic", "internal/trace", "internal/users", "internal/membership", "internal/logging",
	}},
	{"internal/status", []string{
		"internal/bridge",
		"internal/history",
		"internal/addressbook", "internal/admin", "internal/broker", "internal/event", "internal/gossip", "internal/guard", "internal/ports", "internal/node",
		"internal/latency", "internal/inspect", "internal/replica", "internal/quiclistener", "internal/sources", "internal/store", "internal/users",
		"internal/membership", "internal/assembly", "internal/loss", "internal/logging",
	}},
	{"internal/pages", []string{"internal/admin", "internal/bridge", "internal/inspect", "internal/tokens", "internal/topic", "internal/trace"}},
	{"internal/sim", []string{
		"internal/event", "internal/epoch", "internal/consensus", "internal/consensus/driver", "internal/consensus/literal", "internal/level",
		"internal/queues", "internal/sim/picture", "internal/store", "internal/store/faultfs", "internal/membership",
	}},
	{"internal/sim/picture", []string{"internal/event", "internal/consensus"}},
	{"internal/layers", nil},
	{"internal/bench", []string{"internal/mqtt", "internal/client", "internal/addressbook"}},
	{"internal/mqttcli", []string{
		"internal/client", "internal/config", "internal/endpoint", "internal/hint", "internal/mqtt", "internal/textfile",
	}},
	{"cmd/simulate", []string{"internal/event", "internal/consensus", "internal/sim", "internal/sim/picture"}},
	// The package that programs import, and the command, which is one of them.
	{"", []string{
		"internal/atomicfile", "internal/ledger",
		"internal/addressbook", "internal/admin", "internal/broker", "internal/build", "internal/client", "internal/clock", "internal/clusterusers",
		"internal/backup", "internal/fair",
		"internal/bridge", "internal/bridge/plan", "internal/textfile",
		"internal/ask", "internal/config", "internal/inspect", "internal/offload", "internal/pages", "internal/tokens",
		"internal/event", "internal/history", "internal/liveness", "internal/mqtt", "internal/topic",
		"internal/gossip", "internal/guard", "internal/hint", "internal/identity", "internal/inuse", "internal/level", "internal/ports",
		"internal/logging", "internal/node", "internal/pipe", "internal/replica", "internal/sources", "internal/status", "internal/store", "internal/users",
		"internal/trace", "internal/membership", "internal/receipt",
	}},
	{"foxmqtest", []string{""}},
	{"cmd/foxmq", []string{
		"internal/history",
		"", "internal/addressbook", "internal/admin", "internal/assembly", "internal/atomicfile", "internal/backup", "internal/bench", "internal/build", "internal/client",
		"internal/config", "internal/event", "internal/offload", "internal/tokens",
		"internal/gossip", "internal/hint", "internal/identity", "internal/inuse", "internal/level", "internal/logging", "internal/mqtt",
		"internal/bridge", "internal/bridge/plan",
		"internal/mqttcli", "internal/node", "internal/passwords", "internal/replica", "internal/sources", "internal/status", "internal/store", "internal/textfile", "internal/topic",
		"internal/users", "internal/trace", "internal/membership", "internal/receipt",
	}},
}

// pure are the packages that do no I/O, read no clock, draw no randomness and hold no lock, and why each import
// is banned from them.
var pure = []string{
	"internal/consensus", "internal/consensus/driver", "internal/consensus/literal", "internal/epoch", "internal/level",
	"internal/membership", "internal/replica", "internal/replica/lthash", "internal/session", "internal/merkle", "internal/ledger",
	"internal/multisha", "internal/share",
}

var banned = map[string]string{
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

// mayImport are exceptions to banned, with their reason.
var mayImport = map[string]string{}

type pkg struct {
	ImportPath string
	Imports    []string
}

func list(t *testing.T) []pkg {
	t.Helper()
	out, err := exec.Command("go", "list", "-json=ImportPath,Imports", module+"/...").Output()
	if err != nil {
		var exit *exec.ExitError
		if errors.As(err, &exit) {
			t.Fatalf("go list: %v\n%s", err, exit.Stderr)
		}
		t.Fatalf("go list: %v", err)
	}
	var all []pkg
	for d := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p pkg
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
}

func TestImportsGoUpOnly(t *testing.T) {
	may := map[string][]string{}
	for _, r := range packages {
		may[r.name] = r.may
	}
	for _, p := range list(t) {
		name, _ := place(p.ImportPath)
		if strings.HasPrefix(name, "test/") || strings.HasPrefix(name, "examples/") {
			continue // end-to-end tests look at the daemon from outside and may use what helps them
		}
		allowed, known := may[name]
		if !known {
			t.Errorf("%s stands in no layer: give it a place in the list of this test and in docs/architecture.md", name)
		}
		for _, i := range p.Imports {
			if ours, ok := place(i); ok && !slices.Contains(allowed, ours) {
				t.Errorf("%s may not import %s", name, ours)
			}
		}
	}
}

func TestCoreIsPure(t *testing.T) {
	for _, p := range list(t) {
		name, _ := place(p.ImportPath)
		if !slices.Contains(pure, name) {
			continue
		}
		for _, i := range p.Imports {
			if why, bad := banned[i]; bad && mayImport[name+" "+i] == "" {
				t.Errorf("%s imports %s: %s", name, i, why)
			}
		}
	}
}
