package membercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/admin/trustplan"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/cluster/trust/trustfile"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

const trustDraftLong = `Print a trust.toml for the present nodes, sessions and permissions. The command changes nothing.

Each user may still connect to the nodes where it has a session now, to the node with its name, and
to administrators. All other nodes refuse it, also in a failover; lines on standard error say who is
pinned to which nodes. The nodes in --failover may serve every known user too, so a thief with one
of them can act as these users.

Topics come from the permissions, and comments say where they are wider. Without --administrators,
those in force stay; if no rules are in force, every member is one.

With FILE, it prints that file with only its topics renewed. Redirect that to another file, since
the shell would empty FILE first.`

// newPlanCommand is remote.Command with --admin, which foxmq trust has too.
func newPlanCommand(cmd *cobra.Command, run remote.Func) *cobra.Command {
	return remote.MembersCommand(cmd, remote.OnFirstReady(run))
}

func newTrustDraft() *cobra.Command {
	var request admin.TrustDraft
	cmd := cmdline.NewCommand("draft [FILE]", "Print a trust.toml for the cluster as it is, or renew the topics of one")
	cmd.Long = trustDraftLong
	cmd.Flags().StringSliceVar(&request.Administrators, "administrators", nil,
		"the `members` that stay fully trusted, by number or name")
	cmd.Flags().StringSliceVar(&request.Failover, "failover", nil,
		"further `nodes` that may serve every known user, by name or a member's number")

	return newPlanCommand(cmd, func(cmd *cobra.Command, node *apiclient.Client, args []string) error {
		if len(args) > 0 {
			text, err := readTrustFile(args[0])
			if err != nil {
				return hint.On(err, trustfile.ErrEmpty,
					"the shell empties the file after > first; foxmq trust shows the rules in force, which stay")
			}
			request.File = &text
		}
		request.Administrators = container.Map(request.Administrators, strings.TrimSpace)
		request.Failover = container.Map(request.Failover, strings.TrimSpace)

		node.Changing = nil // an interrupt leaves nothing half done
		drafted, err := draftTrust(cmd.Context(), node, request)
		if err != nil {
			return err
		}

		// Write once: a member may watch the output, and the first lines alone can be valid rules.
		_, err = io.WriteString(cmd.OutOrStdout(), drafted.File)
		for _, warning := range drafted.Warnings {
			output.Warn(cmd.ErrOrStderr(), plainLine(warning))
		}

		// As comments they leave the file valid for a script that saves both outputs.
		writePins(cmd.ErrOrStderr(), "# ", drafted.Pins)
		return err
	})
}

// draftTrust asks a node for a draft. A node of release 0.5.0 refuses a request that has failover,
// even an empty one.
func draftTrust(ctx context.Context, node *apiclient.Client, request admin.TrustDraft) (trustplan.Drafted, error) {
	if len(request.Failover) == 0 {
		request.Failover = nil
	}

	drafted, err := node.DraftTrust(ctx, request)
	if apiclient.IsUnknownField(err, "failover") {
		return drafted, hint.With(fmt.Errorf("%s runs a release that does not know --failover", node.Addr),
			"ask an upgraded member with --admin-addr, or add the nodes to the scopes by hand")
	}
	return drafted, err
}

// longestPin has room for all the names that a node lists in one pin.
const longestPin = 32 << 10

// writePins says whom a file pins to which nodes. The pins are nil from a node of release 0.5.0.
func writePins(w io.Writer, prefix string, pins []string) {
	if pins == nil {
		pins = []string{"only the administrators and the nodes in its scope may serve a user, also in a failover; " +
			"this node's release cannot list them"}
	}
	for _, pin := range pins {
		fmt.Fprintln(w, prefix+"pinned:", bridge.Printable(pin, longestPin))
	}
}

// readTrustFile returns the text of a valid file. It is parsed here so that errors have its path.
func readTrustFile(path string) (string, error) {
	data, err := files.SettingsLimit.ReadBytes(path)
	if err == nil {
		_, err = trustfile.ParseAs(path, data)
	}
	return string(trustfile.ToUTF8(data)), err
}

func newTrustTry() *cobra.Command {
	cmd := cmdline.NewCommand("try FILE", "List who would lose something under a trust.toml")
	cmd.Long = `List who would lose something under a trust.toml, say whom it pins to which nodes, and warn of
its nodes, queues and bridges. The command changes nothing. The exit code is 1 if the members would
not vote for the file, and 0 otherwise, even if there are losses.`
	asJSON := cmd.Flags().Bool("json", false, "print losses, pins and warnings as JSON")

	return newPlanCommand(cmd, func(cmd *cobra.Command, node *apiclient.Client, args []string) error {
		text, err := readTrustFile(args[0])
		if err != nil {
			return err
		}

		node.Changing = nil // an interrupt leaves nothing half done
		trial, err := node.TryTrust(cmd.Context(), text)
		if refused, ok := errors.AsType[*admin.Error](err); ok && refused.Status == http.StatusBadRequest {
			return errors.New(withTrustPath(refused.Message, args[0]))
		}
		if err != nil {
			return err
		}

		for i, warning := range trial.Warnings {
			trial.Warnings[i] = withTrustPath(warning, args[0])
		}
		if *asJSON {
			return output.WriteJSON(cmd.OutOrStdout(), trial)
		}
		return writeTrial(cmd.OutOrStdout(), &trial)
	})
}

// withTrustPath puts a file's path into a message of a node, which calls every file trust.toml.
func withTrustPath(message, path string) string {
	if rest, found := strings.CutPrefix(message, trustfile.Name+":"); found {
		return path + ":" + rest
	}
	return message
}

func writeTrial(w io.Writer, trial *trustplan.Trial) error {
	for _, warning := range trial.Warnings {
		fmt.Fprintln(w, "warning:", plainLine(warning))
	}
	writePins(w, "", trial.Pins)

	if len(trial.Losses) == 0 {
		verdict := "No present client or user would lose anything."
		if trial.Pins == nil || len(trial.Pins) > 0 {
			verdict = "The present sessions can stay where they are; the lines above say what may be refused."
		} else if len(trial.Warnings) > 0 {
			verdict = "No present client or user would lose anything, except as the warnings say."
		}
		_, err := fmt.Fprintln(w, verdict)
		return err
	}

	table := output.NewTable(w, "CLIENT\tUSER\tLOSES\tWHY")
	for _, l := range trial.Losses {
		fmt.Fprintf(table, "%.100s\t%.100s\t%s\t%s\n",
			cmp.Or(output.Printable(l.ClientID), "-"), cmp.Or(output.Printable(l.User), "-"),
			output.Printable(l.Loses), plainLine(l.Why))
	}
	if trial.More > 0 {
		fmt.Fprintf(table, "and %d more\n", trial.More)
	}
	return table.Flush()
}
