package datacmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/nodeconfig"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/login/removed"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/node/backup"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/panics"
)

const recoverLong = `Create a new cluster from a stopped node's data, when so many members are permanently lost that
there is no quorum, or when a bug makes the nodes panic at every start.

Stop all survivors, and run --dry-run on each. Then run the command on the one with the highest
index. It writes the configuration directory of a single node, with a new key, the survivor's state,
the bridges' backlog and the history. It copies settings, users, permissions, tokens, secrets and
the node's certificate authority, and names other files. The old directory stays as it is. Start the
node, and add the other machines with foxmq members add.

A follower's data works too, but lacks the bridges' backlog, so prefer a member with the same index.
The new cluster has no followers: they need a new token and an empty data directory.

Data that only the missing members had is lost, and they cannot connect to the new cluster.

After a panic, a corrected release loses nothing. If you cannot wait for one, run this command on a
node that has panicked, even one that runs alone. It reports the panic, and prints the line to type,
with --before and perhaps --drop-scheduled.`

// NewMembersRecover returns the command foxmq members recover.
func NewMembersRecover() *cobra.Command {
	var o foxmq.Options
	settings := nodeconfig.Bind(&o)
	cmd := cmdline.NewCommand("recover [CONFIG_DIR]",
		"Create a new cluster from a surviving node when too many members are permanently lost")
	cmd.Long = recoverLong
	dryRun := cmd.Flags().Bool("dry-run", false, "only show the last index that this node has, and check its state")
	dir := cmd.Flags().StringP("output-dir", "O", "recovered.d",
		"configuration `directory` to create; it will also contain the data")

	var omit omissions
	cmd.Flags().Uint64Var(&omit.before, "before", 0,
		"replay only the transactions before this `index`; the others are lost")
	cmd.Flags().BoolVar(&omit.scheduled, "drop-scheduled", false, "discard all timers and wills")

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if omit.before == 0 && cmd.Flags().Changed("before") {
			return exit.Usagef("--before is 0, but indexes begin at 1")
		}
		if err := nodeconfig.Complete(&o, settings, args); err != nil {
			return err
		}
		id, err := nodeconfig.LoadIdentity(&o, true)
		if err != nil {
			return err
		}

		const remedy = "name the directories as for foxmq run"
		_, err = os.Stat(id.DataDir)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return hint.With(fmt.Errorf("there are no data in %s", id.DataDir), remedy)
		case err != nil:
			return fmt.Errorf("read the data directory: %w", err)
		case id.Follower && !id.Joined():
			return hint.With(fmt.Errorf("the follower in %s has never joined", id.DataDir), remedy)
		case id.Key == nil:
			return hint.With(fmt.Errorf("found no key of the node in %s", id.DataDir), remedy)
		}

		if *dryRun {
			_, _, err = recoverState(cmd, id, nil, omit)
			return err
		}
		kept, err := writeRecovered(cmd, id, o.Dir, *dir, omit)
		if err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(),
			"wrote %s; whatever was acknowledged after index %d is lost\nstart it with: foxmq run %[1]s\n",
			*dir, kept.Index)
		describeRestored(cmd.ErrOrStderr(), kept)
		fmt.Fprintln(cmd.ErrOrStderr(),
			"left out: flags and variables; give the old node's again, except those for key, data and joining")
		return nil
	}
	for _, name := range []string{"secret-key-file", "secret-key", "data-dir"} {
		cmd.Flags().AddFlag(settings.Lookup(name))
	}
	return cmd
}

// recoverState makes the new node's state from the data of a stopped node, prints what it has, and
// checks that it loads. If h is not nil, the replayed transactions are written to h.
func recoverState(
	cmd *cobra.Command, id *identity.Identity, h node.History, omit omissions,
) (*replica.Machine, *backup.Resettled, error) {
	s, err := salvage(cmd.Context(), id, h, omit.before)
	if errors.Is(err, node.ErrUnloadable) {
		return nil, nil, hint.With(err, onlyABackup)
	}
	if err != nil {
		return nil, nil, omit.explainPanic(cmd, err)
	}

	out := cmd.OutOrStdout()
	index := s.Position.Chain.Index
	at := time.Unix(0, s.Machine.ConsensusTime()).UTC().Format(time.RFC3339)
	fmt.Fprintf(out, "this node has index %d, ordered at %s by list %d\n", index, at, s.List.Number)
	if omit.before > 0 {
		fmt.Fprintf(out, "left out: transactions from index %d on; they are lost to the new cluster\n", index+1)
	}

	if omit.scheduled {
		var timers, wills int
		if caught := panics.Catch(func() { timers, wills = s.Machine.DropScheduled() }); caught != nil {
			return nil, nil, hint.With(fmt.Errorf("discard timers and wills: %w", caught), onlyABackup)
		}
		fmt.Fprintf(out, "left out: timers: %d, wills: %d\n", timers, wills)
	}

	state, err := backup.Resettle(s.Machine, s.Position, s.Time, 1)
	if err != nil {
		return nil, nil, omit.explainPanic(cmd, err)
	}
	loaded, err := state.Load(cmd.Context(), roomToLoad(0))
	if err != nil {
		return nil, nil, omit.explainUnloadable(cmd, s.Lowest, index, err)
	}
	noteUnlessLoaded(cmd.ErrOrStderr(), loaded)
	return s.Machine, state, nil
}

