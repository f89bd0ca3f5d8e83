package nodecmd

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/internal/deploy"
	"github.com/foxmq/foxmq/internal/setup"
)

const deployLong = `Install the configuration in SITE, the directory of foxmq setup, on the hosts. Like setup, the
command first copies SITE/common to the directory of each host, and renews ageing certificates. It
then checks each host's files on that host, puts them into /etc/foxmq, and reloads, restarts or
starts the service.

The hosts need the .deb or .rpm. Your ssh must reach them as root, or as a user who may use sudo
without a password. With HOST, only the named hosts are changed.

Stopped members start together. Running nodes restart one at a time, members first. A member first
waits for a yes of foxmq health --spare, and restarts with a warning if none comes. If a node does
not come back, it gets its earlier files again, and the command stops. After an interruption, run it
again. The exit code is 1 unless all hosts have the site's configuration.`

// dialAtOnce stays below the number of logins at which sshd, as on a jump host, begins to refuse some.
const dialAtOnce = 8

// NewDeploy returns the command foxmq deploy.
func NewDeploy() *cobra.Command {
	cmd := cmdline.NewCommand("deploy SITE [HOST...]", "Install a site's configuration on its hosts, over ssh")
	cmd.Long = deployLong
	cmd.Args = cmdline.Arguments(1, math.MaxInt)

	var cfg deploy.Config
	flags := cmd.Flags()
	flags.BoolVar(&cfg.DryRun, "dry-run", false, "check the files and show the plan, but change nothing")
	flags.BoolVar(&cfg.AllowOutage, "allow-outage", false, "restart a member even if that costs the quorum")
	flags.StringSliceVar(&cfg.Overwrite, "overwrite", nil,
		"discard edits on these `hosts`, and what another copy of the site has deployed; alone: on all")
	cmdline.AllowBare(cmd, "overwrite", deploy.AllHosts)
	flags.StringSliceVar(&cfg.SendKey, "send-key", nil,
		"let these `hosts` have their key and address book from SITE/delivered, or a replacement")
	flags.DurationVar(&cfg.Timeout, "timeout", 3*time.Minute,
		"how long a node may take to become ready, or to fetch the history")
	user := flags.String("user", "", "log in with this `name` (default: as ssh is configured)")

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		for _, list := range args[1:] {
			cfg.Only = append(cfg.Only, strings.Split(list, ",")...)
		}
		switch {
		case args[0] == "":
			return exit.Usagef("SITE is empty; name a directory")
		case cfg.Timeout <= 0:
			return exit.Usagef("--timeout: want a time such as 3m")
		}

		connect(cmd, &cfg, *user)
		return runDeploy(cmd, args[0], cfg)
	}
	return cmd
}

// connect gives a run its ssh and its output.
func connect(cmd *cobra.Command, cfg *deploy.Config, user string) {
	cfg.Dial = deploy.SSH(user)
	cfg.DialAtOnce = dialAtOnce
	if output.IsTerminal(cmd.InOrStdin()) {
		cfg.DialAtOnce = 1 // ssh may ask questions
	}

	cfg.Say = func(text string) { fmt.Fprintln(cmd.OutOrStdout(), escapeNote(text)) }
	cfg.Warn = func(text string) { output.Warn(cmd.ErrOrStderr(), escapeNote(text)) }
}

func runDeploy(cmd *cobra.Command, dir string, cfg deploy.Config) error {
	site, err := setup.Prepare(cmd.Context(), siteConfig(dir), cfg.DryRun)
	if err != nil {
		return err
	}
	printWarnings(cmd.ErrOrStderr(), &site.Report)
	for _, text := range site.Notes {
		if cfg.DryRun {
			text = "a real run would say: " + text
		}
		cfg.Say(text)
	}
	err = deploy.Run(cmd.Context(), cfg, site)
	writeSetupSteps(cmd.OutOrStdout(), dir, &setup.Report{Steps: site.Steps})

	if !cfg.DryRun {
		err = errors.Join(err, site.SetKeysAside(cmd.Context(), siteConfig(dir)))
	}
	return err
}

// NewDeployHost returns the hidden command that foxmq deploy runs on each host.
func NewDeployHost() *cobra.Command {
	cmd := cmdline.NewCommand(deploy.HostCommand, "Serve foxmq deploy on standard input and output")
	cmd.Hidden = true
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return deploy.Packaged().Serve(cmd.Context(), cmd.InOrStdin(), cmd.OutOrStdout())
	}
	return cmd
}
