// Package nodeconfig reads a node's settings and identity, so that all commands see them as foxmq run
// does.
package nodeconfig

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/config"
)

// Bind returns the settings of a node as flags that write to o.
func Bind(o *foxmq.Options) *pflag.FlagSet {
	settings := pflag.NewFlagSet("settings", pflag.ContinueOnError)
	config.Bind(settings, o)
	return settings
}

// Complete completes the parsed flags from the environment and foxmq.toml, and validates
// the options.
func Complete(o *foxmq.Options, settings *pflag.FlagSet, args []string) error {
	o.Dir = append(args, config.DefaultDir)[0]
	o.SourcesFile = filepath.Join(o.Dir, config.SettingsFile)
	err := config.Merge(settings, Getenv, o.SourcesFile)
	o.AdminFallback = !settings.Changed("admin-addr")
	takeOriginalKeyFile(o)
	return errors.Join(err, o.Validate())
}

// Getenv is os.Getenv for a node's settings. It hides the directory of tokens that goes with
// FOXMQ_ADMIN, so that an operator's shell can still check and run nodes.
func Getenv(name string) string {
	value := os.Getenv(name)
	inOperatorsShell := os.Getenv(config.Variable("admin")) != ""
	if name == config.Variable("admin-token-file") && inOperatorsShell && cmdline.IsDir(value) {
		return ""
	}
	return value
}

// UnusedVariables returns an error for each variable FOXMQ_… that no command reads.
func UnusedVariables(settings *pflag.FlagSet) []error {
	return config.UnknownVariables(settings, os.Environ(),
		"claim-name", "claim-token", "server", "username", "password", "cafile", "timeout", "live",
		"admin", "admin-ca-file")
}

// WrongFlag explains an error from parsing the flags of a command that takes all settings of a node.
func WrongFlag(cmd *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return err
	}

	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})

	// After a single dash, pflag takes -port for -p with more letters.
	typed := cmp.Or(unknown.GetSpecifiedShortnames(), unknown.GetSpecifiedName())
	typed, _, _ = strings.Cut(typed, "=")
	return config.OnUnknown(err, strings.TrimRight(typed, "0123456789"), names, config.AsFlag)
}

// LoadIdentity loads the identity of the node with these options. With lookOnly it creates
// no files.
func LoadIdentity(o *foxmq.Options, lookOnly bool) (*identity.Identity, error) {
	return identity.Load(&identity.Config{
		Dir:           o.Dir,
		DataDir:       o.DataDir,
		SecretKeyFile: o.SecretKeyFile,
		SecretKey:     o.SecretKey,
		Join:          o.Join,
		JoinFile:      o.JoinFile,
		LookOnly:      lookOnly,
	})
}
