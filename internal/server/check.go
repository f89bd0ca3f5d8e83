package server

import (
	"cmp"
	"context"
	"errors"
	"net"
	"path/filepath"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/bridge/builtin"
	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/broker/expiry"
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
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/users/sources"
	"github.com/foxmq/foxmq/internal/util/files"
)

// Check reads the files that a Server would read, and returns all mistakes in them. It logs a warning
// for anything that is only suspicious. It opens no port and writes no file.
func Check(ctx context.Context, c Config) error {
	i := &Instance{config: &c, log: c.Log}
	var dirErr error
	if c.Dir != "" {
		dirErr = i.checkDir(ctx)
	}

	var sourcesErr error
	i.sources, sourcesErr = sources.Load(c.SourcesFile, i.log.Named("sources"))
	c.warnOfFilters(i.sources)
	i.warnOfOpenLogins()
	i.sources.Close()

	asked, limitsErr := capacity.LoadLimits(c.Limits, c.SourcesFile, i.log)
	c.Settings.Check(c.facts(ctx, i.id, asked))

	_, expiryErr := expiry.Load(c.MessageExpiry, c.SourcesFile, i.log)
	_, tokenErr := c.adminToken()
	return errors.Join(dirErr, sourcesErr, limitsErr, expiryErr, tokenErr, i.checkCertificates(), c.checkAddresses())
}

// checkCertificates reads the listeners' certificates, of which the node's may be for its own key.
func (i *Instance) checkCertificates() error {
	c := i.config.Listeners
	switch {
	case i.id != nil:
		c.Key = i.id.Key
	case i.config.Dir != "" && c.TLSKeyFile == "":
		c.TLSCertFile = "" // checkDir has said why the node's key is unknown
	}
	return listener.CheckCertificates(c)
}

func (c *Config) warnOfKeyFile(id *identity.Identity) {
	id.WarnOfKeyFile(c.Log, c.Listeners.TLSCertFile, c.Listeners.AdminTLSCertFile)
}

// warnOfFilters logs the filters without effect in the settings and in the files of user sources.
func (c *Config) warnOfFilters(found *sources.Sources) {
	found.WarnOfRules(c.Topics)
	for _, filter := range c.History.Except {
		if why := topic.NoEffect(filter, topic.Stream, c.Topics); why != "" {
			c.Log.Warn("filter of keep-stream-except has no effect: "+why, zap.String("filter", filter))
		}
	}
}

// warnOfUnlimitedSources warns of sources whose users may do everything, if permissions.toml looks as
// if it limited them.
func (i *Instance) warnOfUnlimitedSources() {
	names := i.sources.WithoutACL()
	if len(names) == 0 || i.users == nil {
		return
	}
	if entries, others := i.users.Permissions(); len(entries) == 0 && others.Open() {
		return
	}

	for _, name := range names {
		i.log.Warn("permissions do not limit a Mosquitto source without acl-file; its users may do everything",
			zap.String("file", filepath.Join(i.config.Dir, config.PermissionsFile)), zap.String("source", name),
			zap.String("hint", "give the source an acl-file in "+config.SettingsFile))
	}
}

func (i *Instance) checkDir(ctx context.Context) error {
	cfg := i.config.identity()
	cfg.LookOnly = true
	var err error
	i.id, err = identity.Load(cfg)
	if err == nil {
		i.config.warnOfKeyFile(i.id)
		i.warnAlone()
		i.warnUnreachable(ctx)
		historySettings(i.config.History, filepath.Join(i.id.DataDir, store.HistoryDir), i.log)
		err = errors.Join(i.checkData(), i.checkBackupDir())
	}

	usersErr := i.openLogins()
	if err == nil && usersErr == nil {
		i.logins.CheckPermissions(i.id.DataDir)
	}
	_, tokensErr := tokens.List(filepath.Join(i.config.Dir, config.TokensFile))
	return errors.Join(err, usersErr, tokensErr, i.checkBridges(), i.checkTrustFile())
}

// checkData returns the errors in those small files of the data directory that would stop a start.
// It leaves the log and the state to foxmq log verify.
func (i *Instance) checkData() error {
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
func (i *Instance) checkTrustFile() error {
	if i.id != nil && i.id.Follower {
		return nil // it ignores the file
	}

	file, err := trustfile.Read(filepath.Join(i.config.Dir, config.TrustFile))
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
func (i *Instance) warnUnreachable(ctx context.Context) {
	path := filepath.Join(i.config.Dir, config.AddressBookFile)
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
func (i *Instance) checkBridges() error {
	file := filepath.Join(i.config.Dir, spec.File)
	text, err := files.ReadText(file)
	if err != nil {
		return files.UnlessMissing(err)
	}

	plans, err := spec.Parse(file, text)
	for _, p := range plans {
		p.LogWarnings(i.config.Topics, i.log)
		connector.WarnOfCertificates(i.secretsDir(), p.Connector, p.Traits.Encrypted, i.log)
		if _, err := p.Load(builtin.Load, "", i.secretsDir(), nil); err != nil {
			i.log.Warn("this node cannot take the bridge", zap.String("bridge", p.Name), zap.Error(err))
		}
	}
	return err
}
