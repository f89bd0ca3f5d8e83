package datacmd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/internal/cluster/trust/trustfile"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/deploy"
	"github.com/foxmq/foxmq/internal/node/backup"
	"github.com/foxmq/foxmq/internal/setup"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// Site restores a verified backup on the hosts of a site.
type Site interface {
	// Flags returns those that only a site takes.
	Flags() *pflag.FlagSet

	Restore(cmd *cobra.Command, dir string, b *deploy.Backup, cfg deploy.RestoreConfig) error
}

// nodeFlags are the settings that say where the files of one node are.
var nodeFlags = []string{"secret-key-file", "secret-key", "data-dir"}

// checkRestoreFlags refuses the flags for the other kind of directory, which the operator may have meant.
func checkRestoreFlags(cmd *cobra.Command, site Site, toSite bool) (err error) {
	for _, name := range nodeFlags {
		if toSite && cmd.Flags().Changed(name) {
			return exit.Usagef("--%s is for one node, but the directory is a site", name)
		}
	}

	site.Flags().VisitAll(func(f *pflag.Flag) {
		if !toSite && f.Changed {
			err = exit.Usagef("--%s is for a site; after FILE, name the directory that foxmq setup has written", f.Name)
		}
	})
	return err
}

func restoreSite(
	cmd *cobra.Command, site Site, args []string, in io.Reader, options deploy.RestoreOptions, maxMemory int,
) error {
	name, dir := args[0], args[1]
	content, release, err := rereadable(in, dir)
	if err != nil {
		return aboutBackup(name, err)
	}
	defer release()

	b, err := backup.Open(content)
	if err == nil {
		err = verifyBackup(cmd, b, maxMemory)
	}
	if err != nil {
		return aboutBackup(name, err)
	}

	common := filepath.Join(dir, setup.CommonDir)
	cfg := deploy.RestoreConfig{RestoreOptions: options}
	cfg.CheckRights = func() error { return checkRevivedMembers(common, b) }
	err = site.Restore(cmd, dir, &deploy.Backup{File: b, Content: content}, cfg)
	if !errors.Is(err, deploy.ErrNoRules) {
		return err
	}

	fmt.Fprintf(cmd.OutOrStdout(), "\n%s\n", trustfile.Format(b.Rules))
	return hint.With(err, "save your latest rules, or the backup's above, as %s, with the names of the site's hosts",
		filepath.Join(common, config.TrustFile))
}

// rereadable returns the content of a regular file. It copies that of a pipe into a directory.
func rereadable(in io.Reader, dir string) (_ *io.SectionReader, release func(), _ error) {
	if f, ok := in.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			return io.NewSectionReader(f, 0, info.Size()), func() {}, nil
		}
	}

	f, err := os.CreateTemp(dir, ".backup-")
	if err != nil {
		return nil, nil, err
	}
	_ = os.Remove(f.Name()) // so that a killed run leaves nothing; Windows refuses that
	release = func() {
		_ = f.Close()
		_ = os.Remove(f.Name())
	}

	size, err := io.Copy(f, in)
	if err != nil {
		release()
		return nil, nil, err
	}
	return io.NewSectionReader(f, 0, size), release, nil
}
