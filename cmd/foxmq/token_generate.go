package main

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/files"
)

func newTokenGenerate() *cobra.Command {
	return &cobra.Command{
		Use:   "generate FILE",
		Short: "Write a random token for --admin-token-file, unless the file has one",
		Args:  arguments(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			path := args[0]
			_, err := config.Token("", path)
			if !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			if err := files.WriteAll([]files.File{{Path: path, Data: []byte(tokens.New() + "\n"), Mode: 0o600}}, false); err != nil {
				return err
			}
			fmt.Fprintln(cmd.ErrOrStderr(), "wrote a token to", path)
			return nil
		},
	}
}
