package usercmd

import (
	"cmp"
	"context"
	"encoding/csv"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/namelist"
	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// secretFlags holds the flags that take the place of a password.
type secretFlags struct {
	hash        string // for an operator who has only the hash of a password
	generate    bool
	scram       bool
	namesFile   string // the file with the names of the users to add; if empty, an argument names one user
	namesColumn string
	spreadsheet bool // names are read and printed in the form of namelist.TextCell
}

func (f *secretFlags) bind(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.hash, "hash", "",
		"with --cluster, an existing `HASH` to use instead of a password: bcrypt, PBKDF2 or Mosquitto's format")
	cmd.Flags().BoolVar(&f.generate, "generate-secret", false,
		"generate a random password, which nodes can check quickly, and print it once; meant for devices")
	cmd.Flags().BoolVar(&f.scram, "scram", false,
		"store a hash with which the user can also log in by SCRAM-SHA-256; repeat this with each new password")
}

// newSecret returns a random secret and its hash.
func (f *secretFlags) newSecret() (secret, hash string) {
	secret, hash = users.NewSecret()
	if f.scram {
		hash = passwords.NewSCRAM([]byte(secret))
	}
	return secret, hash
}

// check rejects arguments and flags that conflict with these flags.
func (f *secretFlags) check(cmd *cobra.Command, args []string) error {
	switch {
	case cmd.Flags().Changed("names-file") && f.namesFile == "":
		return exit.Usagef("--names-file: want a file, or - for standard input")
	case f.namesColumn != "" && f.namesFile == "":
		return exit.Usagef("--names-column needs --names-file")
	case f.spreadsheet && f.namesFile == "":
		return exit.Usagef("--for-spreadsheet needs --names-file")
	case f.namesFile != "" && len(args) > 0:
		return exit.Usagef("--names-file takes the place of USERNAME and PASSWORD")
	case f.namesFile == "" && f.generate && len(args) != 1:
		return exit.Usagef("--generate-secret takes the place of PASSWORD: want a USERNAME only")
	case (f.generate || f.namesFile != "") && cmd.Flags().Changed("hash"):
		return exit.Usagef("--hash cannot be used with generated secrets")
	case f.hash != "" && f.scram:
		return exit.Usagef("--scram needs the password, so it cannot be used with --hash")
	case f.hash != "" && len(args) != 1:
		return exit.Usagef("--hash takes the place of PASSWORD: want a USERNAME only")
	}
	return nil
}

// onCluster returns the function that a command runs with --cluster. With --names-file, that
// function adds many users. Otherwise it calls send with the user's name and hash.
func (f *secretFlags) onCluster(
	checkName func(string) error, send func(cmd *cobra.Command, node *apiclient.Client, name, hash string) error,
) remote.Func {
	return func(cmd *cobra.Command, node *apiclient.Client, args []string) error {
		if err := f.check(cmd, args); err != nil {
			return err
		}
		if f.namesFile != "" {
			return f.addDevicesToCluster(cmd, node)
		}
		return f.setPassword(cmd, args, checkName, func(name, hash string) error { return send(cmd, node, name, hash) })
	}
}

// setPassword calls store with the user's name and the hash of the new password, and then prints
// the secret if it has generated one.
func (f *secretFlags) setPassword(
	cmd *cobra.Command, args []string, checkName func(string) error, store func(name, hash string) error,
) error {
	console := newConsole(cmd)
	name, err := console.name(args, checkName)
	if err != nil {
		return err
	}
	secret, hash, err := f.hashFor(console, args)
	if err != nil {
		return err
	}
	if err := store(name, hash); err != nil {
		return err
	}
	return printSecret(cmd, secret)
}

