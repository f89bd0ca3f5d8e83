package connectors

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/databases"
)

// sqlTest is a bridge to a database without tables.
type sqlTest struct {
	*bridge
	*databases.Server
}

// TestSQL shares one server of each kind among its cases, since a server takes seconds to start.
func TestSQL(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}

	databases.EachSQL(t, func(t *testing.T, server *databases.Server) {
		for name, test := range map[string]func(sqlTest){
			"a row has the whole message":            sqlTest.wholeMessage,
			"awkward payloads are stored":            sqlTest.awkwardPayloads,
			"a batch may exceed a statement":         sqlTest.largeBatches,
			"a refused row spares the others":        sqlTest.refusedRows,
			"a fault of the table refuses no row":    sqlTest.faultyTable,
			"no encoding changes or stops a row":     sqlTest.otherEncoding,
			"MySQL's errors refuse one row":          sqlTest.errorsOfMySQL,
			"a new owner shuts out the old":          sqlTest.fencing,
			"a frozen owner blocks only for a while": sqlTest.frozenOwner,
			"the position is committed with rows":    sqlTest.deathAtEachWrite,
			"a restore ends a connection":            sqlTest.restoreUnderConnection,
			"deleted rows stay deleted":              sqlTest.deletedRows,
			"either table may go back alone":         sqlTest.oneTableGoesBack,
			"clusters share a table":                 sqlTest.sharedTable,
			"the reference's grants suffice":         sqlTest.leastPrivileges,
			"the server's certificate is checked":    sqlTest.encryption,
			"a wrong type is named":                  sqlTest.wrongType,
		} {
			t.Run(name, func(t *testing.T) { test(newSQLTest(t, server.In(t))) })
		}
	})
}

func newSQLTest(t *testing.T, server *databases.Server) sqlTest {
	settings := fmt.Sprintf(`type = %q; server = %q; database = "mqtt"; username = "foxmq"; password.file = "p"`,
		server.Type, server.Addr)
	s := sqlTest{newBridge(t, "sql", settings), server}
	s.file("p", "secret")
	s.Run("DROP TABLE IF EXISTS messages, messages_position")
	return s
}

// has fails the test unless the table has exactly these positions.
func (s sqlTest) has(positions string) {
	s.t.Helper()
	equal(s.t, strings.Join(s.Query("SELECT position FROM messages ORDER BY position, number"), " "), positions)
}

func (s sqlTest) newest(conn connector.Conn) (connector.RecordID, error) {
	return conn.(connector.Inspector).Newest(kit.Context(s.t), "", func(connector.RecordID) bool { return true })
}

func (s sqlTest) hex(column string) string {
	return s.Choose("encode("+column+", 'hex')", "LOWER(HEX("+column+"))")
}

func (s sqlTest) wholeMessage() {
	full, bare := record(7), record(7)
	full.Time = time.Date(2040, 1, 2, 3, 4, 5, 678_901_999, time.FixedZone("", 3600))
	full.Topic, full.Username, full.QoS, full.Retain = `🦊/'); DROP TABLE messages; -- \?$1`, "ünal", 2, true
	bare.ID.Number, bare.Time, bare.Topic, bare.Payload, bare.ClientID = 1, full.Time, "a", nil, ""
	send(s.t, s.dial(), full, bare)

	const inUTC = "2040-01-02 02:04:05.678901"
	equal(s.t, s.Query(s.Choose("SET TIME ZONE 'UTC'; ", "")+"SELECT position, number, "+
		s.Choose("time::timestamp", "time")+", topic, "+s.hex("payload")+", payload_json, qos, "+
		"CAST(retain AS integer), username, client_id, bridge, id FROM messages ORDER BY position, number"),
		[]string{
			"7\t0\t" + inUTC + "\t" + full.Topic + "\t37\t7\t2\t1\tünal\talice\tfoxmq-c1-b\t7-0-ab00000000000000",
			"7\t1\t" + inUTC + "\ta\t\tNULL\t1\t0\tNULL\tNULL\tfoxmq-c1-b\t7-1-ab00000000000000",
		})
	equal(s.t, s.Query("SELECT count(*) FROM messages WHERE topic = 'A'"), []string{"0"})
}

