package bridges_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// operate runs a command of foxmq, which has to succeed.
func (s *location) operate(args ...string) {
	s.t.Helper()
	cmd := exec.Command(cluster.Binary(s.t), append(args, "--admin-addr", s.Nodes[s.at].Admin)...)
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("foxmq %v: %v\n%s", args, err, out)
	}
}

func TestNothingOvertakesAMessageThatAnotherClusterRefuses(t *testing.T) {
	t.Parallel()
	near, far := start(t, 1), start(t, 1)
	heard, other := far.listen("t"), far.listen("other")
	far.operate("quota", "set", "--anonymous", "--retained", "0")

	// The bridge has a backlog when it gets the right address.
	const config = "[[bridge]]\nname = 'b'\nout = [{ filter = '+' }]\nmqtt = { url = %q, window = 10 }"
	near.apply(config, kit.FreeAddr(t, "tcp"))
	payloads := strings.Fields("first retained qos0 last")
	c := kit.Dial(t, near.Nodes[0].MQTT, client.Options{})
	for i, qos := range []byte{1, 1, 0, 1} {
		near.check(c.Publish(kit.Context(t), "t", []byte(payloads[i]), qos, payloads[i] == "retained"))
	}
	near.say("other", "1", "2")
	near.apply(config, far.Nodes[0].MQTT)

	far.expect(other, "other", "1")
	far.expect(other, "other", "2")
	far.operate("quota", "set", "--anonymous", "--retained", "1")
	for _, payload := range payloads {
		far.expect(heard, "t", payload)
	}
}
