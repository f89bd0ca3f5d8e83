package nodecmd

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/internal/deploy"
	"github.com/foxmq/foxmq/internal/setup"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/shell"
)

// SiteRestore is the part of foxmq restore that works on the hosts of a site.
type SiteRestore struct {
	flags *pflag.FlagSet
	cfg   deploy.Config
	user  string
	yes   bool
}

// NewSiteRestore returns a SiteRestore with its flags.
func NewSiteRestore() *SiteRestore {
	s := &SiteRestore{flags: pflag.NewFlagSet("", pflag.ContinueOnError)}
	s.flags.BoolVarP(&s.yes, "yes", "y", false, "for a site: do not ask before data is replaced")
	s.flags.StringSliceVar(&s.cfg.Overwrite, "overwrite", nil, "for a site: as in foxmq deploy, on these `hosts`")
	s.flags.DurationVar(&s.cfg.Timeout, "timeout", 3*time.Minute,
		"for a site: how long a node may take to become ready")
	s.flags.StringVar(&s.user, "user", "", "for a site: log in with this `name` (default: as ssh is configured)")
	return s
}

// Flags returns those that only a site takes.
func (s *SiteRestore) Flags() *pflag.FlagSet { return s.flags }

// Restore restores the members, and then starts the followers.
func (s *SiteRestore) Restore(cmd *cobra.Command, dir string, b *deploy.Backup, cfg deploy.RestoreConfig) error {
	if s.cfg.Timeout <= 0 {
		return exit.Usagef("--timeout: want a time such as 3m")
	}
	connect(cmd, &s.cfg, s.user)
	cfg.Config = s.cfg
	cfg.Confirm = func(hosts string) error { return s.confirm(cmd, hosts) }

	site, err := setup.OpenForRestore(siteConfig(dir))
	if err != nil {
		return err
	}
	remaining, err := deploy.Restore(cmd.Context(), cfg, site, b)
	site.Close()
	if remaining.Site != nil {
		err = errors.Join(err, remaining.Site.SetKeysAside(cmd.Context(), siteConfig(dir)))
	}

	if err == nil {
		err = s.startFollowers(cmd, dir, remaining)
	}
	if err != nil && remaining.Site != nil && len(remaining.Followers) > 0 {
		s.cfg.Warn(howToStartFollowers(dir, remaining))
	}
	if err != nil {
		return err
	}

	s.cfg.Say("the cluster runs with the backup's data")
	if len(remaining.LeftOut) > 0 {
		s.cfg.Warn("these followers were left out: " + strings.Join(remaining.LeftOut, ", "))
	}
	return nil
}

func (s *SiteRestore) confirm(cmd *cobra.Command, hosts string) error {
	loss := "replaces the data on " + hosts + ", and everything since the backup is lost"
	switch {
	case s.yes:
		return nil
	case !output.CanAsk(cmd.InOrStdin(), cmd.ErrOrStderr()):
		return hint.With(errors.New("the restore "+loss),
			"add --yes to go on; while one member has the data, the others need no backup, since they fetch it")
	case !output.Ask(cmd.InOrStdin(), cmd.ErrOrStderr(), "This "+loss+". Go on?"):
		return hint.With(errors.New("not confirmed"), "answer y, or give --yes")
	}
	return nil
}

func (s *SiteRestore) startFollowers(cmd *cobra.Command, dir string, remaining deploy.Remaining) error {
	if len(remaining.Followers) == 0 {
		return nil
	}
	if len(remaining.Uninvited) > 0 {
		s.cfg.Say("inviting " + strings.Join(remaining.Uninvited, ", "))
		request := &setup.Request{Followers: remaining.Uninvited}
		if _, err := setup.Run(cmd.Context(), siteConfig(dir), request); err != nil {
			return err
		}
	}

	// The members' trust.toml may have to name the new invitations.
	cfg := s.cfg
	cfg.Only = remaining.Followers
	for _, d := range remaining.Site.Hosts {
		if d.Member && len(remaining.Uninvited) > 0 {
			cfg.Only = append(cfg.Only, d.Name)
		}
	}
	return runDeploy(cmd, dir, cfg)
}

func howToStartFollowers(dir string, remaining deploy.Remaining) string {
	commands := "foxmq deploy " + shell.QuotePath(dir)
	if len(remaining.Uninvited) > 0 {
		commands = fmt.Sprintf("foxmq setup %s --follower %s && %s",
			shell.QuotePath(dir), strings.Join(remaining.Uninvited, ","), commands)
	}
	return "once the members are ready, this starts the followers: " + commands
}
