package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/nodeconfig"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/procmem"
	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/cores"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/logging"
)

const runLong = `Run one node. It logs "ready for clients", with its addresses, once it can serve them. The first
Ctrl-C stops it cleanly; a second one ends it at once.

CONFIG_DIR (default foxmq.d) need not exist. It may hold foxmq.toml, users.toml and permissions.toml.
With address-book.toml and a key_N.pem there, the node is a member of a cluster. With --join, it is
a follower. Otherwise it runs alone.

Each flag is also a variable (FOXMQ_MQTT_ADDR) and a key of foxmq.toml (mqtt-addr). A flag overrides
a variable, which overrides the file. The variable for --log is FOXMQ_LOG_FORMAT, since FOXMQ_LOG
sets the log level: off, error, warn, info, debug, trace, or a list like info,foxmq::gossip=debug.`

// commonSettings are the flags that most people need. The help begins with them.
var commonSettings = []string{
	"allow-anonymous-login", "mqtt-addr", "websockets", "mqtts", "tls-cert-file", "tls-key-file",
	"admin-addr", "data-dir", "keep-stream", "secret-key-file", "join", "log",
}

// NewRun returns the command foxmq run.
func NewRun() *cobra.Command {
	var o foxmq.Options
	settings := nodeconfig.Bind(&o)
	untilEOF := false
	cmd := cmdline.NewCommand("run [CONFIG_DIR]", "Run one node, alone or in a cluster")
	cmd.Long = runLong
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := checkJoin(settings, args); err != nil {
			return err
		}
		if err := nodeconfig.Complete(&o, settings, args); err != nil {
			return err
		}
		log, err := newLogger(o.LogFormat, cmd.ErrOrStderr())
		if err != nil {
			return err
		}
		for _, err := range idleOnThisMachine(&o, settings, cmd.Flags()) {
			log.Warn(err.Error(), zap.String("hint", hint.Of(err)))
		}
		admits, err := checkAccess(&o)
		if err != nil {
			return hintOnAccess(err)
		}
		if admits == admitsNobody {
			admits.warn(o.Dir, log)
		}

		o.Logger = logging.Slog(log)
		signal.Ignore(syscall.SIGPIPE) // the node keeps running if the reader of its log exits
		ctx, stop := cmdline.Interruptible(cmd.Context())
		defer stop()
		ctx = procmem.Follow(ctx, o.MaxMemory, log)
		if untilEOF {
			ctx = untilEnd(ctx, cmd.InOrStdin())
		}
		server, err := foxmq.New(o)
		if err != nil {
			return hintOnAccess(err)
		}
		defer reloadOnHangup(server)()
		go func() {
			if server.Ready(ctx) != nil {
				return // Run returns the error
			}
			logReady(server, log)
			if admits == admitsStoredUsers || admits == admitsClusterUsers {
				warnWithoutClusterUsers(ctx, server, o.Dir, log)
			}
		}()
		go notifySystemd(ctx, server, log)
		go procmem.LimitGarbage(ctx)
		go cores.Adapt(ctx)
		return hintOnAccess(server.Run(ctx))
	}
	cmd.Flags().SortFlags = false
	cmdline.UnderHeading(cmd, "Common flags", func() {
		for _, name := range commonSettings {
			cmd.Flags().AddFlag(settings.Lookup(name))
		}
	})
	cmd.Flags().AddFlagSet(settings)
	nodeconfig.AcceptOriginalFlags(cmd.Flags())
	cmd.SetFlagErrorFunc(nodeconfig.WrongFlag)
	cmd.Flags().BoolVar(&untilEOF, "until-eof", false, "stop when standard input ends")
	cmd.Flags().Lookup("until-eof").Hidden = true
	return cmd
}

// checkJoin catches the slips that would start a node alone when it was meant to join.
func checkJoin(settings *pflag.FlagSet, args []string) error {
	for _, name := range []string{"join", "join-file"} {
		if f := settings.Lookup(name); f.Changed && f.Value.String() == "" {
			return exit.Usagef("--%s is empty; foxmq invite prints a token", name)
		}
	}

	for _, arg := range args {
		if follower.HasToken(arg) {
			return exit.Usagef("CONFIG_DIR is a token; put --join before it")
		}
	}
	return nil
}

