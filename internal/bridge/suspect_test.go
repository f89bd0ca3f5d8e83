package bridge

import (
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// A server that comes and goes may take other messages between the attempts for one.
func TestMessageThatHasNotLeftIsNotBlamed(t *testing.T) {
	spec := command.BridgeSpec{
		Name:   "b",
		Config: `bridge = [{ name = "b", in = [{ from = "a" }], redis = { server = "localhost", mode = "channels" } }]`,
	}
	for broke, blamed := range map[error]bool{
		io.EOF: true, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}: false,
	} {
		b, state := &Bridges{cfg: Config{Log: zap.NewNop()}}, &bridges.Bridge{BridgeSpec: spec}
		o, r := b.newRunner(state).newOwner(state, time.Now()), &connector.Record{Key: "a"}
		o.window.suspicionOf(r).since = time.Now().Add(-patience)

		var outcome error
		for range maxStrikes + 2 {
			outcome = o.blameBreak(r, attempt{began: time.Now(), alone: true, proof: proofOfAcceptance}, broke)
		}
		if connector.Refused(outcome) != blamed {
			t.Errorf("after %v: outcome %v", broke, outcome)
		}
	}
}

// Kafka reports a topic as missing while it creates the topic.
func TestFullWindowBlocksOnlyIfItsRecordsWait(t *testing.T) {
	spec := command.BridgeSpec{
		Name: "b", Config: `bridge = [{ name = "b", in = [{ from = "a" }], kafka.brokers = ["localhost"] }]`,
	}
	for target, blocks := range map[string]bool{"missing": true, "there": false} {
		b, state, now := &Bridges{cfg: Config{Log: zap.NewNop()}}, &bridges.Bridge{BridgeSpec: spec}, time.Now()
		b.view.Store(&bridges.View{})
		o := b.newRunner(state).newOwner(state, now)
		records, payload := []*connector.Record{{Target: "missing"}, {Target: "there"}}, make([]byte, 1<<20)
		for range windowBytes / len(payload) {
			records = append(records, &connector.Record{Target: target, Message: connector.Message{Payload: payload}})
		}
		for i, r := range records {
			r.ID.Index = uint64(i + 1)
		}
		o.window.add(0, records, uint64(len(records)+1))
		o.window.take(now, 2)
		o.window.complete(now, []error{io.EOF, nil})
		o.health.delivered("there", records[1])
		o.window.take(now.Add(time.Hour), 2)
		if got := o.blocksBridge(records[0]); got != blocks {
			t.Errorf("behind it are records for the topic %s; it blocks the bridge: %t", target, got)
		}
	}
}

func TestASuspectOnTrialLeavesANewConnectionTimeToReceive(t *testing.T) {
	for rules, waits := range map[string]bool{`in = [{ from = "a" }]`: true, `out = [{ filter = "a" }]`: false} {
		config := `bridge = [{ name = "b", ` + rules + `, redis.server = "localhost" }]`
		state := &bridges.Bridge{BridgeSpec: command.BridgeSpec{Name: "b", Config: config}}
		if !waits {
			state.Sends = true
			state.Filters = []string{"a"}
		}
		b := &Bridges{cfg: Config{Log: zap.NewNop()}}
		now := time.Now()
		o := b.newRunner(state).newOwner(state, now)

		r := &connector.Record{Target: "a"}
		o.window.add(0, []*connector.Record{r}, 1)
		o.window.take(now, 1)
		o.window.suspicionOf(r).onTrial = true
		o.window.complete(now, []error{io.EOF})

		now = now.Add(time.Hour)
		o.health.connected = now
		if held := len(o.nextBatch(now)) == 0; held != waits {
			t.Errorf("with %s, the suspect waits: %t", rules, held)
		} else if held && len(o.nextBatch(now.Add(stableAfter))) == 0 {
			t.Error("the suspect is not tried on a stable connection")
		}
	}
}
