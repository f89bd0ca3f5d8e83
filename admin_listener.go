package foxmq

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/util/files"
)

// listenAdmin opens the admin listener with its tokens and its certificate. If nobody has chosen its port, a free one will do.
func (i *instance) listenAdmin(cfg admin.Config) (*admin.Server, error) {
	if err := i.openTokens(&cfg); err != nil {
		return nil, err
	}
	cfg.TLS = i.listeners.AdminTLS()
	s, err := admin.Listen(cfg)
	if err != nil && i.options.AdminFallback {
		holder := listener.PortHolder(err)
		host, _, _ := net.SplitHostPort(admin.DefaultAddr)
		cfg.Addr = net.JoinHostPort(host, "0")
		if s, err = admin.Listen(cfg); err == nil {
			cfg.Logger.Warn("the default admin port is taken, so this node listens on a free one", zap.Stringer("admin_addr", s.Addr()),
				zap.String("taken_by", holder), zap.String("hint", "name it to commands with --admin-addr, or start the node with a port of your choice"))
		}
	}
	if err != nil {
		return nil, listener.ExplainInUse(err, "admin-addr")
	}
	if cfg.Open {
		i.keepToken(s)
	}
	if err := i.noteFallback(s.Addr().String()); err != nil {
		cfg.Logger.Warn("cannot note the admin address for commands; name it with --admin-addr", zap.Error(err))
	}
	return s, nil
}

// noteFallback tells commands where the admin listener is, if it has taken a free port. The note stays when the node stops: a
// command that is meant for this node must fail then, and not reach the node that has the default port.
func (i *instance) noteFallback(addr string) error {
	path := filepath.Join(i.id.DataDir, admin.FallbackFile)
	if i.options.AdminFallback && addr != admin.DefaultAddr {
		return files.Write(files.File{Path: path, Data: []byte(addr + "\n"), Mode: 0o644})
	}
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
