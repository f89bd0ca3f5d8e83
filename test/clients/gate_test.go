package clients

import (
	"io"
	"net"
	"sync/atomic"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
)

// gate is a TCP proxy in front of a node. With gates, a test decides which node the agents can move
// to and when, and which answers they lose.
type gate struct {
	addr string
	open atomic.Bool // whether it accepts new connections; existing ones always stay
	mute atomic.Bool // whether it discards what the node sends
}

func newGate(t *testing.T, node string) *gate {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	kit.Must(t, err)
	t.Cleanup(func() { listener.Close() })

	g := &gate{addr: listener.Addr().String()}
	go func() {
		for {
			agent, err := listener.Accept()
			if err != nil {
				return
			}
			go g.relay(agent, node)
		}
	}()
	return g
}

func (g *gate) relay(agent net.Conn, addr string) {
	defer agent.Close()
	if !g.open.Load() {
		return
	}

	node, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	go func() {
		defer node.Close()
		_, _ = io.Copy(node, agent)
	}()

	buffer := make([]byte, 16<<10)
	for {
		n, err := node.Read(buffer)
		if err != nil {
			return
		}
		if !g.mute.Load() {
			_, _ = agent.Write(buffer[:n]) // the other direction notices a failure
		}
	}
}
