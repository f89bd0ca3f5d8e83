//go:build !foxmq_light

package sqlconfig

import (
	"crypto/tls"
	"net"
	"strconv"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
)

// Server says where a database is, and how to log in.
type Server struct {
	Host     string
	Port     uint16
	TLS      *tls.Config // nil: without encryption
	Username string
	Password string
	Database string
}

// PostgreSQL returns the configuration for pgx. The options are those of a connection string, and
// replace what the PG* environment variables say about further details of the protocol.
func (s Server) PostgreSQL(options string) (*pgx.ConnConfig, error) {
	// These dummy values keep pgx from reading the environment for them. The values that matter
	// are replaced below.
	config, err := pgx.ParseConfig(
		"host=localhost port=5432 user=foxmq passfile='' sslmode=disable target_session_attrs=any " + options,
	)
	if err != nil {
		return nil, err
	}

	config.Host = s.Host
	config.Port = s.Port
	config.TLSConfig = s.TLS
	config.Fallbacks = nil
	config.User = s.Username
	config.Password = s.Password
	config.Database = s.Database
	config.RuntimeParams = map[string]string{"application_name": "foxmq"}

	// Needs one round trip, works through PgBouncer, and lets the server infer types.
	config.DefaultQueryExecMode = pgx.QueryExecModeExec
	return config, nil
}

// MySQL returns the configuration for MySQL and MariaDB. It lets the server read no local file.
func (s Server) MySQL() *mysql.Config {
	config := mysql.NewConfig()
	config.Net = "tcp"
	config.Addr = net.JoinHostPort(s.Host, strconv.Itoa(int(s.Port)))
	config.TLS = s.TLS
	config.User = s.Username
	config.Passwd = s.Password
	config.DBName = s.Database
	config.Logger = &mysql.NopLogger{} // the driver's log would only repeat the returned errors
	return config
}
