package datacmd

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/node/backup"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/files"
)

const backupLong = `Write a backup of the whole cluster to FILE, or to standard output if FILE is -.

One node writes the backup while the cluster keeps running. It contains everything that was
acknowledged before the command: sessions, queues and their messages, retained messages, bans, the
cluster's users, and bridges with their unsent messages. The backup is verified while it is
downloaded, and FILE appears only when it is complete. foxmq restore reads it.

If enough memory is free, the command also checks that the state loads, and fails if it does not.

--without-quorum takes the newest signed checkpoint from any of the nodes in FOXMQ_ADMIN.

Keep the configuration directory of each node as well: its key, users.toml, secrets and settings are
not in the backup.`

// backupTimeout is the default of --timeout for a backup. It is long enough to receive a node's own
// error about a backup that fails.
const backupTimeout = 90 * time.Second

// NewBackup returns the command foxmq backup.
func NewBackup() *cobra.Command {
	cmd := cmdline.NewCommand("backup FILE", "Write a backup of the running cluster to a file")
	cmd.Long = backupLong
	parts := admin.BackupParts{Backlog: true}
	cmd.Flags().BoolVar(&parts.History, "history", false, "include the history that the node keeps")
	cmd.Flags().BoolVar(&parts.WithoutQuorum, "without-quorum", false,
		"if the cluster has no quorum, save the newest signed checkpoint, which lacks later changes")
	remote.WithNodes(cmd, func(cmd *cobra.Command, nodes remote.Nodes, args []string) error {
		out, summary := cmd.OutOrStdout(), cmd.OutOrStdout()
		source := &backupSource{nodes: nodes, parts: parts}
		write := func(to io.Writer) error { return saveBackup(cmd, source, to, summary) }
		if args[0] != "-" {
			// Never replace a device such as /dev/null.
			if info, err := os.Stat(args[0]); err == nil && !info.Mode().IsRegular() {
				return exit.Usagef("%s is not a regular file; foxmq backup - writes to standard output", args[0])
			}
			source.replaces = args[0]
			return writeBackupFile(cmd.ErrOrStderr(), args[0], write)
		}
		if output.IsTerminal(out) {
			return exit.Usagef("standard output is a terminal: name a file, or redirect it")
		}
		summary = cmd.ErrOrStderr()
		return write(out)
	})

	timeout := cmd.Flags().Lookup("timeout")
	timeout.DefValue = backupTimeout.String()
	_ = timeout.Value.Set(timeout.DefValue) // cannot fail: the value is a valid duration
	return cmd
}

// writeBackupFile replaces a file with a backup. One whose state does not load gets another name.
func writeBackupFile(notes io.Writer, path string, write func(io.Writer) error) error {
	const suffix = ".unloadable"

	var unloadable error
	err := files.WriteStreamAs(path, 0o600, func(to io.Writer) (string, error) {
		err := write(to)
		if !errors.Is(err, checkpoint.ErrUnloadable) {
			return "", err
		}

		unloadable = err
		return suffix, nil
	})

	if unloadable != nil && err == nil {
		fmt.Fprintln(notes, "kept for a corrected release:", path+suffix)
	}
	return errors.Join(unloadable, err)
}