// hashFor returns the hash of the user's password, or the value of --hash. With
// --generate-secret it returns a new secret and its hash instead; the caller prints the secret
// once the hash is stored.
func (f *secretFlags) hashFor(c *console, args []string) (secret, hash string, err error) {
	if f.generate {
		secret, hash = f.newSecret()
		return secret, hash, nil
	}
	if f.hash != "" {
		h, err := passwords.Parse(f.hash)
		if err != nil {
			return "", "", fmt.Errorf("--hash: %w", err)
		}
		if weak := h.Weakness(); weak != "" {
			output.Warn(c.out,
				"the password can be guessed quickly from this hash: "+weak+". It is replaced at the next login.")
		}
		return "", f.hash, nil
	}
	password, err := c.password(args)
	if err != nil {
		return "", "", err
	}
	if f.scram {
		return "", passwords.NewSCRAM([]byte(password)), nil
	}
	return "", users.Hash([]byte(password)), nil
}

func printSecret(cmd *cobra.Command, secret string) error {
	if secret == "" {
		return nil
	}
	if _, err := fmt.Fprintln(cmd.OutOrStdout(), secret); err != nil {
		return hint.With(fmt.Errorf("print the secret: %w", err), newSecretHint)
	}
	return nil
}

const newSecretHint = "foxmq user passwd --generate-secret gives a user a new secret"

// readNames returns the names in namesFile, or on standard input for "-". It does not parse a list
// with many more lines than most.
func (f *secretFlags) readNames(cmd *cobra.Command, most int64) (names []string, err error) {
	var data []byte
	path := f.namesFile
	if path == "-" {
		path = "standard input"
		data, err = files.UsersLimit.ReadAll(path, cmd.InOrStdin())
	} else {
		data, err = files.UsersLimit.ReadBytes(path)
	}
	if err != nil {
		return nil, fmt.Errorf("read names: %w", err)
	}

	if err := namelist.CheckLength(path, data, most); err != nil {
		return nil, err
	}
	names, warnings, err := namelist.Parse(path, data, f.namesColumn, f.spreadsheet)
	for _, text := range warnings {
		output.Warn(cmd.ErrOrStderr(), text)
	}
	return names, err
}

// withoutKnown removes the names of existing users, so that a command can be repeated. It prints
// how many it removed.
func withoutKnown[U any](cmd *cobra.Command, names []string, existing []U, nameOf func(U) string) []string {
	known := map[string]bool{}
	for _, user := range existing {
		known[nameOf(user)] = true
	}
	all := len(names)
	names = slices.DeleteFunc(names, func(name string) bool { return known[users.Normal(name)] })
	if len(names) < all {
		fmt.Fprintf(cmd.ErrOrStderr(), "left out %d of %d names: these users exist already\n", all-len(names), all)
	}
	return names
}

// warnOfFormulas warns if printSecrets will print a name that a spreadsheet takes as a formula.
func (f *secretFlags) warnOfFormulas(cmd *cobra.Command, names []string) {
	first := slices.IndexFunc(names, namelist.IsFormula)
	if first < 0 || f.spreadsheet {
		return
	}

	output.Warn(cmd.ErrOrStderr(), fmt.Sprintf(
		"a spreadsheet would run %d of the names as a formula, such as %.60q; import this output only as text. "+
			"--for-spreadsheet prints such names as text", container.Count(names, namelist.IsFormula), names[first]))
}

// printSecrets prints rows of NAME,SECRET. A secret has only letters and digits, so it is no formula.
func (f *secretFlags) printSecrets(out io.Writer, rows ...[]string) (err error) {
	if f.spreadsheet {
		lines := container.Map(rows, func(r []string) string { return namelist.TextCell(r[0]) + "," + r[1] + "\n" })
		_, err = io.WriteString(out, strings.Join(lines, ""))
	} else {
		err = csv.NewWriter(out).WriteAll(rows)
	}

	if err != nil {
		return fmt.Errorf("print secrets: %w", err)
	}
	return nil
}

