package bridge

import (
	"context"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/util/fair"
)

func sizeOfFiles(dir string) (bytes int64) {
	files, _ := os.ReadDir(dir)
	for _, file := range files {
		if info, err := file.Info(); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}

// applyInto returns a function that applies commands to a new machine, whose history is the store.
func applyInto(store *history.Store) (apply func(command.Command)) {
	m := replica.New(1, limit.Defaults)
	m.VerifyPromises(func(*event.LevelPromise) bool { return true })
	store.Resume(m)

	apply = func(cmd command.Command) {
		var res effect.Result
		m.Apply(1, 0, cmd.Append(command.Header{Incarnation: 1, Number: m.Index()}.Append(nil)), &res)
		store.Append(m, &res)
	}
	apply(&command.Rise{Level: level.RobotBridges, Promises: []event.LevelPromise{{Level: level.RobotBridges}}})
	return apply
}

// Storing the position takes an index itself, so the stored one is always behind by that index.
func TestAnIdleBridgeWithLittleRoomDoesNotChaseItsOwnPosition(t *testing.T) {
	b := &Bridges{cfg: Config{Log: zap.NewNop()}}
	store := history.Open(history.Config{Dir: t.TempDir(), Size: 1 << 30, Held: b.Observe})
	b.cfg.History = store

	apply := applyInto(store)
	apply(&command.SetBridges{Specs: []command.BridgeSpec{{
		Name: "b", Sends: true, Filters: []string{"report"}, Config: `[[bridge]]
			name = "b"
			limit = "4MiB"
			out = [{ filter = "report" }]
			mqtt.url = "mqtt://localhost"`,
	}}})
	apply(&command.Connect{Connection: 1, ClientID: "c"})
	o := &owner{runner: b.newRunner(b.state("b"))}
	other := &command.Publish{Connection: 1, Message: command.Message{Topic: "other", Payload: make([]byte, 600<<10)}}

	apply(other)
	stored := store.Last()
	if o.farApart(stored, stored+1) {
		t.Error("the position is stored again for the sake of the open segment")
	}

	apply(other)
	if !o.farApart(stored, store.Last()+1) {
		t.Error("a full segment of other messages stays in the backlog")
	}
}

// steeringNode is a ready node that applies commands at once.
type steeringNode struct {
	Node
	Stream
	apply func(command.Command)
}

func (steeringNode) Ready() (bool, string) { return true, "" }

func (n steeringNode) Order(_ context.Context, _ fair.Key, all ...command.Command) ([]effect.Outcome, error) {
	n.apply(all[0])
	return []effect.Outcome{effect.Applied}, nil
}

func TestOnlyABridgeThatStaysBehindSkipsAtItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &Bridges{cfg: Config{Log: zap.NewNop()}}
		store := history.Open(history.Config{Dir: t.TempDir(), Size: 1 << 30, Held: b.Observe})
		b.cfg.History = store
		apply := applyInto(store)
		b.cfg.Node = steeringNode{}
		b.cfg.Stream = steeringNode{apply: apply}

		apply(&command.SetBridges{Specs: []command.BridgeSpec{{
			Name: "b", Sends: true, Filters: []string{"report"}, Config: `[[bridge]]
				name = "b"
				limit = "4MiB"
				out = [{ filter = "report" }]
				mqtt.url = "mqtt://localhost"`,
		}}})
		apply(&command.SteerBridge{Name: "b", Action: command.Claim})
		apply(&command.Connect{Connection: 1, ClientID: "c"})

		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		running.Go(func() { b.newRunner(b.state("b")).watchBacklog(t.Context()) })

		large := &command.Publish{Connection: 1, Message: command.Message{Topic: "other", Payload: make([]byte, 5<<20)}}
		advance := func(to uint64) {
			apply(&command.SteerBridge{Name: "b", Action: command.Advance, Term: b.state("b").Term, Index: to})
		}

		// The backlog always exceeds the limit, but each part of it only briefly.
		for range 8 {
			apply(large)
			advance(store.Last())
			synctest.Sleep(excessGrace/2 + time.Millisecond)
		}
		if s := b.state("b"); s.Lost > 0 {
			t.Fatalf("a bridge that keeps up has skipped %+v", s.Losses)
		}

		time.Sleep(2 * excessGrace)
		if s := b.state("b"); s.Lost == 0 || b.backlog(s) > 4<<20 {
			t.Errorf("a stuck bridge has skipped %d indexes, and keeps %d bytes", s.Lost, b.backlog(s))
		}
	})
}

