// Package sqlbridge has the settings of a bridge into an SQL table, and checks them. The connector
// is package sqlconn, so that code which only reads settings links no driver.
package sqlbridge

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// Settings are the keys of [bridge.sql] in bridges.toml.
type Settings struct {
	connector.Network
	connector.Login
	Type     string `toml:"type"`
	Server   string `toml:"server"`
	TLS      *bool  `toml:"tls"`
	Database string `toml:"database"`
	Table    string `toml:"table"`
}

// PostgreSQL is the Type that does not speak MySQL's protocol.
const PostgreSQL = "postgresql"

var defaultPorts = map[string]string{PostgreSQL: "5432", "mysql": "3306", "mariadb": "3306"}

// tableName matches the names that mean the same with and without quotes. PostgreSQL cuts a name at
// 63 bytes, which must include the suffix of PositionTable.
var tableName = regexp.MustCompile(`^([a-z_][a-z0-9_]{0,62}\.)?[a-z_][a-z0-9_]{0,53}$`)

// Address returns Server as HOST:PORT, or "" if it is invalid.
func (s *Settings) Address() string { return connector.Address(s.Server, defaultPorts[s.Type]) }

// MessageTable returns Table, or else the default.
func (s *Settings) MessageTable() string { return cmp.Or(s.Table, "messages") }

// PositionTable returns the table with the positions of the bridges that write to MessageTable.
func (s *Settings) PositionTable() string { return s.MessageTable() + "_position" }

// Check implements connector.Settings.
func (s *Settings) Check(b connector.Bridge) (connector.Traits, error) {
	traits := connector.Traits{
		Servers:   []string{s.Server},
		Encrypted: s.Encrypts(s.TLS, s.Server),
		Commits:   true,
		Store:     fmt.Sprintf("sql %s %s %s", s.Address(), s.Database, s.MessageTable()),
		Moves:     true,
		EndsLoops: true,
		Watches:   true,
	}
	return traits, cmp.Or(
		connector.Want(defaultPorts[s.Type] != "", "type: want postgresql, mysql or mariadb"),
		connector.Want(s.Address() != "", "server: want HOST or HOST:PORT"),
		connector.Want(isName(s.Database), "database: want the name of a database that exists"),
		connector.Want(isName(s.Username), "username: want the name of a user of the database"),
		connector.Want(tableName.MatchString(s.MessageTable()),
			"table: want NAME or SCHEMA.NAME, of up to 54 lower-case letters, digits and _, with no digit first"),
		connector.Want(len(b.In) == 0, "in: this kind of bridge only sends; remove it"),
		s.Password.Check("password"),
		s.CheckTLS(traits.Encrypted),
	)
}

// isName rules out control characters, since both protocols end a name at a zero byte.
func isName(text string) bool { return text != "" && !strings.ContainsFunc(text, unicode.IsControl) }
