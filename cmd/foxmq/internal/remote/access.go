package remote

import (
	"crypto/tls"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/tlsutil"
)

// TokenSettings lists the node settings that specify the admin token.
var TokenSettings = []string{"admin-token-file", "admin-token"}

// tokenFlags declares these settings for a command. Unlike a node, it also takes a directory.
type tokenFlags struct {
	File  string `flag:"admin-token-file" is:"file" help:"file with the admin token, or a directory with one for each host; may also be in FOXMQ_ADMIN_TOKEN_FILE"`
	Token string `flag:"admin-token" is:"token" help:"the admin token itself; prefer the variable FOXMQ_ADMIN_TOKEN, since other users can see a command line"`
}

// BindAccess adds --admin-ca-file to a command, and a flag for each of the named TokenSettings. The
// returned function reads the token and the TLS settings from these flags. For a flag that is not
// set it reads the environment.
func BindAccess(cmd *cobra.Command, settings ...string) func() (apiclient.Access, error) {
	return BindAccessIf(cmd, new(true), settings...)
}

// BindAccessIf is BindAccess for a command that needs a token only with a certain flag. Without that
// flag, a token file that this user cannot read does no harm.
func BindAccessIf(cmd *cobra.Command, needsToken *bool, settings ...string) func() (apiclient.Access, error) {
	var o tokenFlags
	flags := pflag.NewFlagSet("access", pflag.ContinueOnError)
	if len(settings) > 0 {
		config.Bind(flags, &o, settings...)
	}
	caFile := flags.String("admin-ca-file", "",
		"connect with TLS, and trust the certificates in this PEM `file`; may also be in FOXMQ_ADMIN_CA_FILE")
	cmdline.UnderHeading(cmd, cmdline.AdminFlags, func() { cmd.Flags().AddFlagSet(flags) })

	return func() (a apiclient.Access, err error) {
		a.Warn = func(text string) { output.Warn(cmd.ErrOrStderr(), text) }
		a.Changing = (&interruptWarner{out: cmd.ErrOrStderr()}).begin

		// A flag for the token overrides both of its variables.
		if slices.ContainsFunc(settings, flags.Changed) {
			for _, name := range settings {
				flags.Lookup(name).Changed = true
			}
		}
		if err := config.MergeEnv(flags, os.Getenv); err != nil {
			return a, err
		}
		if !*needsToken {
			o = tokenFlags{}
		}
		err = setTokens(&a, o.Token, o.File)
		if err != nil || *caFile == "" {
			return a, err
		}

		roots, err := tlsutil.ReadAuthorities(*caFile, a.Warn)
		if err != nil {
			return a, fmt.Errorf("--admin-ca-file: %w", err)
		}
		a.Secure = apiclient.NewHTTPClient(&tls.Config{RootCAs: roots})
		return a, nil
	}
}

// packagedDir is the configuration directory of the Debian and RPM packages.
const packagedDir = "/etc/foxmq"

// setTokens tells access where to find the nodes' tokens.
func setTokens(access *apiclient.Access, token, path string) (err error) {
	switch {
	case token == "" && cmdline.IsDir(path):
		access.TokenOf = apiclient.TokensIn(path)
	case token != "" || path != "":
		access.Token, err = config.Token(token, path)
	case cmdline.IsDir(config.DefaultDir):
		access.TokenOf = apiclient.ConfiguredToken(config.DefaultDir)
	default:
		access.TokenOf = apiclient.ConfiguredToken(packagedDir)
	}
	return err
}
