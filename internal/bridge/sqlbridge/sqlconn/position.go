//go:build !foxmq_light

package sqlconn

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// The position has a table of its own, so that rows which the user deletes are not sent again. The
// table of messages is read only if a row is refused, or one table has gone back without the other.

// position is a bridge's row in the table of positions.
type position struct {
	owner   string // a random token of the newest connection; only that one may write
	lastID  string // the ID of the last message that was committed, or ""
	tableID string // the identity of the table that it went into
}

// maxSearch limits the rows that Newest looks at.
const maxSearch = 10_000

var (
	errFenced   = errors.New("another node has taken over the bridge, or the database has returned from a backup")
	errReplaced = errors.New("the table was altered, dropped or restored")
)

// takeOver shuts out all earlier connections, and finds the position. It waits for a transaction
// that one of them has open, so a commit whose answer was lost is either counted or never happens.
func (c *conn) takeOver(ctx context.Context) error {
	if err := c.dialect.begin(ctx); err != nil {
		return err
	}
	if err := c.lockPosition(ctx); err != nil {
		return fmt.Errorf("table %s: %w", c.positions, err)
	}

	found := c.stored
	identity, err := c.dialect.identify(ctx, c.messages)
	if err != nil {
		return err
	}
	found.tableID = identity
	if identity != c.stored.tableID && c.stored.lastID != "" {
		if err := c.returnToLastRow(ctx); err != nil {
			return fmt.Errorf("table %s: %w", c.messages, err)
		}
		found.lastID = c.committed.String()
	}

	if err := c.advance(ctx, found); err != nil {
		return err
	}
	c.stored = found
	_, err = c.exec(ctx, "COMMIT")
	return err
}

// lockPosition writes a new token, and reads the rest of the bridge's row.
func (c *conn) lockPosition(ctx context.Context) error {
	token := rand.Text()
	claim := fmt.Sprintf("INSERT INTO %s (bridge, owner, last_id, table_id) VALUES (?, ?, '', '') %s owner = ?",
		c.dialect.quote(c.positions), c.dialect.onExistingBridge())
	if _, err := c.exec(ctx, claim, c.bridge.ID(), token, token); err != nil {
		return err
	}

	var err error
	c.stored, err = c.readPosition(ctx)
	switch {
	case err != nil:
		return err
	case c.stored.owner != token:
		return errFenced
	case c.stored.lastID != "":
		c.committed, err = connector.ParseRecordID(c.stored.lastID)
	}
	return err
}

// readPosition returns the bridge's row, or zero if there is none.
func (c *conn) readPosition(ctx context.Context) (position, error) {
	query := fmt.Sprintf("SELECT owner, last_id, table_id FROM %s WHERE bridge = ?", c.dialect.quote(c.positions))
	values, err := c.query(ctx, query, c.bridge.ID())
	switch {
	case err != nil || len(values) == 0:
		return position{}, err
	case len(values) > 3:
		return position{}, errors.New("the bridge has several positions; delete them, and make bridge the primary key")
	}
	return position{owner: values[0], lastID: values[1], tableID: values[2]}, nil
}

// advance replaces the stored position, if that is still the one that this connection has written.
func (c *conn) advance(ctx context.Context, next position) error {
	update := fmt.Sprintf("UPDATE %s SET last_id = ?, table_id = ? WHERE bridge = ? AND owner = ? AND last_id = ?",
		c.dialect.quote(c.positions))
	matched, err := c.exec(ctx, update, next.lastID, next.tableID, c.bridge.ID(), c.stored.owner, c.stored.lastID)
	if err != nil {
		return fmt.Errorf("table %s: %w", c.positions, err)
	}
	if matched == 0 {
		return errFenced
	}
	return nil
}

func (c *conn) checkPosition(ctx context.Context) error {
	found, err := c.readPosition(ctx)
	if err != nil {
		return fmt.Errorf("table %s: %w", c.positions, err)
	}
	if found != c.stored {
		return errFenced
	}
	return c.checkIdentity(ctx)
}

func (c *conn) checkIdentity(ctx context.Context) error {
	identity, err := c.dialect.identify(ctx, c.messages)
	if err == nil && identity != c.stored.tableID {
		return errReplaced
	}
	return err
}

// returnToLastRow lowers the position to what a restored table has. One without a row of the bridge
// is not filled again, since the user may have replaced it to get rid of the old rows.
func (c *conn) returnToLastRow(ctx context.Context) error {
	ids, err := c.newestIDs(ctx, 1, "position <= ? AND (position < ? OR number <= ?)",
		int64(c.committed.Index), int64(c.committed.Index), int64(c.committed.Number))
	switch {
	case err != nil && !hasFault(err, noPrivilege):
		return err
	case len(ids) == 0:
		c.bridge.ReportRollback("table " + string(c.messages))
	default:
		c.committed = ids[0]
	}
	return nil
}

// Newest implements connector.Inspector. It finds the rows that are ahead of a position which was
// restored or deleted alone.
func (c *conn) Newest(
	ctx context.Context, _ string, own func(connector.RecordID) bool,
) (none connector.RecordID, _ error) {
	var ids []connector.RecordID
	var denied bool
	err := c.use(func() error {
		err := c.dialect.begin(ctx)
		if err != nil {
			return err
		}

		ids, err = c.newestIDs(ctx, maxSearch, "position >= ?", int64(c.committed.Index))
		denied = hasFault(err, noPrivilege)
		if err == nil || denied {
			_, err = c.exec(ctx, "ROLLBACK")
		}
		return err
	})
	if err != nil {
		return none, err
	}

	if i := slices.IndexFunc(ids, own); i >= 0 {
		return ids[i], nil
	}
	if len(ids) == maxSearch || denied && c.committed == none {
		return none, connector.ErrUndecided
	}
	return none, nil
}

// newestIDs returns the IDs of the bridge's last rows that meet a condition, the newest first. The
// open transaction survives if the user may not read them.
func (c *conn) newestIDs(ctx context.Context, limit int, condition string, args ...any) ([]connector.RecordID, error) {
	query := fmt.Sprintf("SELECT id FROM %s WHERE %s AND bridge = ? ORDER BY position DESC, number DESC LIMIT %d",
		c.dialect.quote(c.messages), condition, limit)

	var texts []string
	err := c.try(ctx, func() (err error) {
		texts, err = c.query(ctx, query, append(args, c.bridge.ID())...)
		return err
	})
	if err != nil {
		return nil, err
	}

	ids := make([]connector.RecordID, len(texts))
	for i, text := range texts {
		if ids[i], err = connector.ParseRecordID(text); err != nil {
			return nil, err
		}
	}
	return ids, nil
}
