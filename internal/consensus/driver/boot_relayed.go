package driver

import "github.com/foxmq/foxmq/internal/consensus/event"

// A starting node can get a member's answer about its last event through a third member. That counts
// like an answer on a connection that has ended since, so the rules of boot.go stay the same.

// AnswerFor returns this node's answer to a starting member that it may not be connected to.
func (d *Driver) AnswerFor(starter int) *event.Message {
	m := &event.Message{Answer: true, Boot: !d.boot.active}
	tips := d.window.tips[starter]
	for _, t := range tips[:min(len(tips), d.limits.Branches)] {
		m.Tips = append(m.Tips, tipOf(t.event))
	}
	return m
}

// ReceiveAnswer processes the result of a member's AnswerFor. The caller must have verified that this
// member gave it, in this epoch, and after this driver was made.
func (d *Driver) ReceiveAnswer(from int, m *event.Message, now int64) {
	d.setTime(now)
	if d.boot.active || d.founding() || d.peers[from].connected {
		return
	}

	// The answer does not say whether events of others exist, so ownEventsDeadline must assume it.
	d.boot.eventSeenAt = since(d.boot.eventSeenAt, true, d.time)
	d.recordBoot(from, m.Boot)
	d.recordOwnTips(from, m)
	d.afterInput()
}
