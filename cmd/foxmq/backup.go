package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/internal/node/backup"
	"github.com/foxmq/foxmq/internal/util/files"
)

const backupLong = `Write a backup of the whole cluster to FILE, or to standard output if FILE is -.

One node writes it, and the cluster keeps running. The backup contains the state with everything that was acknowledged
before: sessions, queues and their messages, retained messages, bans, the users of the cluster, and bridges with what they
have not sent yet. It is verified on the way, and FILE appears only when complete. foxmq restore reads it.

--history adds the history that the node keeps with --keep-stream, for reading back and for receipts.

Keep the configuration directory of each node as well: its key, users.toml, secrets and settings are not in the backup.

--admin-addr also reads FOXMQ_ADMIN_ADDR, and the token may be in FOXMQ_ADMIN_TOKEN.`

// backupTimeout is longer than a node takes to say that it cannot write a backup.
const backupTimeout = 90 * time.Second

func newBackup() *cobra.Command {
	var history bool
	cmd := newAdminCommand(&cobra.Command{
		Use:   "backup FILE",
		Short: "Write a backup of the running cluster to a file",
		Long:  backupLong,
		Args:  arguments(1, 1),
	}, func(cmd *cobra.Command, node *adminClient, args []string) error {
		out, said := cmd.OutOrStdout(), cmd.OutOrStdout()
		write := func(to io.Writer) error { return saveBackup(cmd, node, history, to, said) }
		if args[0] != "-" {
			return writeNew(args[0], write)
		}
		if terminal(out) {
			return usagef("standard output is a terminal: name a file, or redirect it")
		}
		said = cmd.ErrOrStderr()
		return write(out)
	})
	cmd.Flags().BoolVar(&history, "history", false, "include the history that the node keeps")
	timeout := cmd.Flags().Lookup("timeout")
	timeout.DefValue = backupTimeout.String()
	_ = timeout.Value.Set(timeout.DefValue) // it is a duration
	return cmd
}

// writeNew writes a file, and replaces one that is there, but nothing else: not /dev/null.
func writeNew(path string, write func(to io.Writer) error) error {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return usagef("%s is not a regular file; foxmq backup - writes to standard output", path)
	}
	return files.WriteStream(path, 0o600, write)
}

// saveBackup writes the backup that a node answers with, and says what it is.
func saveBackup(cmd *cobra.Command, from *adminClient, history bool, to, said io.Writer) error {
	ctx, stop := interruptible(cmd.Context())
	defer stop()
	var reading atomic.Pointer[backup.File]
	progress := func() string {
		if b := reading.Load(); b != nil {
			return "saving, " + b.Progress()
		}
		return "waiting for a checkpoint"
	}
	err := withProgress(cmd.ErrOrStderr(), progress, func() error {
		answer, err := from.stream(ctx, fmt.Sprint("/v1/backup?backlog=true&history=", history))
		if err != nil {
			return err
		}
		defer answer.Close()
		// It is read here, too: only then is it known to be whole.
		b, err := backup.Open(bufio.NewReaderSize(io.TeeReader(answer, to), 256<<10))
		if err == nil {
			reading.Store(b)
			err = b.Skip()
		}
		if err != nil {
			return fmt.Errorf("the backup is incomplete: %w", from.failed(err))
		}
		return nil
	})
	if err != nil {
		return err
	}
	b, notes := reading.Load(), cmd.ErrOrStderr()
	fmt.Fprintln(said, "saved", describeBackup(b))
	describeSaved(notes, b.History)
	if !b.HasHistory && (history || b.History.Bridges.Held > 0) {
		fmt.Fprintln(notes, "the node runs an earlier release, whose backups hold neither backlog nor history: upgrade it")
	}
	return nil
}
