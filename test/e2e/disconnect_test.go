package e2e

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// TestDisconnect closes a client at node 2 by asking node 0.
func TestDisconnect(t *testing.T) {
	c := cluster.Start(t, 4)
	const id = "sensor/7 ä"
	device, code := knock(t, c.Nodes[2].MQTT, "127.0.0.1", id)
	if code != mqtt.Success {
		t.Fatal(code)
	}
	disconnect := func() (string, error) {
		out, err := exec.Command(cluster.Binary(t), "disconnect", id, "--admin-addr", c.Nodes[0].Admin).CombinedOutput()
		return string(out), err
	}
	out, err := disconnect()
	for err != nil && strings.Contains(out, "not possible yet") { // a new cluster rises to the level after a moment
		out, err = disconnect()
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if p, err := device.Next(); !isDisconnect(p, mqtt.AdministrativeAction) {
		t.Errorf("the client gets %+v, %v", p, err)
	}
	if out, err := disconnect(); err == nil || !strings.Contains(out, "not connected") {
		t.Errorf("once more: %v\n%s", err, out)
	}
	if _, code := knock(t, c.Nodes[1].MQTT, "127.0.0.1", id); code != mqtt.Success {
		t.Errorf("it is not let in again: %v", code)
	}
}
