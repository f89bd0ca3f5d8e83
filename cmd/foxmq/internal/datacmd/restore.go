package datacmd

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/nodeconfig"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/booklist"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/deploy"
	"github.com/foxmq/foxmq/internal/login/removed"
	"github.com/foxmq/foxmq/internal/node/backup"
	"github.com/foxmq/foxmq/internal/node/trustvote"
	"github.com/foxmq/foxmq/internal/setup"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/clock"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

const restoreLong = `Restore a file written by foxmq backup. FILE may be -, for standard input. The whole backup is
verified before anything is replaced, and the old data is kept aside. Cluster users and bans return
to what they were, so repeat later removals, password changes and bans before clients connect.

With SITE, the directory of foxmq setup, the command restores the whole cluster over ssh: it stops
all nodes, gives the members the site's files and the backup, and starts all nodes. It asks before it
replaces data. If the site has other members than the backup, they begin a new cluster from it.
If it ends before all members have the backup, run it again.

With CONFIG_DIR, it restores one stopped node, whose address book, key and data directory are found
as by foxmq run. Stop all nodes, restore the same FILE on each, and start them. A node of a running
cluster needs no backup: it fetches everything from the others.

--new-cluster restores the backup into a different cluster, of any size, with its own address book
and keys. Clients keep their sessions.`

// restoreFlags are those of foxmq restore, other than a node's settings.
type restoreFlags struct {
	deploy.RestoreOptions
	check      bool
	ignoreData bool
}

// NewRestore returns the command foxmq restore.
func NewRestore(site Site) *cobra.Command {
	var o foxmq.Options
	settings := nodeconfig.Bind(&o)
	cmd := cmdline.NewCommand("restore FILE [SITE|CONFIG_DIR]", "Restore a backup on a site's hosts or a stopped node")
	cmd.Long = restoreLong

	var f restoreFlags
	flags := cmd.Flags()
	for _, name := range nodeFlags {
		flags.AddFlag(settings.Lookup(name))
	}
	flags.AddFlag(settings.Lookup("max-memory"))
	flags.BoolVar(&f.check, "check", false, "only verify the backup, and show which cluster it comes from")
	flags.BoolVar(&f.NewCluster, "new-cluster", false, "begin a new cluster from the backup, which may be of any other")
	flags.BoolVar(&f.OldRights, "allow-old-rights", false,
		"restore even if the backup gives a member more rights than trust.toml does")
	flags.BoolVar(&f.ignoreData, deploy.IgnoreDataFlag, false, "replace the data also if it is of another cluster")
	flags.Lookup(deploy.IgnoreDataFlag).Hidden = true // the restore of a site has asked the operator
	flags.AddFlagSet(site.Flags())
	cmdline.AllowBare(cmd, "overwrite", deploy.AllHosts)

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		toSite := len(args) > 1 && setup.IsSite(args[1])
		if err := checkRestoreFlags(cmd, site, toSite); err != nil {
			return err
		}
		in, err := cmdline.OpenInput(cmd.InOrStdin(), args[0])
		if err != nil {
			return err
		}
		defer in.Close()

		if toSite && !f.check {
			return restoreSite(cmd, site, args, in, f.RestoreOptions, o.MaxMemory)
		}

		b, err := backup.Open(in)
		switch {
		case err != nil:
		case f.check:
			err = checkBackup(cmd, b, o.MaxMemory)
		default:
			if err := nodeconfig.Complete(&o, settings, args[1:]); err != nil {
				return err
			}
			err = restore(cmd, &o, b, f)
		}
		return aboutBackup(args[0], err)
	}
	return cmd
}

// aboutBackup adds a backup's name to an error, if there is one.
func aboutBackup(name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("restore %s: %w", name, hintOnUnloadable(err))
}

// verifyBackup reads a whole backup, and loads its state if there is room for that.
func verifyBackup(cmd *cobra.Command, b *backup.File, maxMemory int) error {
	b.PrepareLoad(roomToLoad(maxMemory))
	if err := whileReading(cmd, b, b.Check); err != nil {
		return err
	}
	loaded, err := b.Load(cmd.Context())
	if err != nil {
		return err
	}

	fmt.Fprintln(cmd.OutOrStdout(), "valid:", describeBackup(b))
	noteUnlessLoaded(cmd.ErrOrStderr(), loaded)
	return nil
}

