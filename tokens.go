package foxmq

import (
	"errors"
	"path/filepath"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/tokens"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// adminToken returns the token that the operator has set, if the address may do with that.
func (o *Options) adminToken() (string, error) {
	token, err := config.Token(o.AdminToken, o.AdminTokenFile)
	if err != nil || o.AdminAddr == "" {
		return token, err
	}
	if _, err = admin.Resolve(o.AdminAddr, token == ""); errors.Is(err, admin.ErrPublic) {
		err = hint.With(err, "--admin-token-file FILE or FOXMQ_ADMIN_TOKEN sets a token; --admin-addr 127.0.0.1:9883 is for this "+
			"machine alone")
	}
	return token, err
}

// openTokens tells the admin listener who may use it. A node that was given no token makes its own.
func (i *instance) openTokens(cfg *admin.Config) error {
	token, err := i.options.adminToken()
	if err != nil {
		return err
	}
	if cfg.Open = token == ""; cfg.Open {
		if i.server.token == "" {
			i.server.token = tokens.Own(i.id.DataDir)
		}
		token = i.server.token
		if cfg.TokenFile, err = filepath.Abs(filepath.Join(i.id.DataDir, tokens.OwnFile)); err != nil {
			return err
		}
	}
	i.tokens, err = tokens.Open(token, filepath.Join(i.options.Dir, config.TokensFile), cfg.Logger)
	cfg.Identify = i.tokens.Identify
	return err
}

// keepToken writes the token that the node has made to where the commands find it. A full disk keeps no node from its work.
func (i *instance) keepToken(s *admin.Server) {
	if err := tokens.Keep(i.id.DataDir, i.server.token, s.Addr().String()); err != nil {
		i.log.Error("cannot save the admin token; set one with --admin-token-file", zap.Error(err))
	}
}