func (s sqlTest) awkwardPayloads() {
	nested := func(depth int) string { return strings.Repeat("[", depth) + "1" + strings.Repeat("]", depth) }
	postgreSQL := s.Type == "postgresql"
	isJSON := map[string]bool{
		`{"a": [1, -0, 2.5E+3, true, null], "a": "again"}`: true,

		" \t\r\n21.5\n": true, `null`: true, `"🦊\ud83e\udd8a\uffff\/"`: true, `"\\u0000"`: true, `{"":{}}`: true,
		`1e308`: true, `1e-999`: true, `123456789012345678901234567890`: true, nested(31): true,

		`"\u0000"`: !postgreSQL, `{"\u0000": 1}`: !postgreSQL, nested(32): postgreSQL, nested(1000): postgreSQL,

		``: false, ` `: false, "\x00": false, "\xff\xfe\x00'\\": false, "\"\xff\"": false, "\"\x00\"": false,
		`"\ud800"`: false, `"\udc00\ud800"`: false, `1 2`: false, `{"a":1`: false, `[1,]`: false, `NaN`: false,
		`1e999999`: false, `[1e-999999]`: false, `0e99999999999999999999`: false, "\ufeff{}": false,
		"0." + strings.Repeat("1", 20_000): false, nested(100_000): false,
	}

	var batch []connector.Record
	var want []string
	for payload, valid := range isJSON {
		r := record(len(batch) + 1)
		r.Payload = []byte(payload)
		batch = append(batch, r)
		want = append(want, fmt.Sprintf("%t\t%s", valid, hex.EncodeToString(r.Payload)))
	}
	equal(s.t, send(s.t, s.dial(), batch...), nil)

	got := s.Query("SELECT CASE WHEN payload_json IS NULL THEN 'false' ELSE 'true' END, " + s.hex("payload") +
		" FROM messages ORDER BY position")
	for i := range want {
		equal(s.t, got[i], want[i])
	}
}

func (s sqlTest) largeBatches() {
	if s.Type == "mariadb" {
		s.Run("SET GLOBAL max_allowed_packet = 1048576")
		defer s.Run("SET GLOBAL max_allowed_packet = DEFAULT")
	}

	// These have more than 65,535 values.
	batch := records(1, 6000)
	quoted := func(size int) []byte { return fmt.Appendf(nil, `"%s"`, bytes.Repeat([]byte("x"), size-2)) }
	batch[0].Topic = strings.Repeat("t", 65_535)
	batch[1].Payload = quoted(1_000_000)
	batch[2].Payload = quoted(1_100_000)
	for i := 3; i < 1000; i++ {
		batch[i].Payload = quoted(1000)
	}

	equal(s.t, fmt.Sprint(send(s.t, s.dial(), batch...)), s.Choose("[]", "[3]"))
	equal(s.t, s.Query("SELECT count(payload_json), max(length(payload)), max(length(topic)) FROM messages"),
		[]string{s.Choose("6000\t1100000\t65535", "5999\t1000000\t65535")})
}

func (s sqlTest) refusedRows() {
	s.dial().Close()
	s.Run("ALTER TABLE messages ADD CHECK (topic <> 'checked');" + s.Choose(`
		ALTER TABLE messages ALTER client_id TYPE varchar(5), ADD UNIQUE (username) DEFERRABLE INITIALLY DEFERRED;
		CREATE OR REPLACE FUNCTION refuse() RETURNS trigger AS $$ BEGIN RAISE 'no'; END $$ LANGUAGE plpgsql;
		CREATE TRIGGER refuse BEFORE INSERT ON messages FOR EACH ROW WHEN (NEW.qos = 2) EXECUTE FUNCTION refuse()`, `
		SET GLOBAL sql_mode = '';
		ALTER TABLE messages MODIFY client_id varchar(5), ADD UNIQUE (username(9));
		DELIMITER //
		CREATE TRIGGER refuse BEFORE INSERT ON messages FOR EACH ROW
			IF NEW.qos = 2 THEN SIGNAL SQLSTATE '45000'; END IF //`))

	batch := records(1, 9)
	batch[0].Topic = "checked"
	batch[1].Username, batch[6].Username = "twice", "twice"
	batch[3].ClientID = "too long"
	batch[8].QoS = 2

	// Nothing is committed before the refused rows are dead letters.
	conn := s.dial()
	outcomes, err := conn.Send(kit.Context(s.t), batch, batch[8].ID)
	kit.Must(s.t, err)
	fails(s.t, outcomes[0], `refused: the database does not take this row (`)
	s.has("")

	equal(s.t, send(s.t, conn, batch...), []uint64{1, 4, 7, 9})
	s.has("2 3 5 6 8")
}

