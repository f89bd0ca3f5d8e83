package foxmq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/bridge/builtin"
	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/cluster/booklist"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/cluster/trust/trustfile"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/login/removed"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/node/capacity"
	"github.com/foxmq/foxmq/internal/node/revoked"
	"github.com/foxmq/foxmq/internal/platform"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/users/sources"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/logging"
)

// Load returns the Options that foxmq run would use with a configuration directory: its foxmq.toml,
// variables of the environment, and defaults.
func Load(dir string) (Options, error) {
	o := Options{Dir: dir, SourcesFile: filepath.Join(dir, config.SettingsFile)}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	config.Bind(flags, &o)
	if err := config.Merge(flags, os.Getenv, o.SourcesFile); err != nil {
		return Options{}, err
	}

	o.AdminFallback = !flags.Changed("admin-addr")
	return o, nil
}

// LocalCluster returns the Options of n nodes that form a cluster on this machine's loopback. Run
// each with its own Server. The cluster is stored in dir, so another call with the same directory
// returns the same cluster with its data. The nodes' ports are free now, but not reserved: in parallel
// tests, use package foxmqtest.
func LocalCluster(dir string, n int) ([]Options, error) {
	if n < 1 {
		return nil, fmt.Errorf("foxmq: a cluster needs at least 1 node, not %d", n)
	}

	book, err := addressbook.Load(filepath.Join(dir, config.AddressBookFile))
	if errors.Is(err, os.ErrNotExist) {
		book, err = createLocalBook(dir, n)
	}
	if err != nil {
		return nil, err
	}
	if len(book.Members) != n {
		return nil, fmt.Errorf("foxmq: %s has a cluster of %d nodes, not %d", dir, len(book.Members), n)
	}

	all := make([]Options, n)
	for i := range all {
		all[i] = Options{Dir: dir, SecretKeyFile: filepath.Join(dir, addressbook.KeyFile(i))}
	}
	return all, nil
}

