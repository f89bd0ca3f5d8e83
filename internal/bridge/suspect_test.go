package bridge

import (
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/replica"
)

// A server that comes and goes may take other messages between the attempts for one.
func TestMessageThatHasNotLeftIsNotBlamed(t *testing.T) {
	spec := replica.BridgeSpec{Name: "b", Config: `bridge = [{ name = "b", in = [{ from = "a" }], redis = { server = "localhost", mode = "channels" } }]`}
	for broke, blamed := range map[error]bool{io.EOF: true, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}: false} {
		b, state := &Bridges{cfg: Config{Log: zap.NewNop()}}, &replica.Bridge{BridgeSpec: spec}
		o, r := b.newRunner(state).newOwner(state, time.Now()), &connector.Record{Key: "a"}
		o.window.laneOf(r).records = []*connector.Record{{Key: "a"}}
		var outcome error
		for range maxFailures {
			o.health.delivered("b", &connector.Record{Key: "b", Time: time.Now()})
			outcome = o.blameRecord(r, true, 0, broke)
		}
		if connector.Refused(outcome) != blamed || o.health.needsProbe {
			t.Errorf("after %v: outcome %v, repeats a message: %t", broke, outcome, o.health.needsProbe)
		}
		if o.window.laneOf(r).suspected() {
			t.Errorf("after %v: the next message needs no witness of its own", broke)
		}
	}
}
