package remote

import (
	"context"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/setup"
)

// AskReaderOf calls ask with a running node that reads the files in dir, if one is known: the node
// of that directory, or a host of its site once the site's env is read. It is for warnings of commands
// that need no node, so it waits only briefly, and reports no failure.
func AskReaderOf(ctx context.Context, dir string, ask func(context.Context, *apiclient.Client)) {
	withoutFlags := &cobra.Command{}
	withoutFlags.SetErr(io.Discard)
	access, err := BindAccess(withoutFlags, TokenSettings...)()
	if err != nil {
		return
	}

	var nodes Nodes
	addr := apiclient.RunningAddr(dir)
	site, isSpread := setup.SiteOf(dir)
	switch {
	case addr != "":
		if access.Token == "" {
			access.TokenOf = apiclient.ConfiguredToken(dir)
		}
		nodes = Nodes{access.Client(addr)}
		nodes[0].Local = true
	case isSpread && os.Getenv(config.Variable("admin")) != "" && sameFile(site, nearbySite()):
		nodes = DefaultNodes(access, dir)
	default:
		return
	}

	ctx, cancel := context.WithTimeout(ctx, LookTimeout)
	defer cancel()
	if node, err := apiclient.FirstReady(ctx, nodes.Within(LookTimeout)); err == nil {
		ask(ctx, node)
	}
}
