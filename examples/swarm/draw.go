package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/client"
)

// drawPrefix tells the lots of draws from those of auctions.
const drawPrefix = "draw-"

// holdDraw gives out a task by a draw, in which every agent that bids in time has the same chance.
func (a *agent) holdDraw(ctx context.Context) error {
	lot := drawPrefix + rand.Text() // the name decides the draw, so nobody may foresee it
	if err := a.openLot(ctx, lot); err != nil {
		return err
	}
	fmt.Println("opened lot", lot)

	if err := a.awaitShut(ctx, lot); err != nil {
		return err
	}
	winner, err := a.findWinner(ctx, lot)
	if err != nil {
		return err
	}

	// This is for MQTT 3.1.1 clients that come late.
	if winner != "" {
		if _, err := a.First(ctx, "lot/"+lot+"/winner", []byte(winner)); err != nil {
			return err
		}
	}
	fmt.Println("the winner of lot", lot, "is", cmp.Or(winner, "none"))
	return nil
}

// openLot sets the deadline second, so that a slow cluster cannot use up the time for bids.
func (a *agent) openLot(ctx context.Context, lot string) error {
	state := "lot/" + lot + "/state"
	if _, err := a.First(ctx, state, []byte("open")); err != nil {
		return err
	}

	delay := time.Duration(cmp.Or(a.number, 5)) * time.Second
	_, err := a.Publish(ctx, client.Message{Topic: state, Payload: []byte("shut"), QoS: 1, Retain: true, Delay: delay})
	return err
}

func (a *agent) awaitShut(ctx context.Context, lot string) error {
	states, err := a.Watch(ctx, "lot/"+lot+"/state")
	if err != nil {
		return err
	}
	defer states.Close()

	for {
		state, err := states.Next(ctx)
		if err != nil || string(state.Payload) == "shut" {
			return err
		}
	}
}

// enterDraws takes part in every draw. All agents learn the same winners, also one that comes late.
func (a *agent) enterDraws(ctx context.Context) error {
	// Judging runs beside bidding, or many old lots would make the agent miss a deadline.
	failed := make(chan error, 2)
	go func() { failed <- a.forEachDraw(ctx, "open", a.enterDraw) }()
	go func() { failed <- a.forEachDraw(ctx, "shut", a.nameWinner) }()
	return <-failed
}

// forEachDraw calls a function with the name of each draw that is "open" or "shut", now or later.
func (a *agent) forEachDraw(ctx context.Context, wanted string, do func(context.Context, string) error) error {
	states, err := a.Watch(ctx, "lot/+/state")
	if err != nil {
		return err
	}
	defer states.Close()

	for {
		state, err := states.Next(ctx)
		if err != nil {
			return err
		}

		lot := strings.TrimSuffix(strings.TrimPrefix(state.Topic, "lot/"), "/state")
		if !strings.HasPrefix(lot, drawPrefix) || string(state.Payload) != wanted {
			continue
		}
		if err := do(ctx, lot); err != nil {
			return err
		}
	}
}

func (a *agent) enterDraw(ctx context.Context, lot string) error {
	if _, err := a.First(ctx, "lot/"+lot+"/bid/"+a.name, []byte("in")); err != nil {
		return err
	}
	fmt.Println(a.name, "has bid for lot", lot)
	return nil
}

func (a *agent) nameWinner(ctx context.Context, lot string) error {
	winner, err := a.findWinner(ctx, lot)
	if err != nil {
		return err
	}
	fmt.Println("the winner of lot", lot, "is", cmp.Or(winner, "none"))
	return nil
}

// findWinner judges a lot that is shut. Of the bids before that, the one whose topic has the lowest
// SHA-256 wins. The result is empty if there is none.
func (a *agent) findWinner(ctx context.Context, lot string) (string, error) {
	prefix := "lot/" + lot + "/bid/"
	bids, err := a.List(ctx, prefix+"+")
	if err != nil {
		return "", err
	}

	// The state is read last. It is deleted first, so no bid is missing if it is still there.
	shut, err := a.Get(ctx, "lot/"+lot+"/state")
	if err != nil || len(shut.Payload) == 0 {
		return "", err
	}

	bids = slices.DeleteFunc(bids, func(bid client.Retained) bool {
		return cmp.Or(cmp.Compare(bid.Index, shut.Index), cmp.Compare(bid.Number, shut.Number)) > 0
	})
	if len(bids) == 0 {
		return "", nil
	}

	lowest := slices.MinFunc(bids, func(x, y client.Retained) int { return bytes.Compare(ticket(x), ticket(y)) })
	return strings.TrimPrefix(lowest.Topic, prefix), nil
}

// ticket depends only on the topic, since a bidder could try many payloads.
func ticket(bid client.Retained) []byte {
	sum := sha256.Sum256([]byte(bid.Topic))
	return sum[:]
}
