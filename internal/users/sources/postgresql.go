package sources

import (
	"context"
	"database/sql/driver"
	"errors"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"
)

var postgreSQL = dialect{
	port:      "5432",
	parameter: func(n int) string { return "$" + strconv.Itoa(n) },
	connector: connectPostgreSQL,
	unfit: func(err error) bool {
		e, ok := errors.AsType[*pgconn.PgError](err)
		return ok && slices.Contains([]string{"22P02", "22003", "22021", "22P05"}, e.Code) // not of the type, out of range, no such character
	},
}

func connectPostgreSQL(c *sqlTable, at *endpoint) (driver.Connector, error) {
	// What is given here is not taken from the environment, and all that matters is replaced.
	config, err := pgx.ParseConfig("host=localhost port=5432 user=foxmq passfile='' sslmode=disable target_session_attrs=any")
	if err != nil {
		return nil, err
	}
	config.Host, config.Port, config.TLSConfig, config.Fallbacks = at.host, at.port, at.tls, nil
	config.User, config.Password, config.Database = c.Username, at.password, c.Database
	config.RuntimeParams = map[string]string{"application_name": "foxmq"}
	config.DefaultQueryExecMode = pgx.QueryExecModeExec // one round trip, through PgBouncer too, and the server finds out the types
	always := func(context.Context, stdlib.ShouldPingParams) bool { return true }
	return stdlib.GetConnector(*config, stdlib.OptionShouldPing(always)), nil
}
