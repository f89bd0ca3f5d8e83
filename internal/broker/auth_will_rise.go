package broker

import (
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// Below level.DeniedWills, only its open connection can judge a will. After a rolling upgrade every
// connection is older than that level, so each node then brings its clients' wills up to date.

// upgradeWills calls upgradeWill for all clients, once the level is reached.
func (d *dispatcher) upgradeWills() {
	if d.upgradesWills || d.machine.Level() < level.DeniedWills {
		return
	}

	d.upgradesWills = true
	for _, c := range d.byID {
		d.upgradeWill(c)
	}
}

// upgradeWill drops an ordered will that was withheld, or submits the check that its CONNECT lacked.
func (d *dispatcher) upgradeWill(c *client) {
	w := c.first.will
	if !d.upgradesWills || w == nil || w.index.Load() == 0 {
		return
	}

	switch {
	case c.willRevoked():
		c.submitDropWill()
	case w.unsentCheck != nil:
		cmd := &command.CheckWill{Connection: c.number, Check: *w.unsentCheck}
		cmd.Check.Files = d.reviews.FilesChecksum() // the present files permit it too
		w.unsentCheck = nil
		c.outbox.submit(cmd, effect.Token{})
	}
}
