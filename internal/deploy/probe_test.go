package deploy

import (
	"context"
	"crypto/tls"
	"net"
	"slices"
	"testing"

	"github.com/quic-go/quic-go"

	"github.com/foxmq/foxmq/test/kit"
)

func listening(t *testing.T) *udp {
	u := &udp{clusterAddr: func([]byte) string { return "127.0.0.1:0" }}
	kit.Must(t, u.Listen(t.Context(), nil))
	t.Cleanup(u.Close)
	return u
}

func TestHostsAndNodesAnswerProbes(t *testing.T) {
	node, err := quic.ListenAddr("127.0.0.1:0", &tls.Config{}, nil)
	kit.Must(t, err)
	defer node.Close()

	targets := []Target{
		{Addr: listening(t).conn.LocalAddr().String(), Listens: true},
		{Addr: node.Addr().String(), Listens: true},
	}
	found, err := listening(t).Probe(t.Context(), targets)
	if err != nil || !slices.Equal(found, targets) {
		t.Errorf("found %+v, %v", found, err)
	}
}

func TestAProbeFindsAPortThatDoesNotAnswer(t *testing.T) {
	mute, err := net.ListenPacket("udp", "127.0.0.1:0")
	kit.Must(t, err)
	defer mute.Close()

	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		mute.ReadFrom(make([]byte, probeSize))
	}()

	addr := mute.LocalAddr().String()
	found, err := listening(t).Probe(ctx, []Target{{Addr: addr, Listens: true}, {Addr: addr}})
	if err != nil || !slices.Equal(found, []Target{{Addr: addr, Listens: true, Silent: true}, {Addr: addr}}) {
		t.Errorf("found %+v, %v", found, err)
	}
}

func TestTheClusterPortFollowsTheNewSettings(t *testing.T) {
	settings := []byte("cluster-addr = ':1'")
	for want, got := range map[string]string{
		defaultClusterAddr: new(unit).clusterAddr(nil),
		":1":               new(unit).clusterAddr(settings),
		":2":               (&unit{env: []string{"FOXMQ_CLUSTER_ADDR=:2"}}).clusterAddr(settings),
		":3":               (&unit{args: []string{"-C", ":3"}}).clusterAddr(settings),
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
