package deploy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// The steps of an upgrade, in the order of a run.
const (
	stepFit     = "fit"     // say whether the host needs the release, and check that it can take it
	stepStatus  = "status"  // describe the running program
	stepBackup  = "backup"  // return the next part of a backup
	stepDrain   = "drain"   // begin a drain, or say how far it is
	stepInstall = "install" // keep the way back, stop the node, install the release, and start the node
	stepGoBack  = "go-back" // start the node with its old program
	stepEnd     = "end"     // remove the way back
)

const (
	backupPart = 4 << 20 // in base64, it stays below maxReply

	// A drain has the defaults of foxmq drain.
	drainRate    = 100
	drainSeconds = 5
)

type upgradeRequest struct{ Step string }

type upgradeReply struct {
	// For stepFit.
	Version     string   `json:",omitempty"` // of the new program
	Program     string   `json:",omitempty"` // the file that it replaces
	IsPackage   bool     `json:",omitempty"`
	Current     bool     `json:",omitempty"` // the node runs the new program
	Interrupted bool     `json:",omitempty"` // an earlier upgrade has not ended
	Warnings    []string `json:",omitempty"`

	// For stepFit and stepStatus.
	Runs    string           `json:",omitempty"` // the node's version, if it tells
	Crashes int              `json:",omitempty"`
	Busy    bool             `json:",omitempty"` // the package manager does other work
	Level   node.LevelStatus `json:",omitzero"`

	Backup []byte      `json:",omitempty"` // empty at its end
	Drain  admin.Drain `json:",omitzero"`
}

// Installer is what an upgrade needs of a host besides its Service, which is opened first.
type Installer interface {
	// Layout fails if the service would not run the new program.
	Layout() (Layout, error)

	// CheckWith runs foxmq check of a program on the service's configuration and data.
	CheckWith(ctx context.Context, program string) (warnings []string, _ error)

	// TryPackage is a dry run of InstallPackage.
	TryPackage(ctx context.Context) error
	InstallPackage(ctx context.Context) error
	RereadUnit(ctx context.Context) error

	// HasPackage reports whether the package manager has installed the package whole.
	HasPackage(ctx context.Context) bool

	// IsBusy reports whether the package manager would refuse the package because it does other work.
	IsBusy() bool

	// Crashes returns how often the service has restarted by itself since Service.Restart.
	Crashes(ctx context.Context) int

	Admin(token string) (Admin, error)
}

// Admin is the part of a node's admin API that an upgrade uses.
type Admin interface {
	Status(ctx context.Context) (status.Status, json.RawMessage, error)
	Backup(ctx context.Context, parts admin.BackupParts) (io.ReadCloser, error)
	StartDrain(ctx context.Context, clientsPerSecond, waitSeconds int) error
	DrainProgress(ctx context.Context) (admin.Drain, error)
	UndoDrain(ctx context.Context) error
}

// upgradeState is what the host's side remembers between the steps of an upgrade.
type upgradeState struct {
	layout *Layout // set once the release is known to fit

	backup  io.ReadCloser // while one is being read
	drained Admin         // the node, while this run drains it
}

func (s *session) handleUpgrade(ctx context.Context, req *upgradeRequest, r *upgradeReply) (err error) {
	switch {
	case req.Step == stepFit:
		return s.fit(ctx, r)
	case s.upgrade.layout == nil:
	case req.Step == stepStatus:
		s.describeProgram(ctx, r)
		return nil
	case req.Step == stepBackup:
		r.Backup, err = s.readBackup(ctx)
		return err
	case req.Step == stepDrain:
		r.Drain, err = s.drain(ctx)
		return err
	case req.Step == stepInstall:
		return s.install(ctx)
	case req.Step == stepGoBack:
		return s.goBack(ctx)
	case req.Step == stepEnd:
		return s.upgrade.layout.end()
	}
	return fmt.Errorf("unexpected step %.40q", req.Step)
}

// endUpgrade lets a node that was drained in vain take clients again.
func (s *session) endUpgrade() {
	s.closeBackup()
	if s.upgrade.drained != nil {
		ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
		defer cancel()
		_ = s.upgrade.drained.UndoDrain(ctx) // nobody is left to tell
	}
}

func (s *session) describeProgram(ctx context.Context, r *upgradeReply) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	r.Crashes = s.Installer.Crashes(ctx)
	r.Busy = s.Installer.IsBusy()
	if client, err := s.Installer.Admin(s.token()); err == nil {
		answer, _, _ := client.Status(ctx) // Node reports why it does not answer
		r.Runs = answer.Version
		r.Level = answer.Node.Level
	}
}

func (s *session) fit(ctx context.Context, r *upgradeReply) error {
	l, err := s.Installer.Layout()
	if err != nil {
		return err
	}
	r.Version = l.Version
	r.Program = l.Program
	r.IsPackage = l.IsPackage
	r.Interrupted = l.isUnderWay()

	// The file alone does not tell, since it may have been copied there without a restart.
	s.describeProgram(ctx, r)
	isInstalled := l.hasNewProgram() && (!l.IsPackage || s.Installer.HasPackage(ctx))
	isSuspect := r.Interrupted && r.Crashes > 0
	r.Current = isInstalled && r.Runs == l.Version && !isSuspect

	if !r.Current {
		if r.Warnings, err = s.checkRelease(ctx, &l); err != nil {
			return err
		}
	}
	s.upgrade.layout = &l
	return nil
}

