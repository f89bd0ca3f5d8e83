//go:build foxmq_light

package sources

// missingClient is the name of a database whose client library the build tag foxmq_light
// leaves out.
type missingClient string

var (
	mySQL      = missingClient("MySQL")
	postgreSQL = missingClient("PostgreSQL")
	newRedis   = missingClient("Redis").source
)

func (m missingClient) source(t *table, _ *map[string]any) (Source, error) {
	return nil, t.fail("type", "this program has no %s client; build it without the tag foxmq_light", m)
}
