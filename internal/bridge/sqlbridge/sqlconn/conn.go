//go:build !foxmq_light

package sqlconn

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/bridge/sqlbridge"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/internal/util/sqlconfig"
)

// watchInterval is how often an idle bridge checks that the database still has its position.
const watchInterval = time.Second

// conn implements connector.Conn and connector.Inspector.
type conn struct {
	*session
	bridge    connector.Bridge
	lease     connector.Lease
	messages  table
	positions table
	committed connector.RecordID

	mu     sync.Mutex // guards the session and the following fields
	stored position   // what this connection has last written
	broken error      // the first failure, which may have left a transaction open
}

// Load is the connector.Loader for SQL databases.
func Load(s *sqlbridge.Settings, b connector.Bridge) (connector.Dial, error) {
	encryption, password, err := s.LoadSecrets(b.Dir, s.Encrypts(s.TLS, s.Server), s.Password, "password")
	if err != nil {
		return nil, err
	}

	// Settings.Check has validated the address.
	host, port, _ := net.SplitHostPort(s.Address())
	number, _ := strconv.ParseUint(port, 10, 16)
	if encryption != nil {
		encryption.ServerName = cmp.Or(encryption.ServerName, host)
	}
	server := sqlconfig.Server{
		Host: host, Port: uint16(number), TLS: encryption,
		Username: s.Username, Password: password, Database: s.Database,
	}

	return func(ctx context.Context, lease connector.Lease) (connector.Conn, error) {
		c := &conn{
			session:   newSession(s),
			bridge:    b,
			lease:     lease,
			messages:  table(s.MessageTable()),
			positions: table(s.PositionTable()),
		}

		// Both protocols begin in plain text, so the driver starts TLS and not the dialer.
		dial := s.Dialer(lease, nil)
		if err := c.use(func() error { return c.open(ctx, server, dial) }); err != nil {
			c.Close()
			return nil, err
		}
		return c, nil
	}, nil
}

func (c *conn) open(ctx context.Context, server sqlconfig.Server, dial dialer) error {
	if err := c.connect(ctx, server, dial); err != nil {
		return err
	}

	if err := c.createIfMissing(ctx, c.messages, c.dialect.createMessages(c.messages)); err != nil {
		return err
	}
	if err := c.createIfMissing(ctx, c.positions, c.dialect.createPositions(c.positions)); err != nil {
		return err
	}
	return c.takeOver(ctx)
}

// createIfMissing looks first, since even CREATE TABLE IF NOT EXISTS needs the right to create
// tables.
func (c *conn) createIfMissing(ctx context.Context, t table, definition string) error {
	identity, err := c.dialect.identify(ctx, t)
	if err != nil || identity != "" {
		return err
	}

	if _, err := c.exec(ctx, definition); err != nil {
		return fmt.Errorf("create the missing table %s: %w", t, err)
	}
	return nil
}

// use gives f the session, unless that has failed before.
func (c *conn) use(f func() error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.broken != nil {
		return c.broken
	}

	c.broken = f()
	if c.broken != nil && !c.lease() {
		c.broken = connector.ErrLease // the drivers hide why a write has failed
	}
	return c.broken
}

func (c *conn) Committed() connector.RecordID { return c.committed }

func (c *conn) Send(ctx context.Context, records []connector.Record, through connector.RecordID) ([]error, error) {
	outcomes := connector.Unsent(len(records))
	rows := c.rowsOf(records)

	// All records have one target, so none can wait behind these. Only a gap in the history makes
	// the argument zero.
	through = cmp.Or(through, records[len(records)-1].ID)

	return outcomes, c.use(func() error {
		err := c.commit(ctx, rows, through)
		switch {
		case err == nil:
			clear(outcomes)
		case blamesRow(err):
			return c.findRefused(ctx, rows, outcomes, err)
		}
		return err
	})
}

// commit writes rows and the position after them in one transaction.
func (c *conn) commit(ctx context.Context, rows []row, through connector.RecordID) error {
	next := c.stored
	next.lastID = through.String()

	if err := c.dialect.begin(ctx); err != nil {
		return err
	}
	if err := c.advance(ctx, next); err != nil {
		return err
	}
	if err := c.dialect.insert(ctx, c.messages, rows); err != nil {
		return fmt.Errorf("insert into %s: %w", c.messages, err)
	}

	// Only now does the transaction keep others from replacing the table.
	if err := c.checkIdentity(ctx); err != nil {
		return err
	}
	if _, err := c.exec(ctx, "COMMIT"); err != nil {
		return err
	}

	c.stored = next
	return nil
}

// Receive receives nothing. It fails once the database has gone back, also while nothing is sent.
func (c *conn) Receive(ctx context.Context, _ connector.Inbox) error {
	for pace.Sleep(ctx, watchInterval) {
		if err := c.use(func() error { return c.checkPosition(ctx) }); err != nil {
			return err
		}
	}
	return ctx.Err()
}
