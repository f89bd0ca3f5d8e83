package foxmq

import (
	"encoding/hex"
	"errors"
	"io/fs"
	"path/filepath"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/bridge/plan"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/textfile"
)

// newBridges returns the bridges. Node, broker and history must exist.
func (i *instance) newBridges() *bridge.Bridges {
	cluster := i.id.Founding.Hash()
	return bridge.New(bridge.Config{
		Cluster: hex.EncodeToString(cluster[:8]), SecretsDir: i.secretsDir(), NodeTimeout: i.options.NodeTimeout,
		Stream: i.broker, Node: i.node, History: i.history, Members: i.members, Losses: i.broker.Losses(), Log: i.log.Named("bridge"),
	})
}

func (i *instance) secretsDir() string { return filepath.Join(i.options.Dir, plan.SecretsDir) }

// admit, greet and held are for the parts that are made before the bridges.
func (i *instance) admit(m *replica.Message) (mqtt.ReasonCode, bool) { return i.bridges.Admit(m) }

func (i *instance) greet(clientID string) mqtt.UserProperties { return i.bridges.Greet(clientID) }
func (i *instance) held(m *replica.Machine) uint64            { return i.bridges.Observe(m) }

// checkBridges checks bridges.toml if there is one, and warns of secrets that this node lacks.
func (i *instance) checkBridges() error {
	file := filepath.Join(i.options.Dir, plan.File)
	text, err := textfile.Read(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	plans, err := plan.Parse(file, text)
	for _, p := range plans {
		if _, err := p.Load("", i.secretsDir(), nil); err != nil {
			i.log.Warn("this node cannot take the bridge", zap.String("bridge", p.Name), zap.Error(err))
		}
	}
	return err
}
