package sources

import (
	"database/sql/driver"
	"errors"
	"strings"

	"github.com/go-sql-driver/mysql"
)

var mySQL = dialect{
	port:      "3306",
	parameter: func(int) string { return "?" },
	connector: connectMySQL,
	unfit: func(err error) bool {
		e, ok := errors.AsType[*mysql.MySQLError](err)
		return ok && (e.Number == 1267 && strings.Contains(e.Message, "COERCIBLE") || e.Number == 3854) // no such character
	},
}

func connectMySQL(c *sqlTable, at *endpoint) (driver.Connector, error) {
	config := mysql.NewConfig()
	config.Net, config.Addr, config.TLS = "tcp", at.address(), at.tls
	config.User, config.Passwd, config.DBName = c.Username, at.password, c.Database
	config.Logger = &mysql.NopLogger{} // it would write what the errors say
	return mysql.NewConnector(config)
}
