package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/cluster/trust/trustfile"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/node/trustvote"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

func TestRollingUpgradeWithTrustFilePresent(t *testing.T) {
	t.Parallel()
	old := earlyRelease(t, "0.4.0")
	c := cluster.New(t, cluster.Config{Nodes: 4, Programs: []cluster.Program{old, old, old, old}})
	names := store(t, c.Nodes[0], nil)

	book, err := addressbook.Load(filepath.Join(c.Dir(), "address-book.toml"))
	kit.Must(t, err)
	rules := "[[scope]]\nusers = ['']\nnodes = ['*']\nclients = ['sleeper', 'pub']\n[nodes]\n"
	for i, key := range book.Keys() {
		rules += trustfile.NodeLine(fmt.Sprint("node-", i), trust.FingerprintOfKey(key)) + "\n"
	}
	kit.Must(t, os.WriteFile(filepath.Join(c.Dir(), trustfile.Name), []byte(rules), 0o600))

	// Each node gets ready before the vote, which the last one makes possible.
	for i := range c.Nodes {
		c.Terminate(i)
		c.Use(i, cluster.Program{Path: cluster.Binary(t), Flags: []string{"--level-delay", "1s"}})
		c.Restart(i)
		c.WaitReady(i)
	}

	n := c.Nodes[1]
	n.Await("the vote", func() bool { return n.TrustReport().State == trustvote.Agreed })
	assertStored(t, n, names, nil)
	if !kit.TryConnect(t, n.MQTT, mqtt.Connect{ClientID: "stranger", SessionExpiry: 60}).Connack.Code.Failed() {
		t.Error("a client ID outside the scope is admitted")
	}
}
