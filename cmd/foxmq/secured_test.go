package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/test/kit"
)

// securedRow is a command line for a node that follows the security checklist. $NODE is the flag
// that names the node on another computer, and $DIR its configuration directory.
type securedRow struct {
	line    string
	refusal string // if the command must fail: a part of the node's reason, which shows that it got there
	beside  string // a command that runs meanwhile; the line is repeated until it succeeds
}

var securedRows = []securedRow{
	{line: "health"},
	{line: "status"},
	{line: "limits"},
	{line: "level"},
	{line: "set-time"},
	{line: "trust", refusal: "no trust.toml is in force"},
	{line: "check $DIR"},
	{line: "token show $NODE"},
	{line: "found $NODE", refusal: "not waiting"},

	{line: "user add --cluster ann secret"},
	{line: "user permit --cluster ann --superuser"},
	{line: "user passwd --cluster ann another"},
	{line: "user may ann publish a"},
	{line: "user list --cluster"},
	{line: "user remove --cluster ann --cancel-timers"},
	{line: "user forget-member 9", refusal: "no marks of that member"},
	{line: "user forget --cluster nobody", refusal: "keeps no rules"},
	{line: "user import --cluster passwords"},
	{line: "quota set ben --retained 10"},
	{line: "quota list"},
	{line: "quota remove ben"},
	{line: "unordered set poses/#"},
	{line: "unordered list"},
	{line: "ban add user eve"},
	{line: "ban list"},
	{line: "ban remove user eve"},

	{line: "pub -q 1 -r a hello -c -i device"},
	{line: "get a"},
	{line: "sub a -C 1"},
	{line: "receipt get $INDEX -o receipt"},
	{line: "request ping x -W 1", beside: "reply ping pong"},
	{line: "claim leader -- $PROGRAM -test.list=none"},
	{line: "import retained $URL --wait 1s --from-cafile $DIR/key_0.crt --from-username ops --from-password $SECRET"},
	{line: "bench --addr $URL --workload latency --rounds 1 --warmup 10ms --duration 100ms"},
	{line: "trace topic a --for 1s"},
	{line: "claims"},
	{line: "timers"},
	{line: "retained list #"},
	{line: "retained delete # --dry-run"},
	{line: "retained delete a"},
	{line: "history show"},
	{line: "history erase $INDEX"},
	{line: "clients"},
	{line: "session list"},
	{line: "disconnect --session device"},
	{line: "session remove --all"},

	{line: "queue set jobs jobs/#"},
	{line: "queue list"},
	{line: "queue purge jobs"},
	{line: "queue resend jobs"},
	{line: "queue remove jobs"},

	{line: "bridge apply bridges.toml"},
	{line: "bridge config"},
	{line: "bridge list"},
	{line: "bridge pause up"},
	{line: "bridge skip up --all"},
	{line: "bridge resume up"},
	{line: "bridge refused list"},
	{line: "bridge refused resend up --all"},
	{line: "bridge refused delete up --all"},

	{line: "invite -O invitation"},
	{line: "invite list"},
	{line: "invite revoke $INVITATION"},
	{line: "follower list"},
	{line: "follower show 256", refusal: "no such follower"},
	{line: "follower remove 256", refusal: "no such follower"},

	{line: "trust draft"},
	{line: "trust try off.toml"},

	{line: "backup saved"},
	{line: "rebalance --dry-run $NODE"},
	{line: "drain --wait 0 $NODE"},
	{line: "drain --undo $NODE"},

	{line: "members"},
	{line: "members book"},
	{line: "members changed-by 0"},
	{line: "members withdraw $NODE"},
	{line: "members replace 0", refusal: "one member must stay"},
	{line: "members remove 1", refusal: "not in list 1"},
	{line: "members add $SPARE -O next"},
	{line: "members approve next/address-book.toml"},
}

// needNoRow lists the commands that send nothing to a secured node.
var needNoRow = []string{
	"address-book from-list", "address-book from-range", "address-book new-key", "import mosquitto",
	"log repair", "log verify", "members recover", "receipt verify", "restore",
	"token add", "token generate", "token list", "token remove", "user generate", "version",
	"run", "dev", // they start nodes
	"setup",                                            // its own tests use the secured nodes that it configures
	"deploy", "deploy-host", "upgrade", "upgrade-host", // test/docs and test/install run them against secured nodes
}

func TestEveryCommandHasASecuredRow(t *testing.T) {
	root, _ := newRoot(stdio{})
	covered := map[*cobra.Command]bool{}
	cover := func(line string) {
		cmd, _, _ := root.Find(strings.Fields(line))
		covered[cmd] = true
	}
	for _, line := range needNoRow {
		cover(line)
	}
	for _, row := range securedRows {
		cover(row.line)
		cover(row.beside)
	}

	for queue := []*cobra.Command{root}; len(queue) > 0; queue = queue[1:] {
		cmd := queue[0]
		queue = append(queue, cmd.Commands()...)
		acts := !cmd.HasSubCommands() || cmd.Flags().Lookup("admin-addr") != nil
		if acts && !covered[cmd] {
			t.Errorf("add %s to securedRows", cmd.CommandPath())
		}
	}
}

