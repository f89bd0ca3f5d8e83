package deploy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// The steps of a restore on a host, in their order.
const (
	stepSurvey  = "survey"  // describe the data and the keys
	stepCheck   = "check"   // check the proposed files, without the present data
	stepReceive = "receive" // take the next part of the backup
	stepVerify  = "verify"  // check that this host's program can restore it
	stepStop    = "stop"    // stop the service
	stepReplace = "replace" // replace a member's data with the backup
	stepClear   = "clear"   // set a follower's data aside
)

// restoreTimeout bounds a step that reads a whole backup, which may have terabytes of history.
const restoreTimeout = 24 * time.Hour

// Data is the part of a service that a restore needs. Its commands run as the service would.
type Data interface {
	DataDir() string

	// MakeDataDir creates the data directory for the service's user, unless it exists.
	MakeDataDir(ctx context.Context) error

	// CheckWithoutData is Service.Check for a node with an empty data directory.
	CheckWithoutData(ctx context.Context, dir string) ([]string, error)

	CheckBackup(ctx context.Context, backup io.Reader) error

	// Restore replaces the data of a node with that configuration, and returns what foxmq restore says.
	Restore(ctx context.Context, backup io.Reader, dir string, as RestoreOptions) (string, error)
}

// RestoreOptions are the flags of foxmq restore on a member.
type RestoreOptions struct {
	NewCluster bool
	OldRights  bool
}

type restoreRequest struct {
	Step string

	Invitations []string       `json:",omitempty"` // for stepSurvey: the IDs to look for
	Part        []byte         `json:",omitempty"` // for stepReceive
	Options     RestoreOptions `json:",omitzero"`  // for stepReplace
	Rejoin      bool           `json:",omitzero"`  // for stepClear: the follower also gives up its key
}

type restoreReply struct {
	Survey   survey   `json:",omitzero"`
	Warnings []string `json:",omitempty"` // of the check
	Said     string   `json:",omitzero"`  // by foxmq restore
}

// survey is what a host has of a cluster.
type survey struct {
	HasData bool
	Book    []byte
	Keys    map[string]string // the fingerprint in each key file; "" for a file that has no key
	Revoked []string          // those of the invitations that it knows to be revoked
}

func (s *session) handleRestore(ctx context.Context, req *restoreRequest, r *restoreReply) (err error) {
	switch {
	case req.Step == stepSurvey:
		r.Survey = s.survey(req.Invitations)
		return nil
	case req.Step == stepStop:
		return s.Service.Stop(ctx)
	case req.Step == stepClear:
		return s.clear(ctx, req.Rejoin)
	case s.change == nil:
	case req.Step == stepCheck:
		r.Warnings, err = s.checkWithoutData(ctx)
		return err
	case req.Step == stepReceive:
		return s.receive(ctx, req.Part)
	case s.backup == nil:
	case req.Step == stepVerify:
		return s.verify(ctx)
	case req.Step == stepReplace:
		r.Said, err = s.replace(ctx, req.Options)
		return err
	}
	return fmt.Errorf("unexpected step %.40q", req.Step)
}

func (s *session) survey(invitations []string) survey {
	found := survey{Keys: map[string]string{}}
	found.Book, _ = s.dir.read(config.AddressBookFile) // the restore replaces it

	dataDir := s.Data.DataDir()
	found.HasData = slices.ContainsFunc(store.Contents(), func(name string) bool {
		_, err := os.Lstat(filepath.Join(dataDir, name))
		return !errors.Is(err, fs.ErrNotExist)
	})

	keyFiles, _ := fs.Glob(s.dir.FS(), "key_*.pem") // the patterns are valid
	for _, name := range keyFiles {
		found.Keys[name] = s.fingerprintIn(name)
	}

	revoked := readWithin(dataDir, "revoked.txt")
	copies, _ := fs.Glob(s.dir.FS(), "revoked_*.txt")
	for _, name := range copies {
		text, _ := s.dir.read(name)
		revoked = slices.Concat(revoked, []byte("\n"), text)
	}
	for id := range strings.FieldsSeq(strings.ToLower(string(revoked))) {
		if slices.Contains(invitations, id) {
			found.Revoked = append(found.Revoked, id)
		}
	}
	return found
}

