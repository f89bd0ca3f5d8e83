package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/users"
)

// errNo is the answer no, which has been printed.
var errNo = errors.New("")

func newUserMay() *cobra.Command {
	var q users.Question
	var path string
	cmd := newAdminCommand(&cobra.Command{
		Use:   "may USERNAME publish|subscribe TOPIC",
		Short: "Tell whether a user may publish or subscribe, and which rule says so",
		Long: `Tell whether a user may publish or subscribe, and which rule says so. The exit code is 0 for yes, 1 for no, and 3 if there
is no answer. USERNAME '' is an anonymous client.

For a user of users.toml, permissions.toml beside it decides. About all others the running node is asked, and
also about $queue/<name> if the queue's filter matters.`,
		Args: arguments(3, 3),
	}, func(cmd *cobra.Command, node *adminClient, args []string) error {
		if args[1] != "publish" && args[1] != "subscribe" {
			return usagef("%q: want publish or subscribe", args[1])
		}
		q.User, q.Subscribe, q.Topic = args[0], args[1] == "subscribe", args[2]
		if err := q.Check(); err != nil {
			return &usageError{err}
		}
		store, err := users.Open(users.Config{UsersFile: path, PermissionsFile: filepath.Join(filepath.Dir(path), config.PermissionsFile)})
		if err != nil {
			return &uncheckedError{err}
		}
		var a admin.Answer
		switch {
		case !store.Knows(q.User):
			if a, err = askMay(cmd, node, &q); err != nil {
				return &uncheckedError{fmt.Errorf("%q is not in %s: %w", q.User, path, err)}
			}
		case !store.Settles(&q):
			if a, err = askMay(cmd, node, &q); err != nil {
				return &uncheckedError{fmt.Errorf("the queue's filter matters; ask about $queue/<name>/<filter>, or a running node: %w", err)}
			}
		default:
			a.May, a.Why = store.Explain(&q)
		}
		if !a.May {
			fmt.Fprintln(cmd.OutOrStdout(), "no:", a.Why)
			return errNo
		}
		fmt.Fprintln(cmd.OutOrStdout(), "yes:", a.Why)
		return nil
	})
	cmd.Flags().Uint8Var(&q.QoS, "qos", 0, "QoS of the publish or subscription")
	cmd.Flags().BoolVar(&q.Retain, "retain", false, "the publish has the flag RETAIN")
	cmd.Flags().StringVar(&q.Client, "client-id", "", "client `id`, for rules with %c")
	return usersFile(cmd, &path)
}

// askMay asks a node.
func askMay(cmd *cobra.Command, node *adminClient, q *users.Question) (a admin.Answer, err error) {
	query := url.Values{
		"user": {q.User}, "client": {q.Client}, "action": {cmd.Flags().Arg(1)}, "topic": {q.Topic},
		"qos": {strconv.Itoa(int(q.QoS))}, "retain": {strconv.FormatBool(q.Retain)},
	}
	answer, err := node.ask(cmd.Context(), http.MethodGet, "/v1/may?"+query.Encode(), nil)
	if err == nil {
		err = json.Unmarshal(answer, &a)
	}
	return a, err
}
