package client_test

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	"github.com/foxmq/foxmq/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/singlenode"
)

func TestHoldResumesAheadOfTheLine(t *testing.T) {
	t.Parallel()
	n, ctx := singlenode.StartRisen(t), kit.Context(t)
	c, network := dialThroughOutage(t, n.Addr, client.DialOptions{})
	rival := kit.Connect(t, n.Addr, mqtt.Connect{CleanStart: true, KeepAlive: 600})

	var lost *client.Claim
	kit.Must(t, c.Hold(ctx, "leader", func(held context.Context, claim *client.Claim) error {
		if lost == nil {
			lost = claim
			rival.Subscribe("$foxmq/claim/leader", 0)
			rival.Expect("PUBLISH")
			network.interrupt()
			<-held.Done()
			return held.Err()
		}

		expectError(t, errorOf(lost.Publish(ctx, client.Message{Topic: "a"})), 0, "does not hold")
		return errorOf(claim.Publish(held, client.Message{Topic: "a"}))
	}))

	if notice := rival.Expect("PUBLISH").(*mqtt.Publish).Payload; !bytes.Contains(notice, []byte("held")) {
		t.Errorf("the rival is told %s", notice)
	}
}

func TestHoldGoesOnAfterARestart(t *testing.T) {
	eachKind(t, func(t *testing.T, k kind) {
		n, ctx := singlenode.StartRisen(t), kit.Context(t)
		c := k.join(t, n, "p")

		calls := 0
		err := c.HoldAs(ctx, "leader", "ann", func(held context.Context, _ *client.Claim) error {
			calls++
			if calls == 1 {
				n.Restart(0)
				<-held.Done()
			}
			return fmt.Errorf("call %d: %s", calls, must(c.Get(ctx, "$foxmq/holder/leader")).Payload)
		})
		expectError(t, err, 0, "call 2", `ann","user"`)
	})
}

func TestHoldAsDoesNotFightForItsID(t *testing.T) {
	t.Parallel()
	n, ctx := singlenode.StartRisen(t), kit.Context(t)
	err := dialled.join(t, n, "p").HoldAs(ctx, "leader", "ann", func(held context.Context, _ *client.Claim) error {
		kit.Connect(t, n.Addr, mqtt.Connect{CleanStart: true, ClientID: "ann"})
		<-held.Done()
		return held.Err()
	})
	expectError(t, err, mqtt.SessionTakenOver)
}
