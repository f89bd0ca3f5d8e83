//go:build foxmq_light

package sqlconn

import (
	"errors"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/bridge/sqlbridge"
)

// Load always fails in this build. Settings.Check still works, so that this node enforces the
// bridge's backlog limit like all other nodes.
func Load(*sqlbridge.Settings, connector.Bridge) (connector.Dial, error) {
	return nil, errors.New("server: this program has no SQL client; build it without the tag foxmq_light")
}
