package main

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/internal/util/files"
)

func newUserImport() *cobra.Command {
	return orCluster(&cobra.Command{
		Use:   "import FILE",
		Short: "Add the users of a password file to the whole cluster",
		Long: `Add the users of a password file to the whole cluster. Each line is NAME:HASH, as in Mosquitto's password_file. Users
whom the cluster has already stay as they are, so an import can be repeated.`,
		Args: arguments(1, 1),
		RunE: func(*cobra.Command, []string) error {
			return usagef("import adds users to the whole cluster: confirm that with --cluster")
		},
	}, importUsers)
}

func importUsers(cmd *cobra.Command, node *adminClient, args []string) error {
	file, weak, err := readPasswordFile(args[0])
	if err != nil {
		return err
	}
	known, err := clusterUsers(cmd.Context(), node)
	if err != nil {
		return err
	}
	for i := range known {
		delete(file, known[i].Name)
	}
	group, ctx := errgroup.WithContext(cmd.Context())
	group.SetLimit(requestsAtATime)
	var added atomic.Int64
	for name, hash := range file {
		group.Go(func() error {
			_, err := node.ask(ctx, http.MethodPost, usersPath, admin.User{Name: name, Hash: hash})
			if err != nil {
				return fmt.Errorf("add user %q: %w", name, err)
			}
			added.Add(1)
			return nil
		})
	}
	err = group.Wait()
	fmt.Fprintf(cmd.ErrOrStderr(), "added %d users to the cluster\n", added.Load())
	if weak > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "foxmq: warning: %d hashes are weak; each is replaced when its user logs in\n", weak)
	}
	return err
}

// readPasswordFile returns the hashes in a file by user, and how many are weak. Of two lines of a user the last counts, as in
// Mosquitto.
func readPasswordFile(path string) (hashes map[string]string, weak int, err error) {
	data, err := files.Users.Read(path)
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
