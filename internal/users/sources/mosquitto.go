package sources

import (
	"context"

	"github.com/foxmq/foxmq/internal/users/mosquitto"
	"github.com/foxmq/foxmq/internal/users/passwords"
)

// mosquittoTable are the keys of a source of type mosquitto.
type mosquittoTable struct {
	Common
	PasswordFile   string            `toml:"password-file"`
	ACLFile        string            `toml:"acl-file"`        // default: everything is allowed
	Version        mosquitto.Version `toml:"version"`         // of Mosquitto, for patterns; default: 2.0
	AllowAnonymous bool              `toml:"allow-anonymous"` // clients without a user name may log in, with the first rules of the ACL file
}

// mosquittoSource decides by Mosquitto's files.
type mosquittoSource struct {
	files     *mosquitto.Files
	anonymous bool
}

func newMosquitto(t *table) (Source, error) {
	c, err := decode[mosquittoTable](t)
	if err != nil {
		return nil, err
	}
	if c.PasswordFile == "" {
		return nil, t.fail("password-file", "want the path of Mosquitto's password_file")
	}
	if c.Version != "" && c.Version != mosquitto.Version20 && c.Version != mosquitto.Version21 {
		return nil, t.fail("version", "want %q or %q", mosquitto.Version20, mosquitto.Version21)
	}
	files, err := mosquitto.Open(c.PasswordFile, c.ACLFile, c.Version, t.log)
	if err != nil {
		return nil, t.fail("type", "%w", err)
	}
	return &mosquittoSource{files, c.AllowAnonymous}, nil
}

func (m *mosquittoSource) admitsAnonymous() bool { return m.anonymous }

// Rights implements Directory.
func (m *mosquittoSource) Rights(ctx context.Context, l *Login) (*Grant, error) {
	certified := *l
	certified.Certified = true
	return m.Ask(ctx, &certified)
}

// Ask implements Source.
func (m *mosquittoSource) Ask(ctx context.Context, l *Login) (*Grant, error) {
	h, listed, known := m.files.User(l.User)
	if !listed || l.Certified {
		return m.recheck(l, nil)
	}
	if err := l.verify(ctx, h, known); err != nil {
		return nil, err
	}
	return m.recheck(l, h)
}

// recheck implements fileBased. A certificate replaces the password of a user in the file.
func (m *mosquittoSource) recheck(l *Login, proven *passwords.Hash) (*Grant, error) {
	h, listed, known := m.files.User(l.User)
	switch {
	case l.User == "" && !m.anonymous, l.User != "" && !listed:
		return nil, ErrUnknown
	case l.User != "" && !l.Certified && (!known || proven == nil || !h.Equal(proven)):
		return nil, ErrWrong
	}
	rules, open := m.files.Rules(l.User, l.ClientID)
	return &Grant{Rules: rules, Superuser: open, hash: proven}, nil
}

func (m *mosquittoSource) refresh(force bool) bool { return m.files.Refresh(force) }