// saveBackup downloads a backup from a node into the writer "to", and prints a one-line description
// of it to summary.
func saveBackup(cmd *cobra.Command, from *backupSource, to, summary io.Writer) error {
	ctx, stop := cmdline.Interruptible(cmd.Context())
	defer stop()

	var reading atomic.Pointer[backup.File]
	progress := func() string {
		if b := reading.Load(); b != nil {
			return "saving, " + b.Progress()
		}
		return "waiting for a checkpoint"
	}

	err := output.WithProgress(cmd.ErrOrStderr(), progress, func() error {
		answer, err := from.open(ctx)
		if err != nil {
			return err
		}
		defer answer.Close()

		// The backup is parsed while it is written, to verify that it is complete.
		b, err := backup.Open(bufio.NewReaderSize(io.TeeReader(answer, to), 256<<10))
		if err == nil {
			reading.Store(b)
			b.PrepareLoad(roomToLoad(0))
			err = b.Skip()
		}
		if err != nil && !errors.Is(err, checkpoint.ErrUnloadable) {
			return fmt.Errorf("the backup is incomplete: %w", answer.node.WithAddr(err))
		}
		return err
	})
	if err != nil {
		return hintOnUnloadable(err)
	}

	b, notes := reading.Load(), cmd.ErrOrStderr()
	loaded, err := b.Load(ctx)
	if err != nil {
		return hintOnUnloadable(err)
	}

	fmt.Fprintln(summary, "saved", describeBackup(b))
	noteUnlessLoaded(notes, loaded)
	if from.parts.WithoutQuorum {
		from.describeGap(notes, b, time.Now())
	}

	history := from.parts.History
	describeSaved(notes, b)
	if b.History.Whole && !history {
		fmt.Fprintln(notes, "left out: the history before the backlogs; foxmq backup --history includes it")
	}
	if !b.HasHistory && (history || b.History.Bridges.Held > 0) {
		fmt.Fprintln(notes,
			"the node runs an earlier release, whose backups hold neither backlog nor history: upgrade it")
	}
	return nil
}

// describeBackup summarizes a backup in one line.
func describeBackup(b *backup.File) string {
	return fmt.Sprintf("%d records, index %d, of %s", b.Records, b.Index, b.Time.UTC().Format(time.RFC3339))
}

// describeSaved prints which history and bridge backlogs a backup contains, and which data it
// leaves out.
func describeSaved(w io.Writer, b *backup.File) {
	c := b.History
	describeBacklogs(w, c, "")
	if c.Whole {
		describeHistory(w, c)
	} else {
		fmt.Fprintln(w, "left out: the history, if the node keeps one; foxmq backup --history includes it")
	}
	fmt.Fprintln(w, "left out: keys, users.toml, secrets and settings; keep the configuration directories")
	if !b.HasMarks {
		fmt.Fprintln(w, "left out: rules of users removed from users.toml; keep each node's user-rules.json")
	}
}

// describeRestored prints which history a restored data directory has, and which it lacks.
func describeRestored(w io.Writer, c *history.Contents) {
	describeBacklogs(w, c, "; it is skipped unless another member has it")
	describeHistory(w, c)
	if len(c.Dropped) > 0 {
		fmt.Fprintf(w, "left out: history on the disk that is later or not provably of this stream, indexes %s\n",
			listRanges(c.Dropped))
	}
	if len(c.Erased) > 0 {
		fmt.Fprintf(w, "left out: payloads erased on this disk, at indexes %s; repeat foxmq history erase for them\n",
			listSome(c.Erased))
	}
}

func describeHistory(w io.Writer, c *history.Contents) {
	if len(c.Ranges) == 0 {
		fmt.Fprintln(w, "history: none")
	} else {
		fmt.Fprintln(w, "history: indexes", listRanges(c.Ranges))
	}
}

// describeBacklogs prints for each bridge whether the history has the messages that the bridge has
// yet to send. If some are missing, the text in consequence is appended to the line.
func describeBacklogs(w io.Writer, c *history.Contents, consequence string) {
	for _, b := range c.Bridges.All {
		if !b.Sends || b.Position > c.Index {
			continue
		}
		backlog := history.Range{First: b.Position, Last: c.Index}
		if missing := c.Missing(backlog); len(missing) > 0 {
			fmt.Fprintf(w, "left out: backlog of bridge %s, indexes %s%s\n", b.Name, listRanges(missing), consequence)
		} else {
			fmt.Fprintf(w, "backlog of bridge %s: indexes %s\n", b.Name, listRanges([]history.Range{backlog}))
		}
	}
}

func listRanges(ranges []history.Range) string {
	return listSome(container.Map(ranges, func(r history.Range) string {
		return fmt.Sprintf("%d to %d", r.First, r.Last)
	}))
}

// listSome lists the first twenty items, and counts the others.
func listSome[T any](items []T) string {
	texts := container.Map(items[:min(len(items), 20)], func(item T) string { return fmt.Sprint(item) })
	if more := len(items) - len(texts); more > 0 {
		texts = append(texts, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(texts, ", ")
}
