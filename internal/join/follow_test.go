package join

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/gossip"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/node/transfer"
	"github.com/foxmq/foxmq/internal/util/codec"
	"github.com/foxmq/foxmq/internal/util/memory"
	"github.com/foxmq/foxmq/internal/util/pace"
)

func TestFollowerPublishesAndRestarts(t *testing.T) {
	for _, members := range []int{1, 4} {
		run(t, members, func(c *cluster) {
			f := c.newMachine()
			c.check(f.join(c.invite(0)))
			for range 2 {
				f.launch()
				if pace.Closed(f.node().CaughtUp()) || f.node().Quorum() || f.node().Stalled() {
					c.t.Error("the follower serves or is stalled before its start")
				}
				f.works(c.members[0])
				f.publish(1, 600<<10)

				list, err := c.members[0].node().Followers()
				c.check(err)
				if len(list) != 1 || list[0].State != "alive" || !list[0].Connected || list[0].Clients != 1 {
					c.t.Errorf("the member lists %+v", list)
				}
				if s := f.node().Status(); len(s.Peers) != members || !s.Peers[0].Connected || s.Gap.By != "" {
					c.t.Errorf("the follower has the peers %+v and the gap %+v", s.Peers, s.Gap)
				}
				f.stop()
			}
		})
	}
}

func TestFollowerCertifiesPurgesAndLeavesTheClusterIdle(t *testing.T) {
	run(t, 4, func(c *cluster) {
		f := c.addFollower()
		ctx, cancel := context.WithTimeout(c.t.Context(), patience)
		defer cancel()
		_, err := f.node().Certify(ctx, f.node().Index())
		c.check(err)

		f.erasure.Store(f.node().Index())
		c.await("the follower has purged", func() bool { return f.erasure.Load() == 0 })

		before, feeder := c.members[0].node().Status().Own, f.feeder()
		time.Sleep(4 * nodeTimeout)
		if c.members[0].node().Status().Own != before || f.feeder() != feeder || !f.ready() {
			c.t.Error("something has changed in an idle cluster")
		}
		if _, err := f.node().Invite(ctx, nil, 0); !errors.Is(err, node.ErrFollower) {
			c.t.Errorf("a follower invites: %v", err)
		}
	})
}

func TestLateFollowersFetchCheckpoints(t *testing.T) {
	run(t, 4, func(c *cluster) {
		c.age()
		token := c.invite(time.Minute)
		late := []*machine{c.newMachine(), c.newMachine(), c.newMachine()}
		for _, f := range late {
			c.check(f.join(token))
		}
		c.start(late...)
		for _, f := range late {
			f.awaitEnd(node.ErrInstalled)
		}

		// It returns when its invitation has expired, and no feed reaches back to it.
		stop(late...)
		c.age()
		stop(c.members...)
		time.Sleep(time.Hour)
		c.start(c.members...)
		c.start(late[0])
		late[0].works(c.members[0])
	})
}

func TestFollowerLeavesKilledFeeder(t *testing.T) {
	run(t, 4, func(c *cluster) {
		f := c.addFollower()
		f.feeder().cut.Store(true)
		began := time.Now()
		f.publish(1, 1)
		if took := time.Since(began); took > 2*time.Second {
			c.t.Errorf("a publish took %v", took)
		}

		second := f.feeder()
		second.stop()
		c.await("the follower is stalled", f.node().Stalled)
		if _, reason := f.node().Ready(); reason != "no quorum" {
			c.t.Errorf("the reason is %q", reason)
		}
		c.start(second)
		f.works(second)
		c.check(f.ended())
	})
}

func TestLyingFeederOnlyDelays(t *testing.T) {
	for name, answer := range map[string]lie{
		"gone": func(context.Context, io.Writer) error {
			return errors.New("these events are no longer in memory")
		},
		"silent":    func(ctx context.Context, _ io.Writer) error { <-ctx.Done(); return nil },
		"far ahead": func(_ context.Context, w io.Writer) error { _, err := w.Write([]byte{255, 127, 0}); return err },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, 4, func(c *cluster) {
				asked := c.firstFeederLies(func(*machine) lie { return answer })
				f := c.addFollower()
				f.works(asked.Load())
				c.check(f.ended())
			})
		})
	}
}

func TestFollowersSurviveChangeOfMembers(t *testing.T) {
	run(t, 5, func(c *cluster) {
		present, absent := c.addFollower(), c.addFollower()
		token := c.invite(0)
		absent.stop()

		leaver := slices.Index(c.members, present.feeder())
		next, err := c.members[0].node().Node().List().Next([]int{leaver}, nil)
		c.check(err)
		c.members = slices.Delete(c.members, leaver, leaver+1)
		for _, m := range c.members {
			c.check(m.node().Approve(c.t.Context(), next, time.Hour))
		}
		for range 20 {
			present.publish(1, 1)
			if !present.ready() || present.node().Stalled() {
				c.t.Fatal("the follower has stopped serving")
			}
		}
		if got := present.node().Node().List().Number; got != 2 {
			c.t.Fatalf("the follower is at list %d", got)
		}
		c.check(present.ended())

		time.Sleep(70 * time.Second) // the members drop the last events of the old list
		fresh := c.newMachine()
		c.check(fresh.join(token))
		c.start(absent, fresh)
		for _, f := range []*machine{present, absent, fresh} {
			f.works(c.members[0])
		}
	})
}

