package usercmd

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/shell"
)

// clusterFlags lists the flags that are valid only with --cluster.
var clusterFlags = []string{
	"admin-addr", "timeout", "admin-token", "admin-token-file", "admin-ca-file", "hash", "authors", "cancel-timers",
	"removed",
}

// orCluster adds --cluster to a command that edits users.toml. With that flag the command calls the
// function "ask" instead of its own RunE, and rejects the flags named in fileFlags.
func orCluster(cmd *cobra.Command, ask remote.Func, fileFlags ...string) *cobra.Command {
	edit := cmd.RunE
	remote.Command(cmd, ask)
	send := cmd.RunE
	cluster := false
	cmd.Flags().BoolVar(&cluster, "cluster", false,
		"act on the cluster's users, through a running node, not on users.toml")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		do := edit
		useless := clusterFlags
		how := "without"
		if cluster {
			do = send
			useless = fileFlags
			how = "with"
		}
		for _, name := range useless {
			if cmd.Flags().Changed(name) {
				return exit.Usagef("--%s is of no use %s --cluster", name, how)
			}
		}

		if !cluster && len(fileFlags) > 0 && cmd.Annotations[advisesItself] == "" {
			judgeFile(cmd, fileFlags...).Print(cmd.ErrOrStderr())
		}
		return do(cmd, args)
	}
	return cmd
}

// advisesItself is the annotation of a command that calls judgeFile itself.
const advisesItself = "advises itself"

// judgeFile says whether nodes read the users.toml that the first of the flags names.
func judgeFile(cmd *cobra.Command, fileFlags ...string) remote.Advice {
	usesDefaultFile := !slices.ContainsFunc(fileFlags, cmd.Flags().Changed)
	switch {
	case usesDefaultFile && os.Getenv(config.Variable("admin")) != "":
		return remote.Advice{Warning: "this uses a local users.toml; for the nodes in FOXMQ_ADMIN, add --cluster"}
	case cmd.Name() == "list":
		return remote.Advice{}
	}
	return editedFile(cmd.Flags().Lookup(fileFlags[0])).Judge(cmd.Context())
}

// editedFile describes the users.toml that a flag names.
func editedFile(flag *pflag.Flag) remote.LocalFile {
	return remote.LocalFile{
		Path:   flag.Value.String(),
		Name:   config.UsersFile,
		OrElse: "add --cluster",
		Use: func(dir string) string {
			return "-" + flag.Shorthand + " " + shell.QuotePath(filepath.Join(dir, config.UsersFile))
		},
	}
}

func addClusterUser(cmd *cobra.Command, node *apiclient.Client, name, hash string) error {
	u, err := node.AddUser(cmd.Context(), name, hash)
	if err != nil {
		return err
	}
	return reportUser(cmd, &u, "added")
}

// changeClusterPassword sends the request of "user passwd --cluster".
func changeClusterPassword(cmd *cobra.Command, node *apiclient.Client, name, hash string) error {
	u, err := node.SetPassword(cmd.Context(), name, hash)
	if err != nil {
		return err
	}
	return reportUser(cmd, &u, "changed the password of")
}

// reportUser prints the permissions of a user that was added or changed. The verb in done starts
// the line.
func reportUser(cmd *cobra.Command, u *admin.User, done string) error {
	may, err := describePermissions(u)
	if err != nil {
		return err
	}

	fmt.Fprintf(cmd.ErrOrStderr(), "%s user %q of the cluster; may do: %s\n", done, u.Name, may)
	warnOfRules(cmd, u)
	if u.MayNothing {
		fmt.Fprintf(cmd.ErrOrStderr(), "foxmq: hint: foxmq user permit --cluster %s 'all TOPIC' allows something\n",
			output.ShellWord(u.Name))
	}
	return nil
}

func listClusterUsers(asJSON, removed *bool) remote.Func {
	return func(cmd *cobra.Command, node *apiclient.Client, _ []string) error {
		list := node.Users
		if *removed {
			list = node.RemovedUsers
		}

		all, err := list(cmd.Context())
		if err != nil {
			return err
		}
		if *asJSON {
			return output.WriteJSON(cmd.OutOrStdout(), all)
		}

		t := output.NewTable(cmd.OutOrStdout(), "USER\tMAY DO"+output.AuthorCell(cmd, "CHANGED BY"))
		for i := range all {
			may, err := describePermissions(&all[i])
			if err != nil {
				return err
			}

			warnOfRules(cmd, &all[i])

			authors := ""
			for _, member := range all[i].ChangedEarlierBy {
				authors += fmt.Sprint(member, ",")
			}
			authors += output.Author(all[i].ChangedBy)
			fmt.Fprintf(t, "%s\t%s%s\n", output.Printable(all[i].Name), may, output.AuthorCell(cmd, authors))
		}
		return t.Flush()
	}
}