// checkBackup verifies a whole backup, and prints the members of its cluster.
func checkBackup(cmd *cobra.Command, b *backup.File, maxMemory int) error {
	if err := verifyBackup(cmd, b, maxMemory); err != nil {
		return err
	}

	describeSaved(cmd.ErrOrStderr(), b)
	t := output.NewTable(cmd.OutOrStdout(), "NODE\tADDRESS\tKEY")
	list := b.List

	// The first member list has no addresses, but the address book that the cluster was founded
	// with has them.
	if list.Number == 1 {
		list = booklist.Of(b.Founding)
	}
	for _, m := range list.Members {
		fmt.Fprintf(t, "%d\t%s\t%s\n", m.Number, m.Addr, addressbook.Fingerprint(m.Key))
	}
	return t.Flush()
}

// whileReading calls read, and meanwhile shows how much of the backup has been read.
func whileReading(cmd *cobra.Command, b *backup.File, read func() error) error {
	return output.WithProgress(cmd.ErrOrStderr(), func() string { return "reading, " + b.Progress() }, read)
}

// identifyWithoutData returns the member that a node is by its address book and key alone.
func identifyWithoutData(o foxmq.Options) (*identity.Identity, error) {
	dataDir := o.DataDir
	o.DataDir = deploy.NoData(dataDir)
	id, err := nodeconfig.LoadIdentity(&o, true)
	if err != nil {
		return nil, err
	}
	if id.Alone || dataDir == "" {
		return nil, fmt.Errorf("--%s needs an address book and --data-dir", deploy.IgnoreDataFlag)
	}

	id.DataDir = dataDir
	return id, nil
}

func identify(o *foxmq.Options, ignoreData bool) (*identity.Identity, error) {
	if ignoreData {
		return identifyWithoutData(*o)
	}
	return nodeconfig.LoadIdentity(o, false)
}

// restore replaces the node's stored data with a backup.
func restore(cmd *cobra.Command, o *foxmq.Options, b *backup.File, f restoreFlags) error {
	id, err := identify(o, f.ignoreData)
	if err != nil {
		return err
	}
	if id.Follower {
		return hint.With(fmt.Errorf("%s belongs to a follower, which takes no backup", id.DataDir),
			"restore it on the members; their followers then fetch the state from them")
	}

	newCluster, err := startsNewCluster(id, b, f.NewCluster)
	if err != nil {
		return err
	}

	var loaded bool
	b.PrepareLoad(roomToLoad(o.MaxMemory))
	b.Accept = func() (err error) {
		loaded, err = b.Load(cmd.Context())
		if err != nil || newCluster || f.OldRights {
			return err
		}
		return checkRevivedMembers(o.Dir, b)
	}

	r, err := store.Replace(id.DataDir)
	if err != nil {
		return hint.On(err, store.ErrInUse, "stop the node first")
	}

	advise := warnOfMemory(cmd.ErrOrStderr(), b, o.MaxMemory)
	var aside string
	err = whileReading(cmd, b, func() (err error) { aside, err = b.Restore(r, id, newCluster); return err })
	if err := errors.Join(err, r.Close()); err != nil {
		return err
	}
	advise()
	restoreMarks(cmd.ErrOrStderr(), id.DataDir, b) // before the files get their owner
	if err := files.InheritOwners(id.DataDir); err != nil {
		output.Warn(cmd.ErrOrStderr(), err.Error()+"; give "+id.DataDir+" and its contents to the node's user")
	}

	out := cmd.OutOrStdout()
	fmt.Fprintf(out, "restored in %s: %s\n", id.DataDir, describeBackup(b))
	noteUnlessLoaded(cmd.ErrOrStderr(), loaded)
	if aside != "" {
		fmt.Fprintln(out, "what was there before is in", aside)
		fmt.Fprintln(cmd.ErrOrStderr(), "remove that directory when nobody needs it: the node lacks its disk space")
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "left out: whatever was acknowledged after the backup")
	describeRestored(cmd.ErrOrStderr(), b.History)
	fmt.Fprintf(cmd.ErrOrStderr(), "left out: the configuration; %s needs your settings, users.toml, "+
		"permissions.toml, tokens, secrets, and certificate or authority_N.pem\n", o.Dir)
	noteMissingRules(cmd.ErrOrStderr(), o.Dir)
	if ahead := time.Duration(b.Ahead); ahead > clock.Tolerance {
		output.Warn(cmd.ErrOrStderr(), fmt.Sprintf("the cluster continues %v ahead of this machine's clock; "+
			"if that clock is right, run foxmq set-time after the start", ahead.Round(time.Second)))
	}

	output.Warn(cmd.ErrOrStderr(),
		"cluster users and bans are as in the backup: whoever was removed or banned since can "+
			"log in again, and old passwords work; keep clients away from all nodes until you have repeated these changes")
	fmt.Fprintln(cmd.ErrOrStderr(), "left out: the packet IDs that subscribers at QoS 2 still hold; "+
		"let these connect once with a clean start, or they may drop new messages")
	if len(b.Invitations) > 0 && !newCluster && !slices.ContainsFunc(id.RevokedFiles(), files.Exists) {
		output.Warn(cmd.ErrOrStderr(),
			"this node knows of no revoked invitation; if you have revoked one since the backup, "+
				"check foxmq invite list after the start, and repeat foxmq invite revoke")
	}

	if newCluster {
		warnOfAbandonedSessions(cmd.ErrOrStderr(), b.Founding, b.Bridges)
	}

	restoreTrust(cmd.ErrOrStderr(), o.Dir, id, b, newCluster)
	if newCluster && b.Rules.Restricts() {
		return nil // these rules name no new key, so nobody is served before the vote anyway
	}
	return trustvote.MarkRestored(id.DataDir)
}

