//go:build !foxmq_light

package sqlconn

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/foxmq/foxmq/internal/util/sqlconfig"
)

// mySQL is the dialect of MySQL and MariaDB.
type mySQL struct {
	*session
	maxPacket int // the server's max_allowed_packet, which limits each request and each value
}

const (
	// maxStatementRows stays below the protocol's 65,535 parameters.
	maxStatementRows = 1000
	// rowOverhead is more than what a row takes in a packet besides its payloads and names.
	rowOverhead = 512
)

func (*mySQL) connector(server sqlconfig.Server, dial dialer) (driver.Connector, error) {
	config := server.MySQL()
	config.DialFunc = dial
	config.ClientFoundRows = true // an UPDATE counts the rows that match, even if they stay the same
	config.MaxAllowedPacket = 0   // ask the server
	return mysql.NewConnector(config)
}

func (m *mySQL) configure(ctx context.Context) error {
	// Without a strict mode, the server would cut values that are too long.
	_, err := m.exec(ctx, fmt.Sprintf("SET NAMES utf8mb4, autocommit = 1, completion_type = 0, time_zone = '+00:00', "+
		"sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION', wait_timeout = %.0f",
		math.Ceil(m.idleLimit().Seconds())))
	if err != nil {
		return err
	}

	values, err := m.query(ctx, "SELECT @@max_allowed_packet")
	if err != nil {
		return err
	}
	m.maxPacket, err = strconv.Atoi(strings.Join(values, ""))
	return err
}

func (m *mySQL) begin(ctx context.Context) error {
	_, err := m.exec(ctx, "START TRANSACTION")
	return err
}

// identify also refuses a table that cannot roll back.
func (m *mySQL) identify(ctx context.Context, t table) (string, error) {
	schema, name, qualified := strings.Cut(string(t), ".")
	if !qualified {
		schema, name = "", schema
	}

	values, err := m.query(ctx, `SELECT t.create_time, t.engine,
			(SELECT e.transactions FROM information_schema.engines e WHERE e.engine = t.engine)
		FROM information_schema.tables t
		WHERE t.table_schema = COALESCE(NULLIF(?, ''), DATABASE()) AND t.table_name = ?`, schema, name)
	if err != nil || len(values) == 0 {
		return "", err
	}

	created, engine, transactions := values[0], values[1], values[2]
	if transactions == "NO" {
		return "", fmt.Errorf("table %s: the engine %s has no transactions; change it to InnoDB", t, engine)
	}
	return "created " + created, nil
}

// createMessages has a binary collation, since topics that differ in case are different topics. It
// avoids TIMESTAMP, which ends in 2038.
func (m *mySQL) createMessages(t table) string {
	return fmt.Sprintf(`CREATE TABLE %s (
		position bigint NOT NULL,
		number bigint NOT NULL,
		time datetime(6) NOT NULL,
		topic text NOT NULL,
		payload longblob NOT NULL,
		payload_json json,
		qos smallint NOT NULL,
		retain boolean NOT NULL,
		username text,
		client_id text,
		bridge varchar(160) NOT NULL,
		id varchar(160) NOT NULL,
		PRIMARY KEY (position, number, bridge, id),
		INDEX (time)
	) ENGINE InnoDB CHARACTER SET utf8mb4 COLLATE utf8mb4_bin`, m.quote(t))
}

func (m *mySQL) createPositions(t table) string {
	return fmt.Sprintf(`CREATE TABLE %s (
		bridge varchar(160) PRIMARY KEY,
		owner text NOT NULL,
		last_id text NOT NULL,
		table_id text NOT NULL
	) ENGINE InnoDB CHARACTER SET utf8mb4 COLLATE utf8mb4_bin`, m.quote(t))
}

func (*mySQL) onExistingBridge() string { return "ON DUPLICATE KEY UPDATE" }

func (m *mySQL) insert(ctx context.Context, t table, rows []row) error {
	// The server would close the connection, and not say which row was too large.
	for i := range rows {
		if size := len(rows[i].payload); size+rowOverhead > m.maxPacket {
			message := fmt.Sprintf("the payload has %d bytes, and the server's limit is %d", size, m.maxPacket)
			return &serverError{fault: badRow, code: "max_allowed_packet", message: message}
		}
	}

	for len(rows) > 0 {
		count := m.fitting(rows)
		if err := m.insertAtOnce(ctx, t, rows[:count]); err != nil {
			return err
		}
		rows = rows[count:]
	}
	return nil
}

// fitting returns how many rows go into the next statement. A single row always fits, because the
// driver sends long values in packets of their own.
func (m *mySQL) fitting(rows []row) int {
	size := 0
	for i := range rows {
		r := &rows[i]
		size += rowOverhead + len(r.topic) + len(r.payload)
		for _, text := range []*string{r.json, r.username, r.clientID} {
			if text != nil {
				size += len(*text)
			}
		}

		if i == maxStatementRows || size > m.maxPacket {
			return max(i, 1)
		}
	}
	return len(rows)
}

func (m *mySQL) insertAtOnce(ctx context.Context, t table, rows []row) error {
	args := make([]any, 0, len(rows)*len(columns))
	for i := range rows {
		r := &rows[i]
		args = append(args, r.position, r.number, r.time, r.topic, r.payload, r.json,
			r.qos, r.retain, r.username, r.clientID, r.bridge, r.id)
	}

	tuple := "(?" + strings.Repeat(",?", len(columns)-1) + ")"
	statement := fmt.Sprintf("INSERT INTO %s (%s) VALUES %s%s",
		m.quote(t), strings.Join(columns, ", "), tuple, strings.Repeat(","+tuple, len(rows)-1))
	_, err := m.exec(ctx, statement, args...)
	return err
}

func (*mySQL) quote(t table) string { return t.quoted("`") }

func (*mySQL) bind(query string) string { return query }

// jsonLimits has the depth that MariaDB allows.
func (*mySQL) jsonLimits() jsonLimits { return jsonLimits{depth: 31, zeroByte: true} }

// mySQLFaults is indexed by the error's number.
var mySQLFaults = map[uint16]fault{
	1265: badRow, // a value would be cut
	1301: badRow, // MySQL's own form of a JSON value exceeds max_allowed_packet
	1366: badRow, // a value does not fit the column's type or character set
	1644: badRow, // a trigger's SIGNAL
	3751: badRow, // a value would be cut in MySQL's index on an expression
	3819: badRow, // a CHECK constraint, in MySQL
	3988: badRow, // a parameter does not fit the column's character set, in MySQL
	1044: badLogin,
	1045: badLogin,
	1049: badLogin, // no such database
	1142: noPrivilege,
	1143: noPrivilege,
	1054: wrongTable, // no such column
	1364: wrongTable, // the user's own column needs a value
	1526: noPartition,
	167:  noNumbers, // in MariaDB
	1467: noNumbers,
	1290: readOnly,
	1792: readOnly,
	1836: readOnly,
	1021: noSpace,
	1114: noSpace,
}

func (*mySQL) explain(err error) *serverError {
	e, ok := errors.AsType[*mysql.MySQLError](err)
	if !ok {
		return nil
	}

	answer := &serverError{fault: otherFault, code: fmt.Sprint("error ", e.Number), message: e.Message}
	if known, ok := mySQLFaults[e.Number]; ok {
		answer.fault = known
	} else if class := string(e.SQLState[:2]); class == "22" || class == "23" { // bad data, or a constraint
		answer.fault = badRow
	}
	return answer
}
