package admincmd

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/cluster/trust/trustfile"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/shell"
)

const tokenLong = `Manage the tokens that give access to the admin listener: its API and its web pages.

Each node has its own administrator token: the one from --admin-token-file, or else one that it
generates in its data directory. Further tokens have a name and a role, and their hashes are stored
in tokens.toml in the configuration directory. A running node reads that file when it changes.

Never let several nodes accept one administrator's or publisher's token: whoever captures one node
could use it on the others.

foxmq setup writes a token for each host; for a running cluster, add --existing.`

// NewToken returns the command foxmq token.
func NewToken() *cobra.Command {
	group := cmdline.NewGroup("token", "Manage tokens for the admin API and the web pages", newTokenShow(),
		newTokenGenerate(), newTokenAdd(), newTokenList(), newTokenRemove())
	group.Long = tokenLong
	return group
}

func newTokenShow() *cobra.Command {
	cmd := cmdline.NewCommand("show", "Print the token of a node that runs on this machine")
	return remote.NodeCommand(cmd, func(cmd *cobra.Command, node *apiclient.Client, _ []string) error {
		token, err := node.AcceptedToken(cmd.Context())
		if err == nil {
			fmt.Fprintln(cmd.OutOrStdout(), token)
		}
		return err
	})
}

// tokensFile returns the path of tokens.toml in the directory args[0], or in the default directory.
func tokensFile(args []string) string {
	return filepath.Join(append(args, config.DefaultDir)[0], config.TokensFile)
}

// editedTokensFile is tokensFile for a command that edits the file. It warns if no node reads it.
func editedTokensFile(cmd *cobra.Command, args []string) string {
	path := tokensFile(args)
	use := func(dir string) string { return "the directory " + shell.QuotePath(dir) + " after the token's name" }
	remote.LocalFile{Path: path, Name: config.TokensFile, Use: use}.WarnIfUnread(cmd)
	return path
}

func newTokenAdd() *cobra.Command {
	var o struct {
		Role string `flag:"role" is:"role" default:"viewer" of:"administrator,viewer,publisher" help:"administrator, viewer (changes nothing and sees no payloads) or publisher"`
	}
	cmd := cmdline.NewCommand("add NAME [CONFIG_DIR]", "Create a token and print it; it cannot be shown again")
	cmd.Long = `Create a token and print it; it cannot be shown again. Its hash is added to tokens.toml in
CONFIG_DIR (default foxmq.d), which a running node reads when it changes.

Never let several nodes accept one administrator's or publisher's token: foxmq token --help says why.`
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		path := editedTokensFile(cmd, args[1:])
		token, err := tokens.Add(path, tokens.Caller{Name: args[0], Role: tokens.Role(o.Role)})
		if err != nil {
			return hint.On(err, fs.ErrNotExist,
				"name the node's configuration directory: foxmq token add NAME CONFIG_DIR")
		}
		fmt.Fprintln(cmd.OutOrStdout(), token)

		if tokens.Role(o.Role) != tokens.Viewer && limitedByTrust(filepath.Dir(path)) {
			output.Warn(cmd.ErrOrStderr(), "on a node that trust.toml makes no administrator, this token cannot "+
				"change the cluster, and publishes only within the scope of the user with the node's name")
		}
		return nil
	}
	config.Bind(cmd.Flags(), &o)
	return cmd
}

// limitedByTrust reports whether the trust.toml in a configuration directory may limit the node's
// API. Mistakes in the files are left to foxmq check, since the token is stored.
func limitedByTrust(dir string) bool {
	file, err := trustfile.Read(filepath.Join(dir, config.TrustFile))
	if err != nil || !file.Rules.Restricts() {
		return false
	}

	id, err := identity.Load(&identity.Config{Dir: dir, LookOnly: true})
	if err != nil || id.Key == nil { // the key is elsewhere, or several hosts share the directory
		return true
	}
	node, _ := file.Rules.Node(trust.FingerprintOfKey(&id.Key.PublicKey))
	return !node.Administrator
}

func newTokenList() *cobra.Command {
	cmd := cmdline.NewCommand("list [CONFIG_DIR]", "List the names and roles of the tokens")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		all, err := tokens.List(tokensFile(args))
		if err != nil {
			return err
		}
		t := output.NewTable(cmd.OutOrStdout(), "NAME\tROLE")
		for _, c := range all {
			fmt.Fprintf(t, "%s\t%s\n", c.Name, c.Role)
		}
		return t.Flush()
	}
	return cmd
}

func newTokenRemove() *cobra.Command {
	cmd := cmdline.NewCommand("remove NAME [CONFIG_DIR]", "Remove a token")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return tokens.Remove(editedTokensFile(cmd, args[1:]), args[0])
	}
	return cmd
}

func newTokenGenerate() *cobra.Command {
	cmd := cmdline.NewCommand("generate FILE",
		"Write a random token for --admin-token-file, unless the file already has one")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		path := args[0]
		_, err := config.Token("", path)
		if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := files.WriteAll([]files.File{{Path: path, Data: []byte(tokens.New() + "\n"), Mode: 0o600}},
			false); err != nil {
			return err
		}
		fmt.Fprintln(cmd.ErrOrStderr(), "wrote a token to", path)
		return nil
	}
	return cmd
}
