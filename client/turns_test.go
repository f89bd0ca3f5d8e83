package client_test

import (
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/foxmq/foxmq/client"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/singlenode"
)

func TestChangesOfOneTopicAreRepeatedInTurns(t *testing.T) {
	t.Parallel()
	c, ctx := join(t, singlenode.StartRisen(t), "p"), kit.Context(t)

	var attempts atomic.Int64
	add := func(old []byte) []byte {
		attempts.Add(1)
		sum, _ := strconv.Atoi(string(old))
		return fmt.Append(nil, sum+1)
	}

	var calls sync.WaitGroup
	for range 200 {
		calls.Go(func() {
			must(c.Transact(ctx, []string{"a"}, func(tx *client.Tx) error {
				tx.Set("a", add(tx.Get("a")))
				return nil
			}))
		})
		calls.Go(func() {
			must(c.Update(ctx, "a", func(m *client.Message) error {
				m.Payload = add(m.Payload)
				return nil
			}))
		})
	}
	calls.Wait()

	// Each call has a first attempt, which can spoil one turn, and a turn that succeeds.
	expectValues(t, must(c.List(ctx, "a")), "a=400")
	if attempts.Load() > 3*400 {
		t.Errorf("%d attempts", attempts.Load())
	}
	t.Log(attempts.Load(), "attempts")
}

func TestANestedTransactionPassesTheTurnOfItsCaller(t *testing.T) {
	t.Parallel()
	c, ctx := join(t, singlenode.StartRisen(t), "p"), kit.Context(t)
	c.mustRetain(t, "a", "-")

	appendLetter := func(letter byte, inTurn func()) {
		attempts := 0
		must(c.Transact(ctx, []string{"a"}, func(tx *client.Tx) error {
			attempts++
			switch attempts {
			case 1: // this attempt conflicts, so the next has a turn
				c.mustRetain(t, "a", string(tx.Get("a")))
			case 2:
				inTurn()
			}
			tx.Set("a", append(tx.Get("a"), letter))
			return nil
		}))
	}

	appendLetter('a', func() { appendLetter('b', func() {}) })
	expectValues(t, must(c.List(ctx, "a")), "a=-ba")
}
