package stored

import (
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// peer is a raw client that returns what it receives as text.
type peer struct {
	*kit.Raw
	t *testing.T
}

// connect connects to a node, and also returns the CONNACK as text.
func connect(t *testing.T, n *cluster.Node, c mqtt.Connect) (*peer, string) {
	t.Helper()
	r := kit.TryConnect(t, n.MQTT, c)
	return &peer{r, t}, kit.Describe(r.Connack)
}

// ask sends packets and returns as many that come, as text.
func (p *peer) ask(packets ...mqtt.Packet) string {
	p.t.Helper()
	p.MustSend(packets...)
	var answers []string
	for range packets {
		answers = append(answers, kit.DescribeFully(p.MustNext()))
	}
	return strings.Join(answers, "\n")
}

// until returns what comes before a message with that topic, as text. A SUBACK does not count.
func (p *peer) until(topic string) string {
	p.t.Helper()
	var before []string
	for {
		packet := p.MustNext()
		if m, ok := packet.(*mqtt.Publish); ok && m.Topic == topic {
			return strings.Join(before, "\n")
		}
		if packet.Type() != mqtt.TypeSuback {
			before = append(before, kit.DescribeFully(packet))
		}
	}
}
