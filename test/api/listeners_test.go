package api

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// tables is a node with the listeners "devices", which has a reference and a limit, and "local".
type tables struct {
	caller
	devices, local string
}

func startWithTables(t *testing.T) (all []tables) {
	const settings = `
server-reference = "node%[1]d:1883"

[[listener]]
name = "devices"
kind = "mqtt"
address = %[2]q
max-connections = 50
server-reference = "node%[1]d:1884"

[[listener]]
name = "local"
kind = "mqtt"
address = %[3]q
`
	// The nodes share their directory, so each is restarted with its own version of the file.
	c, nodes := start(t, cluster.Config{Nodes: 2})
	for i, node := range nodes {
		n := tables{node, kit.FreeAddr(t, "tcp"), kit.FreeAddr(t, "tcp")}
		text := fmt.Appendf(nil, settings, i, n.devices, n.local)
		kit.Must(t, os.WriteFile(filepath.Join(c.Dir(), "foxmq.toml"), text, 0o600))

		c.Kill(i)
		n.Start()
		n.WaitReady()
		all = append(all, n)
	}
	all[0].WaitReady()
	return all
}

func TestOperatorsAndDrainKnowListeners(t *testing.T) {
	t.Parallel()
	nodes := startWithTables(t)
	n := nodes[0]
	kit.Connect(t, n.devices, mqtt.Connect{ClientID: "device"})
	var locals []*kit.Raw
	for i := range 4 {
		locals = append(locals, kit.Connect(t, n.local, mqtt.Connect{ClientID: fmt.Sprint("local", i)}))
	}

	equal(t, "a client on another node", get[inspect.ClientDetail](nodes[1].caller, "/v1/clients/device").Listener,
		"devices")
	equal(t, "the listeners", get[inspect.Nodes](n.caller, "/v1/nodes").Data[0].Listeners, []inspect.Listener{
		{Name: "mqtt", Kind: "mqtt", Addresses: []string{n.MQTT}},
		{Name: "ws", Kind: "ws", Addresses: []string{n.WebSockets}},
		{Name: "devices", Kind: "mqtt", Addresses: []string{n.devices}, Connections: 1, MaxConnections: 50},
		{Name: "local", Kind: "mqtt", Addresses: []string{n.local}, Connections: 4},
	})
	if out := command(t, "status", n.Admin); !regexp.MustCompile(`\ndevices +0 +mqtt +1 +50 +127\.`).MatchString(out) {
		t.Errorf("foxmq status says:\n%s", out)
	}

	equal(t, "a rebalance", command(t, "rebalance", "--dry-run", "--admin-addr", n.Admin),
		"clients: 5 on this node, 3 on average; ready nodes: 2\n"+
			"spared: 4 whose listener or user no emptier node can serve\nwould move 1")

	n.expect("POST /v1/drain?wait=0", "", 200, `"draining": true`)
	for addr, reference := range map[string]string{n.MQTT: "node1:1883", n.devices: "node1:1884"} {
		n.Await("a reference to "+reference, func() bool {
			refused := kit.TryConnect(t, addr, mqtt.Connect{})
			refused.Close()
			return refused.Connack.ServerReference == reference
		})
	}
	for _, local := range locals {
		equal(t, "a client without a reference", *next[*mqtt.Disconnect](t, local.Peer),
			mqtt.Disconnect{Code: mqtt.UseAnotherServer})
	}
	command(t, "drain", "--wait=0", "--admin-addr", n.Admin)
}
