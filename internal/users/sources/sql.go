package sources

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/container"
)

// sqlTable has the settings of sources that are asked in SQL.
type sqlTable struct {
	Common
	Server
	Database  string `toml:"database"`
	Preset    string `toml:"preset"`     // the broker whose schema the database uses: emqx or comqtt
	UserQuery string `toml:"user-query"` // overrides the preset's query for a user

	// Overrides the preset's query for rights; with no query, Common.Default decides.
	RightsQuery string `toml:"rights-query"`

	HashAlgorithm HashAlgorithm `toml:"password-hash-algorithm"`
}

// presets holds the queries for the database schemas that other brokers document.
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
	port      string
	parameter func(n int) string // returns the placeholder for the nth parameter of a query
	connector func(c *sqlTable, at *endpoint) (driver.Connector, error)

	// Reports whether a parameter was invalid for its column, so that no row can match.
	invalidParameter func(err error) bool
}

// sqlDatabase is an SQL database that is queried with the operator's queries.
type sqlDatabase struct {
	*dialect
	db        func() *sql.DB // opens the database on the first call
	table     *table
	users     *query
	rightsOf  *query // nil if there is no query for rights
	certified bool   // the database is also asked about clients that log in with a certificate
}

// source opens the source that a TOML table describes.
func (d *dialect) source(t *table, c *sqlTable) (_ Source, err error) {
	preset, ok := presets[c.Preset]
	if !ok {
		return nil, t.fail("preset", "want emqx or comqtt")
	}
	s := &sqlDatabase{dialect: d, table: t}
	user, rights := cmp.Or(c.UserQuery, preset.user), cmp.Or(c.RightsQuery, preset.rights)
	if user == "" {
		return nil, t.fail("user-query", "want a query, or a preset")
	}
	s.users, err = t.query("user-query", user, d.parameter, userColumns)
	if err != nil {
		return nil, err
	}
	if rights != "" {
		s.rightsOf, err = t.query("rights-query", rights, d.parameter, rightsColumns)
		if err != nil {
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
		db.SetConnMaxIdleTime(30 * time.Second) // firewalls silently drop idle connections
		return db
	})

	byClientID := template(user + rights).hasClientID()
	return &stored{database: s, algorithm: algorithm, log: t.log, byClientID: byClientID}, nil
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

// run returns the rows of a query's result. An error names the line of the setting that
// it concerns.
func (s *sqlDatabase) run(ctx context.Context, q *query, l *Login) ([]fields, error) {
	conn, err := s.db().Conn(ctx)
	if err != nil {
		return nil, s.table.fail("server", "%w", tlsutil.WithSetting(err))
	}
	defer conn.Close()
	rows, err := q.run(ctx, conn, l)
	if err != nil {
		return nil, s.table.fail(q.key, "%w", err)
	}
	return rows, nil
}

// query is an SQL query from the settings. A client's input is bound to its parameters, and never
// becomes part of its text.
type query struct {
	key        string // the setting that it comes from
	text       string
	parameters []template
	columns    []string // the allowed columns; the first is required
}

var (
	userColumns   = []string{"password_hash", "salt", "is_superuser", "allow", "username"}
	rightsColumns = []string{"topic", "permission", "action", "qos", "retain", "access"}
)

// query reads a query with placeholders.
func (t *table) query(key, text string, parameter func(n int) string, columns []string) (*query, error) {
	if err := template(text).check(); err != nil {
		return nil, t.fail(key, "%w", err)
	}
	for _, at := range placeholder.FindAllStringIndex(text, -1) {
		if strings.Count(text[:at[0]], "'")%2 == 1 {
			return nil, t.fail(key, "write %s without quotes: it is passed as a parameter", text[at[0]:at[1]])
		}
	}
	q := &query{key: key, columns: columns}
	q.text = placeholder.ReplaceAllStringFunc(text, func(name string) string {
		q.parameters = append(q.parameters, template(name))
		return parameter(len(q.parameters))
	})
	switch {
	case len(q.parameters) == 0:
		return nil, t.fail(key,
			"the query has no placeholder such as ${username}, and would be the same for every client")
	case slices.Contains(q.parameters, "${password}"):
		return nil, t.fail(key,
			"the password is never sent to the database; select password_hash, and the node compares them")
	}
	return q, nil
}

func (q *query) run(ctx context.Context, conn *sql.Conn, l *Login) (all []fields, err error) {
	values := container.Map(q.parameters, func(p template) any { return p.fill(l) })
	rows, err := conn.QueryContext(ctx, q.text, values...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	if err := q.check(columns); err != nil {
		return nil, err
	}
	size := 0
	cells, into := make([]sql.NullString, len(columns)), make([]any, len(columns))
	for i := range cells {
		into[i] = &cells[i]
	}
	for rows.Next() {
		if err := rows.Scan(into...); err != nil {
			return nil, err
		}
		row := fields{}
		for i, name := range columns {
			row[name] = cells[i].String
			size += len(cells[i].String)
		}
		all = append(all, row)
		if size > maxAnswer {
			return nil, errTooLong
		}
	}
	return all, rows.Err()
}

// check validates the column names of the result, and converts them to lower case.
func (q *query) check(columns []string) error {
	for i := range columns {
		columns[i] = strings.ToLower(columns[i])
		if !slices.Contains(q.columns, columns[i]) {
			return fmt.Errorf("the result has a column %s; the allowed columns are %s",
				columns[i], strings.Join(q.columns, ", "))
		}
	}
	if !slices.Contains(columns, q.columns[0]) {
		return fmt.Errorf("the result has no column %s", q.columns[0])
	}
	return nil
}