// salvage opens the data directory of a stopped node for node.ReadSalvage.
func salvage(ctx context.Context, id *identity.Identity, h node.History, before uint64) (_ *node.Salvage, err error) {
	disk, err := store.Open(store.Config{
		Dir:        id.DataDir,
		Level:      level.Highest,
		Replicated: id.Peers(),
		Ours:       id.Ours,
		First:      id.First,
	})
	if err != nil {
		return nil, hint.On(err, store.ErrInUse, "stop the node first")
	}
	defer func() { err = errors.Join(err, disk.Close()) }()

	return node.ReadSalvage(ctx, node.Config{
		Self: -1, Keys: id.Founding.Keys(), Key: id.Key, Domain: id.Founding.Domain(), Disk: disk, History: h,
	}, before)
}

// writeRecovered writes the directory of a new single node with the surviving node's state,
// history and configuration. On an error it removes the directory.
func writeRecovered(
	cmd *cobra.Command, survivor *identity.Identity, configDir, dir string, omit omissions,
) (_ *history.Contents, err error) {
	if err := os.Mkdir(dir, 0o755); err != nil {
		return nil, hint.With(err, "--output-dir names a directory that does not exist yet")
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}()
	old, replayed := filepath.Join(survivor.DataDir, store.HistoryDir), filepath.Join(dir, "replayed")
	var machine *replica.Machine
	var state *backup.Resettled
	err = history.Record(old, replayed, func(h *history.Store) (err error) {
		machine, state, err = recoverState(cmd, survivor, h, omit)
		return err
	})
	if err != nil {
		return nil, err
	}
	id, err := identity.Load(&identity.Config{Dir: dir})
	if err != nil {
		return nil, err
	}
	disk, err := store.Open(store.Config{Dir: id.DataDir, Level: level.Highest})
	if err != nil {
		return nil, err
	}
	if err := errors.Join(state.Install(disk), disk.Close()); err != nil {
		return nil, err
	}
	if err := removed.Copy(survivor.DataDir, id.DataDir); err != nil {
		return nil, fmt.Errorf("copy the rules of removed users: %w", err)
	}
	r := history.NewRestore(machine, old, filepath.Join(id.DataDir, store.HistoryDir))
	if err := errors.Join(r.Keep(replayed), os.RemoveAll(replayed)); err != nil {
		return nil, err
	}
	kept, err := r.Finish()
	if err != nil {
		return nil, err
	}

	if err := copyConfiguration(cmd.ErrOrStderr(), survivor, configDir, dir); err != nil {
		return nil, err
	}
	warnOfAbandonedSessions(cmd.ErrOrStderr(), survivor.Founding, machine.Bridges())
	return kept, recoverTrust(cmd.ErrOrStderr(), dir, machine.Trust().Rules(), survivor, id)
}

// copyConfiguration makes the recovered node admit the same clients, with the same rights, as the
// survivor. It prints what it copies and what it leaves out.
func copyConfiguration(out io.Writer, survivor *identity.Identity, from, to string) error {
	copied, unknown, err := config.CopyForNewNode(from, to)
	if err != nil {
		return err
	}
	hasAuthority, selfSigned, err := listener.CopyAuthority(survivor.KeyDir, survivor.Self, to)
	if err != nil {
		return fmt.Errorf("copy the certificate authority: %w", err)
	}

	if hasAuthority {
		copied = append(copied, "this node's certificate authority")
	}
	if len(copied) > 0 {
		fmt.Fprintf(out, "copied from %s: %s\n", from, strings.Join(copied, ", "))
	}
	if len(unknown) > 0 {
		fmt.Fprintf(out, "left out: %s; copy what the node needs\n", strings.Join(unknown, ", "))
	}
	if selfSigned {
		output.Warn(out, "clients that trust the old node's self-signed certificate need the new node's key_0.crt")
	}
	noteMissingRules(out, to)
	return nil
}
