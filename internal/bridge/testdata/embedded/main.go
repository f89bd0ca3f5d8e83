// This program embeds a node. It checks the configuration directory given as its first argument.
// With a second argument it runs the node.
package main

import (
	"context"
	"log"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/foxmq/foxmq"
)

func main() {
	nodes, err := foxmq.LocalCluster(os.Args[1], 1)
	check(err)
	options := nodes[0]
	options.Logger, options.SourcesFile = slog.Default(), filepath.Join(os.Args[1], "foxmq.toml")
	check(options.Check(context.Background()))
	if len(os.Args) > 2 {
		node, err := foxmq.New(options)
		check(err)
		check(node.Run(context.Background()))
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
