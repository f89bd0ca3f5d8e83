package admincmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// A request deletes this many messages, or fewer once their topics have this many bytes. Clients'
// messages pass between two requests.
const (
	batchMessages = 1000
	batchBytes    = 1 << 20
)

// retainedDelete has the flags of foxmq retained delete.
type retainedDelete struct {
	olderThan string
	dryRun    bool
	yes       bool
}

func newRetainedDelete() *cobra.Command {
	cmd := cmdline.NewCommand("delete FILTER", "Delete retained messages; subscribers get empty ones")
	cmd.Long = `Delete retained messages; subscribers get empty ones. A single topic is deleted at once. With a
wildcard or --older-than, the command lists the messages and asks first. One that is replaced
meanwhile stays. As in MQTT, # does not match topics that begin with $.`

	var d retainedDelete
	cmd.Flags().StringVar(&d.olderThan, "older-than", "",
		"only messages published at least this `time` ago, such as 30d")
	cmd.Flags().BoolVar(&d.dryRun, "dry-run", false, "only list what would be deleted")
	cmd.Flags().BoolVarP(&d.yes, "yes", "y", false, "do not ask")
	return remote.Command(cmd, d.run)
}

func (d *retainedDelete) run(cmd *cobra.Command, node *apiclient.Client, args []string) error {
	filter := args[0]
	age, err := d.readAge(cmd)
	if err != nil {
		return err
	}

	if age == 0 && !d.dryRun && !strings.ContainsAny(filter, "+#") {
		return orUnquoted(filter, func(name string) (bool, error) {
			err := node.DeleteRetained(cmd.Context(), name)
			return apiclient.IsNotFound(err), err
		})
	}
	if !topic.ValidFilter(filter) {
		return exit.Usagef("FILTER %.200q: want a topic filter such as sensors/+/heat or sensors/#", filter)
	}

	var found []apiclient.AgedRetained
	err = orUnquoted(filter, func(filter string) (_ bool, err error) {
		found, err = node.RetainedOlderThan(cmd.Context(), filter, age)
		return err == nil && len(found) == 0, err
	})
	if err != nil {
		return err
	}

	if err := writeDoomed(cmd.OutOrStdout(), found); err != nil || d.dryRun || len(found) == 0 {
		return err
	}
	if err := d.confirm(cmd); err != nil {
		return err
	}
	return deleteListed(cmd, node, found)
}

// readAge returns the value of --older-than, or 0 without that flag.
func (d *retainedDelete) readAge(cmd *cobra.Command) (time.Duration, error) {
	if !cmd.Flags().Changed("older-than") {
		return 0, nil
	}

	age, err := config.ParseTime(d.olderThan, time.Second, 36500*24*time.Hour)
	if err != nil {
		return 0, exit.Usagef("--older-than: %v", err)
	}
	return age, nil
}

// orUnquoted calls try with an argument. If that finds nothing, and the argument is in the quotes in
// which listRetained prints a topic, it calls try again without them.
func orUnquoted(arg string, try func(string) (nothing bool, _ error)) error {
	nothing, err := try(arg)

	unquoted, notQuoted := strconv.Unquote(arg)
	if nothing && notQuoted == nil && output.Printable(unquoted) == arg {
		_, err = try(unquoted)
	}
	return err
}

// writeDoomed lists the messages that would be deleted.
func writeDoomed(w io.Writer, found []apiclient.AgedRetained) error {
	if len(found) > 0 {
		t := output.NewTable(w, "AGE\tTOPIC")
		for _, m := range found {
			fmt.Fprintf(t, "%s\t%s\n", formatAge(m.Age), output.Printable(m.Topic))
		}
		if err := t.Flush(); err != nil {
			return err
		}
	}

	_, err := fmt.Fprintf(w, "retained messages to delete: %d\n", len(found))
	return err
}

// formatAge formats seconds in the largest unit that gives at least 2, rounded down.
func formatAge(seconds int64) string {
	const minute, hour, day = 60, 60 * 60, 24 * 60 * 60
	switch {
	case seconds >= 2*day:
		return fmt.Sprintf("%dd", seconds/day)
	case seconds >= 2*hour:
		return fmt.Sprintf("%dh", seconds/hour)
	case seconds >= 2*minute:
		return fmt.Sprintf("%dm", seconds/minute)
	}
	return fmt.Sprintf("%ds", seconds)
}

func (d *retainedDelete) confirm(cmd *cobra.Command) error {
	in, out := cmd.InOrStdin(), cmd.ErrOrStderr()
	switch {
	case d.yes:
		return nil
	case !output.CanAsk(in, out):
		return hint.With(errors.New("not confirmed; nothing was deleted"), "add --yes to delete these messages")
	case !output.Ask(in, out, "This deletes them for good. Go on?"):
		return hint.With(errors.New("not confirmed; nothing was deleted"), "answer y, or give --yes")
	}
	return nil
}

// deleteListed deletes the messages, and prints how far it has come even after an error.
func deleteListed(cmd *cobra.Command, node *apiclient.Client, found []apiclient.AgedRetained) error {
	// An interrupt lets the running request finish, so that the count is exact.
	running, stop := cmdline.Interruptible(cmd.Context())
	defer stop()

	var done admin.DeletedRetained
	var err error
	for rest := found; len(rest) > 0 && err == nil; {
		if running.Err() != nil {
			err = errors.New("interrupted")
			break
		}

		var count int
		count, err = deleteBatch(cmd.Context(), node, rest, &done)
		rest = rest[count:]
	}

	fmt.Fprintf(cmd.OutOrStdout(), "retained messages deleted: %d\n", done.Deleted)
	if done.Changed > 0 {
		fmt.Fprintf(cmd.OutOrStdout(), "replaced or gone since they were listed: %d\n", done.Changed)
	}

	switch {
	case err != nil && hint.Of(err) == "" && done.Deleted > 0:
		return hint.With(err, "run the command again to delete the rest")
	case err == nil && done.Refused > 0:
		return fmt.Errorf("the node has refused to delete %d of them; the first is %s", done.Refused, done.Reason)
	}
	return err
}

// deleteBatch deletes the first messages of a list with one request, and returns their number.
func deleteBatch(
	ctx context.Context, node *apiclient.Client, list []apiclient.AgedRetained, done *admin.DeletedRetained,
) (int, error) {
	var batch []admin.RetainedVersion
	bytes := 0
	for _, m := range list {
		if len(batch) == batchMessages || bytes >= batchBytes {
			break
		}
		batch = append(batch, m.RetainedVersion)
		bytes += len(m.Topic)
	}

	answer, err := node.DeleteRetainedVersions(ctx, batch)
	done.Add(answer)
	return len(batch), err
}
