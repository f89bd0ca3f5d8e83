//go:build !foxmq_light

package sqlconn

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/sqlbridge"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/sqlconfig"
)

// dialect has the differences between the databases.
type dialect interface {
	connector(server sqlconfig.Server, dial dialer) (driver.Connector, error)
	// configure overrides those defaults of the server that could lose or change data.
	configure(ctx context.Context) error
	// begin starts a transaction, which the server ends after session.idleLimit without a request.
	begin(ctx context.Context) error

	// identify returns a text that changes when the table is made anew, or "" if it is missing.
	identify(ctx context.Context, t table) (string, error)
	createMessages(t table) string
	createPositions(t table) string
	// onExistingBridge returns the clause that makes an INSERT into the positions update instead.
	onExistingBridge() string
	insert(ctx context.Context, t table, rows []row) error

	quote(t table) string
	// bind replaces each ? with the database's placeholder.
	bind(query string) string
	jsonLimits() jsonLimits
	// explain returns the server's answer in a driver's error, or nil if it has none.
	explain(err error) *serverError
}

type dialer = func(ctx context.Context, network, addr string) (net.Conn, error)

// table is NAME or SCHEMA.NAME. Settings.Check has made sure that it contains no quotes.
type table string

func (t table) quoted(mark string) string {
	return mark + strings.ReplaceAll(string(t), ".", mark+"."+mark) + mark
}

// maxPrepared limits a session's statements. Each size of a batch has its own, and a large one
// takes megabytes on the server.
const maxPrepared = 8

// session is one connection to the database, which is never replaced. It is not safe for
// concurrent use.
type session struct {
	dialect dialect
	timeout time.Duration // for each answer
	pool    *sql.DB
	link    *sql.Conn
	socket  atomic.Pointer[net.Conn]

	// Statements by their text; nil if the driver needs no round trip to prepare one.
	prepared map[string]*sql.Stmt
}

func newSession(settings *sqlbridge.Settings) *session {
	s := &session{timeout: settings.AnswerTimeout()}
	if settings.Type == sqlbridge.PostgreSQL {
		s.dialect = &postgreSQL{session: s}
	} else {
		s.dialect = &mySQL{session: s}
		s.prepared = map[string]*sql.Stmt{}
	}
	return s
}

// idleLimit is how long the server waits for a silent owner. The locks of one that has frozen in a
// transaction would otherwise block the next owner for ever.
func (s *session) idleLimit() time.Duration { return s.timeout + 2*watchInterval }

func (s *session) connect(ctx context.Context, server sqlconfig.Server, dial dialer) error {
	connector, err := s.dialect.connector(server, func(ctx context.Context, network, addr string) (net.Conn, error) {
		socket, err := dial(ctx, network, addr)
		if err == nil {
			s.socket.CompareAndSwap(nil, &socket) // later ones only cancel a request
		}
		return socket, err
	})
	if err != nil {
		return err
	}

	s.pool = sql.OpenDB(connector)
	if err := s.logIn(ctx); err != nil {
		return tlsutil.WithSetting(err)
	}
	return s.dialect.configure(ctx)
}

// logIn opens the link. A server that takes the connection, but gives no proper answer, may speak
// another protocol.
func (s *session) logIn(ctx context.Context) error {
	var failure error // as the driver has it
	err := s.request(ctx, func(ctx context.Context) error {
		s.link, failure = s.pool.Conn(ctx)
		return failure
	})

	_, answered := errors.AsType[*serverError](err)
	if err == nil || answered || s.socket.Load() == nil || strings.Contains(err.Error(), "certificate") {
		return err
	}

	cause := strings.ReplaceAll(failure.Error(), ": %!w(<nil>)", "") // pgx wraps a nil error
	return fmt.Errorf("the server is slow or speaks another protocol; check type, and the port in server: %s", cause)
}

// Close ends the connection, and with it any open transaction.
func (s *session) Close() {
	if s.link != nil {
		_ = s.link.Close()
	}
	if s.pool != nil {
		_ = s.pool.Close()
	}

	// After a failed write, pgx would keep the socket, and so the locks, for another 15 s.
	if socket := s.socket.Load(); socket != nil {
		_ = (*socket).Close()
	}
}

// request calls f with the timeout, and explains its error.
func (s *session) request(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()

	err := f(ctx)
	if answer := s.dialect.explain(err); answer != nil {
		return answer
	}
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("no answer within %s; the database is down or slow, or a table is locked: %w", s.timeout, err)
	}
	return err
}

// exec runs a statement, and returns the number of rows that it has matched.
func (s *session) exec(ctx context.Context, statement string, args ...any) (matched int64, err error) {
	err = s.request(ctx, func(ctx context.Context) error {
		result, err := s.execute(ctx, s.dialect.bind(statement), args)
		if err == nil {
			matched, err = result.RowsAffected()
		}
		return err
	})
	return matched, err
}

func (s *session) execute(ctx context.Context, statement string, args []any) (sql.Result, error) {
	if s.prepared == nil || len(args) == 0 {
		return s.link.ExecContext(ctx, statement, args...)
	}

	if s.prepared[statement] == nil {
		if len(s.prepared) == maxPrepared {
			s.forgetStatements()
		}

		prepared, err := s.link.PrepareContext(ctx, statement)
		if err != nil {
			return nil, err
		}
		s.prepared[statement] = prepared
	}
	return s.prepared[statement].ExecContext(ctx, args...)
}

func (s *session) forgetStatements() {
	for _, statement := range s.prepared {
		_ = statement.Close() // the next request fails too
	}
	clear(s.prepared)
}

// query returns the values of all rows of a result, one after the other.
func (s *session) query(ctx context.Context, query string, args ...any) (values []string, err error) {
	err = s.request(ctx, func(ctx context.Context) error {
		rows, err := s.link.QueryContext(ctx, s.dialect.bind(query), args...)
		if err != nil {
			return err
		}
		defer rows.Close()

		values, err = readAll(rows)
		return err
	})
	return values, err
}

func readAll(rows *sql.Rows) (values []string, _ error) {
	columns, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	cells := make([]sql.NullString, len(columns))
	into := make([]any, len(columns))
	for i := range cells {
		into[i] = &cells[i]
	}

	for rows.Next() {
		if err := rows.Scan(into...); err != nil {
			return nil, err
		}
		for _, cell := range cells {
			values = append(values, cell.String)
		}
	}
	return values, rows.Err()
}

// try calls f within a transaction. If the server refuses a row or a privilege, try undoes only
// what f has done, and the transaction goes on.
func (s *session) try(ctx context.Context, f func() error) error {
	if _, err := s.exec(ctx, "SAVEPOINT attempt"); err != nil {
		return err
	}

	failure := f()
	if failure != nil && !blamesRow(failure) && !hasFault(failure, noPrivilege) {
		return failure
	}
	if failure != nil {
		if _, err := s.exec(ctx, "ROLLBACK TO SAVEPOINT attempt"); err != nil {
			return err
		}
	}

	if _, err := s.exec(ctx, "RELEASE SAVEPOINT attempt"); err != nil {
		return err
	}
	return failure
}
