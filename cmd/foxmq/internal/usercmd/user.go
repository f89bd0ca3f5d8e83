package usercmd

import (
	"bufio"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// NewUser returns the command foxmq user.
func NewUser() *cobra.Command {
	return cmdline.NewGroup("user", "Manage the users of the broker",
		newUserAdd(), newUserForget(), newUserForgetMember(), newUserGenerate(), newUserImport(), newUserList(),
		newUserMay(), newUserPasswd(), newUserPermit(), newUserRemove())
}

func newUserAdd() *cobra.Command {
	var path, mode string
	var secrets secretFlags
	cmd := cmdline.NewCommand("add [USERNAME] [PASSWORD]", "Add a user to users.toml, or to the whole cluster")
	cmd.Long = `Add a user to users.toml, or with --cluster to the whole cluster. The command prompts for missing
arguments. Other users can see a password on the command line while the command runs. If standard
input is not a terminal, its first line is the password. Only the password's hash leaves this
machine.

Give devices generated secrets: a node checks thousands of those per second, but only about 50
passwords on each processor. --names-file skips existing users, and prints NAME,SECRET for the
others as CSV. A secret cannot be shown again.`
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if mode != "append" && mode != "truncate" {
			return exit.Usagef("--write-mode %q: want append or truncate", mode)
		}
		if err := secrets.check(cmd, args); err != nil {
			return err
		}
		if secrets.namesFile != "" {
			return secrets.addDevicesToFile(cmd, path, mode == "truncate")
		}
		console := newConsole(cmd)
		name, err := console.name(args, users.CheckNewName)
		if err == nil && mode == "append" {
			err = hintOnExisting(users.MayAdd(path, name), path) // fail before the password is asked for
		}
		if err != nil {
			return err
		}
		secret, made, err := secrets.hashFor(console, args)
		if err != nil {
			return err
		}
		if err := addUsers(path, mode == "truncate", users.Credential{Name: name, Hash: made}); err != nil {
			return err
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "wrote user %q to %s\n", name, path)
		warnOfHiding(cmd, path, users.Credential{Name: name})
		warnOfRights(cmd, path, users.Credential{Name: name})
		return printSecret(cmd, secret)
	}
	cmd.Flags().StringVarP(&path, "output-file", "O", "foxmq.d/users.toml", "`file` to write to")
	cmd.Flags().StringVarP(&mode, "write-mode", "m", "append",
		"the `mode` append adds to the file; truncate drops all its other users, unless it has access rules")
	secrets.bind(cmd)
	cmd.Flags().StringVar(&secrets.namesFile, "names-file", "",
		"`file` with a user name on each line or CSV row, or - for standard input; each gets a generated secret")
	cmd.Flags().StringVar(&secrets.namesColumn, "names-column", "",
		"`column` of --names-file that has the names: its heading, its number, or 0 for whole lines")
	cmd.Flags().BoolVar(&secrets.spreadsheet, "for-spreadsheet", false,
		"with --names-file, print a name such as =1+1 as '=1+1, which is text in a spreadsheet, and read it so")
	return orCluster(cmd, secrets.onCluster(users.CheckNewName, addClusterUser), "output-file", "write-mode")
}

func newUserGenerate() *cobra.Command {
	cmd := cmdline.NewCommand("generate USERNAME [PASSWORD]", "Print the record of a user for users.toml")
	cmd.Long = `Print the record of a user for users.toml. Without PASSWORD, the command prompts for it or, if
standard input is not a terminal, reads it from the first line.`
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return new(secretFlags).setPassword(cmd, args, users.CheckNewName, func(name, hash string) error {
			fmt.Fprint(cmd.OutOrStdout(), users.Record(name, hash))
			return nil
		})
	}
	return cmd
}

func addUsers(path string, truncate bool, added ...users.Credential) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return fmt.Errorf("make directory: %w", err)
	}
	write := users.Add
	if truncate {
		write = users.Replace
	}
	return hintOnExisting(write(path, added...), path)
}

// hintOnExisting adds a hint to the error that a user exists already.
func hintOnExisting(err error, path string) error {
	return hint.On(err, users.ErrExists, "foxmq user passwd -f %s gives a new password", path)
}

// maxAnswer limits a line of standard input to the longest name or password that MQTT allows, plus
// the line ending.
const maxAnswer = 65535 + len("\r\n")

// console prompts on a terminal. Without a terminal it reads lines from standard input.
type console struct {
	lines  *bufio.Reader
	out    io.Writer              // receives prompts, warnings and a generated password
	secret func() ([]byte, error) // reads a line without echo; nil if there is no terminal
}

func newConsole(cmd *cobra.Command) *console {
	c := &console{lines: bufio.NewReaderSize(cmd.InOrStdin(), maxAnswer), out: cmd.ErrOrStderr()}
	if f, ok := cmd.InOrStdin().(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		c.secret = func() ([]byte, error) { return term.ReadPassword(int(f.Fd())) }
	}
	return c
}

// name returns the user name from args, or prompts for it.
func (c *console) name(args []string, check func(name string) error) (name string, err error) {
	if len(args) > 0 {
		name = args[0]
	} else if name, err = c.line("username"); err != nil {
		return "", err
	}
	if err := check(name); err != nil {
		return "", exit.AsUsage(err)
	}
	return name, nil
}

// line reads a line of standard input, after a prompt if that is a terminal. The last line needs
// no newline.
func (c *console) line(what string) (string, error) {
	if c.secret != nil {
		fmt.Fprint(c.out, what+": ")
	}
	read, err := c.lines.ReadSlice('\n')
	line := strings.TrimRight(string(read), "\r\n")
	if err != nil && (line == "" || !errors.Is(err, io.EOF)) {
		return "", c.readError(what, err)
	}
	return line, nil
}

// readError explains why a name or a password could not be read.
func (c *console) readError(what string, err error) error {
	switch {
	case errors.Is(err, bufio.ErrBufferFull):
		return fmt.Errorf("read %s: the line is longer than 65,535 bytes, the most that MQTT allows", what)
	case !errors.Is(err, io.EOF):
		return fmt.Errorf("read %s: %w", what, err)
	case c.secret != nil:
		return fmt.Errorf("no %s was typed", what)
	}
	return hint.With(fmt.Errorf("cannot ask for the %s: standard input is not a terminal, and has ended", what),
		"use a terminal (docker run -it, kubectl exec -it), pipe the %s in (docker run -i), or give it as an argument",
		what)
}

// password returns the password from args, or prompts for it twice. After an empty answer it
// generates a password and prints it.
func (c *console) password(args []string) (string, error) {
	if len(args) > 1 {
		return args[1], nil
	}
	if c.secret == nil {
		password, err := c.line("password")
		if err == nil && password == "" {
			err = errors.New("the first line of standard input, the password, is empty")
		}
		return password, err
	}
	first, err := c.ask("password (RETURN alone makes one): ")
	if err != nil {
		return "", err
	}
	if first == "" {
		password := rand.Text()
		fmt.Fprintln(c.out, "password:", password)
		return password, nil
	}
	second, err := c.ask("once more: ")
	if err != nil {
		return "", err
	}
	if first != second {
		return "", errors.New("the two passwords differ")
	}
	return first, nil
}

func (c *console) ask(prompt string) (string, error) {
	fmt.Fprint(c.out, prompt)
	answer, err := c.secret()
	fmt.Fprintln(c.out)
	if err != nil {
		return "", c.readError("password", err)
	}
	return string(answer), nil
}