func (s sqlTest) faultyTable() {
	faults := map[string]string{
		"ALTER TABLE messages DROP qos":              "the table is not as in",
		"ALTER TABLE messages ADD site int NOT NULL": "the table is not as in",
	}
	if s.Type == "postgresql" {
		faults[`ALTER TABLE messages RENAME TO old; CREATE TABLE messages (LIKE old) PARTITION BY RANGE (time);
			DROP TABLE old`] = "no partition"
		faults[`CREATE OR REPLACE FUNCTION fill() RETURNS trigger AS $$ BEGIN RAISE disk_full; END $$ LANGUAGE plpgsql;
			CREATE TRIGGER fill BEFORE INSERT ON messages EXECUTE FUNCTION fill()`] = "out of space"
		faults["ALTER TABLE messages_position DROP CONSTRAINT messages_position_pkey"] = "the table is not as in"
		faults["ALTER TABLE messages ADD n smallserial; SELECT setval('messages_n_seq', 32767)"] = "its maximum"
		faults["ALTER TABLE messages SET UNLOGGED"] = "SET LOGGED"
	} else {
		faults["ALTER TABLE messages PARTITION BY LIST (position) (PARTITION p VALUES IN (0))"] = "no partition"
		faults[`CREATE TRIGGER fill BEFORE INSERT ON messages FOR EACH ROW
			SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1114`] = "out of space"
		faults["ALTER TABLE messages_position ENGINE MyISAM"] = "has no transactions"
		faults["ALTER TABLE messages ADD n tinyint AUTO_INCREMENT UNIQUE, AUTO_INCREMENT 128"] = "its maximum"
	}

	for change, want := range faults {
		s.dial().Close()
		s.Run(change)
		fails(s.t, s.attempt(), want)
		s.Run("DROP TABLE messages, messages_position")
	}

	s.Run(s.Choose("ALTER DATABASE mqtt SET default_transaction_read_only = on", "SET GLOBAL read_only = 1"))
	defer s.Run(s.Choose("SET default_transaction_read_only = off; ALTER DATABASE mqtt RESET ALL",
		"SET GLOBAL read_only = 0"))
	fails(s.t, s.attempt(), "read-only; set server")
}

// Only PostgreSQL has one encoding for all tables of a database.
func (s sqlTest) otherEncoding() {
	s.Run("CREATE DATABASE legacy " + s.Choose("ENCODING 'SQL_ASCII' TEMPLATE template0",
		"CHARACTER SET latin1; GRANT ALL ON legacy.* TO foxmq"))
	s.set(`database = "legacy"`)
	if s.Type == "postgresql" {
		fails(s.t, s.attempt(), "the encoding SQL_ASCII; create one with")
		return
	}

	r := record(1)
	r.Topic, r.Payload = "🦊", []byte(`"🦊\u00e9"`)
	equal(s.t, send(s.t, s.dial(), r), nil)
	equal(s.t, s.Query("SELECT topic, JSON_UNQUOTE(payload_json) FROM legacy.messages"), []string{"🦊\t🦊é"})
}

// A trigger stands in for MySQL: it fails with the error whose number is the row's position.
func (s sqlTest) errorsOfMySQL() {
	if s.Type == "postgresql" {
		return
	}

	s.dial().Close()
	s.Run(`DELIMITER //
		CREATE TRIGGER refuse BEFORE INSERT ON messages FOR EACH ROW BEGIN
			DECLARE code int DEFAULT NEW.position;
			IF code > 1000 THEN SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = code; END IF;
		END //`)
	refused := send(s.t, s.dial(), record(1), record(1301), record(3751), record(3819), record(3988))
	equal(s.t, refused, []uint64{1301, 3751, 3819, 3988})
	s.has("1")
}

func (s sqlTest) fencing() {
	old := s.dial()
	send(s.t, old, record(1))
	next := s.dial()
	_, err := trySend(s.t, old, record(2))
	fails(s.t, err, "another node has taken over")
	old.Close()

	send(s.t, next, record(3))
	s.has("1 3")
}

