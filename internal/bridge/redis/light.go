//go:build foxmq_light

package redis

import (
	"errors"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// Load implements connector.Settings, and always fails in this build. Check still works, so that
// this node enforces the bridge's backlog limit like all other nodes.
func (*Settings) Load(connector.Bridge) (connector.Dial, error) {
	return nil, errors.New("server: this program has no Redis client; build it without the tag foxmq_light")
}
