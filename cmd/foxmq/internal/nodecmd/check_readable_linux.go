package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/nodeconfig"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/users/sources"
	"github.com/foxmq/foxmq/internal/util/shell"
)

// maxUnreadable limits the files that warnOfUnreadable names.
const maxUnreadable = 10

// warnOfUnreadable warns of the files that root can read, and the node's user cannot. They are no
// errors, since that user may be a guess, and the packages' service takes over its files when it starts.
func warnOfUnreadable(ctx context.Context, o *foxmq.Options, warn warningHandler) {
	if os.Geteuid() != 0 {
		return // the check has read the files without privileges
	}
	id, err := nodeconfig.LoadIdentity(o, true)
	if err != nil {
		return // that error comes first
	}
	user := findNodeUser(ctx, o.Dir, id.DataDir)
	if user.uid == 0 {
		return
	}

	found, err := user.obstacles(pathsOfNode(o, id))
	if err != nil {
		warn(fmt.Sprintf("cannot test what user %s may read: %v", user.name, err), "run foxmq check as that user")
	}
	for _, at := range found[:min(len(found), maxUnreadable)] {
		warn(at.describe(user), at.remedy(user, o.Dir, id.DataDir))
	}
	if more := len(found) - maxUnreadable; more > 0 {
		warn(fmt.Sprintf("user %s cannot read %d more", user.name, more), "correct those above, and check again")
	}
}

// pathsOfNode returns the files that a node reads, and the directories that it lists. Some do not exist.
func pathsOfNode(o *foxmq.Options, id *identity.Identity) []string {
	var paths []string
	for _, name := range []string{config.SettingsFile, config.UsersFile, config.PermissionsFile} {
		paths = append(paths, filepath.Join(o.Dir, name))
	}
	if o.AdminAddr != "" {
		paths = append(paths, filepath.Join(o.Dir, config.TokensFile))
	}
	if !id.Follower {
		paths = append(paths, pathsOfMember(o, id)...)
	}

	node := config.Node{Settings: o, Dir: o.Dir, SettingsFile: o.SourcesFile, Follower: id.Follower}
	paths = append(paths, node.NamedPaths()...)

	// A node keeps its generated certificates beside its key.
	for _, name := range []string{"authority_%d.pem", "authority_%d.crt", "key_%d.crt"} {
		paths = append(paths, filepath.Join(id.KeyDir, fmt.Sprintf(name, id.Self)))
	}

	found, _ := sources.Load(o.SourcesFile, zap.NewNop()) // the check reports any error
	defer found.Close()
	for _, r := range found.Readings() {
		paths = append(paths, r.File)
	}

	for _, dir := range []string{spec.SecretsDir, "authorities"} {
		paths = append(paths, tree(filepath.Join(o.Dir, dir))...)
	}
	return append(paths, tree(id.DataDir)...)
}

// pathsOfMember returns the part of pathsOfNode that a follower ignores.
func pathsOfMember(o *foxmq.Options, id *identity.Identity) []string {
	paths := []string{filepath.Join(o.Dir, config.AddressBookFile), filepath.Join(o.Dir, config.TrustFile)}
	if id.Alone {
		return paths
	}

	paths = append(paths, id.HistoryFile())
	paths = append(paths, id.RevokedFiles()...)
	if o.SecretKey != "" || o.SecretKeyFile != "" {
		return paths
	}

	// The node looks at all keys to find its own.
	keys, _ := fs.Glob(os.DirFS(o.Dir), "key_*.pem") // the pattern is valid
	for _, name := range keys {
		paths = append(paths, filepath.Join(o.Dir, name))
	}
	return append(paths, o.Dir)
}

// tree returns a directory and all that is below it, except what belongs to the file system or is hidden.
func tree(dir string) []string {
	paths := []string{dir}
	entries, _ := os.ReadDir(dir) // it need not exist
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		switch {
		case e.Name() == "lost+found", strings.HasPrefix(e.Name(), "."):
		case e.IsDir():
			paths = append(paths, tree(path)...)
		default:
			paths = append(paths, path)
		}
	}
	return paths
}

