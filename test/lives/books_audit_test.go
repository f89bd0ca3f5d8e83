package lives

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/test/kit"
)

// accountOf returns the account that has a queue, group, client or bridge of that name, or nil.
func (b *books) accountOf(owner string) *account {
	for _, a := range b.accounts {
		if owner == a.name || owner == a.filter || strings.HasPrefix(owner, a.name+"-") {
			return a
		}
	}
	return nil
}

// dropHook returns the hook that enters into the books what a node's process counts as dropped.
func (b *books) dropHook(alive context.Context, h *host) func(context.Context, foxmq.Drop) {
	return func(_ context.Context, d foxmq.Drop) {
		if alive.Err() != nil {
			return
		}
		b.logf("%s counts %+v", h, d)

		a := b.accountOf(d.Name)
		switch {
		case d.Name == senderID && d.Reason == loss.ConnectionReplaced.String(): // these were not acknowledged
		case a == nil || a.isTrue == nil || d.Reason != a.cause.String():
			b.errorf("%s counts a drop whose cause is not true: %+v", h, d)
		default:
			b.record(func() {
				// A node that has lost its data applies the calm part of the stream again.
				if !b.turbulent || a.losesDuringFaults() {
					a.counted[h] += int(d.Count)
				}
			})
		}
	}
}

// losesDuringFaults reports whether the account may lose messages while nodes fail. No single node
// then counts all of them, and some are counted more than once.
func (a *account) losesDuringFaults() bool { return a.cause == loss.ReadDenied }

// dropped returns how many of the account's messages the nodes have counted as dropped.
func (a *account) dropped() (count int) {
	for _, atNode := range a.counted {
		if a.losesDuringFaults() {
			count += atNode
		} else {
			count = max(count, atNode)
		}
	}
	return count
}

// deliver enters that a consumer has handled a message, on a connection that began at the given
// time. The caller holds books.recording.
func (c *consumer) deliver(e *entry, connected time.Time) error {
	a := c.account
	switch {
	case e.refused || e.toldDropped != "":
		return errors.New("arrives, although its publisher was told otherwise")
	case e.hasExpired():
		return fmt.Errorf("arrives after %v, with an expiry of %v", time.Since(e.sent), e.expiry)
	case c.readsDead && !e.poison && (e.calm || a.breakdowns == 0):
		return errors.New("is a dead letter, although only its neighbours have failed")
	case !e.delivered.IsZero():
		return nil
	}
	e.delivered, e.by, e.dead = time.Now(), c, c.readsDead

	if !a.ordered || !e.calm {
		return nil
	}
	for _, newer := range a.entries[e.number+1:] {
		// What a connected member was given may come after the messages of a member that joins.
		overtaken := !newer.delivered.IsZero() && (newer.by == c || newer.delivered.Before(connected))
		if newer.key == e.key && overtaken {
			return fmt.Errorf("arrives at %s after message %d of its topic at %s", c.id, newer.number, newer.by.id)
		}
	}
	return nil
}

// holdings is what a node says that it holds.
type holdings struct {
	waiting   map[*account]int
	connected int // consumers with a persistent session, and workers without one
}

func (b *books) askHoldings() (held holdings, err error) {
	var sessions struct{ Data []inspect.Session }
	var queues admin.QueueList
	for route, answer := range map[string]any{"GET /v1/sessions": &sessions, "GET /v1/queues": &queues} {
		out, err := b.present()[0].request(route, nil)
		if err != nil {
			return held, err
		}
		b.check(json.Unmarshal(out, answer))
	}

	held.waiting = map[*account]int{}
	for _, s := range sessions.Data {
		if a := b.accountOf(s.ClientID); a.queue == nil {
			held.waiting[a] += s.Messages
		}
		if s.Connected {
			held.connected++
		}
	}
	for _, q := range queues.Queues {
		a := b.accountOf(q.Name)
		held.waiting[a] += q.Waiting + q.InFlight + q.Dead
		if a.consumers[0].expiry == 0 {
			held.connected += q.Members
		}
	}
	return held, nil
}

