//go:build !foxmq_light

package sources

import (
	"context"
	"database/sql/driver"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"
)

var postgreSQL = dialect{
	port:      "5432",
	parameter: func(n int) string { return "$" + strconv.Itoa(n) },
	connector: connectPostgreSQL,
	invalidParameter: func(err error) bool {
		e, ok := errors.AsType[*pgconn.PgError](err)

		// Wrong type, out of range, or invalid character.
		return ok && slices.Contains([]string{"22P02", "22003", "22021", "22P05"}, e.Code)
	},
}

func connectPostgreSQL(c *sqlTable, at *endpoint) (driver.Connector, error) {
	// These dummy values keep pgx from reading the PG* environment variables for them. The values
	// that matter are replaced below.
	config, err := pgx.ParseConfig(
		"host=localhost port=5432 user=foxmq passfile='' sslmode=disable target_session_attrs=any",
	)
	if err != nil {
		return nil, err
	}
	config.Host = at.host
	config.Port = at.port
	config.TLSConfig = at.tls
	config.Fallbacks = nil
	config.User = c.Username
	config.Password = at.password
	config.Database = c.Database
	config.RuntimeParams = map[string]string{"application_name": "foxmq"}

	// Needs one round trip, works through PgBouncer, and lets the server infer types.
	config.DefaultQueryExecMode = pgx.QueryExecModeExec
	always := func(context.Context, stdlib.ShouldPingParams) bool { return true }
	return stdlib.GetConnector(*config, stdlib.OptionShouldPing(always)), nil
}

var mySQL = dialect{
	port:      "3306",
	parameter: func(int) string { return "?" },
	connector: connectMySQL,
	invalidParameter: func(err error) bool {
		e, ok := errors.AsType[*mysql.MySQLError](err)

		// A character that the column cannot hold.
		return ok && (e.Number == 1267 && strings.Contains(e.Message, "COERCIBLE") || e.Number == 3854)
	},
}

func connectMySQL(c *sqlTable, at *endpoint) (driver.Connector, error) {
	config := mysql.NewConfig()
	config.Net = "tcp"
	config.Addr = at.address()
	config.TLS = at.tls
	config.User = c.Username
	config.Passwd = at.password
	config.DBName = c.Database
	config.Logger = &mysql.NopLogger{} // the driver's log would only repeat the returned errors
	return mysql.NewConnector(config)
}