// restoreMarks gives the node the backup's rules of the users of users.toml, which limit them after
// their removal. It warns if the node may lack such rules.
func restoreMarks(out io.Writer, dataDir string, b *backup.File) {
	path := filepath.Join(dataDir, removed.File)
	known, err := removed.Names(dataDir)
	if err != nil {
		output.Warn(out, err.Error()+"; put back an intact, readable copy, or delete it and restore again")
		return
	}

	if err := removed.Restore(dataDir, b.Marks); err != nil {
		output.Warn(out, err.Error()+"; ban the users that were removed from users.toml before clients connect")
		return
	}
	if b.HasMarks || len(known) > 0 {
		return
	}

	output.Warn(out,
		"this node knows of no user that was removed from users.toml; if one can log in without a password, "+
			"put back "+path+" before the start, or ban the user before clients connect")
}

// noteMissingRules says so if a directory lacks the one file whose loss gives clients more rights.
func noteMissingRules(out io.Writer, dir string) {
	if !files.Exists(filepath.Join(dir, config.PermissionsFile)) {
		fmt.Fprintf(out, "%s has no %s: clients without other rules may use every topic\n", dir, config.PermissionsFile)
	}
}

// startsNewCluster reports whether the backup comes from another cluster, so that this node starts
// a new cluster from it. That requires --new-cluster (the parameter "asked"), unless this node and
// the backup's source are both single nodes.
func startsNewCluster(id *identity.Identity, b *backup.File, asked bool) (bool, error) {
	same := id.Founding.Hash() == b.Founding.Hash() || !id.Alone && id.Learn(b.Founding) == nil
	switch present, _ := id.Expected(); {
	case present.Number > 1 && (!same || b.List.Number < present.Number):
		return false, hint.With(fmt.Errorf("the backup was not made under member list %d of this cluster",
			present.Number),
			"make a new address book and new data directories, and restore it there with --new-cluster")
	case same && asked:
		return false, hint.With(errors.New("the backup is of this node's own cluster"), "leave out --new-cluster")
	case same:
		return false, nil
	case asked || id.Alone && len(b.Founding.Members) == 1:
		return true, nil
	case id.Alone:
		return false, hint.With(errors.New("the backup is of a cluster, and there is no address book here"),
			"put the address book and this node's key in place; or use --new-cluster to run this node alone from the backup")
	}
	return false, hint.With(errors.New("the backup is of another cluster: the address book has other keys"),
		"foxmq restore --check shows its cluster; --new-cluster restores it on the nodes of this address book")
}