func (s *session) fingerprintIn(keyFile string) string {
	text, err := s.dir.read(keyFile)
	if err != nil {
		return unreadable
	}
	key, err := addressbook.ParseKey(text)
	if err != nil {
		return ""
	}
	return addressbook.Fingerprint(&key.PublicKey)
}

// openData refuses a directory of another user. The service's user may have chosen the path, and must
// not make root move other files.
func (s *session) openData(ctx context.Context) (directory, error) {
	if err := s.Data.MakeDataDir(ctx); err != nil {
		return directory{}, err
	}
	root, err := os.OpenRoot(s.Data.DataDir())
	if err != nil {
		return directory{}, err
	}

	if info, err := root.Stat("."); err != nil || !belongsTo(info, s.dir.owner) {
		_ = root.Close()
		return directory{}, hint.With(fmt.Errorf("%s does not belong to the service's user", root.Name()),
			"give it to that user")
	}
	return directory{root, s.dir.owner}, nil
}

func (s *session) checkWithoutData(ctx context.Context) ([]string, error) {
	if err := s.Data.MakeDataDir(ctx); err != nil {
		return nil, err
	}
	return s.withStage(s.change, func(stage string) ([]string, error) { return s.Data.CheckWithoutData(ctx, stage) })
}

// receive keeps the backup on the data's disk, in a file without a name, which no crash leaves behind.
func (s *session) receive(ctx context.Context, part []byte) error {
	data, err := s.openData(ctx)
	if err != nil {
		return err
	}
	defer data.Close() //nolint:errcheck // the file stays open

	if s.backup == nil {
		_ = data.Remove(temporaryFile) // there is seldom one
		if s.backup, err = data.OpenFile(temporaryFile, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600); err != nil {
			return data.describe(err)
		}
		if err := data.Remove(temporaryFile); err != nil {
			return data.describe(err)
		}
	}
	_, err = s.backup.Write(part)
	return data.describe(err)
}

// verify also finds a disk that is too full, while the cluster still runs. The restored data takes at
// least the backup's size, and the earlier data stays.
func (s *session) verify(ctx context.Context) error {
	info, err := s.backup.Stat()
	if err != nil {
		return err
	}
	if free := store.FreeSpace(s.Data.DataDir()); free >= 0 && free < info.Size() {
		return hint.With(fmt.Errorf("%s lacks room for the backup and its restored data", s.Data.DataDir()),
			"free at least %d MiB more on that disk", (info.Size()-free)>>20+1)
	}
	return s.Data.CheckBackup(ctx, s.rewound())
}

// rewound returns the received backup, from its beginning.
func (s *session) rewound() io.Reader {
	_, _ = s.backup.Seek(0, io.SeekStart) // it is a regular file
	return s.backup
}

// replace uses the staged files, so that a host never has the keys of a cluster without its data.
func (s *session) replace(ctx context.Context, as RestoreOptions) (string, error) {
	said, err := s.withStage(s.change, func(stage string) ([]string, error) {
		text, err := s.Data.Restore(ctx, s.rewound(), stage, as)
		return []string{text}, err
	})
	if err != nil {
		return "", err
	}

	_ = s.backup.Close() // the node needs the space
	s.backup = nil

	// A follower's key would keep the node from starting as a member.
	return said[0], s.setAside(ctx, []string{store.FollowerDir})
}

// clear makes a follower fetch the restored state. It might not notice that its own is newer than the backup.
func (s *session) clear(ctx context.Context, rejoin bool) error {
	names := store.Contents()
	if rejoin {
		names = append(names, store.FollowerDir)
	}
	return s.setAside(ctx, names)
}

func (s *session) setAside(ctx context.Context, names []string) error {
	data, err := s.openData(ctx)
	if err != nil {
		return err
	}
	defer data.Close() //nolint:errcheck // no file is open

	aside := store.AsideName(time.Now())
	for _, name := range names {
		if _, err := data.Lstat(name); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := errors.Join(data.makeParents(aside+"/"), data.Rename(name, path.Join(aside, name))); err != nil {
			return data.describe(err)
		}
	}
	files.SyncDir(data.Name())
	return nil
}