func (s *session) checkRelease(ctx context.Context, l *Layout) (warnings []string, _ error) {
	if l.IsPackage {
		if err := s.Installer.TryPackage(ctx); err != nil {
			return nil, err
		}
	}
	if err := l.tryWriting(); err != nil {
		return nil, hint.With(err, "make %s writable there, with room for a second program", filepath.Dir(l.Program))
	}

	warnings, err := s.Installer.CheckWith(ctx, l.New)
	if err != nil {
		return nil, errors.New("foxmq check of the new program fails:" + quoteLog(err.Error()))
	}
	if !l.IsPackage && l.Program == packagedProgram && files.Exists(l.Unit) {
		warnings = append(warnings,
			"a program replaces the package's, and the package manager keeps listing the old version")
	}
	return warnings, nil
}

// readBackup returns the next part of a backup, which the first call begins.
func (s *session) readBackup(ctx context.Context) ([]byte, error) {
	if s.upgrade.backup == nil {
		client, err := s.Installer.Admin(s.token())
		if err != nil {
			return nil, err
		}

		// The download outlasts this request.
		s.upgrade.backup, err = client.Backup(context.WithoutCancel(ctx), admin.BackupParts{Backlog: true})
		if err != nil {
			return nil, err
		}
	}

	body := s.upgrade.backup
	stop := context.AfterFunc(ctx, func() { _ = body.Close() })
	defer stop()

	part, err := io.ReadAll(io.LimitReader(body, backupPart))
	if err != nil || len(part) == 0 {
		s.closeBackup()
	}
	return part, err
}

func (s *session) closeBackup() {
	if s.upgrade.backup != nil {
		_ = s.upgrade.backup.Close() // it was only read
		s.upgrade.backup = nil
	}
}

// drain returns the progress of a drain, which the first call begins.
func (s *session) drain(ctx context.Context) (admin.Drain, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	if s.upgrade.drained == nil {
		client, err := s.Installer.Admin(s.token())
		if err != nil {
			return admin.Drain{}, err
		}

		s.upgrade.drained = client // the node may drain although its answer is lost
		if err := client.StartDrain(ctx, drainRate, drainSeconds); err != nil {
			return admin.Drain{}, err
		}
	}
	return s.upgrade.drained.DrainProgress(ctx)
}

// install is a single step, so that no interruption of the operator's side leaves the node stopped.
func (s *session) install(ctx context.Context) error {
	l := s.upgrade.layout
	if err := l.begin(s.keepsWayBack(ctx)); err != nil {
		return fmt.Errorf("keep the old program: %w", err)
	}

	// Otherwise a package would restart the node itself, and hide a failure.
	if err := s.Service.Stop(ctx); err != nil {
		return errors.Join(err, s.startAgain(ctx))
	}
	s.upgrade.drained = nil

	var err error
	if l.IsPackage {
		err = s.Installer.InstallPackage(ctx)
	} else {
		err = l.replaceProgram()
	}
	if err == nil && !l.hasNewProgram() {
		err = fmt.Errorf("%s is not the new program after the installation", l.Program)
	}
	return errors.Join(err, s.startAgain(ctx))
}

// startAgain starts the node also if the request has used up its time.
func (s *session) startAgain(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), serviceTimeout)
	defer cancel()
	return s.Service.Restart(ctx)
}

// keepsWayBack reports whether the way back of an interrupted upgrade is better than the installed
// program. It is not if that program works, or if the cluster has moved on since.
func (s *session) keepsWayBack(ctx context.Context) bool {
	l := s.upgrade.layout
	if !l.isUnderWay() {
		return false
	}
	if s.node(ctx).Votes && s.Installer.Crashes(ctx) == 0 {
		return false
	}
	_, err := s.Installer.CheckWith(ctx, oldOf(l.Program))
	return err == nil
}

// goBack leaves the new program in place if the old one refuses the data, as it does once the
// machine level is too high for it.
func (s *session) goBack(ctx context.Context) error {
	l := s.upgrade.layout
	if !l.isUnderWay() || !files.Exists(oldOf(l.Program)) {
		return errors.New("it has kept no old program")
	}

	// While the node runs, it may promise the next level.
	if err := s.Service.Stop(ctx); err != nil {
		return errors.Join(err, s.startAgain(ctx))
	}
	s.upgrade.drained = nil

	if _, err := s.Installer.CheckWith(ctx, oldOf(l.Program)); err != nil {
		_ = s.startAgain(ctx) // the operator knows that it has trouble
		return errors.New("foxmq check of the old program fails:" + quoteLog(err.Error()))
	}

	err := l.goBack()
	if err == nil && files.Exists(oldOf(l.Unit)) {
		err = s.Installer.RereadUnit(ctx)
	}
	return errors.Join(err, s.startAgain(ctx))
}
