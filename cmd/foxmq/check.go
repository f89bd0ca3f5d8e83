package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/logging"
)

// lookupTimeout is how long foxmq check waits for the addresses of host names.
const lookupTimeout = 5 * time.Second

func newCheck() *cobra.Command {
	var o foxmq.Options
	settings := pflag.NewFlagSet("check", pflag.ContinueOnError)
	config.Bind(settings, &o)
	cmd := &cobra.Command{
		Use:   "check [CONFIG_DIR]",
		Short: "Say all that is wrong or suspicious in a configuration",
		Long: `Read a configuration as foxmq run would with the same arguments, and say all that is wrong with it, and what is suspicious. Nothing
is changed, and a running node is not disturbed.

The exit code is 1 if the node would not start, and 0 otherwise, also if there are warnings.`,
		Args: arguments(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			warnings := &warner{w: cmd.ErrOrStderr()}
			err := configure(&o, settings, args)
			for _, err := range unread(settings) {
				warnings.say(err.Error(), hint.Of(err))
			}
			_, levelErr := logging.FromEnvironment(os.Getenv)
			o.Logger = slog.New(warnings)
			ctx, cancel := context.WithTimeout(cmd.Context(), lookupTimeout)
			defer cancel()
			err = errors.Join(err, levelErr, o.Check(ctx), checkAccess(&o, logging.Zap(o.Logger)))
			if err == nil {
				fmt.Fprintf(cmd.OutOrStdout(), "%s: no errors\n", o.Dir)
			}
			return err
		},
	}
	cmd.Flags().SortFlags = false
	cmd.Flags().AddFlagSet(settings)
	return cmd
}

// warner shows warnings of a log as a command's own. It implements slog.Handler.
type warner struct{ w io.Writer }

func (w *warner) say(text, remedy string) {
	warn(w.w, text)
	if remedy != "" {
		fmt.Fprintln(w.w, "foxmq: hint:", remedy)
	}
}

// Enabled implements slog.Handler.
func (w *warner) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }

// Handle implements slog.Handler. The place comes first, and what else is known behind the message.
func (w *warner) Handle(_ context.Context, r slog.Record) error {
	var place, remedy, cause string
	var details []string
	r.Attrs(func(a slog.Attr) bool {
		switch a.Key {
		case "target":
		case "file":
			place = a.Value.String() + ": "
		case "hint":
			remedy = a.Value.String()
		case "error":
			cause = ": " + a.Value.String()
		default:
			value := a.Value.String()
			if at, ok := a.Value.Any().(time.Time); ok {
				value = at.Format(time.DateOnly)
			}
			details = append(details, a.Key+" "+value)
		}
		return true
	})
	text := place + r.Message + cause
	if len(details) > 0 {
		text += " (" + strings.Join(details, ", ") + ")"
	}
	w.say(text, remedy)
	return nil
}

// WithAttrs implements slog.Handler. Nobody calls it: package logging gives all with each record.
func (w *warner) WithAttrs([]slog.Attr) slog.Handler { return w }

// WithGroup implements slog.Handler.
func (w *warner) WithGroup(string) slog.Handler { return w }
