package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/nodeconfig"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/logging"
)

// lookupTimeout is how long foxmq check waits for DNS lookups.
const lookupTimeout = 5 * time.Second

// NewCheck returns the command foxmq check.
func NewCheck() *cobra.Command {
	var o foxmq.Options
	settings := nodeconfig.Bind(&o)
	cmd := cmdline.NewCommand("check [CONFIG_DIR]", "Report all errors and warnings in a configuration")
	cmd.Long = `Read a configuration as foxmq run would, and report all errors and warnings, without changing anything.
As root on Linux, name the files that the node's user cannot read.
For /etc/foxmq, --data-dir defaults to that of the packages' service, if it has data there.

The exit code is 1 if the node would not start, or would not vote for its trust.toml. Warnings do not
change it.`
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		warnings := warningHandler(func(text, remedy string) {
			output.Warn(cmd.ErrOrStderr(), text)
			if remedy != "" {
				fmt.Fprintln(cmd.ErrOrStderr(), "foxmq: hint:", remedy)
			}
		})
		namesData := settings.Changed("data-dir") || os.Getenv(config.Variable("data-dir")) != ""
		err := nodeconfig.Complete(&o, settings, args)
		if !namesData {
			followService(&o, warnings)
		}
		_, levelErr := logging.FromEnvironment(os.Getenv)

		admits, nodeErr := checkNode(cmd.Context(), &o, idleOnThisMachine(&o, settings, cmd.Flags()), warnings)
		admits.warn(o.Dir, logging.Zap(o.Logger))
		warnOfUnreadable(cmd.Context(), &o, warnings)
		err = errors.Join(err, levelErr, nodeErr)
		if err == nil {
			fmt.Fprintf(cmd.OutOrStdout(), "%s: no errors\n", o.Dir)
		}
		return errors.Join(container.Map(output.SplitErrors(err), hintOnAccess)...)
	}
	cmd.Flags().SortFlags = false
	cmd.Flags().AddFlagSet(settings)
	nodeconfig.AcceptOriginalFlags(cmd.Flags())
	cmd.SetFlagErrorFunc(nodeconfig.WrongFlag)
	return cmd
}

// followService gives the options the data directory that the packages' service adds to its
// configuration. It warns instead if the operator may mean other files than the service's.
func followService(o *foxmq.Options, warn warningHandler) {
	service := remote.Service
	if o.Dir == config.DefaultDir && !files.Exists(o.Dir) && cmdline.IsDir(service.Dir) {
		warn(o.Dir+" does not exist, and the service reads "+service.Dir, "run foxmq check "+service.Dir)
	}
	if !remote.IsServiceDir(o.Dir) || filepath.Clean(o.DataDir) == service.DataDir {
		return
	}

	unchecked := "the service's data directory " + service.DataDir + " is not checked"
	entries, err := os.ReadDir(service.DataDir)
	switch {
	case errors.Is(err, fs.ErrPermission):
		warn(unchecked, "run sudo -u foxmq foxmq check "+service.Dir)
	case len(entries) == 0:
	case o.DataDir != "" || files.Exists(filepath.Join(o.Dir, "data")):
		warn(unchecked, "add the service's --data-dir, which overrides "+config.SettingsFile)
	default:
		o.DataDir = service.DataDir
	}
}

// checkNode judges the configuration of a node, for foxmq check and foxmq setup. It passes on the
// warnings, beginning with the settings that have no effect.
func checkNode(ctx context.Context, o *foxmq.Options, idle []error, warn warningHandler) (admitted, error) {
	for _, err := range idle {
		warn(err.Error(), hint.Of(err))
	}

	o.Logger = slog.New(warn)
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	err := o.Check(ctx)

	admits, accessErr := checkAccess(o)
	return admits, errors.Join(err, accessErr)
}

// warningHandler is a slog.Handler that passes on logged warnings in the format of a command's warnings.
type warningHandler func(text, remedy string)

// Enabled implements slog.Handler.
func (h warningHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn
}

// Handle implements slog.Handler. It prints the file first, then the message, the error and the
// other attributes.
func (h warningHandler) Handle(_ context.Context, r slog.Record) error {
	var file, remedy, cause string
	var details []string
	r.Attrs(func(a slog.Attr) bool {
		switch a.Key {
		case "target", "or_set": // the message names the flag of that variable
		case "file":
			file = a.Value.String() + ": "
		case "hint", "add_user":
			remedy = a.Value.String()
		case "error":
			cause = ": " + a.Value.String()
		default:
			details = append(details, a.Key+" "+describeValue(a.Value))
		}
		return true
	})
	text := file + r.Message + cause
	if len(details) > 0 {
		text += " (" + strings.Join(details, ", ") + ")"
	}
	h(text, remedy)
	return nil
}

// describeValue returns the value of a log field as a person would write it.
func describeValue(v slog.Value) string {
	switch value := v.Any().(type) {
	case time.Time:
		return value.Format(time.DateOnly)
	case []any:
		return strings.Join(container.Map(value, func(one any) string { return strconv.Quote(fmt.Sprint(one)) }), ", ")
	}
	return v.String()
}

// WithAttrs implements slog.Handler. It is never called, because package logging passes all
// attributes with each record.
func (h warningHandler) WithAttrs([]slog.Attr) slog.Handler { return h }

// WithGroup implements slog.Handler.
func (h warningHandler) WithGroup(string) slog.Handler { return h }
