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

// database is a store of users, their password hashes and their rights.
type database interface {
	// user returns a user's fields, or nil for an unknown user. The fields are EMQX's
	// password_hash, salt and is_superuser, Comqtt's allow, and username if the database may spell
	// the name differently.
	user(ctx context.Context, l *Login) (fields, error)
	// rights returns a user's rules. Either they have EMQX's fields permission, action, topic,
	// qos and retain, and are in the order in which they apply, or they have Comqtt's fields
	// topic and access.
	rights(ctx context.Context, l *Login) ([]fields, error)
	Close()
}

// fields holds the columns of a row or record, by name. A null value is "".
type fields map[string]string

// stored is a source that checks passwords against the hashes of a database.
type stored struct {
	database
	algorithm passwords.Algorithm
	log       *zap.Logger
	warn      sync.Once // warns about weak hashes

	byClientID bool // a query or key has the client id
}

// Ask implements Source. A client with a certificate needs no password.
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
		if allow, err := u.boolean("allow"); err != nil || !allow {
			return nil, cmp.Or(err, ErrWrong)
		}
	}
	return s.grant(ctx, l, u)
}

func (s *stored) grant(ctx context.Context, l *Login, u fields) (g *Grant, err error) {
	g = &Grant{User: u["username"], ByClientID: s.byClientID}
	g.Superuser = isPositive(u["is_superuser"])
	if !g.Superuser {
		g.Superuser, err = u.boolean("is_superuser")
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
		h, err = s.algorithm.Hash(u["password_hash"], u["salt"])
		if err != nil {
			return badEntry{fmt.Errorf("password hash of %q: %w; see password-hash-algorithm", l.User, err)}
		}
		if weakness := h.Weakness(); weakness != "" {
			s.warn.Do(func() {
				s.log.Warn("password hashes of a user source are weak: who reads them may soon have the passwords",
					zap.String("weakness", weakness))
			})
		}
	}
	return l.verify(ctx, h, h != nil)
}

// boolean reads a field that is true or false. Databases store that as numbers, words or bits.
func (f fields) boolean(name string) (bool, error) {
	switch f[name] {
	case "", "\x00":
		return false, nil
	case "\x01":
		return true, nil
	}
	yes, err := strconv.ParseBool(f[name])
	if err != nil {
		return false, badEntry{fmt.Errorf("%s is neither 0 nor 1", name)}
	}
	return yes, nil
}

// addStored adds the rules from a database. A rule that is not understood is an error, since
// without it the others could allow too much.
func (g *Grant) addStored(rights []fields, who *subject) error {
	add := g.addRow
	if len(rights) > 0 && rights[0]["access"] != "" {
		add = g.addAccess

		// The longest topic comes first; at equal length, wildcards come last.
		slices.SortFunc(rights, func(a, b fields) int {
			return cmp.Or(len(b["topic"])-len(a["topic"]), strings.Compare(b["topic"], a["topic"]))
		})
	}
	for _, r := range rights {
		if err := add(r, who); err != nil {
			return badEntry{fmt.Errorf("rule for %q: %w", r["topic"], err)}
		}
	}
	return nil
}

// addAccess adds a rule in Comqtt's form. Its field access is 0 for no access, 1 to subscribe, 2 to
// publish, and 3 for both.
func (g *Grant) addAccess(r fields, who *subject) error {
	access, err := strconv.ParseUint(r["access"], 10, 2)
	if err != nil {
		return errors.New("access is not a number from 0 to 3")
	}
	if r["permission"] != "" && r["permission"] != "allow" || r["action"]+r["qos"]+r["retain"] != "" {
		return errors.New("access cannot be combined with permission, action, qos or retain")
	}
	return cmp.Or(
		g.add(users.Rule{Allow: access&1 != 0, Subscribe: true, Filter: r["topic"]}, who),
		g.add(users.Rule{Allow: access&2 != 0, Publish: true, Filter: r["topic"]}, who))
}

// addRow adds a rule in EMQX's form.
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

// HashAlgorithm has the settings, named as in EMQX, for password hashes that do not name their
// own algorithm.
type HashAlgorithm struct {
	// One of plain, md5, sha, sha256, sha512, pbkdf2 and bcrypt; Comqtt also has hmac-sha1,
	// hmac-sha256 and hmac-sha512.
	Name string `toml:"name"`

	SaltPosition string  `toml:"salt-position"` // prefix (the default), suffix or disable
	MacFun       string  `toml:"mac-fun"`       // for pbkdf2: md5, sha, sha224, sha256, sha384 or sha512
	Iterations   int     `toml:"iterations"`    // for pbkdf2
	Key          *Secret `toml:"key"`           // for the hmac algorithms
}

func (h *HashAlgorithm) read(t *table) (a passwords.Algorithm, err error) {
	a = passwords.Algorithm{
		Name:       h.Name,
		SaltFirst:  h.SaltPosition != "suffix",
		Unsalted:   h.SaltPosition == "disable",
		Iterations: h.Iterations,
	}
	if !slices.Contains([]string{"", "prefix", "suffix", "disable"}, h.SaltPosition) {
		return a, errors.New("salt-position is neither prefix, suffix nor disable")
	}
	if h.Name == "pbkdf2" {
		a.Name += "-" + h.MacFun
	}
	if a.Name == "sha" || a.Name == "pbkdf2-sha" {
		a.Name += "1"
	}
	if h.Key != nil {
		a.Key, err = t.secret(*h.Key)
		if err != nil {
			return a, err
		}
	}
	return a, a.Check()
}