// audit waits until all accounts balance. If drained is true, no message may wait any more.
func (b *books) audit(when string, drained bool) {
	b.await("the books balance after "+when, kit.Patience, func() error {
		held, err := b.askHoldings()
		if err != nil {
			return err
		}

		b.recording.Lock()
		defer b.recording.Unlock()
		for _, a := range b.accounts {
			waiting := held.waiting[a]
			if a.name == bridgeName && !drained {
				continue // no node knows how many messages its backlog has
			}

			problem := a.balance(waiting)
			if problem == nil && drained && waiting > 0 {
				problem = fmt.Errorf("%d messages still wait", waiting)
			}
			if problem != nil {
				err = errors.Join(err, fmt.Errorf("%s: %w", a.name, problem))
			}
		}
		return err
	})
	b.auditLedgers(when)
	b.logf("the books balance after %s", when)
}

// auditLedgers checks what the members show of the drops, however often they have restarted. A member
// that has lost data, or has skipped a part of the stream, may show fewer.
func (b *books) auditLedgers(when string) {
	highest := map[*account]int{}
	allForgot := !slices.ContainsFunc(b.present(), func(h *host) bool { return !b.mayFork(h.number) })
	for _, h := range b.present() {
		ledger := b.ledgerOf(h)
		for _, a := range b.accounts {
			if before := b.ledgers[h][a]; ledger[a] < before && !b.mayFork(h.number) {
				b.fatalf("after %s, %s shows %d drops of %s, and earlier %d", when, h, ledger[a], a.name, before)
			}
			highest[a] = max(highest[a], ledger[a])
		}
		b.ledgers[h] = ledger
	}

	b.recording.Lock()
	defer b.recording.Unlock()
	for _, a := range b.accounts {
		if a.isTrue == nil || a.losesDuringFaults() || a.cause.Describe().AtMost {
			continue
		}
		if highest[a] > a.dropped() || highest[a] < a.dropped() && !allForgot {
			b.fatalf("after %s, the members show %d drops of %s, want %d", when, highest[a], a.name, a.dropped())
		}
	}
}

// ledgerOf returns the drops that a node's status shows.
func (b *books) ledgerOf(h *host) map[*account]int {
	ledger := map[*account]int{}
	for _, total := range h.report().Losses {
		for _, tally := range total.Owners {
			if a := b.accountOf(tally.Name); a != nil && total.Reason == a.cause.String() {
				ledger[a] += int(tally.Count)
			}
		}
	}
	return ledger
}

// balance returns an error unless the messages that were not delivered are those that wait and
// those that were counted. The caller holds books.recording.
func (a *account) balance(waiting int) error {
	var (
		owed     []int // acknowledged, but not delivered
		kept     []int // those of them for which the cause is not true
		unknown  int   // neither answered nor delivered
		losable  int   // not delivered, and the cause is true
		reported int   // their publisher was told that they were dropped
	)
	for _, e := range a.entries {
		if e.refused || !e.delivered.IsZero() {
			continue
		}

		mayBeLost := a.isTrue != nil && a.isTrue(e)
		if mayBeLost {
			losable++
		}
		if e.toldDropped == a.cause.String() {
			reported++
		}

		if e.acknowledged.IsZero() {
			unknown++
			continue
		}
		owed = append(owed, e.number)
		if !mayBeLost {
			kept = append(kept, e.number)
		}
	}

	dropped := a.dropped()
	exact := !a.cause.Describe().AtMost && !a.losesDuringFaults()

	switch {
	case exact && dropped > losable:
		return fmt.Errorf("%d messages are counted as %v, which is true of %d", dropped, a.cause, losable)
	case len(kept) > waiting:
		return fmt.Errorf("%d messages wait, but no cause is true of these: %v", waiting, kept)
	case len(owed) > waiting+dropped:
		return fmt.Errorf("%d messages wait and %d are counted, but these are owed: %v", waiting, dropped, owed)
	case exact && waiting+dropped > len(owed)+unknown:
		return fmt.Errorf("%d messages wait and %d are counted, but only these are owed: %v", waiting, dropped, owed)
	case a.cause == loss.QueueFull && reported != dropped:
		return fmt.Errorf("%d jobs are dropped, and publishers were told of %d", dropped, reported)
	}
	return nil
}

// countEntries adds the ends of all messages to the tally.
func (b *books) countEntries() {
	b.recording.Lock()
	defer b.recording.Unlock()

	for _, a := range b.accounts {
		for _, e := range a.entries {
			switch {
			case e.dead:
				b.count("dead letters in the books")
			case !e.delivered.IsZero():
				b.count("deliveries in the books")
			case e.refused:
				b.count("refusals in the books")
			case !e.acknowledged.IsZero():
				b.count(a.cause.String() + " drops in the books")
			}
		}
	}
}
