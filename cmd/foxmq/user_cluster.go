package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/passwords"
)

// clusterFlags are of use with --cluster only.
var clusterFlags = []string{"admin-addr", "timeout", "admin-token", "admin-token-file", "admin-ca-file", "hash"}

// orCluster gives a command for users.toml the flag --cluster, with which it asks a node instead. The named flags are of use
// without it only.
func orCluster(cmd *cobra.Command, ask asking, fileFlags ...string) *cobra.Command {
	edit := cmd.RunE
	newAdminCommand(cmd, ask)
	send := cmd.RunE
	cluster := false
	cmd.Flags().BoolVar(&cluster, "cluster", false, "the users of the whole cluster: ask a running node, and use no file")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		do, useless, how := edit, clusterFlags, "without"
		if cluster {
			do, useless, how = send, fileFlags, "with"
		}
		for _, name := range useless {
			if cmd.Flags().Changed(name) {
				return usagef("--%s is of no use %s --cluster", name, how)
			}
		}
		return do(cmd, args)
	}
	return cmd
}

// addClusterUser returns what adds a user to the cluster. The hash may be "".
func addClusterUser(hash *string) asking {
	return func(cmd *cobra.Command, node *adminClient, args []string) error {
		name, made, err := hashed(cmd, args, *hash, users.CheckNewName)
		if err != nil {
			return err
		}
		return sendUser(cmd, node, http.MethodPost, usersPath, admin.User{Name: name, Hash: made}, "added")
	}
}

// changeClusterPassword returns what gives a user of the cluster a new password.
func changeClusterPassword(hash *string) asking {
	return func(cmd *cobra.Command, node *adminClient, args []string) error {
		name, made, err := hashed(cmd, args, *hash, users.CheckName)
		if err != nil {
			return err
		}
		return sendUser(cmd, node, http.MethodPatch, userPath(name), map[string]string{"hash": made}, "changed the password of")
	}
}

// hashFlag adds the flag for the hash of a password that the operator does not know.
func hashFlag(cmd *cobra.Command, hash *string) {
	cmd.Flags().StringVar(hash, "hash", "", "with --cluster, `HASH` of the password, as other programs made it: bcrypt, PBKDF2, Mosquitto's")
}

// hashed returns the name in args, and the hash of the password there, which is asked for if neither is given.
func hashed(cmd *cobra.Command, args []string, hash string, check func(string) error) (name, made string, err error) {
	if hash == "" {
		name, password, err := credentials(newConsole(cmd), args, check)
		if err != nil {
			return "", "", err
		}
		return name, users.Hash([]byte(password)), nil
	}
	if len(args) != 1 {
		return "", "", usagef("--hash takes the place of PASSWORD: want a USERNAME only")
	}
	if err := check(args[0]); err != nil {
		return "", "", &usageError{err}
	}
	h, err := passwords.Parse(hash)
	if err != nil {
		return "", "", fmt.Errorf("--hash: %w", err)
	}
	if weak := h.Weakness(); weak != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "foxmq: warning: whoever sees this hash soon has the password: %s. It is replaced at the next login.\n", weak)
	}
	return args[0], hash, nil
}

// usersPath is that of the users of the cluster.
const usersPath = "/v1/users"

func userPath(name string) string { return usersPath + "/" + pathSegment(name) }

// sendUser sends a change, and says what the user may do now.
func sendUser(cmd *cobra.Command, node *adminClient, method, path string, body any, done string) error {
	answer, err := node.ask(cmd.Context(), method, path, body)
	if err != nil {
		return err
	}
	var u admin.User
	if err := json.Unmarshal(answer, &u); err != nil {
		return fmt.Errorf("read the answer: %w", err)
	}
	may, err := describeRights(&u)
	if err != nil {
		return err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "%s user %q of the cluster; may do: %s\n", done, u.Name, may)
	if u.MayNothing {
		fmt.Fprintf(cmd.ErrOrStderr(), "foxmq: hint: foxmq user permit --cluster %s 'all TOPIC' allows something\n", shellWord(u.Name))
	}
	return nil
}

// shellWord quotes a word for a shell, if that has to be.
func shellWord(s string) string {
	if strings.Trim(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.") == "" {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

func removeClusterUser(cmd *cobra.Command, node *adminClient, args []string) error {
	if _, err := node.ask(cmd.Context(), http.MethodDelete, userPath(args[0]), nil); err != nil {
		return err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "removed user %q from the cluster\n", args[0])
	return nil
}

// listClusterUsers returns what prints the users of the cluster.
func listClusterUsers(asJSON *bool) asking {
	return func(cmd *cobra.Command, node *adminClient, _ []string) error {
		all, err := clusterUsers(cmd.Context(), node)
		if err != nil {
			return err
		}
		if *asJSON {
			out := json.NewEncoder(cmd.OutOrStdout())
			out.SetIndent("", "  ")
			return out.Encode(all)
		}
		t := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
		fmt.Fprintln(t, "USER\tMAY DO")
		for i := range all {
			may, err := describeRights(&all[i])
			if err != nil {
				return err
			}
			fmt.Fprintf(t, "%s\t%s\n", printable(all[i].Name), may)
		}
		return t.Flush()
	}
}

// clusterUsers asks a node for the users of the cluster.
func clusterUsers(ctx context.Context, node *adminClient) ([]admin.User, error) {
	all := []admin.User{}
	for after := ""; ; after = all[len(all)-1].Name {
		answer, err := node.ask(ctx, http.MethodGet, usersPath+"?after="+url.QueryEscape(after), nil)
		if err != nil {
			return nil, err
		}
		var page admin.UserList
		if err := json.Unmarshal(answer, &page); err != nil {
			return nil, fmt.Errorf("read the answer: %w", err)
		}
		if all = append(all, page.Users...); !page.More {
			return all, nil
		}
	}
}
