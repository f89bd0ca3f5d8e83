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
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/foxmq/foxmq/internal/util/sqlconfig"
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
	config, err := sqlServer(c, at).PostgreSQL("")
	if err != nil {
		return nil, err
	}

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
	return mysql.NewConnector(sqlServer(c, at).MySQL())
}

func sqlServer(c *sqlTable, at *endpoint) sqlconfig.Server {
	return sqlconfig.Server{
		Host: at.host, Port: at.port, TLS: at.tls,
		Username: c.Username, Password: at.password, Database: c.Database,
	}
}
