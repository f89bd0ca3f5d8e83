package sources

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/passwords"
)

// database has users, with the hashes of their passwords, and their rights.
type database interface {
	// user returns nil for an unknown one. The names of its fields are password_hash, salt and is_superuser, as EMQX has them, allow,
	// which is Comqtt's, and username, if the database may have spelled the name otherwise.
	user(ctx context.Context, l *Login) (fields, error)
	// rights returns fields with the names permission, action, topic, qos and retain, as EMQX has them, in the order in which they
	// apply, or topic and access, as Comqtt has them.
	rights(ctx context.Context, l *Login) ([]fields, error)
	Close()
}

// fields are what a row or a record has. Null is "".
type fields map[string]string

// stored is a source that checks passwords against the hashes of a database.
type stored struct {
	database
	algorithm passwords.Algorithm
	log       *zap.Logger
	warn      sync.Once // about weak hashes
}

// Ask implements Source. A certificate replaces the password.
func (s *stored) Ask(ctx context.Context, l *Login) (*Grant, error) {
	return s.ask(ctx, l, l.Certified)
}

// Rights implements Directory.
func (s *stored) Rights(ctx context.Context, l *Login) (*Grant, error) { return s.ask(ctx, l, true) }

func (s *stored) ask(ctx context.Context, l *Login, proven bool) (*Grant, error) {
	u, err := s.user(ctx, l)
	if err != nil {
		return nil, err
	}
	if u == nil {
		return nil, ErrUnknown
	}
	if !proven {
		if err := s.check(ctx, l, u); err != nil {
			return nil, err
		}
	}
	if _, set := u["allow"]; set {
		if allow, err := u.truth("allow"); err != nil || !allow {
			return nil, cmp.Or(err, ErrWrong)
		}
	}
	return s.grant(ctx, l, u)
}

func (s *stored) grant(ctx context.Context, l *Login, u fields) (g *Grant, err error) {
	g = &Grant{User: u["username"]}
	if g.Superuser = isPositive(u["is_superuser"]); !g.Superuser {
		g.Superuser, err = u.truth("is_superuser")
	}
	if err != nil || g.Superuser {
		return g, err
	}
	rights, err := s.rights(ctx, l)
	if err != nil {
		return nil, err
	}
	return g, g.addStored(rights, &subject{Login: l, user: g.User})
}

// check returns nil if the password is right.
func (s *stored) check(ctx context.Context, l *Login, u fields) (err error) {
	var h *passwords.Hash
	if u["password_hash"] != "" {
		if h, err = s.algorithm.Hash(u["password_hash"], u["salt"]); err != nil {
			return fmt.Errorf("password hash of %q: %w; see password-hash-algorithm", l.User, err)
		}
		if weakness := h.Weakness(); weakness != "" {
			s.warn.Do(func() {
				s.log.Warn("password hashes of a user source are weak: who reads them may soon have the passwords", zap.String("weakness", weakness))
			})
		}
	}
	return l.verify(ctx, h, h != nil)
}

// truth reads a field that is yes or no. Databases have that as numbers, words and bits.
func (f fields) truth(name string) (bool, error) {
	switch f[name] {
	case "", "\x00":
		return false, nil
	case "\x01":
		return true, nil
	}
	yes, err := strconv.ParseBool(f[name])
	if err != nil {
		return false, fmt.Errorf("%s is neither 0 nor 1", name)
	}
	return yes, nil
}

// addStored adds the rights that a database has. One that is not understood is an error, since without it the others could allow too
// much.
func (g *Grant) addStored(rights []fields, who *subject) error {
	add := g.addRow
	if len(rights) > 0 && rights[0]["access"] != "" {
		add = g.addAccess
		slices.SortFunc(rights, func(a, b fields) int { // the longest that matches decides, and of equal ones a wildcard last
			return cmp.Or(len(b["topic"])-len(a["topic"]), strings.Compare(b["topic"], a["topic"]))
		})
	}
	for _, r := range rights {
		if err := add(r, who); err != nil {
			return badRule{fmt.Errorf("right to %q: %w", r["topic"], err)}
		}
	}
	return nil
}

// addAccess adds a right of Comqtt: 0 is none, 1 to subscribe, 2 to publish, and 3 both.
func (g *Grant) addAccess(r fields, who *subject) error {
	access, err := strconv.ParseUint(r["access"], 10, 2)
	if err != nil {
		return errors.New("access is not a number from 0 to 3")
	}
	if r["permission"] != "" && r["permission"] != "allow" || r["action"]+r["qos"]+r["retain"] != "" {
		return errors.New("access does not go with permission, action, qos or retain")
	}
	return cmp.Or(
		g.add(users.Rule{Allow: access&1 != 0, Subscribe: true, Filter: r["topic"]}, who),
		g.add(users.Rule{Allow: access&2 != 0, Publish: true, Filter: r["topic"]}, who))
}

// addRow adds a right of EMQX.
func (g *Grant) addRow(row fields, who *subject) error {
	if row["action"] == "" {
		return errors.New("it has no action")
	}
	r, err := ruleOf(row)
	if err != nil {
		return err
	}
	r.Filter, r.Exact = strings.CutPrefix(row["topic"], "eq ")
	return g.add(r, who)
}
