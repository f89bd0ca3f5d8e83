//go:build !foxmq_light

package sqlconn

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/foxmq/foxmq/internal/util/sqlconfig"
)

// postgreSQL is the dialect of PostgreSQL. It keeps no state in the server's session, so that a
// pooler may give each transaction another one.
type postgreSQL struct{ *session }

// pinnedOptions keep the node's environment from changing how the bridge connects.
const pinnedOptions = "sslrootcert='' sslcertmode=allow sslnegotiation=postgres channel_binding=prefer " +
	"require_auth='' connect_timeout=0 min_protocol_version=3.0 max_protocol_version=3.0"

func (*postgreSQL) connector(server sqlconfig.Server, dial dialer) (driver.Connector, error) {
	config, err := server.PostgreSQL(pinnedOptions)
	if err != nil { // no option can turn off this variable
		return nil, fmt.Errorf("unset PGSERVICE in the node's environment: %w", cmp.Or(errors.Unwrap(err), err))
	}

	config.RuntimeParams["client_encoding"] = "UTF8"
	config.DialFunc = dial
	config.LookupFunc = func(_ context.Context, host string) ([]string, error) {
		return []string{host}, nil // the dialer resolves it
	}
	return stdlib.GetConnector(*config), nil
}

// configure refuses other encodings, in which a payload such as "\u00e9" makes the INSERT fail.
func (p *postgreSQL) configure(ctx context.Context) error {
	values, err := p.query(ctx, "SHOW server_encoding")
	if encoding := strings.Join(values, ""); err == nil && encoding != "UTF8" {
		return fmt.Errorf("the database has the encoding %s; create one with ENCODING 'UTF8' TEMPLATE template0",
			encoding)
	}
	return err
}

// begin also turns off deferred constraints, whose failure at COMMIT would not show the row.
func (p *postgreSQL) begin(ctx context.Context) error {
	_, err := p.exec(ctx, fmt.Sprintf("BEGIN ISOLATION LEVEL READ COMMITTED; SET CONSTRAINTS ALL IMMEDIATE; "+
		"SET LOCAL idle_in_transaction_session_timeout = %d", p.idleLimit().Milliseconds()))
	return err
}

// identify also refuses a table whose rows would vanish while the position stays.
func (p *postgreSQL) identify(ctx context.Context, t table) (string, error) {
	values, err := p.query(ctx, "SELECT oid::text, relpersistence::text FROM pg_class WHERE oid = to_regclass(?)",
		p.quote(t))
	if err != nil || len(values) == 0 {
		return "", err
	}

	oid, persistence := values[0], values[1]
	if persistence == "u" {
		return "", fmt.Errorf("table %s: a crash empties an unlogged table; alter it with SET LOGGED", t)
	}
	return oid, nil
}

// createMessages returns two statements, which run in one transaction.
func (p *postgreSQL) createMessages(t table) string {
	return fmt.Sprintf(`CREATE TABLE %[1]s (
		position bigint NOT NULL,
		number bigint NOT NULL,
		time timestamptz NOT NULL,
		topic text NOT NULL,
		payload bytea NOT NULL,
		payload_json jsonb,
		qos smallint NOT NULL,
		retain boolean NOT NULL,
		username text,
		client_id text,
		bridge text NOT NULL,
		id text NOT NULL,
		PRIMARY KEY (position, number, bridge, id)
	);
	CREATE INDEX ON %[1]s (time)`, p.quote(t))
}

func (p *postgreSQL) createPositions(t table) string {
	return fmt.Sprintf(`CREATE TABLE %s (
		bridge text PRIMARY KEY,
		owner text NOT NULL,
		last_id text NOT NULL,
		table_id text NOT NULL
	)`, p.quote(t))
}

// onExistingBridge fails without the primary key. A dump adds that after all rows, so the bridge
// waits until they are loaded.
func (*postgreSQL) onExistingBridge() string { return "ON CONFLICT (bridge) DO UPDATE SET" }

// insert sends an array for each column, so that the statement is the same for any number of rows.
func (p *postgreSQL) insert(ctx context.Context, t table, rows []row) error {
	statement := fmt.Sprintf("INSERT INTO %s (%s) SELECT * FROM unnest("+
		"?::bigint[], ?::bigint[], ?::timestamptz[], ?::text[], ?::bytea[], ?::text[]::jsonb[], "+
		"?::bigint[], ?::boolean[], ?::text[], ?::text[], ?::text[], ?::text[])",
		p.quote(t), strings.Join(columns, ", "))

	_, err := p.exec(ctx, statement,
		pgx.QueryExecModeDescribeExec, // sends the arrays in binary
		column(rows, func(r *row) int64 { return r.position }),
		column(rows, func(r *row) int64 { return r.number }),
		column(rows, func(r *row) time.Time { return r.time }),
		column(rows, func(r *row) string { return r.topic }),
		column(rows, func(r *row) []byte { return r.payload }),
		column(rows, func(r *row) *string { return r.json }),
		column(rows, func(r *row) int64 { return r.qos }),
		column(rows, func(r *row) bool { return r.retain }),
		column(rows, func(r *row) *string { return r.username }),
		column(rows, func(r *row) *string { return r.clientID }),
		column(rows, func(r *row) string { return r.bridge }),
		column(rows, func(r *row) string { return r.id }),
	)
	return err
}

func column[T any](rows []row, field func(*row) T) []T {
	values := make([]T, len(rows))
	for i := range rows {
		values[i] = field(&rows[i])
	}
	return values
}

func (*postgreSQL) quote(t table) string { return t.quoted(`"`) }

func (*postgreSQL) bind(query string) string {
	parts := strings.Split(query, "?")
	for n := 1; n < len(parts); n++ {
		parts[n] = "$" + strconv.Itoa(n) + parts[n]
	}
	return strings.Join(parts, "")
}

// jsonLimits has a depth that fits well into the default max_stack_depth.
func (*postgreSQL) jsonLimits() jsonLimits { return jsonLimits{depth: 1000} }

// postgreSQLFaults is indexed by SQLSTATE, or by its first two characters for a whole class.
var postgreSQLFaults = map[string]fault{
	"22":    badRow, // data exception
	"23":    badRow, // integrity constraint violation
	"54":    badRow, // program limit exceeded
	"P0001": badRow, // a trigger's RAISE
	"P0004": badRow, // a trigger's ASSERT
	"2200H": noNumbers,
	"28":    badLogin,
	"3D000": badLogin, // no such database
	"42501": noPrivilege,
	"42703": wrongTable, // no such column
	"42804": wrongTable, // a column has another type
	"42P10": wrongTable, // no primary key
	"25006": readOnly,
	"53100": noSpace,
}

func (*postgreSQL) explain(err error) *serverError {
	e, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return nil
	}

	answer := &serverError{fault: otherFault, code: "SQLSTATE " + e.Code, message: e.Message}
	for _, key := range []string{fmt.Sprintf("%.2s", e.Code), e.Code} {
		if known, ok := postgreSQLFaults[key]; ok {
			answer.fault = known
		}
	}

	// These violations of constraints hit every row.
	switch {
	case e.Code == "23502" && !slices.Contains(columns, e.ColumnName): // the user's own column needs a value
		answer.fault = wrongTable
	case e.Code == "23514" && e.Routine == "ExecFindPartition":
		answer.fault = noPartition
	}
	return answer
}
