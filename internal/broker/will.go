package broker

import (
	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/logging"
)

// lenient is implemented by a Login whose client is admitted without its will if the will is not permitted. Other clients are
// refused in that case, so that they do not rely on a will that is never sent.
type lenient interface{ DropsDeniedWill() bool }

// dropsWill reports whether a will that is not permitted is dropped, and logs it if so.
func (c *client) dropsWill(p *mqtt.Connect) bool {
	if l, ok := c.login.(lenient); !ok || !l.DropsDeniedWill() {
		return false
	}
	c.broker.counters.deniedPublishes.Add(1)
	c.tellRefusal("will dropped, the topic is not permitted", zap.String("topic", logging.Without(p.Will.Topic, string(p.Password))))
	return true
}
