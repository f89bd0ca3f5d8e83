package sources

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"strings"
	"sync"
	"time"
)

// sqlTable are the keys of sources that are asked in SQL.
type sqlTable struct {
	Common
	Server
	Database      string        `toml:"database"`
	Preset        string        `toml:"preset"`       // the broker whose schema the database has
	UserQuery     string        `toml:"user-query"`   // overrides the preset's
	RightsQuery   string        `toml:"rights-query"` // overrides the preset's; without either, the source's default decides
	HashAlgorithm HashAlgorithm `toml:"password-hash-algorithm"`
}

// presets are queries for the tables that the documentation of other brokers has.
var presets = map[string]struct{ user, rights string }{
	"": {},
	"emqx": {
		"SELECT username, password_hash, salt, is_superuser FROM mqtt_user WHERE username = ${username}",
		"SELECT permission, action, topic, qos, retain FROM mqtt_acl WHERE username = ${username} ORDER BY id",
	},
	"comqtt": {
		"SELECT username, password AS password_hash, allow FROM auth WHERE username = ${username}",
		"SELECT topic, access FROM acl WHERE username = ${username}",
	},
}

// dialect has the differences between SQL databases.
type dialect struct {
	port             string
	parameter        func(n int) string // how a query refers to its nth parameter
	connector        func(c *sqlTable, at *endpoint) (driver.Connector, error)
	invalidParameter func(err error) bool // whether a parameter is invalid for its column, which means that no row matches
}

// sqlDatabase is asked with the operator's queries.
type sqlDatabase struct {
	*dialect
	db        func() *sql.DB // opens it the first time
	table     *table
	users     *query
	rightsOf  *query // nil: there are none
	certified bool   // it is asked about clients with a certificate
}

// source makes a source.
func (d *dialect) source(t *table) (Source, error) {
	c, err := decode[sqlTable](t)
	if err != nil {
		return nil, err
	}
	preset, ok := presets[c.Preset]
	if !ok {
		return nil, t.fail("preset", "want emqx or comqtt")
	}
	s := &sqlDatabase{dialect: d, table: t}
	user, rights := cmp.Or(c.UserQuery, preset.user), cmp.Or(c.RightsQuery, preset.rights)
	if user == "" {
		return nil, t.fail("user-query", "want a query, or a preset")
	}
	if s.users, err = t.query("user-query", user, d.parameter, userColumns); err != nil {
		return nil, err
	}
	if rights != "" {
		if s.rightsOf, err = t.query("rights-query", rights, d.parameter, rightsColumns); err != nil {
			return nil, err
		}
	}
	s.certified = strings.Contains(user+rights, certificateName)
	algorithm, err := c.HashAlgorithm.read(t)
	if err != nil {
		return nil, t.fail("password-hash-algorithm", "%w", err)
	}
	at, err := t.endpoint(&c.Server, d.port)
	if err != nil {
		return nil, err
	}
	connector, err := d.connector(c, &at)
	if err != nil {
		return nil, t.fail("server", "%w", err)
	}
	s.db = sync.OnceValue(func() *sql.DB {
		db, most := sql.OpenDB(connector), cmp.Or(c.MaxRequests, defaultRequests)
		db.SetMaxOpenConns(most)
		db.SetMaxIdleConns(most)
		db.SetConnMaxIdleTime(30 * time.Second) // firewalls forget connections
		return db
	})
	return &stored{database: s, algorithm: algorithm, log: t.log}, nil
}

func (s *sqlDatabase) Close() { _ = s.db().Close() }

func (s *sqlDatabase) user(ctx context.Context, l *Login) (fields, error) {
	if l.Certified && !s.certified {
		return nil, nil
	}
	rows, err := s.run(ctx, s.users, l)
	if err != nil && s.invalidParameter(err) {
		return nil, nil
	}
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	return rows[0], nil
}

func (s *sqlDatabase) rights(ctx context.Context, l *Login) ([]fields, error) {
	if s.rightsOf == nil {
		return nil, nil
	}
	return s.run(ctx, s.rightsOf, l)
}

// run returns the rows of a query's result. An error names the line of the setting that it concerns.
func (s *sqlDatabase) run(ctx context.Context, q *query, l *Login) ([]fields, error) {
	conn, err := s.db().Conn(ctx)
	if err != nil {
		return nil, s.table.fail("server", "%w", withHint(err))
	}
	defer conn.Close()
	rows, err := q.run(ctx, conn, l)
	if err != nil {
		return nil, s.table.fail(q.key, "%w", err)
	}
	return rows, nil
}