// obstacle is a file or directory whose permissions keep a user from reading something.
type obstacle struct {
	path   string
	wanted string // a path below it that the user cannot reach; "" if the user cannot read path itself
}

// obstacles returns what keeps the user from reading the paths, each once.
func (u nodeUser) obstacles(paths []string) (found []obstacle, _ error) {
	// Only root can follow all links.
	routes := make([][]string, len(paths))
	for i, path := range paths {
		routes[i] = parents(path)
		if target, err := filepath.EvalSymlinks(path); err == nil {
			routes[i] = append(routes[i], parents(target)...)
		}
	}

	err := u.act(func() {
		named := map[string]bool{}
		for i, path := range paths {
			if !isDenied(path) {
				continue
			}

			at := obstacle{path: filepath.Clean(path)}
			if closed := slices.IndexFunc(routes[i], isClosed); closed >= 0 {
				at = obstacle{path: routes[i][closed], wanted: path}
			}
			if !named[at.path] {
				named[at.path] = true
				found = append(found, at)
			}
		}
	})
	return found, err
}

// parents returns the directories on the way to a path, the outermost first.
func parents(path string) (dirs []string) {
	for dir := filepath.Dir(path); dir != path; dir = filepath.Dir(dir) {
		dirs = append(dirs, dir)
		path = dir
	}
	slices.Reverse(dirs)
	return dirs
}

// isDenied reports whether permissions keep this thread from reading a path.
func isDenied(path string) bool {
	info, err := os.Stat(path)
	if err == nil && (info.Mode().IsRegular() || info.IsDir()) { // opening a pipe would wait for a writer
		var f *os.File
		if f, err = os.Open(path); err == nil {
			_ = f.Close()
		}
	}
	return errors.Is(err, fs.ErrPermission)
}

// isClosed reports whether this thread can reach a directory, but not enter it.
func isClosed(dir string) bool {
	_, outside := os.Stat(dir)
	_, inside := os.Stat(dir + "/.")
	return outside == nil && errors.Is(inside, fs.ErrPermission)
}

func (o obstacle) describe(u nodeUser) string {
	if o.wanted != "" {
		return fmt.Sprintf("%s: user %s, %s, cannot enter this directory to read %s",
			output.Printable(o.path), u.name, u.role, output.Printable(o.wanted))
	}
	return fmt.Sprintf("%s: user %s, %s, cannot read it", output.Printable(o.path), u.name, u.role)
}

// remedy returns a command that removes the obstacle. Outside the node's own directories it changes no
// owner, since other programs may need the file too.
func (o obstacle) remedy(u nodeUser, ownDirs ...string) string {
	info, err := os.Stat(o.path)
	if err != nil {
		return "let that user read it"
	}
	path := shell.QuotePath(o.path)
	isOwn := slices.ContainsFunc(ownDirs, func(dir string) bool { return isWithin(o.path, dir) })

	rights := "r"
	switch {
	case o.wanted != "" && !isOwn:
		rights = "x"
	case info.IsDir():
		rights = "rx"
	}

	switch uid, _ := ownerOf(info); {
	case uid == u.uid:
		return fmt.Sprintf("run chmod u+%s %s", rights, path)
	case isOwn && info.IsDir():
		return fmt.Sprintf("run chown -R %s %s", u.name, path)
	case isOwn:
		return fmt.Sprintf("run chown %s %s", u.name, path)
	}
	return fmt.Sprintf("run setfacl -m u:%s:%s %s, or grant that through a group", u.name, rights, path)
}

// isWithin reports whether a path is a directory or lies below it, after following links.
func isWithin(path, dir string) bool {
	resolve := func(path string) string {
		full, _ := filepath.Abs(path) // fails only without a working directory
		target, _ := filepath.EvalSymlinks(full)
		return target
	}
	relative, err := filepath.Rel(resolve(dir), resolve(path))
	return err == nil && filepath.IsLocal(relative)
}
