package compare

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// comparison plays scripts against a rival and today's FoxMQ, step by step.
type comparison struct {
	rival
	setup   setup
	brokers [2]*broker
	*totals
}

// totals counts what all comparisons of a test have done.
type totals struct{ steps, messages, failed atomic.Int64 }

// mismatch is the first step after which a client's inboxes differ without an excuse.
type mismatch struct {
	played script // up to that step
	client string
	rival  string
	other  string
	today  string
}

func (m *mismatch) String() string {
	return fmt.Sprintf("%vAfter the last line, %s gets\n\tfrom %-10s %s\n\tfrom today's:   %s",
		m.played, m.client, m.rival+":", m.other, m.today)
}

// plays counts the plays of the process, which names their namespaces.
var plays atomic.Int64

// play returns nil if the brokers agree on a script, apart from the known differences.
func (c comparison) play(s script) *mismatch {
	space := namespace(fmt.Sprintf("s%07d", plays.Add(1)))
	other := c.newPlayer(c.brokers[0], space)
	defer other.close()
	today := c.newPlayer(c.brokers[1], space)
	defer today.close()

	var played script
	for _, line := range s {
		online := other.clients[line.client].online() || today.clients[line.client].online()
		now := situation{step: line, setup: c.setup, earlier: played, online: online}
		if !c.canPlay(now) {
			continue
		}

		var both sync.WaitGroup
		both.Go(func() { other.play(line) })
		today.play(line)
		both.Wait()
		played = append(played, line)

		hasFailed := cmp.Or(other.failure, today.failure) != nil
		if c.hasParted(other) && !hasFailed {
			return nil
		}
		if m := c.judge(now, other, today); m != nil {
			m.played = played
			return m
		}
		if hasFailed {
			return &mismatch{played, "the test", c.name(), fmt.Sprint(other.failure), fmt.Sprint(today.failure)}
		}
	}
	return nil
}

func (c comparison) canPlay(now situation) bool {
	if !now.online && !now.connects() && now.client != operator {
		return false
	}
	return !slices.ContainsFunc(c.known, func(d difference) bool { return d.avoid != nil && d.avoid(now) })
}

// hasParted reports whether a listed difference may have given the brokers different states.
func (c comparison) hasParted(other *player) bool {
	return slices.ContainsFunc(c.known, func(d difference) bool { return d.ends != nil && d.ends(other) })
}

func (c comparison) judge(now situation, other, today *player) *mismatch {
	c.steps.Add(1)
	receivers := maps.Clone(other.inboxes)
	maps.Copy(receivers, today.inboxes)

	for _, client := range slices.Sorted(maps.Keys(receivers)) {
		o := outcome{now, client, c.release != "", other.inbox(client), today.inbox(client)}
		o.removeChance(o.other)
		o.removeChance(o.today)
		c.messages.Add(int64(len(o.today.messages)))

		for _, d := range c.known {
			if d.excuse != nil && !o.other.equal(o.today) {
				d.excuse(o)
			}
		}
		if !o.other.equal(o.today) {
			return &mismatch{client: client, rival: c.name(), other: o.other.String(), today: o.today.String()}
		}
	}
	return nil
}

// removeChance removes what can vary between two runs against one broker.
func (o outcome) removeChance(in *inbox) {
	// On a slow machine, a message can expire on its way to a connected client.
	if o.verb == "publish" && o.number("expiry") == 1 {
		in.messages = nil
	}
	if o.receiver == "the group" {
		in.sortAmong(func(message) bool { return true })
	}

	// The two halves of several exchanges at QoS 2 interleave freely.
	if o.verb == "burst" && o.text("qos") == "2" {
		slices.Sort(in.answers)
	}

	// FoxMQ answers a repeated PUBLISH only if it has answered the first one by then.
	if o.has("twice") && o.ofRelease {
		in.answers = slices.Compact(in.answers)
	}
}
