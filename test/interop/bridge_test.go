package interop

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// bridge is a connection of a Mosquitto to a node. Its name is its client id there.
type bridge struct {
	version                   string
	tryPrivate, notifications bool
}

func (b bridge) String() string {
	return fmt.Sprintf("%s-%v-%v", b.version, b.tryPrivate, b.notifications)
}

// config is what mosquitto.conf says of it.
func (b bridge) config(node string) string {
	return fmt.Sprintf(`
connection %[1]s
remote_clientid %[1]s
address %[2]s
bridge_protocol_version %[3]s
try_private %[4]v
notifications %[5]v
topic bridges/%[1]s/both both 1
topic bridges/%[1]s/in in 1
topic bridges/%[1]s/out out 1
topic ready/%[1]s in 1
`, b, node, b.version, b.tryPrivate, b.notifications)
}

// echoes tells whether Mosquitto gets back what it has sent: nothing says that it is a bridge.
func (b bridge) echoes() bool { return b.version != "mqttv50" && !b.tryPrivate && !b.notifications }

// Bridges of all kinds lead from a Mosquitto to all nodes. Each message passes once, whichever way
// it may.
func testMosquittoBridges(t *testing.T, c *cluster.Cluster) {
	var bridges []bridge
	config := "allow_anonymous true\n"
	for _, version := range []string{"mqttv31", "mqttv311", "mqttv50"} {
		for i, node := range c.Nodes {
			b := bridge{version, i&1 == 0, i&2 == 0}
			publish(t, c, i, "-r", "-t", "ready/"+b.String(), "-m", "ready")
			config += b.config(node.MQTT)
			bridges = append(bridges, b)
		}
	}
	here, there := port(c.Nodes[0].MQTT), startMosquitto(t, config)
	command(t, nil, need(t, "mosquitto_sub"), "-p", there, "-t", "ready/+", "-C", fmt.Sprint(len(bridges)))

	atHere, atThere := listenToBridges(t, here, bridges[0]), listenToBridges(t, there, bridges[0])
	var wantHere, wantThere []string
	for _, b := range bridges {
		for _, way := range []string{"both", "in", "out"} {
			topic := fmt.Sprintf("bridges/%s/%s", b, way)
			for at, text := range map[string]string{here: "down", there: "up"} {
				command(t, nil, need(t, "mosquitto_pub"), "-p", at, "-q", "1", "-t", topic, "-m", text)
			}
			wantHere, wantThere = append(wantHere, topic+" down"), append(wantThere, topic+" up")
			if way != "out" {
				wantThere = append(wantThere, topic+" down")
			}
			if way != "in" {
				wantHere = append(wantHere, topic+" up")
			}
			if way == "both" && b.echoes() {
				wantThere = append(wantThere, topic+" up")
			}
		}
	}
	atHere.printsInAnyOrder(wantHere)
	atThere.printsInAnyOrder(wantThere)
}

// startMosquitto runs Mosquitto on a free port, which it returns.
func startMosquitto(t *testing.T, config string) (at string) {
	t.Helper()
	program, err := exec.LookPath("mosquitto")
	if err != nil {
		program = need(t, "/usr/sbin/mosquitto") // which is not in everybody's PATH
	}
	addr := kit.FreeAddr(t, "tcp")
	path := filepath.Join(t.TempDir(), "mosquitto.conf")
	if err := os.WriteFile(path, []byte("listener "+port(addr)+" 127.0.0.1\n"+config), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, "-c", path)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	kit.Await(t, "Mosquitto to listen", func() bool {
		conn, err := net.Dial("tcp", addr)
		if err == nil {
			conn.Close()
		}
		return err == nil
	})
	return port(addr)
}

// listenToBridges prints what passes. That it has subscribed, the message shows that one bridge has
// kept on both sides.
func listenToBridges(t *testing.T, at string, b bridge) *process {
	t.Helper()
	p := start(t, "mosquitto_sub", "-p", at, "-q", "1", "-v", "-t", "ready/"+b.String(), "-t", "bridges/+/+")
	p.prints("ready/" + b.String() + " ready")
	return p
}

func (p *process) printsInAnyOrder(want []string) {
	p.t.Helper()
	got := make([]string, len(want))
	for i := range got {
		got[i] = p.line()
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		p.t.Errorf("%s: got\n%s\nwant\n%s", p.cmd, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