func TestABridgeRefusesBeforeASmallDiskCutsItsBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const disk, floor = 14 << 20, 4 << 20
		dir := t.TempDir()
		b := &Bridges{cfg: Config{Log: zap.NewNop(), RefusingChanged: func() {}}}
		store := history.Open(history.Config{
			Dir:      dir,
			Held:     b.Observe,
			Free:     func() int64 { return disk - sizeOfFiles(dir) },
			Headroom: func(int64) int64 { return floor },
		})
		b.cfg.History = store

		apply := applyInto(store)
		apply(&command.SetBridges{Specs: []command.BridgeSpec{{
			Name: "b", Sends: true, Filters: []string{"pose", "report"}, Config: `[[bridge]]
				name = "b"
				at-limit = "refuse"
				out = [{ filter = "report" }, { filter = "pose", max-age = "1s" }]
				mqtt.url = "mqtt://localhost"`,
		}}})
		apply(&command.Connect{Connection: 1, ClientID: "c"})

		r := b.newRunner(b.state("b"))
		b.gates.Store(&[]*gate{r.gate()})

		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		running.Go(func() { store.Run(t.Context()) })
		running.Go(func() { r.watchBacklog(t.Context()) })

		report := command.Message{Topic: "report", Payload: make([]byte, 512<<10)}
		var accepted, beforeSkipping int
		for range disk / len(report.Payload) {
			if code, _ := b.Admit(&report); code != mqtt.Success {
				break
			}
			apply(&command.Publish{Connection: 1, Message: report})
			time.Sleep(2 * time.Second)

			accepted += len(report.Payload)
			if !r.skips("pose") {
				beforeSkipping = accepted
			}
		}

		if place := b.state("b").Position; r.available(place) > place || accepted < 7<<20 {
			t.Errorf("%d bytes were accepted, and the history has %v", accepted, store.Ranges())
		}
		if beforeSkipping < 3<<20 || beforeSkipping > accepted/2 {
			t.Errorf("poses are skipped from %d of %d bytes on", beforeSkipping, accepted)
		}
	})
}

func TestAFullDiskSparesABacklogThatRefuses(t *testing.T) {
	for atLimit, spared := range map[string]bool{"refuse": true, "drop-oldest": false} {
		synctest.Test(t, func(t *testing.T) {
			const floor = 16 << 20
			dir := t.TempDir()
			var disk atomic.Int64
			disk.Store(1 << 30)

			b := &Bridges{cfg: Config{Log: zap.NewNop(), RefusingChanged: func() {}}}
			store := history.Open(history.Config{
				Dir:      dir,
				Size:     1 << 30,
				Held:     b.Observe,
				Free:     func() int64 { return disk.Load() - sizeOfFiles(dir) },
				Headroom: func(int64) int64 { return floor },
			})
			b.cfg.History = store

			apply := applyInto(store)
			apply(&command.SetBridges{Specs: []command.BridgeSpec{{
				Name: "b", Sends: true, Filters: []string{"report"}, Config: `[[bridge]]
					name = "b"
					at-limit = "` + atLimit + `"
					out = [{ filter = "report" }]
					mqtt.url = "mqtt://localhost"`,
			}}})
			apply(&command.Connect{Connection: 1, ClientID: "c"})

			r := b.newRunner(b.state("b"))
			var running sync.WaitGroup
			t.Cleanup(running.Wait)
			running.Go(func() { store.Run(t.Context()) })
			running.Go(func() { r.watchBacklog(t.Context()) })

			publish := func(mebibytes int) {
				for range mebibytes {
					report := command.Message{Topic: "report", Payload: make([]byte, 1<<20)}
					apply(&command.Publish{Connection: 1, Message: report})
				}
				time.Sleep(2 * time.Second)
			}
			leaveFree := func(bytes int64) {
				disk.Store(sizeOfFiles(dir) + bytes)
				time.Sleep(2 * time.Second)
			}
			place := b.state("b").Position

			// Another program fills the disk, while the backlog is still far from any limit.
			publish(2)
			leaveFree(3 << 20)
			if whole := r.available(place) == place; whole != spared || r.refusing.Load() != spared {
				t.Fatalf("%s: the history has %v; refusing: %v", atLimit, store.Ranges(), r.refusing.Load())
			}
			if !spared {
				return
			}

			leaveFree(0)
			if r.available(place) > place {
				t.Errorf("a backlog was cut that is too small to help the node: %v", store.Ranges())
			}

			leaveFree(1 << 30)
			publish(10)
			leaveFree(0)
			if left := b.backlog(b.state("b")); left > 9<<20 || left < 7<<20 {
				t.Errorf("on a disk without a free byte, %d bytes of 12 MiB are left", left)
			}
		})
	}
}