func TestCommandsWorkBesideASecuredNode(t *testing.T) {
	values, _ := startSecured(t)
	runSecuredRows(t, values)
}

func TestCommandsWorkRemotelyWhileTheFirstHostIsDown(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}

	values, _ := startSecured(t)
	values["NODE"] = "--admin-addr " + values["ADMIN"]

	t.Chdir(t.TempDir())
	writeTree(t, map[string]string{
		"tokens/127.0.0.1": operatorToken + "\r\n",

		// A command that ignores the variables must not ask the machine's default port.
		"foxmq.d/foxmq.toml": fmt.Sprintf("admin-addr = %q", values["DOWN"]),
	})
	t.Setenv("FOXMQ_ADMIN", values["DOWN"]+","+values["ADMIN"])
	t.Setenv("FOXMQ_ADMIN_TOKEN_FILE", "tokens")
	t.Setenv("FOXMQ_ADMIN_CA_FILE", os.Getenv("FOXMQ_CAFILE"))
	t.Setenv("FOXMQ_SERVER", "mqtts://"+values["DOWN"]+","+values["URL"])

	for _, line := range []string{"drain", "rebalance", "found", "token show", "level --without 1"} {
		expectTyped(t, line, exit.Usage, "this acts on one node")
	}
	expectTyped(t, "user add carol secret", exit.OK, "add --cluster")
	runSecuredRows(t, values)
}

func writeTree(t *testing.T, texts map[string]string) {
	t.Helper()
	for path, text := range texts {
		kit.Must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		kit.Must(t, os.WriteFile(path, []byte(text), 0o600))
	}
}

// startSecured runs a node from foxmq.d in a new working directory, and returns the values of the
// rows' variables.
func startSecured(t *testing.T) (values map[string]string, stop func()) {
	t.Helper()
	down := httptest.NewServer(http.NotFoundHandler()) // it speaks neither TLS nor MQTT
	t.Cleanup(down.Close)
	dir := filepath.Join(t.TempDir(), "foxmq.d")
	t.Chdir(filepath.Dir(dir))

	adminAddr, mqtts, gossip := kit.FreeAddr(t, "tcp"), kit.FreeAddr(t, "tcp"), kit.FreeAddr(t, "udp")
	secret, hash := users.NewSecret()
	expectTyped(t, "address-book from-list "+gossip, exit.OK, "")
	writeTree(t, map[string]string{
		"foxmq.d/admin-token": operatorToken,
		"foxmq.d/users.toml":  users.Record("ops", hash),
		"foxmq.d/permissions.toml": `
			default = "deny"
			[permissions.ops]
			topic = [
				{ filter = "#", allowed = ["publish", "subscribe"] },
				{ filter = "$foxmq/#", allowed = ["publish", "subscribe"] },
				{ filter = "$foxmq/claim/#", allowed = ["subscribe"] },
			]`,
		"foxmq.d/foxmq.toml": fmt.Sprintf(`
			admin-addr = %q
			admin-tls = true
			admin-token-file = "$CONFIG_DIR/admin-token"
			mqtt-addr = "off"
			mqtts = true
			mqtts-addr = %q
			cluster-addr = %q
			bind-client-ids = true
			ban-after = 20
			max-connections-per-address = 100
			max-publish-rate = 200
			max-packet-size = "256KiB"
			keep-stream = "1h"`, adminAddr, mqtts, gossip),
	})

	t.Setenv("FOXMQ_LOG", "warn")
	stop = inBackground(t, "run "+dir)
	awaitTyped(t, "health", "ready")

	t.Setenv("FOXMQ_SERVER", "mqtts://"+mqtts)
	t.Setenv("FOXMQ_CAFILE", filepath.Join(dir, "key_0.crt"))
	t.Setenv("FOXMQ_USERNAME", "ops")
	t.Setenv("FOXMQ_PASSWORD", secret)
	return map[string]string{
		"DIR": dir, "ADMIN": adminAddr, "URL": "mqtts://" + mqtts, "SECRET": secret,
		"DOWN": down.Listener.Addr().String(), "SPARE": kit.FreeAddr(t, "udp"),
	}, stop
}

func runSecuredRows(t *testing.T, values map[string]string) {
	_, hash := users.NewSecret()
	writeTree(t, map[string]string{
		"passwords": "ben:" + hash,
		"off.toml":  "off = true",
		"bridges.toml": "[[bridge]]\nname = 'up'\nout = [{filter = 'up/#'}]\n" +
			"mqtt.url = 'mqtt://" + values["DOWN"] + "'",
	})

	program, err := os.Executable()
	kit.Must(t, err)
	values["PROGRAM"] = program
	_, place := typed(t, "pub -q 1 first x --order --server "+values["URL"])
	values["INDEX"], _, _ = strings.Cut(place, " ")

	for _, row := range securedRows {
		invitation, _ := os.ReadFile("invitation") // one of the rows writes it
		values["INVITATION"] = string(invitation)
		line := os.Expand(row.line, func(name string) string { return values[name] })

		switch {
		case row.beside != "":
			stop := inBackground(t, row.beside)
			awaitTyped(t, line, "")
			stop()
		case row.refusal != "":
			expectTyped(t, line, exit.Failed, row.refusal)
		default:
			expectTyped(t, line, exit.OK, "")
		}
	}
}
