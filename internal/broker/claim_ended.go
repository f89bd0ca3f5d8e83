package broker

import (
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Claims end with their connection, but many libraries send no SUBSCRIBE when they resume a session.
// Such a client is told that it is no longer in line. The node must not rejoin for it, or the client
// might hold a name unawares.

// endedAfter is how long the client of a resumed session has to subscribe to its claims again.
const endedAfter = 2 * time.Second

// endedClaims are the claims of a resumed session's earlier connections.
type endedClaims struct {
	client *client
	rest   []replica.KeptSubscription // those that feed has not looked at; owned by the apply goroutine
	untold map[string]bool            // the filters that the client has not used again; guarded by outbox.mu
}

// newEndedClaims returns the claims among a session's subscriptions, or nil if there are none.
func newEndedClaims(c *client, kept []replica.KeptSubscription) (ended *endedClaims) {
	for _, s := range kept {
		if !strings.HasPrefix(s.Filter, topic.ClaimPrefix) {
			continue
		}
		if ended == nil {
			ended = &endedClaims{client: c, untold: map[string]bool{}}
		}
		ended.rest = append(ended.rest, s)
		ended.untold[s.Filter] = true
	}
	return ended
}

// endedClaims returns nil unless the client has resumed a session that had claims.
func (c *client) endedClaims() *endedClaims {
	if c.resumed == nil {
		return nil
	}
	return c.resumed.ended
}

// take removes a filter, and reports whether its notice was still due. The receiver may be nil.
func (ended *endedClaims) take(filter string) (due bool) {
	if ended == nil {
		return false
	}
	return ended.client.outbox.takeUntold(ended, filter)
}

// tellLater waits for the client to subscribe again, and then queues a placeholder for the notices
// that are still due.
func (ended *endedClaims) tellLater() {
	c := ended.client
	if !pace.Sleep(c.ctx, endedAfter) || !c.outbox.hasUntold(ended) {
		return
	}

	_ = c.withState(func(*replica.Machine) { // fails only if the node has stopped
		mark := (&replay{feed: ended.feed}).mark()
		c.broker.push(c, &mark)
		c.broker.wakeAll()
	})
}

// feed returns the next notices. The session forgets the claims only in one more call, when the
// writer has taken the last notice. So a connection that ends before leaves them to the next one.
func (ended *endedClaims) feed(*replica.Machine) (batch []session.Entry[outgoing], more bool) {
	c := ended.client
	if len(ended.rest) == 0 {
		c.outbox.submit(&command.ForgetClaims{Connection: c.number}, effect.Token{})
		return nil, false
	}

	count := min(len(ended.rest), replayBatch)
	for _, s := range ended.rest[:count] {
		due := ended.take(s.Filter)
		if !due || !c.standing().rights.MayReceive(c.user, c.id, s.Filter) {
			continue
		}

		notice := ClaimNotice{State: "ended", Name: s.Filter[len(topic.ClaimPrefix):]}
		if e, ok := c.noticeEntry(notice.message(), idList(s.ID)); ok {
			batch = append(batch, e)
		}
	}
	ended.rest = ended.rest[count:]
	return batch, true
}