// The old owner freezes just before its COMMIT, with all its locks. A relay stands in for that,
// since a connection in this process would close itself at its timeout.
func (s sqlTest) frozenOwner() {
	s.dial().Close() // on a busy machine, creating the tables may outlast the short timeout

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	kit.Must(s.t, err)
	defer listener.Close()
	server, err := net.Dial("tcp", s.Addr)
	kit.Must(s.t, err)
	defer server.Close()

	var freezing atomic.Bool
	held := make(chan []byte, 1)
	go func() {
		owner, err := listener.Accept()
		if err != nil {
			return
		}
		listener.Close()
		defer owner.Close()
		go io.Copy(owner, server)

		for buffer := make([]byte, 64<<10); ; {
			n, err := owner.Read(buffer)
			commits := bytes.HasSuffix(bytes.TrimRight(buffer[:n], "\x00"), []byte("COMMIT"))
			if err != nil || commits && freezing.Load() {
				held <- buffer[:n]
				return
			}
			server.Write(buffer[:n])
		}
	}()

	s.set(fmt.Sprintf(`server = %q; timeout = "3s"`, listener.Addr()))
	old := s.dial()
	send(s.t, old, record(1))
	freezing.Store(true)
	_, err = trySend(s.t, old, record(2))
	fails(s.t, err, "")

	s.set(fmt.Sprintf(`server = %q; timeout = "1m"`, s.Addr))
	next := s.dial()
	equal(s.t, next.Committed(), record(1).ID)
	send(s.t, next, record(3))

	server.Write(<-held)
	s.has("1 3")
}

// The owner dies at its first write, the next at its second, and so on.
func (s sqlTest) deathAtEachWrite() {
	for writes := int64(0); ; writes++ {
		var left atomic.Int64
		left.Store(1000)
		conn, err := s.tryDial(func() bool { return left.Add(-1) >= 0 })
		kit.Must(s.t, err)
		if conn.Committed().Index > 0 {
			break
		}

		s.has("")
		left.Store(writes)
		if _, err := trySend(s.t, conn, records(1, 3)...); err != nil {
			fails(s.t, err, "lease")
		}
		conn.Close()
	}
	s.has("1 2 3")
}

// The backup has the token of the very connection that goes on.
func (s sqlTest) restoreUnderConnection() {
	for _, idle := range []bool{true, false} {
		conn := s.dial()
		send(s.t, conn, record(1))
		backup := s.Dump()
		send(s.t, conn, record(2))
		s.Run(backup)

		var err error
		if idle {
			err = conn.Receive(kit.Context(s.t), nil)
		} else {
			_, err = trySend(s.t, conn, record(3))
		}
		fails(s.t, err, "returned from a backup")
		conn.Close()

		equal(s.t, s.dial().Committed(), record(1).ID)
		s.has("1")
		s.Run("DROP TABLE messages, messages_position")
	}
}

func (s sqlTest) deletedRows() {
	s.OnRollback = func(string) { s.t.Error("a loss is reported") }
	conn := s.dial()
	send(s.t, conn, records(1, 3)...)
	s.AwaitNextSecond()

	for _, deletion := range []string{"DELETE FROM messages WHERE position = 3", "TRUNCATE messages"} {
		s.Run(deletion)
		conn = s.dial()
		equal(s.t, conn.Committed(), record(3).ID)
	}
	send(s.t, conn, record(4))
	s.has("4")
}

func (s sqlTest) oneTableGoesBack() {
	var reported []string
	s.OnRollback = func(subject string) { reported = append(reported, subject) }
	conn := s.dial()
	send(s.t, conn, record(1))
	messages, positions := s.Dump("messages"), s.Dump("messages_position")
	send(s.t, conn, records(2, 3)...)

	s.Run(positions)
	conn = s.dial()
	equal(s.t, conn.Committed(), record(1).ID)
	newest, err := s.newest(conn)
	kit.Must(s.t, err)
	equal(s.t, newest, record(3).ID)
	send(s.t, conn, record(4))

	s.AwaitNextSecond()
	s.Run(messages)
	_, err = trySend(s.t, conn, record(5))
	fails(s.t, err, "the table was altered, dropped or restored")
	conn.Close()
	for range 2 {
		equal(s.t, s.dial().Committed(), record(1).ID)
	}
	s.has("1")
	equal(s.t, reported, nil)

	s.AwaitNextSecond()
	s.Run("DROP TABLE messages")
	for range 2 {
		equal(s.t, s.dial().Committed(), record(1).ID)
	}
	equal(s.t, reported, []string{"table messages"})
}

func (s sqlTest) sharedTable() {
	s.set(fmt.Sprintf("table = %q", s.Choose("public.messages", "mqtt.messages")))
	other := newBridge(s.t, "sql", "")
	other.settings, other.Dir, other.Cluster = s.settings, s.Dir, "c2"
	first, second := s.dial(), other.dial()
	send(s.t, first, record(1), record(2))
	send(s.t, second, record(1))

	// A restored cluster repeats a message, and uses an index again.
	again := record(2)
	again.ID.Event[0]++
	equal(s.t, send(s.t, first, record(1), again), nil)

	s.has("1 1 2 2")
	equal(s.t, other.dial().Committed(), record(1).ID)
}

