package history_test

import (
	"crypto/rand"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// A certificate is a retained message with its own position. This follows the steps in
// docs/reference/topics.md.
func TestErasingABirthAndItsCertificate(t *testing.T) {
	t.Parallel()
	const birth, certificate = "spBv1.0/g/NBIRTH/e", "$sparkplug/certificates/spBv1.0/g/NBIRTH/e"
	c := start(t, cluster.Config{Nodes: 1}, "--keep-stream", "1h", "--sparkplug")
	n, secret := c.Nodes[0], rand.Text()
	n.Await("the highest level", func() bool {
		s, err := n.Status()
		return err == nil && s.Node.Level.Level == s.Node.Level.Speaks
	})
	p := kit.Dial(t, n.MQTT, client.Options{})
	kit.Publish(t, p, birth, secret, 1, false)
	line, err := run(t, "sub", birth, "--server", n.MQTT, "--from", "1", "--order", "-C", "1")
	must(t, err)
	index := strings.Fields(line)[0]
	erase(t, n, index)
	line, err = run(t, "sub", certificate, "--server", n.MQTT, "--order", "-C", "1")
	if err != nil || !strings.HasPrefix(line, index+".1 ") || !strings.Contains(line, secret) {
		t.Fatalf("the certificate of %s is %q, %v", index, line, err)
	}
	kit.Publish(t, p, certificate, "", 1, true)
	erase(t, n, index+".1")
	line, err = run(t, "sub", certificate, "--server", n.MQTT, "--from", "1", "-C", "1", "-F", "%l")
	if err != nil || line != "0\n" {
		t.Errorf("want only the message that deleted the certificate, got one of length %q, %v", line, err)
	}
}
