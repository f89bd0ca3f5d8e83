//go:build !foxmq_light

package sqlconn

import (
	"context"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// columns are those of the table of messages, in the order of row's fields.
var columns = []string{
	"position", "number", "time", "topic", "payload", "payload_json",
	"qos", "retain", "username", "client_id", "bridge", "id",
}

// row is a message as it is inserted. A nil pointer is NULL.
type row struct {
	position int64
	number   int64
	time     time.Time
	topic    string
	payload  []byte
	json     *string
	qos      int64
	retain   bool
	username *string
	clientID *string
	bridge   string
	id       string
}

func (c *conn) rowsOf(records []connector.Record) []row {
	bridge := c.bridge.ID()
	checker := jsonChecker{limits: c.dialect.jsonLimits()}

	rows := make([]row, len(records))
	for i := range records {
		r := &records[i]
		rows[i] = row{
			position: int64(r.ID.Index),
			number:   int64(r.ID.Number),
			time:     r.Time.Truncate(time.Microsecond), // otherwise some servers round, and others cut
			topic:    r.Topic,
			payload:  r.Payload,
			qos:      int64(r.QoS),
			retain:   r.Retain,
			username: nullIfEmpty(&r.Username),
			clientID: nullIfEmpty(&r.ClientID),
			bridge:   bridge,
			id:       r.ID.String(),
		}

		if r.Payload == nil {
			rows[i].payload = []byte{} // the drivers take nil for NULL
		}
		if checker.accepts(r.Payload) {
			rows[i].json = new(string(r.Payload))
		}
	}
	return rows
}

func nullIfEmpty(text *string) *string {
	if *text == "" {
		return nil
	}
	return text
}

// findRefused sets the outcomes of the rows that have made a transaction fail with the given error.
// It commits nothing, since they must be dead letters before the position passes them.
func (c *conn) findRefused(ctx context.Context, rows []row, outcomes []error, failure error) error {
	if _, err := c.exec(ctx, "ROLLBACK"); err != nil {
		return err
	}
	if err := c.dialect.begin(ctx); err != nil {
		return err
	}

	// A connection that was shut out would collide with its successor's rows.
	if err := c.advance(ctx, c.stored); err != nil {
		return err
	}
	if err := c.bisect(ctx, rows, outcomes); err != nil {
		return err
	}

	if _, err := c.exec(ctx, "ROLLBACK"); err != nil {
		return err
	}
	if !slices.ContainsFunc(outcomes, connector.Finished) {
		return failure
	}
	return nil
}

// bisect inserts rows, and halves those that fail until it has found the refused ones. The others
// stay in the transaction, because a row may conflict with an earlier one.
func (c *conn) bisect(ctx context.Context, rows []row, outcomes []error) error {
	err := c.try(ctx, func() error { return c.dialect.insert(ctx, c.messages, rows) })
	if !blamesRow(err) {
		return err
	}
	if len(rows) == 1 {
		return c.judge(ctx, &rows[0], &outcomes[0], err)
	}

	half := len(rows) / 2
	if err := c.bisect(ctx, rows[:half], outcomes[:half]); err != nil {
		return err
	}
	return c.bisect(ctx, rows[half:], outcomes[half:])
}

// judge sets the outcome of a row that has failed alone. It counts as delivered if the table has it
// already: a cluster that has lost the end of its stream cannot find the stored position in it, and
// repeats the messages before that.
func (c *conn) judge(ctx context.Context, r *row, outcome *error, failure error) error {
	stored, err := c.newestIDs(ctx, 1, "position = ? AND number = ? AND id = ?", r.position, r.number, r.id)
	if err != nil && !hasFault(err, noPrivilege) {
		return err
	}

	*outcome = nil
	if len(stored) == 0 {
		*outcome = &connector.Refusal{Reason: failure.Error()}
	}
	return nil
}
