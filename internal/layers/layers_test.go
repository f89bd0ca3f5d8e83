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
	{"internal/mqtt/topic", nil},
	{"internal/consensus/event", nil},
	{"internal/util/logging", nil},
	{"internal/util/fair", nil},
	{"internal/util/files", nil},
	{"internal/util/tomlfile", nil},
	{"internal/util/files", nil},
	{"internal/util/files", []string{"internal/util/files"}},
	{"internal/util/codec", nil},
	{"internal/util/codec", nil},
	{"internal/util/container", nil},
	{"internal/util/histogram", nil},
	{"internal/replica/loss", nil},
	{"internal/util/share", nil},
	{"internal/util/merkle", nil},
	{"internal/util/merkle", []string{"internal/util/merkle"}},
	{"internal/replica/leaf", []string{"internal/util/merkle", "internal/util/merkle"}},
	{"internal/consensus/verify", []string{"internal/consensus/event"}},
	{"internal/util/socket", nil},
	{"internal/util/socket", []string{"internal/util/socket"}},
	{"internal/util/clock", []string{"internal/util/files"}},
	{"internal/addressbook", []string{"internal/util/files", "internal/consensus/event", "internal/util/files", "internal/util/tomlfile"}},
	{"internal/users/passwords", nil},
	{"internal/users", []string{"internal/util/files", "internal/util/files", "internal/users/passwords", "internal/util/files", "internal/util/tomlfile", "internal/mqtt/topic"}},
	{"internal/users/mosquitto", []string{"internal/util/files", "internal/users/passwords", "internal/util/files", "internal/mqtt/topic", "internal/users"}},
	{"internal/admin/tokens", []string{"internal/util/files", "internal/util/files", "internal/util/files", "internal/util/tomlfile"}},
	{"internal/gossip/rpc", nil},
	{"internal/tlsutil", []string{"internal/addressbook"}},
	{"internal/util/hint", nil},
	{"internal/listener", []string{"internal/util/hint"}},
	{"internal/config", []string{"internal/util/hint", "internal/util/files", "internal/util/tomlfile", "internal/mqtt/topic"}},
	{"internal/util/buildinfo", nil},
	// L1: the pure core.
	{"internal/consensus", []string{"internal/consensus/event"}},
	{"internal/consensus/driver", []string{"internal/consensus/event", "internal/consensus", "internal/util/container"}},
	{"internal/consensus/reference", []string{"internal/consensus/event", "internal/consensus"}},
	{"internal/consensus/graphtest", []string{"internal/consensus/event", "internal/consensus", "internal/consensus/reference"}},
	{"internal/cluster/level", []string{"internal/consensus/event"}},
	{"internal/cluster/membership", []string{"internal/consensus/event"}},
	{"internal/cluster/epoch", []string{"internal/consensus/event", "internal/cluster/membership"}},
	{"internal/replica", []string{
		"internal/replica/leaf", "internal/replica/loss", "internal/util/merkle", "internal/util/share",
		"internal/consensus/event", "internal/cluster/level", "internal/cluster/membership", "internal/mqtt", "internal/util/container", "internal/mqtt/topic", "internal/replica/lthash",
	}},
	{"internal/replica/lthash", nil},
	{"internal/broker/session", []string{"internal/mqtt", "internal/util/container"}},
	// L2: what touches disk and wire.
	{"internal/gossip", []string{"internal/consensus/event", "internal/addressbook", "internal/util/container", "internal/tlsutil", "internal/util/socket", "internal/cluster/membership"}},
	{"internal/listener/websocket", nil},
	{"internal/listener/iplimit", []string{"internal/util/logging"}},
	{"internal/listener/quic", []string{"internal/util/socket"}},
	{"internal/listener", []string{
		"internal/util/files", "internal/util/fair", "internal/util/files", "internal/util/hint", "internal/util/files", "internal/tlsutil",
	}},
	{"internal/listener", []string{
		"internal/listener/iplimit", "internal/listener", "internal/listener", "internal/util/logging", "internal/listener/quic", "internal/tlsutil",
		"internal/util/hint", "internal/listener/websocket",
	}},
	{"internal/history", []string{
		"internal/gossip/rpc", "internal/util/files", "internal/util/codec", "internal/replica/leaf", "internal/util/merkle", "internal/replica", "internal/mqtt/topic",
	}},
	{"internal/users/replicated", []string{"internal/users/passwords", "internal/replica", "internal/users"}},
	{"internal/users/sources", []string{
		"internal/users/replicated", "internal/config", "internal/util/fair", "internal/util/files", "internal/util/logging", "internal/users/mosquitto", "internal/users/passwords",
		"internal/util/files", "internal/util/tomlfile",
		"internal/users",
	}},
	{"internal/client", []string{"internal/mqtt"}},
	{"internal/client/endpoint", []string{"internal/listener/quic", "internal/listener/websocket"}},
	{"internal/listener/inproc", []string{"internal/mqtt"}},
	{"internal/bridge/connector", []string{"internal/config", "internal/mqtt", "internal/util/files"}},
	{"internal/bridge/kafka", []string{"internal/bridge/connector"}},
	{"internal/bridge/webhook", []string{"internal/bridge/connector", "internal/util/logging"}},
	{"internal/bridge/mqttbridge", []string{"internal/bridge/connector", "internal/client", "internal/client/endpoint", "internal/mqtt", "internal/mqtt/topic"}},
	{"internal/bridge/redis", []string{"internal/bridge/connector", "internal/mqtt"}},
	{"internal/store/vfs", nil},
	{"internal/store/faultfs", []string{"internal/store/vfs"}},
	{"internal/store", []string{"internal/util/files", "internal/util/clock", "internal/store/vfs"}},
	{"internal/node/checkpoint", []string{
		"internal/replica/leaf",
		"internal/util/codec", "internal/consensus", "internal/consensus/driver", "internal/consensus/event", "internal/cluster/level", "internal/replica",
		"internal/replica/lthash", "internal/consensus/verify", "internal/store",
	}},
	{"internal/history/receipt", []string{"internal/addressbook", "internal/consensus/event", "internal/util/hint", "internal/replica/leaf", "internal/cluster/membership", "internal/util/merkle"}},
	{"internal/node/backup", []string{
		"internal/addressbook", "internal/util/codec", "internal/node/checkpoint", "internal/util/codec", "internal/consensus/driver", "internal/cluster/epoch",
		"internal/consensus/event", "internal/history", "internal/cluster/level", "internal/consensus/verify", "internal/store", "internal/cluster/membership", "internal/replica",
	}},
	{"internal/trace/graph", []string{"internal/consensus", "internal/consensus/event", "internal/util/container", "internal/replica"}},
	{"internal/trace", []string{"internal/gossip/rpc", "internal/consensus/event", "internal/trace/graph", "internal/util/container", "internal/replica", "internal/mqtt/topic"}},
	{"internal/node/txpool", []string{"internal/consensus/event", "internal/util/fair", "internal/util/histogram", "internal/util/container", "internal/replica"}},
	// L3: the two halves of a node. They do not know each other; only the package at the root knows both.
	{"internal/node/liveness", []string{"internal/gossip/rpc", "internal/consensus/event"}},
	{"internal/node/recovery", []string{
		"internal/util/codec", "internal/consensus/driver", "internal/cluster/epoch", "internal/consensus/event", "internal/cluster/level", "internal/cluster/membership",
	}},
	{"internal/node/applier", []string{
		"internal/node/checkpoint", "internal/consensus", "internal/consensus/driver", "internal/consensus/event", "internal/trace/graph", "internal/cluster/level",
		"internal/cluster/membership", "internal/node/txpool", "internal/replica",
	}},
	{"internal/node", []string{
		"internal/node/applier", "internal/replica/leaf", "internal/node/liveness",
		"internal/addressbook", "internal/node/recovery", "internal/node/backup", "internal/util/codec", "internal/node/checkpoint", "internal/util/clock", "internal/consensus",
		"internal/consensus/driver", "internal/cluster/epoch", "internal/consensus/event", "internal/util/fair", "internal/cluster/level", "internal/node/txpool", "internal/replica",
		"internal/trace/graph", "internal/util/histogram", "internal/consensus/verify", "internal/store", "internal/cluster/membership", "internal/util/container", "internal/history/receipt",
	}},
	{"internal/cluster/identity", []string{
		"internal/addressbook", "internal/util/files", "internal/config", "internal/consensus/driver", "internal/cluster/epoch", "internal/consensus/event",
		"internal/util/files", "internal/store", "internal/util/files", "internal/util/tomlfile", "internal/cluster/membership",
	}},
	{"internal/broker", []string{
		"internal/history", "internal/replica/leaf", "internal/replica/loss", "internal/util/share",
		"internal/util/socket", "internal/consensus/event", "internal/util/fair", "internal/util/histogram", "internal/util/logging", "internal/mqtt", "internal/mqtt/topic", "internal/replica", "internal/broker/session",
		"internal/trace", "internal/users", "internal/history/receipt",
	}},
	// L4: what looks at all of it.
	{"internal/admin/inspect", []string{"internal/gossip/rpc", "internal/broker", "internal/util/histogram", "internal/mqtt", "internal/replica", "internal/broker/session", "internal/mqtt/topic"}},
	{"internal/admin/drain", []string{"internal/gossip/rpc", "internal/broker", "internal/config"}},
	{"internal/bridge/spec", []string{
		"internal/bridge/kafka", "internal/bridge/redis", "internal/bridge/mqttbridge", "internal/bridge/connector", "internal/bridge/webhook",
		"internal/config", "internal/replica", "internal/util/files", "internal/util/tomlfile", "internal/mqtt/topic",
	}},
	{"internal/bridge", []string{
		"internal/gossip/rpc", "internal/bridge/spec", "internal/bridge/connector", "internal/util/fair", "internal/history", "internal/replica/leaf", "internal/mqtt",
		"internal/replica/loss", "internal/util/container", "internal/replica", "internal/mqtt/topic",
	}},
	{"internal/admin", []string{
		"internal/bridge", "internal/broker", "internal/bridge/spec", "internal/replica",
		"internal/history",
		"internal/client", "internal/config", "internal/admin/inspect", "internal/mqtt", "internal/admin/drain", "internal/replica", "internal/admin/tokens",
		"internal/trace/graph", "internal/mqtt/topic", "internal/trace", "internal/users", "internal/cluster/membership", "internal/util/logging",
	}},
	{"internal/admin/status", []string{
		"internal/bridge",
		"internal/history",
		"internal/addressbook", "internal/admin", "internal/broker", "internal/consensus/event", "internal/gossip", "internal/listener/iplimit", "internal/listener", "internal/node",
		"internal/util/histogram", "internal/admin/inspect", "internal/replica", "internal/listener/quic", "internal/users/sources", "internal/store", "internal/users",
		"internal/cluster/membership", "internal/node/recovery", "internal/replica/loss", "internal/util/logging",
	}},
	{"internal/admin/web", []string{"internal/admin", "internal/bridge", "internal/admin/inspect", "internal/admin/tokens", "internal/mqtt/topic", "internal/trace"}},
	{"internal/sim", []string{
		"internal/consensus/event", "internal/cluster/epoch", "internal/consensus", "internal/consensus/driver", "internal/consensus/reference", "internal/cluster/level",
		"internal/util/container", "internal/sim/picture", "internal/store", "internal/store/faultfs", "internal/cluster/membership",
	}},
	{"internal/sim/picture", []string{"internal/consensus/event", "internal/consensus"}},
	{"internal/layers", nil},
	{"internal/client/bench", []string{"internal/mqtt", "internal/client", "internal/addressbook"}},
	{"internal/client/cli", []string{
		"internal/client", "internal/config", "internal/client/endpoint", "internal/util/hint", "internal/mqtt", "internal/util/files",
	}},
	{"cmd/simulate", []string{"internal/consensus/event", "internal/consensus", "internal/sim", "internal/sim/picture"}},
	// The package that programs import, and the command, which is one of them.
	{"", []string{
		"internal/util/files", "internal/replica/leaf",
		"internal/addressbook", "internal/admin", "internal/broker", "internal/util/buildinfo", "internal/client", "internal/util/clock", "internal/users/replicated",
		"internal/node/backup", "internal/util/fair",
		"internal/bridge", "internal/bridge/spec", "internal/util/files",
		"internal/gossip/rpc", "internal/config", "internal/admin/inspect", "internal/admin/drain", "internal/admin/web", "internal/admin/tokens",
		"internal/consensus/event", "internal/history", "internal/node/liveness", "internal/mqtt", "internal/mqtt/topic",
		"internal/gossip", "internal/listener/iplimit", "internal/util/hint", "internal/cluster/identity", "internal/listener", "internal/cluster/level", "internal/listener",
		"internal/util/logging", "internal/node", "internal/listener/inproc", "internal/replica", "internal/users/sources", "internal/admin/status", "internal/store", "internal/users",
		"internal/trace", "internal/cluster/membership", "internal/history/receipt",
	}},
	{"foxmqtest", []string{""}},
	{"cmd/foxmq", []string{
		"internal/history",
		"", "internal/addressbook", "internal/admin", "internal/node/recovery", "internal/util/files", "internal/node/backup", "internal/client/bench", "internal/util/buildinfo", "internal/client",
		"internal/config", "internal/consensus/event", "internal/admin/drain", "internal/admin/tokens",
		"internal/gossip", "internal/util/hint", "internal/cluster/identity", "internal/listener", "internal/cluster/level", "internal/util/logging", "internal/mqtt",
		"internal/bridge", "internal/bridge/spec",
		"internal/client/cli", "internal/node", "internal/users/passwords", "internal/replica", "internal/users/sources", "internal/admin/status", "internal/store", "internal/util/files", "internal/mqtt/topic",
		"internal/users", "internal/trace", "internal/cluster/membership", "internal/history/receipt",
	}},
}

// pure are the packages that do no I/O, read no clock, draw no randomness and hold no lock, and why each import
// is banned from them.
var pure = []string{
	"internal/consensus", "internal/consensus/driver", "internal/consensus/reference", "internal/cluster/epoch", "internal/cluster/level",
	"internal/cluster/membership", "internal/replica", "internal/replica/lthash", "internal/broker/session", "internal/util/merkle", "internal/replica/leaf",
	"internal/util/merkle", "internal/util/share",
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