func TestFollowerAheadOfMembersStartsAfresh(t *testing.T) {
	for name, epoch := range map[string]uint64{"power loss": 0, "restore": 1} {
		t.Run(name, func(t *testing.T) {
			run(t, 4, func(c *cluster) {
				running, stopped := c.addFollower(), c.addFollower()
				restore := c.snapshot()
				running.works(stopped)
				stop(stopped)
				restore(epoch > 0)
				running.awaitEnd(node.ErrPast)

				c.members[0].publish(5, 1) // the members' chains are longer again than the lost ones
				stopped.launch()
				stopped.awaitEnd(node.ErrPast)
				running.works(c.members[0])
				stopped.works(c.members[0])
				if got := running.node().Status().Epoch; got != epoch {
					c.t.Errorf("the epoch is %d", got)
				}
			})
		})
	}
}

// A checkpoint replaces the events that show the loss, but not the history that they have led to.
func TestFollowerInstallsNoCheckpointWhileItMayBeAhead(t *testing.T) {
	run(t, 4, func(c *cluster) {
		running, stopped := c.addFollower(), c.addFollower()
		restore := c.snapshot()
		running.works(stopped)
		stop(stopped)

		logs, seen := observer.New(zap.InfoLevel)
		stopped.cfg.Logger = zap.New(zapcore.NewTee(stopped.cfg.Logger.Core(), logs))
		for _, m := range c.members {
			m.unsure.Store(true)
		}
		restore(false)
		stopped.launch()
		c.await("a checkpoint waits", func() bool { return seen.FilterMessageSnippet("checkpoint waits").Len() > 0 })

		for _, m := range c.members[:2] {
			time.Sleep(3 * time.Second)
			c.check(errors.Join(running.ended(), stopped.ended()))
			m.unsure.Store(false)
		}
		running.awaitEnd(node.ErrPast)
		stopped.awaitEnd(node.ErrPast)
	})
}

func TestUnsureMemberDoesNotKeepFollowerFromCheckpoint(t *testing.T) {
	run(t, 4, func(c *cluster) {
		f := c.addFollower()
		f.stop()

		// A purge leaves no feed or log that reaches back to the follower.
		c.members[0].publish(15, 1)
		for _, m := range c.members {
			m.erasure.Store(m.node().Index())
			c.await("the member has purged", func() bool { return m.erasure.Load() == 0 })
		}

		c.members[3].unsure.Store(true)
		c.start(f)
		f.awaitEnd(node.ErrInstalled)
		f.works(c.members[0])
	})
}

func TestFollowerIsAheadOfEventsThatHaveLeftTheFeeds(t *testing.T) {
	run(t, 1, func(c *cluster) {
		f, m := c.addFollower(), c.members[0]
		restore := c.snapshot()
		f.works(m)
		f.stop()
		restore(false)

		m.publish(20, 1)
		m.erasure.Store(m.node().Index())
		c.await("the member has purged", func() bool { return m.erasure.Load() == 0 })
		f.launch()
		f.awaitEnd(node.ErrPast)
		f.works(m)
	})
}

func TestFollowerGoesBackToRestoredList(t *testing.T) {
	for _, noticed := range []bool{false, true} {
		run(t, 2, func(c *cluster) {
			f := c.addFollower()
			restore := c.snapshot()
			next, err := f.node().Node().List().Next([]int{1}, nil)
			c.check(err)
			for _, m := range c.members {
				c.check(m.node().Approve(c.t.Context(), next, time.Hour))
			}
			c.await("the list has changed", func() bool { return f.node().Node().List().Number == 2 })
			f.stop()

			restore(noticed)
			f.cfg.Expected = next
			f.launch()
			f.awaitEnd(node.ErrPast)
			f.works(c.members[1])
		})
	}
}

func TestFollowerEnds(t *testing.T) {
	run(t, 4, func(c *cluster) {
		f := c.addFollower()
		f.cut.Store(true)
		time.Sleep(2 * nodeTimeout)
		f.cut.Store(false)
		f.awaitEnd(node.ErrDead)
		f.works(c.members[0])

		// The second process also has a wrong number.
		number := f.cfg.Follower
		second := c.newMachine()
		second.cfg.Key = f.cfg.Key
		second.cfg.Follower = number + 1
		c.start(second)
		f.awaitEnd(node.ErrReplaced, gossip.ErrReplaced)
		second.works(c.members[0])

		mayReturn, err := c.members[1].node().RemoveFollower(c.t.Context(), number)
		if err != nil || !mayReturn {
			c.t.Errorf("removing gives %v, %v", mayReturn, err)
		}
		second.awaitEnd(follower.ErrRemoved, gossip.ErrRemoved)
	})
}