// idleOnThisMachine is idleSettings for a node that runs here. The service and the images give a data
// directory of their own, which the operator who edits foxmq.toml does not see.
func idleOnThisMachine(o *foxmq.Options, settings, flags *pflag.FlagSet) []error {
	errs := append(nodeconfig.IgnoredOriginals(o, flags), idleSettings(o, settings)...)

	inFile := config.Lookup(func(string) string { return "" }, o.Dir, "data-dir")
	if inFile != "" && o.DataDir != "" && filepath.Clean(inFile) != filepath.Clean(o.DataDir) {
		err := fmt.Errorf("%s: this node ignores data-dir, since a flag or variable names %s", o.SourcesFile, o.DataDir)
		errs = append(errs, hint.With(err, "remove data-dir; or stop the node, move its data, "+
			"and change --data-dir or FOXMQ_DATA_DIR where it is started"))
	}
	return errs
}

// idleSettings returns an error for each variable or setting that was given, but has no effect.
// It has only the cases that Options cannot show; the node and Options.Check warn of the others.
func idleSettings(o *foxmq.Options, settings *pflag.FlagSet) []error {
	errs := append(nodeconfig.UnusedVariables(settings), config.EmptyVariables(settings, os.Environ())...)
	id, err := nodeconfig.LoadIdentity(o, true)
	if err != nil {
		return errs // checkAccess reports it
	}

	node := config.Node{Settings: o, Dir: o.Dir, SettingsFile: o.SourcesFile, Follower: id.Follower}
	errs = append(errs, node.IdleDefaults(settings)...)
	if settings.Changed("admin-tls") && !o.AdminTLS && o.AdminTLSCertFile != "" {
		err := errors.New("admin-tls is false, but admin-tls-cert-file turns TLS on")
		errs = append(errs, hint.With(err, "remove admin-tls, or admin-tls-cert-file and admin-tls-key-file"))
	}
	if id.Alone && (settings.Changed("join") || settings.Changed("join-file")) {
		err := errors.New("the setting join or join-file is empty, so this node joins no cluster")
		errs = append(errs, hint.With(err, "foxmq invite prints a token"))
	}
	return errs
}

// hintOnAccess adds a hint to an error about a file or directory that the node may not use.
func hintOnAccess(err error) error {
	at, ok := errors.AsType[*fs.PathError](err)
	if ok && (errors.Is(at, fs.ErrPermission) || errors.Is(at, syscall.EROFS)) && hint.Of(err) == "" {
		return hint.With(err, "let the user who runs foxmq use %s, or choose another directory: --data-dir", at.Path)
	}
	return err
}

// newLogger returns a node's logger, which uses colour if w is a terminal.
func newLogger(format string, w io.Writer) (*zap.Logger, error) {
	filter, err := logging.FromEnvironment(os.Getenv)
	if err != nil {
		return nil, err
	}
	colour := output.IsTerminal(w) && os.Getenv("NO_COLOR") == ""
	return logging.New(logging.Config{Format: format, Filter: filter, Out: w, Colour: colour}), nil
}

// reloadOnHangup has the server read its files again at each SIGHUP, until stop is called.
func reloadOnHangup(server *foxmq.Server) (stop func()) {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		for range hangups {
			server.Reload()
		}
	}()
	return func() {
		signal.Stop(hangups)
		close(hangups)
	}
}

// untilEnd returns a context that is cancelled when r reaches its end. The nodes of foxmq dev stop
// this way, because their input pipe closes however the parent process ends. The goroutine that
// reads r runs until then.
func untilEnd(ctx context.Context, r io.Reader) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		_, _ = io.Copy(io.Discard, r)
		cancel()
	}()
	return ctx
}

// notifySystemd notifies systemd once the node listens, so that `systemctl start` returns. It does
// not wait until the node is ready, because the other nodes may be started only after this one.
func notifySystemd(ctx context.Context, server *foxmq.Server, log *zap.Logger) {
	if server.Listening(ctx) != nil {
		return // Run returns the error
	}
	if _, err := daemon.SdNotify(false, daemon.SdNotifyReady); err != nil {
		log.Warn("cannot tell systemd that the node has started", zap.Error(err))
	}
}