// addDevicesToFile adds a user with a new secret for each name in namesFile. It prints the secrets
// before it writes their hashes, so that a failure to print, as with a closed pipe, leaves no users
// whose secrets nobody knows.
func (f *secretFlags) addDevicesToFile(cmd *cobra.Command, path string, truncate bool) error {
	_, sample := f.newSecret()
	names, err := f.readNames(cmd, users.MostInFile(sample))
	if err != nil {
		return err
	}
	if !truncate {
		list, err := users.List(path)
		if files.UnlessMissing(err) != nil {
			return err
		}
		names = withoutKnown(cmd, names, list, func(u users.Entry) string { return u.Name })
		if len(names) == 0 {
			return nil
		}
	}
	if err := users.CheckRoom(path, truncate, names, sample); err != nil {
		return err
	}
	f.warnOfFormulas(cmd, names)

	rows, added := make([][]string, len(names)), make([]users.Credential, len(names))
	for i, name := range names {
		secret, hash := f.newSecret()
		rows[i], added[i] = []string{name, secret}, users.Credential{Name: name, Hash: hash}
	}
	if err := f.printSecrets(cmd.OutOrStdout(), rows...); err != nil {
		return err
	}
	wasRemoved := removedOnNodes(filepath.Dir(path))
	if err := addUsers(path, truncate, added...); err != nil {
		return hint.With(err, "no user was added; discard the secrets that were printed")
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "wrote %d users to %s\n", len(added), path)
	warnOfHiding(cmd, path, added...)
	warnOfRevivalsInFile(cmd.ErrOrStderr(), path, names, wasRemoved)
	warnOfRights(cmd, path, added...)
	return nil
}

// addDevicesToCluster adds a user with a new secret for each name, and prints the secret once the
// cluster has stored the user. After an error it sends no more requests, but waits for those under
// way, whose secrets would otherwise be lost.
func (f *secretFlags) addDevicesToCluster(cmd *cobra.Command, node *apiclient.Client) error {
	names, err := f.readNames(cmd, node.MostUsers(cmd.Context()))
	if err != nil {
		return err
	}
	list, err := node.Users(cmd.Context())
	if err != nil {
		return err
	}

	names = withoutKnown(cmd, names, list, func(u admin.User) string { return u.Name })
	_, sample := f.newSecret()
	size := container.Sum(names, func(name string) int64 { return int64(len(name) + len(sample)) })
	if err := node.CheckRoomForUsers(cmd.Context(), int64(len(names)), size); err != nil {
		return err
	}
	revived, err := watchRevivals(cmd.Context(), node)
	if err != nil {
		return err
	}
	f.warnOfFormulas(cmd, names)

	var (
		mu     sync.Mutex // guards standard output, added, denied and failed
		added  int
		denied []string
		failed []string
	)
	var warnings userWarnings
	var hidden hiddenUsers
	group, ctx := errgroup.WithContext(cmd.Context())
	group.SetLimit(apiclient.RequestsAtATime)
	for _, name := range names {
		group.Go(func() error {
			if ctx.Err() != nil {
				return nil
			}
			secret, hash := f.newSecret()
			user, err := node.AddUser(context.WithoutCancel(ctx), name, hash)
			warnings.add(name, hidden.add(&user))

			mu.Lock()
			defer mu.Unlock()
			if user.MayNothing {
				denied = append(denied, name)
			}
			if err == nil {
				added++
				revived.add(&user)
				err = f.printSecrets(cmd.OutOrStdout(), []string{name, secret})
			}
			if err != nil {
				failed = append(failed, name)
				return fmt.Errorf("add user %q: %w", name, err)
			}
			return nil
		})
	}

	err = cmp.Or(group.Wait(), cmd.Context().Err())
	fmt.Fprintf(cmd.ErrOrStderr(), "added %d users to the cluster\n", added)
	revived.print(cmd.ErrOrStderr())
	hidden.print(cmd.ErrOrStderr())
	warnings.print(cmd.ErrOrStderr())
	warnOfNoRights(cmd.ErrOrStderr(), denied, "foxmq user permit --cluster NAME 'all TOPIC' allows something")
	if len(failed) > 0 {
		return hint.With(err, "repeat the command for the rest. These may exist without a printed secret: %q; %s",
			failed, newSecretHint)
	}
	return err
}