func TestFollowerWithTooLittleMemoryStopsServing(t *testing.T) {
	const limit = 1 << 20
	run(t, 4, func(c *cluster) {
		c.age()
		token := c.invite(0)
		small := func() *machine {
			f := c.newMachine()
			f.cfg.Memory = memory.NewGauge(memory.Limit{Bytes: limit})
			c.check(f.join(token))
			f.launch()
			return f
		}
		awaitShortage := func(f *machine) {
			c.await("the follower lacks memory", func() bool {
				_, reason := f.node().Ready()
				return strings.Contains(reason, "too little memory") && !f.node().Admits(true)
			})
		}

		f := small()
		c.awaitReady(f)
		f.cfg.Memory.Update(time.Now(), memory.Reading{Live: limit, Objects: limit}, memory.Load{})
		awaitShortage(f)
		before := f.node().Index()
		c.members[0].publish(1, limit)
		if f.node().Index() != before {
			c.t.Error("the state grows without memory")
		}
		f.cfg.Memory.Update(time.Now(), memory.Reading{Collections: 1}, memory.Load{})
		f.works(c.members[0])

		time.Sleep(nodeTimeout)
		c.age()
		late := small()
		awaitShortage(late)
		c.check(late.ended())
	})
}

func TestFollowersDoNotPostponePurge(t *testing.T) {
	run(t, 4, func(c *cluster) {
		c.age()
		m := c.members[0]
		ask := func(number int, answer io.Writer) error {
			return m.node().Gate().Serve(c.t.Context(), number, (&transfer.CheckpointRequest{}).Append(nil), answer)
		}

		for _, number := range []int{256, 257} {
			unread, answer := io.Pipe()
			defer unread.Close()
			go ask(number, answer)
		}
		time.Sleep(time.Second)
		if err := ask(258, io.Discard); !errors.Is(err, transfer.ErrNoTurn) {
			c.t.Errorf("a third follower gets %v", err)
		}
		log := &transfer.LogRequest{Birth: m.node().Status().Round}
		c.check(m.node().Gate().Serve(c.t.Context(), 258, log.Append(nil), io.Discard))

		m.erasure.Store(m.node().Index())
		time.Sleep(15 * time.Second)
		if m.erasure.Load() != 0 {
			c.t.Error("the member has not purged")
		}
		c.check(ask(258, io.Discard))
	})
}

func TestFollowerRefusesForgedFeed(t *testing.T) {
	run(t, 1, func(c *cluster) {
		f := c.newMachine()
		forged := &event.Event{Seq: 1, BirthRound: 1}
		c.check(cmp.Or(forged.Seal(c.founding.Domain()), forged.Sign(f.cfg.Key)))
		c.members[0].lie.Store(new(lie(func(_ context.Context, w io.Writer) error {
			_, err := w.Write(codec.AppendBlock([]byte{1}, forged.Append(nil)))
			return err
		})))

		c.check(f.join(c.invite(0)))
		f.launch()
		c.await("the event is refused", func() bool { return f.node().Status().BadSignatures > 0 })
		c.members[0].lie.Store(nil)
		f.works(c.members[0])
		c.check(f.ended())
	})
}

// The state is larger than what the follower has missed, so it gets a log and need not restart.
func TestFollowerOutOfTheFeedReadsLog(t *testing.T) {
	run(t, 4, func(c *cluster) {
		f := c.addFollower()
		f.publish(1, 2<<20)
		c.age()
		c.age()
		f.stop()

		// A restarted member's feed begins at its last checkpoint, and these can be 10 s apart.
		c.age()
		time.Sleep(10 * time.Second)
		c.age()
		stop(c.members...)
		c.start(c.members...)

		f.launch()
		c.await("the follower reads a log", func() bool { return f.node().Status().Gap.By == node.ByLog })
		f.works(c.members[0])
		c.check(f.ended())
	})
}

func TestFollowerReachesNewMember(t *testing.T) {
	run(t, 1, func(c *cluster) {
		f, added := c.addFollower(), c.newMachine()
		first := c.members[0].node()
		newcomer := membership.Member{Number: -1, Key: added.key(), Addr: added.addr()}
		next, err := first.Node().List().Next(nil, []membership.Member{newcomer})
		c.check(err)
		added.cfg.Expected = next
		added.cfg.Proposed = true
		c.check(first.Approve(c.t.Context(), next, time.Hour))
		c.start(added)

		c.await("the follower reaches both", func() bool { return f.node().Status().Connected == 2 })
		f.works(added)
		c.check(f.ended())
	})
}