func (s sqlTest) leastPrivileges() {
	s.Run(s.Choose("CREATE USER narrow PASSWORD 'secret'",
		"CREATE USER narrow IDENTIFIED BY 'secret'; CREATE TABLE other (a int); GRANT SELECT ON other TO narrow"))
	s.set(`username = "narrow"`)
	fails(s.t, s.attempt(), "create the missing table messages: the user lacks a privilege")

	page, err := os.ReadFile("../../docs/reference/bridges.md")
	kit.Must(s.t, err)
	script := string(regexp.MustCompile("(?s)```sql\n(.*?)```").FindSubmatch(page)[1])
	if s.Type == "mariadb" {
		script = strings.NewReplacer("timestamptz", "datetime(6)", "bytea", "longblob", "jsonb", "json",
			"\n);", "\n) COLLATE utf8mb4_bin;").Replace(script)
	}
	s.Run(strings.ReplaceAll(script, "TO foxmq", "TO narrow"))
	kit.Must(s.t, s.attempt())

	newest := func() (connector.RecordID, error) {
		s.Run("DELETE FROM messages_position")
		return s.newest(s.dial())
	}
	id, err := newest()
	equal(s.t, []any{id, err}, []any{record(1).ID, nil})

	s.Run("REVOKE SELECT (position, number, bridge, id) ON messages FROM narrow")
	_, err = newest()
	equal(s.t, err, connector.ErrUndecided)
	send(s.t, s.dial(), record(2))
	s.has("1 2")

	s.Run("REVOKE INSERT ON messages FROM narrow; GRANT DELETE ON messages TO narrow")
	fails(s.t, s.attempt(), "insert into messages: the user lacks a privilege")

	s.file("p", "wrong")
	fails(s.t, s.attempt(), "refuses the login")
}

func (s sqlTest) wrongType() {
	s.set(s.Choose(`type = "mysql"; timeout = "1s"`, `type = "postgresql"`))
	err := s.attempt()
	fails(s.t, err, "check type, and the port")
	equal(s.t, strings.Contains(err.Error(), "%!"), false)
}

func (s sqlTest) encryption() {
	kit.WriteCertificate(s.t, filepath.Join(s.Dir, "other"), filepath.Join(s.Dir, "key"))
	s.set(`ca-file = "other"`)
	fails(s.t, s.attempt(), "see ca-file")

	certificate, err := os.ReadFile(s.CAFile)
	kit.Must(s.t, err)
	s.file("ca", string(certificate))
	s.set(`ca-file = "ca"`)
	kit.Must(s.t, s.attempt())

	s.set(`server-name = "elsewhere"`)
	fails(s.t, s.attempt(), "elsewhere")
}

// This test cannot run in parallel, since it sets variables.
func TestPostgreSQLIgnoresTheEnvironmentAndShowsItsCertificate(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}

	s := newSQLTest(t, databases.PostgreSQL(t))
	s.RequireCertificate(filepath.Join(s.Dir, "cert"), filepath.Join(s.Dir, "key"))
	certificate, err := os.ReadFile(s.CAFile)
	kit.Must(t, err)
	s.file("ca", string(certificate))
	s.set(`ca-file = "ca"`)

	for name, value := range map[string]string{
		"PGPORT": "x", "PGDATABASE": "postgres", "PGUSER": "other", "PGPASSWORD": "wrong", "PGCONNECT_TIMEOUT": "x",
		"PGOPTIONS": "-c default_transaction_read_only=on", "PGSSLMODE": "disable", "PGSSLROOTCERT": "absent",
		"PGSSLCERTMODE": "disable", "PGSSLNEGOTIATION": "direct", "PGREQUIREAUTH": "md5",
		"PGTARGETSESSIONATTRS": "standby", "PGMINPROTOCOLVERSION": "3.2", "PGCHANNELBINDING": "x",
	} {
		t.Setenv(name, value)
	}
	fails(t, s.attempt(), "certificate")
	s.set(`cert-file = "cert"; key-file = "key"`)
	kit.Must(t, s.attempt())

	// The driver always looks up a service, but the bridge uses nothing of it.
	s.file("services", "[other]\ndbname=postgres\nsslcert=absent\noptions=-c default_transaction_read_only=on\n")
	t.Setenv("PGSERVICEFILE", filepath.Join(s.Dir, "services"))
	t.Setenv("PGSERVICE", "other")
	kit.Must(t, s.attempt())
	t.Setenv("PGSERVICE", "absent")
	fails(t, s.attempt(), "unset PGSERVICE")
}