// createLocalBook writes an address book with free ports, and the members' keys.
func createLocalBook(dir string, n int) (*addressbook.Book, error) {
	addrs := make([]string, n)
	for i := range addrs {
		l, err := net.ListenPacket("udp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer l.Close() // keep all ports open until the end, so that none is chosen twice
		addrs[i] = l.LocalAddr().String()
	}

	book, keys, err := addressbook.Generate(addrs)
	if err != nil {
		return nil, err
	}
	return book, addressbook.Write(dir, book, keys, false)
}

// Check reads the files that a Server with these options, which must be valid, would read. It
// returns all mistakes in the files, and logs a warning for anything that is only suspicious. It
// opens no port and writes no file. The context limits the DNS lookups.
func (o *Options) Check(ctx context.Context) error {
	resolved := *o
	_ = resolved.resolve() // Validate reports that
	o = &resolved

	i := &instance{options: o, log: logging.Zap(o.Logger)}
	var dirErr error
	if o.Dir != "" {
		dirErr = i.checkDir(ctx)
	}

	var sourcesErr error
	i.sources, sourcesErr = sources.Load(o.SourcesFile, i.log.Named("sources"))
	o.warnOfFilters(i.sources, i.log)
	i.warnOfOpenLogins()
	i.sources.Close()

	asked, limitsErr := capacity.LoadLimits(o.Limits, o.SourcesFile, i.log)
	o.warnOfIdle(i.id, asked.Wanted(), i.log)
	o.warnOfBuffers(o.memoryLimit(platform.From(ctx)), i.log)

	_, tokenErr := o.adminToken()
	certErr := listener.CheckCertificates(o.listenerConfig(i.log))
	return errors.Join(dirErr, sourcesErr, limitsErr, tokenErr, certErr)
}

// warnOfFilters logs the filters without effect in the settings and in the files of user sources.
func (o *Options) warnOfFilters(found *sources.Sources, log *zap.Logger) {
	found.WarnOfRules(o.topics())
	for _, filter := range o.KeepStreamExcept {
		if why := topic.NoEffect(filter, topic.Stream, o.topics()); why != "" {
			log.Warn("filter of keep-stream-except has no effect: "+why, zap.String("filter", filter))
		}
	}
}

// warnOfUnlimitedSources warns of sources whose users may do everything, if permissions.toml looks as
// if it limited them.
func (i *instance) warnOfUnlimitedSources() {
	names := i.sources.WithoutACL()
	if len(names) == 0 || i.users == nil {
		return
	}
	if entries, others := i.users.Permissions(); len(entries) == 0 && others.Open() {
		return
	}

	for _, name := range names {
		i.log.Warn("permissions do not limit a Mosquitto source without acl-file; its users may do everything",
			zap.String("file", filepath.Join(i.options.Dir, config.PermissionsFile)), zap.String("source", name),
			zap.String("hint", "give the source an acl-file in "+config.SettingsFile))
	}
}

func (i *instance) checkDir(ctx context.Context) error {
	cfg := i.options.identity()
	cfg.LookOnly = true
	var err error
	i.id, err = identity.Load(cfg)
	if err == nil {
		i.id.WarnOfKeyFile(i.log, i.options.TLSCertFile, i.options.AdminTLSCertFile)
		i.warnAlone()
		i.warnUnreachable(ctx)
		historySettings(i.options, filepath.Join(i.id.DataDir, store.HistoryDir), i.log)
		err = errors.Join(i.checkData(), i.checkBackupDir())
	}

	usersErr := i.openLogins()
	if err == nil && usersErr == nil {
		i.logins.CheckPermissions(i.id.DataDir)
	}
	_, tokensErr := tokens.List(filepath.Join(i.options.Dir, config.TokensFile))
	return errors.Join(err, usersErr, tokensErr, i.checkBridges(), i.checkTrustFile())
}

// checkData returns the errors in those small files of the data directory that would stop a start.
// It leaves the log and the state to foxmq log verify.
func (i *instance) checkData() error {
	dir := i.id.DataDir
	if err := store.CheckVersion(dir, level.Highest); err != nil {
		return err // the other files may have a later format
	}

	_, notesErr := store.ReadNotes(dir)
	_, _, indexErr := store.ReadBackupIndex(dir)
	_, marksErr := removed.Names(dir)
	_, revokedErr := revoked.Open(i.log, i.id.RevokedFiles()...)
	return errors.Join(notesErr, indexErr, marksErr, revokedErr)
}

// checkTrustFile returns why a member would not vote for its trust.toml, if it has one.
func (i *instance) checkTrustFile() error {
	if i.id != nil && i.id.Follower {
		return nil // it ignores the file
	}

	file, err := trustfile.Read(filepath.Join(i.options.Dir, config.TrustFile))
	if err != nil {
		return files.UnlessMissing(err)
	}
	for _, warning := range file.Warnings() {
		i.log.Warn(warning)
	}
	if i.id == nil || i.id.Founding == nil { // the members have no keys yet
		return file.CheckAlone()
	}

	var members []trust.Fingerprint
	for _, m := range booklist.Of(cmp.Or(i.id.Book(), i.id.Founding)).Members {
		members = append(members, trust.FingerprintOfKey(m.Key))
	}
	return file.CheckMembers(members)
}

// warnUnreachable warns of addresses in the address book that other nodes cannot reach, or that
// changed since the cluster was founded.
func (i *instance) warnUnreachable(ctx context.Context) {
	path := filepath.Join(i.options.Dir, config.AddressBookFile)
	lookup := func(host string) error {
		addrs, err := net.DefaultResolver.LookupHost(ctx, host)
		if err == nil && len(addrs) == 0 {
			err = errors.New("the name has no address")
		}
		return err
	}

	// Load the book again, to have the members in the file's order.
	if book, err := addressbook.Load(path); err == nil {
		for _, doubt := range book.Unreachable(lookup) {
			i.log.Warn("other nodes cannot reach a member", zap.Error(addressbook.Locate(path, doubt)))
		}
	}

	if i.id.Alone || i.id.Follower || i.id.Book().Later != nil {
		return
	}
	for member, now := range i.id.Locate(booklist.Of(i.id.Founding).Members) {
		if then := i.id.Founding.Members[member].Addr; then != now.Addr {
			i.log.Warn("a node has moved since the cluster was founded; every node needs this address book",
				zap.String("file", path), zap.Int("node", member), zap.String("from", then), zap.String("to", now.Addr))
		}
	}
}

// checkBridges checks bridges.toml if there is one, and warns of rules without effect and of
// secrets that this node lacks.
func (i *instance) checkBridges() error {
	file := filepath.Join(i.options.Dir, spec.File)
	text, err := files.ReadText(file)
	if err != nil {
		return files.UnlessMissing(err)
	}

	plans, err := spec.Parse(file, text)
	for _, p := range plans {
		p.LogWarnings(i.options.topics(), i.log)
		connector.WarnOfCertificates(i.secretsDir(), p.Connector, i.log)
		if _, err := p.Load(builtin.Load, "", i.secretsDir(), nil); err != nil {
			i.log.Warn("this node cannot take the bridge", zap.String("bridge", p.Name), zap.Error(err))
		}
	}
	return err
}
