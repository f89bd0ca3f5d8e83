package bridge

import (
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// ownerIn1970 returns the owner of an MQTT bridge, in a cluster whose time is far from the wall clock.
func ownerIn1970(t *testing.T) (*owner, *cramped) {
	c := &cramped{machine: replica.New(1, replica.DefaultLimits), header: replica.Header{Incarnation: 1}}
	c.machine.VerifyPromises(func(*event.LevelPromise) bool { return true })
	spec := replica.BridgeSpec{
		Name: "b", Config: `bridge = [{ name = "b", in = [{ from = "#" }], mqtt.url = "mqtt://localhost" }]`,
	}
	_, _ = c.Order(t.Context(), fair.Key{},
		&replica.Rise{Level: level.ArrivalTimes, Promises: []event.LevelPromise{{Level: level.ArrivalTimes}}},
		&replica.SetBridges{Specs: []replica.BridgeSpec{spec}},
		&replica.SteerBridge{Name: "b"})
	c.now = int64(100 * time.Second)

	b := &Bridges{cfg: Config{Cluster: "c", Stream: c, Node: c, Losses: &loss.Ledger{}, Log: zap.NewNop()}}
	b.cfg.History = &history.Store{}
	b.view.Store(c.machine.Bridges())
	b.gates.Store(new([]*gate))
	return b.newRunner(b.state("b")).newOwner(b.state("b"), time.Now()), c
}

func TestAnIncomingMessageAgesFromItsReceipt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, c := ownerIn1970(t)
		in := &inbox{owner: o}
		for expiry, left := range map[uint32]uint32{20: 0, 21: 1} {
			err := in.Take(t.Context(), []connector.Incoming{{
				Message:  connector.Message{Topic: "t", HasExpiry: true, Expiry: expiry},
				Received: time.Now().Add(-20 * time.Second),
			}})
			if err != nil || c.last.Expiry != left || c.last.Expired() != (left == 0) {
				t.Errorf("with an expiry of %d s: imported %+v, %v", expiry, c.last, err)
			}
		}
	})
}

func TestAnOutgoingMessageAgesByConsensusTime(t *testing.T) {
	o, _ := ownerIn1970(t)
	record := func(second int64, expiry uint32) *connector.Record {
		return &connector.Record{
			Time: time.Unix(second, 0), Message: connector.Message{HasExpiry: true, Expiry: expiry},
		}
	}

	// The last one has expired before it was ordered.
	sent, _ := o.sendable([]*connector.Record{record(80, 20), record(80, 21), record(100, 0)})
	if len(sent) != 1 || sent[0].Expiry != 1 || o.expired.Load() != 2 {
		t.Errorf("%d messages have expired, and these are sent: %+v", o.expired.Load(), sent)
	}
}

func TestMaxAgeCountsOnBothClocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, _ := ownerIn1970(t)
		var records []*connector.Record
		for second := range int64(3) {
			r := &connector.Record{ID: connector.RecordID{Index: 1}, Time: time.Unix(98+second, 0)}
			o.limitAge(r, 2*time.Second)
			records = append(records, r)
		}

		// Consensus time stands still at 100 s, while the records are retried.
		for want := 2; want >= 0; want-- {
			if sent, _ := o.sendable(records); len(sent) != want {
				t.Errorf("%d records are sent, want %d", len(sent), want)
			}
			time.Sleep(time.Second)
		}
	})
}
