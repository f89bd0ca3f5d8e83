package statuscmd

import (
	"cmp"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/admin/inspect"
)

// NewLimits returns the command foxmq limits.
func NewLimits() *cobra.Command {
	cmd := cmdline.NewCommand("limits", "Show the cluster's limits and the nodes' memory and disks, with their use")
	return remote.ListCommand(cmd, "show them as JSON", (*apiclient.Client).Limits,
		func(cmd *cobra.Command, list *inspect.LimitList) error {
			out := cmd.OutOrStdout()
			if err := writeLimits(out, list.Data); err != nil {
				return err
			}
			fmt.Fprintln(out)
			if err := writeMemory(out, list.Members); err != nil {
				return err
			}
			fmt.Fprintln(out)
			if err := writeDisks(out, list.Members); err != nil {
				return err
			}
			for _, member := range list.Members {
				writeAside(out, member.Node, member.Aside)
			}

			for _, silent := range list.Meta.Silent {
				cmd.PrintErrf("Node %d did not answer: %s\n", silent.Node, output.EscapeControls(silent.Reason))
			}
			if !list.Changeable {
				cmd.PrintErrln("[limits] and the memory bound do not apply yet; see `foxmq level`.")
				return nil
			}

			fmt.Fprintf(out, "\nThe stored data takes %s of the memory bound of %s.\n",
				output.Size(list.Counted), output.Size(list.Bound))
			cmd.PrintErrln("To change a limit, set it under [limits] in foxmq.toml on all nodes.")
			return nil
		})
}

func writeLimits(w io.Writer, limits []inspect.ClusterLimit) error {
	t := output.NewTable(w, "LIMIT\tPER\tUSED\tFULL\tVALUE\tDEFAULT\tFLOOR\tCEILING\tASKED FOR")
	for _, l := range limits {
		used := strconv.FormatInt(l.Used, 10)
		if l.Bytes {
			used = output.Size(l.Used)
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n",
			output.Printable(l.Setting), output.Printable(l.Scope), used, formatPercent(l.Used, l.Max),
			l.Exact(l.Max), l.Exact(l.Default), l.Exact(l.Floor), l.Exact(l.Ceiling), cmp.Or(l.Asked(), "-"))
	}
	return t.Flush()
}

func writeMemory(w io.Writer, members []inspect.MemberMemory) error {
	t := output.NewTable(w, "NODE\tMEMORY\tFROM\tUSED\tFULL\tREFUSING\tNEEDS\tCAN HOLD")
	for _, member := range members {
		cells := "-\t-\t-\t-\t-\t-"
		if m := member.Memory; m != nil {
			cells = fmt.Sprintf("%s\t%s\t%s\t%s\t%s\t%s", output.Size(m.Limit), output.Printable(m.Source),
				output.Size(m.Used), formatPercent(m.Used, m.Limit),
				output.YesNo(m.Refusing), formatOptionalSize(m.Needed))
		}
		fmt.Fprintf(t, "%d\t%s\t%s\n", member.Node, cells, formatOptionalSize(member.Offered))
	}
	return t.Flush()
}

func writeDisks(w io.Writer, members []inspect.MemberMemory) error {
	t := output.NewTable(w, "NODE\tDISK\tFROM\tFOR DATA\tUSED\tFULL\tREFUSING\tENFORCED")
	for _, member := range members {
		d := member.Disk
		if d == nil {
			fmt.Fprintf(t, "%d\t-\t-\t-\t-\t-\t-\t-\n", member.Node)
			continue
		}

		source := "file system"
		if d.Set {
			source = "max-disk"
		}
		fmt.Fprintf(t, "%d\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n",
			member.Node, output.Size(d.Space), source, output.Size(d.Limit),
			output.Size(d.Used), formatPercent(d.Used, d.Limit), output.YesNo(d.Refusing), output.YesNo(d.Enforced))
	}
	return t.Flush()
}

func formatPercent(used, limit int64) string { return fmt.Sprintf("%d%%", 100*used/max(limit, 1)) }

func formatOptionalSize(bytes int64) string {
	if bytes == 0 {
		return "-"
	}
	return output.Size(bytes)
}
