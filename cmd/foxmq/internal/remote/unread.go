package remote

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/setup"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/shell"
)

// Service is where a node of this machine is looked for. Tests empty it, so that their output does not
// depend on what else the machine runs.
var Service = struct{ Dir, DataDir, Addr string }{packagedDir, "/var/lib/foxmq", admin.DefaultAddr}

// IsServiceDir reports whether dir is the configuration directory of the packages' service.
func IsServiceDir(dir string) bool { return Service.Dir != "" && sameFile(dir, Service.Dir) }

// LookTimeout limits the wait for a node that hangs.
const LookTimeout = 2 * time.Second

// LocalFile is a configuration file that a command edits.
type LocalFile struct {
	Path string
	Name string // under which nodes read it, such as users.toml

	// Use returns the arguments that make the command edit the file in another directory.
	Use func(dir string) string

	// OrElse is another remedy, such as "add --cluster", or "".
	OrElse string
}

// WarnIfUnread warns if there are signs that no node reads the file. It is silent in a new directory
// on a machine without a node: foxmq run will read it.
func (f LocalFile) WarnIfUnread(cmd *cobra.Command) {
	f.Judge(cmd.Context()).Print(cmd.ErrOrStderr())
}

// Advice is a warning and a remedy. Either may be empty.
type Advice struct{ Warning, Remedy string }

// Print prints the parts that are not empty.
func (a Advice) Print(out io.Writer) {
	if a.Warning != "" {
		output.Warn(out, output.EscapeControls(a.Warning))
	}
	if a.Remedy != "" {
		fmt.Fprintln(out, "foxmq: hint:", output.EscapeControls(a.Remedy))
	}
}

// Judge returns what WarnIfUnread prints. A remedy without a warning says how the file reaches the
// hosts of its site.
func (f LocalFile) Judge(ctx context.Context) Advice {
	warning, remedy := f.judge(ctx)
	return Advice{warning, remedy}
}

func (f LocalFile) judge(ctx context.Context) (warning, remedy string) {
	dir := filepath.Dir(f.Path)
	isDefault := dir == config.DefaultDir
	site, isSpread := setup.SiteOf(dir)

	switch {
	case !sameFile(f.Path, filepath.Join(dir, f.Name)):
		return fmt.Sprintf("nodes do not read %s, only a file named %s", f.Path, f.Name), ""
	case apiclient.IsRunning(dir), IsServiceDir(dir):
		return "", ""
	case isSpread:
		return "", "the hosts get this file with " + spreadCommand(site)
	case site == "" && isDefault:
		site = nearbySite()
	case site == "" && isNodesDir(dir):
		return "", "" // the operator has named a node, which may be stopped
	}

	if site != "" {
		use := f.Use(filepath.Join(site, setup.CommonDir))
		return fmt.Sprintf("no host of the site %s reads the local file %s", site, f.Path),
			f.or(fmt.Sprintf("give %s, and then run %s", use, spreadCommand(site)))
	}
	if isDefault && os.Getenv(config.Variable("admin")) != "" {
		return "the nodes in FOXMQ_ADMIN do not read the local file " + f.Path,
			f.or("run this on a node's machine, with " + f.Use("CONFIG_DIR"))
	}
	return f.judgeByService(ctx, dir, isDefault)
}

// judgeByService compares a directory with that of the node on this machine.
func (f LocalFile) judgeByService(ctx context.Context, dir string, isDefault bool) (warning, remedy string) {
	theirs, runs := askForDir(ctx)
	if theirs == "" && cmdline.IsDir(Service.Dir) {
		// A directory that the operator has named is doubted only if both signs point to the service.
		if setUp := isSetUp(Service.Dir); runs && setUp || isDefault && (runs || setUp) {
			theirs = Service.Dir
		}
	}

	switch {
	case theirs != "" && !sameFile(dir, theirs):
		return fmt.Sprintf("the node of this machine reads %s, not %s", filepath.Join(theirs, f.Name), f.Path),
			f.or("give " + f.Use(theirs))
	case theirs == "" && runs && isDefault && !hasSettings(dir):
		return fmt.Sprintf("a node runs already, and reads %s only if it was started here", f.Path),
			f.or("name its configuration directory: " + f.Use("CONFIG_DIR"))
	}
	return "", ""
}

func (f LocalFile) or(remedy string) string {
	if f.OrElse == "" {
		return remedy
	}
	return f.OrElse + "; or " + remedy
}

// askForDir returns whether a node runs on this machine, and its configuration directory if it tells.
// It sends no token: while the node is stopped, any user of the machine may listen on its port.
func askForDir(ctx context.Context) (dir string, runs bool) {
	addr := cmp.Or(os.Getenv(config.Variable("admin-addr")), Service.Addr)
	if addr == "" {
		return "", false
	}
	ctx, cancel := context.WithTimeout(ctx, LookTimeout)
	defer cancel()

	node := &apiclient.Client{Addr: addr, Local: true}
	dir, err := node.ConfigDir(ctx)
	return dir, err == nil
}

// nearbySite returns the site whose env was read, or else one in the working directory, or "".
func nearbySite() string {
	if tokens := os.Getenv(config.Variable("admin-token-file")); tokens != "" {
		if site, _ := setup.SiteOf(tokens); site != "" {
			return site
		}
	}

	site, _ := setup.SiteOf(".")
	return site
}

func spreadCommand(site string) string {
	return fmt.Sprintf("foxmq deploy %s, or foxmq setup %[1]s and a copy", shell.QuotePath(site))
}

// hasSettings reports whether somebody has prepared a directory for a node.
func hasSettings(dir string) bool {
	return slices.ContainsFunc([]string{config.SettingsFile, config.AddressBookFile}, func(name string) bool {
		return files.Exists(filepath.Join(dir, name))
	})
}

// isSetUp reports whether the package's directory has more than the package has put there.
func isSetUp(dir string) bool {
	return slices.ContainsFunc([]string{config.UsersFile, config.AddressBookFile}, func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	})
}

func isNodesDir(dir string) bool {
	return hasSettings(dir) || cmdline.IsDir(filepath.Join(dir, "data"))
}

// sameFile reports whether two paths are the same, or lead to the same file.
func sameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return filepath.Clean(a) == filepath.Clean(b) || errA == nil && errB == nil && os.SameFile(infoA, infoB)
}
