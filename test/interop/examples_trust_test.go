package interop

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/cluster/trust/trustfile"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/node/trustvote"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/test/kit"
)

const exampleToken = "the-admin-token-of-the-examples"

// Python has all examples, and those in other languages use the same topics.
func TestExamplesUnderADraftedFile(t *testing.T) {
	t.Parallel()
	l := pythonExamples(t, thisCheckout)
	c := startExampleCluster(t, l.root, func(o *foxmq.Options) {
		o.AdminAddr = "127.0.0.1:0"
		o.AdminToken = exampleToken
	})

	// Take never creates a queue.
	kit.Must(t, c.Server(0).SetQueue(kit.Context(t), "jobs", foxmq.QueueSettings{Filter: "jobs/#"}))
	c.agreeOnTrust(t, c.draftTrust(t))

	testExamples(t, c, l)

	for node := range 4 {
		report, err := c.admin(node).Trust(kit.Context(t))
		if err != nil || len(report.Refusals) > 0 || len(report.Forbidden) > 0 {
			t.Errorf("node %d: refused %+v, forbidden %+v, %v", node, report.Refusals, report.Forbidden, err)
		}
	}

	overwrite := foxmq.Message{Topic: "task/1/winner", Payload: []byte("thief"), QoS: 1, Retain: true}
	_, err := c.Client(1).Publish(kit.Context(t), overwrite)
	if err == nil || !strings.Contains(err.Error(), "trust.toml") {
		t.Errorf("a node's program replaces a winner: %v", err)
	}
}

func (c *exampleCluster) admin(node int) *apiclient.Client {
	return &apiclient.Client{
		Access:  apiclient.Access{Token: exampleToken},
		Addr:    c.Server(node).Addr("admin").String(),
		Timeout: kit.Patience,
	}
}

// draftTrust returns a draft with node 0 as administrator, made while all users are on all other nodes.
func (c *exampleCluster) draftTrust(t *testing.T) string {
	for _, user := range exampleUsers {
		for node := 1; node < 4; node++ {
			conn := kit.Connect(t, c.Addr(node), mqtt.Connect{
				ClientID: fmt.Sprint(user, "/", node), Username: user, Password: []byte(c.password),
				CleanStart: true, KeepAlive: 600,
			})
			defer conn.Close()
		}
	}
	kit.Await(t, "node 0 to know the clients", func() bool {
		clients, _ := c.Server(0).Clients(kit.Context(t))
		return container.Count(clients, func(s foxmq.ClientState) bool { return s.User != "" }) == 3*len(exampleUsers)
	})

	drafted, err := c.admin(0).DraftTrust(kit.Context(t), admin.TrustDraft{Administrators: []string{"0"}})
	kit.Must(t, err)
	t.Log(drafted.File, drafted.Warnings)

	file, err := trustfile.Parse([]byte(drafted.File))
	kit.Must(t, err)
	for _, s := range file.Rules.Scopes() {
		if len(s.Nodes) > 0 && !s.Topics {
			t.Errorf("the scope of %q lists no topics", s.Users)
		}
	}
	return drafted.File
}

func (c *exampleCluster) agreeOnTrust(t *testing.T, text string) {
	kit.Must(t, files.Write(files.File{Path: filepath.Join(c.dir, trustfile.Name), Data: []byte(text), Mode: 0o600}))
	for node := range 4 {
		kit.Await(t, "trust.toml to be agreed", func() bool {
			report, err := c.admin(node).Trust(kit.Context(t))
			return err == nil && report.State == trustvote.Agreed
		})
	}
}
