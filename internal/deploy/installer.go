package deploy

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/util/buildinfo"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// What the packages install.
const (
	packagedProgram = "/usr/bin/foxmq"
	packagedUnit    = "/usr/lib/systemd/system/" + unitName
)

// installer is the Installer of a machine with systemd.
type installer struct {
	*systemd
	kind releaseKind
	dir  string // of the bootstrap script
}

// Upgrading returns this machine, able to install the release that the bootstrap script has put into a
// directory.
func Upgrading(kind, dir string) (*Machine, error) {
	service := &systemd{}
	i := &installer{systemd: service, kind: releaseKind(kind), dir: dir}
	if i.kind != kindDeb && i.kind != kindRPM && i.kind != kindProgram {
		return nil, fmt.Errorf("unknown kind of release %q", kind)
	}
	return &Machine{Dir: packagedDir, Service: service, Installer: i}, nil
}

// Layout implements Installer.
func (i *installer) Layout() (Layout, error) {
	l := Layout{
		Version:   buildinfo.Version(),
		New:       filepath.Join(i.dir, "foxmq"),
		Program:   i.program,
		Unit:      packagedUnit,
		IsPackage: i.kind != kindProgram,
	}

	isPackaged := files.RealPath(i.program) == files.RealPath(packagedProgram)
	switch {
	case l.IsPackage && isPackaged:
		l.Program = packagedProgram
	case l.IsPackage:
		return l, hint.With(fmt.Errorf("%s runs %s, but a package replaces %s", unitName, i.program, packagedProgram),
			"change its ExecStart, or name a program instead of the package")
	case !filepath.IsAbs(i.program) || filepath.Base(i.program) != "foxmq":
		return l, hint.With(fmt.Errorf("%s runs %s, which may be another program than foxmq", unitName, i.program),
			"let its ExecStart name the full path of a file foxmq")
	}
	return l, nil
}

// CheckWith implements Installer.
func (i *installer) CheckWith(ctx context.Context, program string) ([]string, error) {
	return i.check(ctx, program, packagedDir)
}

func (i *installer) packageFile() string { return filepath.Join(i.dir, "foxmq."+string(i.kind)) }

// TryPackage implements Installer.
func (i *installer) TryPackage(ctx context.Context) error {
	if i.kind == kindRPM {
		return i.manage(ctx, "rpm", "--upgrade", "--force", "--test")
	}

	// The dry run does not read the files, so it would pass a package that is cut off.
	if err := i.manage(ctx, "dpkg-deb", "--contents"); err != nil {
		return err
	}
	return i.manage(ctx, "dpkg", "--dry-run", "--install")
}

// InstallPackage implements Installer.
func (i *installer) InstallPackage(ctx context.Context) error {
	if i.kind == kindRPM {
		// Once an old program was put back, rpm counts this version or a later one as installed.
		return i.manage(ctx, "rpm", "--upgrade", "--force")
	}
	return i.manage(ctx, "dpkg", "--install")
}

// HasPackage implements Installer.
func (i *installer) HasPackage(ctx context.Context) bool {
	ask := func(program string, args ...string) string {
		answer, _ := exec.CommandContext(ctx, program, args...).Output() // without warnings; none if it fails
		return strings.TrimSpace(string(answer))
	}
	if i.kind == kindRPM {
		offered := ask("rpm", "--query", "--package", i.packageFile())
		return offered != "" && offered == ask("rpm", "--query", "foxmq")
	}

	offered := ask("dpkg-deb", "--field", i.packageFile(), "Version")
	return "installed "+offered == ask("dpkg-query", "--show", "--showformat=${db:Status-Status} ${Version}", "foxmq")
}

// IsBusy implements Installer. All programs that install a .deb hold that lock.
func (i *installer) IsBusy() bool {
	return i.kind == kindDeb && isLocked("/var/lib/dpkg/lock-frontend")
}

// manage runs a package manager on the package.
func (i *installer) manage(ctx context.Context, manager string, args ...string) error {
	cmd := exec.CommandContext(ctx, manager, append(args, i.packageFile())...)
	if _, err := runProgram(cmd); err != nil {
		return errors.New(manager + " refuses the package:" + quoteLog(strings.Join(lastLines(err.Error(), 6), "\n")))
	}
	return nil
}

// RereadUnit implements Installer.
func (i *installer) RereadUnit(ctx context.Context) error {
	_, err := runProgram(exec.CommandContext(ctx, "systemctl", "daemon-reload"))
	return err
}

var restartCount = regexp.MustCompile(`(?m)^NRestarts=(\d+)$`)

// Crashes implements Installer.
func (i *installer) Crashes(ctx context.Context) int {
	shown, _ := systemctl(ctx, "show", "--property=NRestarts") // Node reports such trouble
	match := restartCount.FindStringSubmatch(shown)
	if match == nil {
		return 0
	}
	count, _ := strconv.Atoi(match[1]) // systemd counts in 32 bits
	return count
}

// Admin implements Installer.
func (i *installer) Admin(token string) (Admin, error) {
	client, err := i.client(token)
	if err != nil {
		return nil, err
	}
	client.Timeout = replyTimeout // a backup begins only when there is a checkpoint
	return client, nil
}
