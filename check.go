package foxmq

import (
	"context"
	"errors"
	"net"
	"path/filepath"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/users/sources"
	"github.com/foxmq/foxmq/internal/util/logging"
)

// Check reads the files that a Server with valid options would read, and returns all that is wrong with them, not only the first mistake.
// What is merely suspicious is a warning in the log. Check opens no port and writes no file. It looks for the addresses of host names until
// ctx ends.
func (o *Options) Check(ctx context.Context) error {
	i := &instance{options: o, log: logging.Zap(o.Logger)}
	var dirErr error
	if o.Dir != "" {
		dirErr = i.checkDir(ctx)
	}
	found, sourcesErr := sources.Load(o.SourcesFile, i.log.Named("sources"))
	found.Close()
	_, tokenErr := o.adminToken()
	return errors.Join(dirErr, sourcesErr, tokenErr, listener.Check(o.listenerConfig(i.log)))
}

// checkDir checks the files of the configuration directory.
func (i *instance) checkDir(ctx context.Context) error {
	cfg := i.options.identity()
	cfg.LookOnly = true
	var err error
	if i.id, err = identity.Load(cfg); err == nil {
		i.warnAlone()
		i.warnBook(ctx)
		err = store.CheckVersion(i.id.DataDir, level.Highest)
	}
	_, usersErr := i.openUsers()
	_, tokensErr := tokens.List(filepath.Join(i.options.Dir, config.TokensFile))
	return errors.Join(err, usersErr, tokensErr, i.checkBridges())
}

// warnBook warns of addresses by which the nodes will not find each other.
func (i *instance) warnBook(ctx context.Context) {
	path := filepath.Join(i.options.Dir, config.AddressBookFile)
	lookup := func(host string) error {
		addrs, err := net.DefaultResolver.LookupHost(ctx, host)
		if err == nil && len(addrs) == 0 {
			err = errors.New("the name has no address")
		}
		return err
	}
	if book, err := addressbook.Load(path); err == nil { // in the order of the file
		for _, doubt := range book.Doubts(lookup) {
			i.log.Warn("other nodes cannot reach a member", zap.Error(addressbook.Locate(path, doubt)))
		}
	}
	if i.id.Alone || i.id.Book().Later != nil {
		return
	}
	for member, now := range i.id.Locate(identity.ListOf(i.id.Founding).Members) {
		if then := i.id.Founding.Members[member].Addr; then != now.Addr {
			i.log.Warn("a node has moved since the cluster was founded; every node needs this address book",
				zap.String("file", path), zap.Int("node", member), zap.String("from", then), zap.String("to", now.Addr))
		}
	}
}
