package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/internal/util/files"
)

// clusterFlags lists the flags that are valid only with --cluster.
var clusterFlags = []string{
	"admin-addr", "timeout", "admin-token", "admin-token-file", "admin-ca-file", "hash", "authors", "cancel-timers",
	"removed",
}

// orCluster adds --cluster to a command that edits users.toml. With that flag the command calls the
// function "ask" instead of its own RunE, and rejects the flags named in fileFlags.
func orCluster(cmd *cobra.Command, ask adminFunc, fileFlags ...string) *cobra.Command {
	edit := cmd.RunE
	newAdminCommand(cmd, ask)
	send := cmd.RunE
	cluster := false
	cmd.Flags().BoolVar(&cluster, "cluster", false,
		"act on the users that the cluster stores, through a running node, instead of on users.toml")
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
				return usagef("--%s is of no use %s --cluster", name, how)
			}
		}

		usesDefaultFile := !cluster && len(fileFlags) > 0 && !slices.ContainsFunc(fileFlags, cmd.Flags().Changed)
		if usesDefaultFile && os.Getenv(config.Variable("admin")) != "" {
			warn(cmd.ErrOrStderr(), "this uses a local users.toml; for the nodes in FOXMQ_ADMIN, add --cluster")
		}
		return do(cmd, args)
	}
	return cmd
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
			shellWord(u.Name))
	}
	return nil
}

// shellWord quotes a word for a shell if necessary.
func shellWord(s string) string {
	if strings.Trim(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.") == "" {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

func listClusterUsers(asJSON, removed *bool) adminFunc {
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
			return writeIndented(cmd.OutOrStdout(), all)
		}

		t := newTable(cmd.OutOrStdout(), "USER\tMAY DO"+authorCell(cmd, "CHANGED BY"))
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
			authors += formatAuthor(all[i].ChangedBy)
			fmt.Fprintf(t, "%s\t%s%s\n", printable(all[i].Name), may, authorCell(cmd, authors))
		}
		return t.Flush()
	}
}

func newUserImport() *cobra.Command {
	cmd := newCommand("import FILE", "Add the users of a password file to the whole cluster")
	cmd.Long = `Add the users of a password file to the whole cluster. Each line is NAME:HASH, as in Mosquitto's
password_file. Users that already exist in the cluster are not changed, so an import can be
repeated.`
	cmd.RunE = func(*cobra.Command, []string) error {
		return usagef("import adds users to the whole cluster: confirm that with --cluster")
	}
	return orCluster(cmd, importUsers)
}

func importUsers(cmd *cobra.Command, node *apiclient.Client, args []string) error {
	file, weak, err := readPasswordFile(args[0])
	if err != nil {
		return err
	}

	known, err := node.Users(cmd.Context())
	if err != nil {
		return err
	}
	for i := range known {
		delete(file, known[i].Name)
	}

	var size int64
	for name, hash := range file {
		size += int64(len(name) + len(hash))
	}
	if err := node.CheckRoomForUsers(cmd.Context(), int64(len(file)), size); err != nil {
		return err
	}

	group, ctx := errgroup.WithContext(cmd.Context())
	group.SetLimit(apiclient.RequestsAtATime)
	var added atomic.Int64
	for name, hash := range file {
		group.Go(func() error {
			if _, err := node.AddUser(ctx, name, hash); err != nil {
				return fmt.Errorf("add user %q: %w", name, err)
			}
			added.Add(1)
			return nil
		})
	}
	err = group.Wait()

	fmt.Fprintf(cmd.ErrOrStderr(), "added %d users to the cluster\n", added.Load())
	if added.Load() > 0 {
		warn(cmd.ErrOrStderr(), "no ACL is imported: these users have only the rules of '*', if any, unless their "+
			"source is asked before the cluster; give them rules with foxmq user permit --cluster")
	}
	if weak > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "foxmq: warning: %d hashes are weak; each is replaced when its user logs in\n",
			weak)
	}
	return err
}

// readPasswordFile returns the hashes in a file by user, and how many are weak. If a user has two
// lines, the last one counts, as in Mosquitto.
func readPasswordFile(path string) (hashes map[string]string, weak int, err error) {
	data, err := files.UsersLimit.Read(path)
	if err != nil {
		return nil, 0, err
	}
	hashes = map[string]string{}
	for i, line := range strings.Split(string(data), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		name, text, _ := strings.Cut(line, ":")
		h, err := passwords.Parse(text)
		if err := errors.Join(users.CheckNewName(name), err); err != nil {
			return nil, 0, fmt.Errorf("%s:%d: %w", path, i+1, err)
		}
		if h.Weakness() != "" {
			weak++
		}
		hashes[users.Normal(name)] = text
	}
	return hashes, weak, nil
}
