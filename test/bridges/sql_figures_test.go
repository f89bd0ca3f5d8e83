package bridges_test

import (
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/databases"
)

var sqlServers = []func(testing.TB) *databases.Server{databases.PostgreSQL, databases.MariaDB}

// reading returns a message with about 100 bytes of JSON.
func reading(n int) (topic, payload string) {
	const format = `{"sequence": %d, "celsius": %d.5, "humidity": 40, "battery": 97, "state": "running", "site": "a"}`
	return fmt.Sprint("out/", n%100), fmt.Sprintf(format, n, n%40)
}

// TestSQLRate prints how fast a bridge stores a backlog, and how fast a plain program inserts the
// same rows into the same table. They take turns, so that other work on the machine slows both.
func TestSQLRate(t *testing.T) {
	if !*full {
		t.Skip("make bench OF=bridges")
	}
	const rounds, count = 5, 100_000

	for _, startServer := range sqlServers {
		s, db := start(t, 1), startServer(t)
		s.bridgeTo(db)
		pool, err := sql.Open(db.Choose("pgx", "mysql"), db.Choose(
			"postgresql://foxmq:secret@"+db.Addr+"/mqtt?sslmode=disable", "foxmq:secret@tcp("+db.Addr+")/mqtt"))
		kit.Must(t, err)

		var ratios []float64
		for range rounds {
			bridged := count / s.timeBacklog(db, pool, count).Seconds()
			rows := takeRows(t, pool, count)
			plain := count / timeInserts(t, db, pool, rows).Seconds()
			takeRows(t, pool, count)

			t.Logf("%s: the bridge %.0f rows/s, a plain program %.0f rows/s", db.Type, bridged, plain)
			ratios = append(ratios, bridged/plain)
		}

		slices.Sort(ratios)
		t.Logf("%s: the bridge has %.0f%% of the plain rate (median)", db.Type, 100*ratios[rounds/2])
		pool.Close()
		s.Stop(0)
		db.Stop()
	}
}

// timeBacklog returns the time from resuming a bridge to the commit of its last message.
func (s *location) timeBacklog(db *databases.Server, pool *sql.DB, count int) time.Duration {
	s.run("", "pause", "b")
	s.publish(0, count, reading)
	_, last := reading(count - 1)

	began := time.Now()
	s.run("", "resume", "b")
	for newest := ""; newest != last; time.Sleep(20 * time.Millisecond) {
		pool.QueryRow("SELECT payload FROM messages ORDER BY position DESC LIMIT 1").Scan(&newest)
		if time.Since(began) > 10*kit.Patience {
			s.t.Fatalf("%s has only %d rows", db.Type, countRows(db))
		}
	}
	return time.Since(began)
}

// plainRow has a value for each column of the table.
type plainRow struct {
	position, number, qos int64
	time                  time.Time
	payload               []byte
	retain                bool
	username              *string
	topic, json           string
	client, bridge, id    string
}

// takeRows empties the table, and returns its rows with the present time.
func takeRows(t *testing.T, pool *sql.DB, count int) (all []plainRow) {
	rows, err := pool.Query("SELECT position, number, topic, payload, qos, retain, username, client_id, bridge, id " +
		"FROM messages ORDER BY position, number")
	kit.Must(t, err)
	for rows.Next() {
		r := plainRow{time: time.Now()}
		kit.Must(t, rows.Scan(&r.position, &r.number, &r.topic, &r.payload, &r.qos, &r.retain,
			&r.username, &r.client, &r.bridge, &r.id))
		r.json = string(r.payload)
		all = append(all, r)
	}
	if len(all) != count {
		t.Fatalf("%d rows, want %d: %v", len(all), count, rows.Err())
	}

	_, err = pool.Exec("TRUNCATE messages")
	kit.Must(t, err)
	return all
}

// timeInserts inserts 1,000 rows at a time, with the bridge's kind of statement. It prepares that
// only once, and needs one round trip for a batch.
func timeInserts(t *testing.T, db *databases.Server, pool *sql.DB, rows []plainRow) time.Duration {
	const (
		batch  = 1000
		tuple  = "(?,?,?,?,?,?,?,?,?,?,?,?)"
		arrays = "SELECT * FROM unnest($1::bigint[], $2::bigint[], $3::timestamptz[], $4::text[], $5::bytea[], " +
			"$6::text[]::jsonb[], $7::bigint[], $8::boolean[], $9::text[], $10::text[], $11::text[], $12::text[])"
	)
	insert, err := pool.Prepare("INSERT INTO messages " +
		db.Choose(arrays, "VALUES "+tuple+strings.Repeat(","+tuple, batch-1)))
	kit.Must(t, err)
	defer insert.Close()

	arguments := byRow
	if db.Type == "postgresql" {
		arguments = byColumn
	}

	began := time.Now()
	for part := range slices.Chunk(rows, batch) {
		_, err := insert.Exec(arguments(part)...)
		kit.Must(t, err)
	}
	return time.Since(began)
}

func byRow(rows []plainRow) (args []any) {
	for _, r := range rows {
		args = append(args, r.position, r.number, r.time, r.topic, r.payload, r.json,
			r.qos, r.retain, r.username, r.client, r.bridge, r.id)
	}
	return args
}

func byColumn(rows []plainRow) []any {
	return []any{
		container.Map(rows, func(r plainRow) int64 { return r.position }),
		container.Map(rows, func(r plainRow) int64 { return r.number }),
		container.Map(rows, func(r plainRow) time.Time { return r.time }),
		container.Map(rows, func(r plainRow) string { return r.topic }),
		container.Map(rows, func(r plainRow) []byte { return r.payload }),
		container.Map(rows, func(r plainRow) string { return r.json }),
		container.Map(rows, func(r plainRow) int64 { return r.qos }),
		container.Map(rows, func(r plainRow) bool { return r.retain }),
		container.Map(rows, func(r plainRow) *string { return r.username }),
		container.Map(rows, func(r plainRow) string { return r.client }),
		container.Map(rows, func(r plainRow) string { return r.bridge }),
		container.Map(rows, func(r plainRow) string { return r.id }),
	}
}

// TestSQLMemory compares the owner's peak memory while it stores a backlog, and one that is four
// times as long.
func TestSQLMemory(t *testing.T) {
	if !*full {
		t.Skip("make bench OF=bridges")
	}

	for _, startServer := range sqlServers {
		s, db := start(t, 1), startServer(t)
		s.bridgeTo(db)

		var peaks []float64
		sent := 0
		for _, count := range []int{200_000, 800_000} {
			db.Stop()
			s.publish(0, count, reading)
			sent += count
			db.Start()

			peak := 0.0
			s.await("b", "all to be sent", func(b *bridge.Bridge) bool {
				peak = max(peak, s.Metrics(0).Memory())
				return int(b.Sent) == sent
			})
			t.Logf("%s: a backlog of %d messages takes up to %.0f MiB", db.Type, count, peak)
			peaks = append(peaks, peak)
		}

		if peaks[1] > 1.5*peaks[0] {
			t.Errorf("the owner's memory grew with the backlog")
		}
		s.Stop(0)
		db.Stop()
	}
}
