package wills_test

import (
	"context"
	"errors"
	"testing"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/users"
)

// changeUser reports a change of a cluster user, and waits for the review.
func (c *cluster) changeUser(name string) {
	c.t.Helper()
	c.set(func() { c.reviewer.EntryChanged(command.UserSpace + name) })
	if err := c.reviewer.Await(c.t.Context(), c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
}

func TestAChangeDropsOnlyTheDeniedWillsOfItsUser(t *testing.T) {
	play(t, func(c *cluster) {
		c.connect("denied", "ann", "secret", command.WillCheck{})
		c.connect("permitted", "ann", "open", command.WillCheck{})
		c.connect("protected", "ann", "secret", command.WillCheck{})
		c.connect("local", "ann", "secret", command.WillCheck{ByFile: true, NotCluster: true})
		c.connect("bob's", "bob", "secret", command.WillCheck{})
		c.connect("unknown", "eve", "secret", command.WillCheck{})

		c.set(func() { c.reviewer.EntryChanged("ann") }) // not the key of a user
		c.expectWills("bob's denied local permitted protected unknown")

		c.changeUser("ann")
		c.expectWills("bob's local permitted protected unknown")

		c.changeUser(users.Everyone)
		c.expectWills("local permitted protected unknown")
	})
}

func TestAwaitReturnsOnlyWhenTheWillIsGone(t *testing.T) {
	play(t, func(c *cluster) {
		c.connect("denied", "ann", "secret", command.WillCheck{})
		c.changeUser("ann")
		c.set(func() {
			for w := range c.machine.CheckedWills {
				c.t.Errorf("%s still has its will", w.ClientID)
			}
		})
	})
}

func TestADeposedNodeGoesOnReviewing(t *testing.T) {
	play(t, func(c *cluster) {
		c.connect("denied", "ann", "secret", command.WillCheck{})
		c.set(func() { c.orderErr = replica.ErrNotAdministrator })
		c.changeUser("ann")
		c.expectWills("denied")

		c.set(func() { c.orderErr = nil })
		c.changeUser("ann")
		c.expectWills("")
	})
}

func TestAwaitFailsIfTheNodeStops(t *testing.T) {
	play(t, func(c *cluster) {
		quit, stop := context.WithCancel(c.t.Context())
		stop()
		c.set(func() {
			c.orderErr = context.Canceled
			c.reviewer.EntryChanged(command.UserSpace + "ann")
		})

		if err := c.reviewer.Await(c.t.Context(), quit); !errors.Is(err, context.Canceled) {
			c.t.Errorf("got the error %v", err)
		}
	})
}
