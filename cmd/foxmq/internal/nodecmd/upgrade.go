package nodecmd

import (
	"bufio"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/describe"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/internal/deploy"
	"github.com/foxmq/foxmq/internal/node/backup"
	"github.com/foxmq/foxmq/internal/setup"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

const upgradeLong = `Install FILE on the hosts of SITE, or only on those named. FILE is a .deb, an .rpm or a program for
Linux, of release 0.7.0 or later. Your ssh must reach the hosts as root, or as a user who may run
any command with sudo and no password.

The command checks that FILE fits each host, and saves a backup without the history. Each node in
turn is then drained, upgraded and started, once the cluster can spare it. One that does not return
gets its old program back if the machine level allows that, and the command stops. After a failure
or an interruption, run it again.`

// backupPrefix begins the name of the backup that an upgrade saves.
const backupPrefix = "before-upgrade-"

// NewUpgrade returns the command foxmq upgrade.
func NewUpgrade() *cobra.Command {
	cmd := cmdline.NewCommand("upgrade SITE FILE [HOST...]", "Install a new release on a site's hosts, over ssh")
	cmd.Long = upgradeLong
	cmd.Args = cmdline.Arguments(2, math.MaxInt)

	var cfg deploy.UpgradeConfig
	flags := cmd.Flags()
	flags.BoolVar(&cfg.DryRun, "dry-run", false, "only check FILE and show the plan")
	flags.BoolVar(&cfg.AllowOutage, "allow-outage", false, "restart a member even if that costs the quorum")
	flags.DurationVar(&cfg.Timeout, "timeout", 3*time.Minute, "how long each wait for a node may take")
	backupDir := flags.String("backup-dir", "", "save the backup in this `directory` (default: SITE/backups)")
	user := flags.String("user", "", "log in with this `name` (default: as ssh is configured)")

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		dir, file := args[0], args[1]
		for _, list := range args[2:] {
			cfg.Only = append(cfg.Only, strings.Split(list, ",")...)
		}
		switch {
		case dir == "":
			return exit.Usagef("SITE is empty; name a directory")
		case cfg.Timeout <= 0:
			return exit.Usagef("--timeout: want a time such as 3m")
		}

		site, err := setup.Prepare(cmd.Context(), siteConfig(dir), true)
		if err != nil {
			return err
		}
		release, err := deploy.ReadRelease(file)
		if err != nil {
			return err
		}

		connect(cmd, &cfg.Config, *user)
		cfg.Dial = release.SSH(*user)
		cfg.DescribeLevel = describe.Level
		cfg.SaveBackup = func(from io.Reader) (string, error) {
			if *backupDir != "" {
				return saveBackup(*backupDir, from)
			}
			return saveBackupInSite(dir, from)
		}
		return deploy.Upgrade(cmd.Context(), cfg, site)
	}
	return cmd
}

// saveBackupInSite keeps the backup out of git, where many have their site.
func saveBackupInSite(site string, from io.Reader) (string, error) {
	dir := filepath.Join(site, "backups")
	path, err := saveBackup(dir, from)
	if ignore := filepath.Join(dir, ".gitignore"); err == nil && !files.Exists(ignore) {
		err = files.Write(files.File{Path: ignore, Data: []byte("*\n"), Mode: 0o644})
	}
	return path, err
}

// saveBackup writes a backup to a new file, which appears only if the backup is complete. The name has
// the time, so a second run keeps the backup from before the first.
func saveBackup(dir string, from io.Reader) (string, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", hint.With(err, "name another directory with --backup-dir")
	}
	leftovers, _ := fs.Glob(os.DirFS(dir), "."+backupPrefix+"*") // the pattern is valid
	for _, name := range leftovers {
		_ = os.Remove(filepath.Join(dir, name)) // it only takes room
	}

	name := backupPrefix + time.Now().UTC().Format("20060102T150405Z")
	path := filepath.Join(dir, name+".backup")
	for n := 2; files.Exists(path) && n < 100; n++ {
		path = filepath.Join(dir, fmt.Sprintf("%s-%d.backup", name, n))
	}

	return path, files.WriteStream(path, 0o600, func(to io.Writer) error {
		b, err := backup.Open(bufio.NewReaderSize(io.TeeReader(from, to), 256<<10))
		if err != nil {
			return err
		}
		return b.Check()
	})
}

// NewUpgradeHost returns the hidden command that foxmq upgrade runs on each host, with the new program.
func NewUpgradeHost() *cobra.Command {
	cmd := cmdline.NewCommand(deploy.UpgradeCommand+" KIND DIR", "Serve foxmq upgrade on standard input and output")
	cmd.Hidden = true
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		machine, err := deploy.Upgrading(args[0], args[1])
		if err != nil {
			return err
		}

		// When the connection breaks, an installation must go on, and a drain must be undone.
		ignored := make(chan os.Signal, 1)
		signal.Notify(ignored, syscall.SIGPIPE, syscall.SIGHUP, syscall.SIGTERM)
		defer signal.Stop(ignored)

		return machine.Serve(cmd.Context(), cmd.InOrStdin(), cmd.OutOrStdout())
	}
	return cmd
}
