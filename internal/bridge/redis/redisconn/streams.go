//go:build !foxmq_light

package redisconn

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// The bridge keeps its state in a Redis hash, whose key is the bridge's ID. These are the
// hash's fields.
const (
	// ownerField has a random token of the newest connection; only that connection may write. Each
	// commit changes the token, so that a snapshot has another.
	ownerField    = "owner"
	positionField = "place"
	// targetPositionField plus a stream's name is a field that holds the ID of that stream's last
	// record, and Bridge.RulesHash.
	targetPositionField = "place:"
)

var errFenced = errors.New("another node has taken over the bridge, or Redis has lost its data")

// streams is the mode that uses Redis streams. It adds entries and the bridge's position in one
// transaction, and reads entries by ID.
type streams struct {
	*conn
	targetPositions map[string]connector.RecordID

	sending sync.Mutex // guards token; held during the requests that use it
	token   string

	// Only Receive uses these.
	cursors []*streamCursor
	noted   time.Time // when storeNotes was last called
}

func openStreams(ctx context.Context, base *conn) (connector.Conn, error) {
	c := &streams{conn: base, token: rand.Text(), targetPositions: map[string]connector.RecordID{}}
	if !c.bridge.Out {
		return c, nil
	}
	if err := c.client.HSet(ctx, c.bridge.ID(), ownerField, c.token).Err(); err != nil {
		return nil, fmt.Errorf("key %s: %w", c.bridge.ID(), err)
	}
	fields, err := c.client.HGetAll(ctx, c.bridge.ID()).Result()
	if err != nil && !redis.HasErrorPrefix(err, "NOPERM") { // if the user may not run HGETALL, records may be repeated
		return nil, err
	}
	rules := " " + c.bridge.RulesHash()
	for field, value := range fields {
		stream, own := strings.CutPrefix(field, targetPositionField)
		if last, same := strings.CutSuffix(value, rules); own && same {
			// An invalid value gives the zero ID, which skips no record.
			c.targetPositions[stream], _ = connector.ParseRecordID(last)
		}
	}
	position, err := c.client.HGet(ctx, c.bridge.ID(), positionField).Result()
	if errors.Is(err, redis.Nil) {
		return c, nil
	}
	if err == nil {
		c.committed, err = connector.ParseRecordID(position)
	}
	return c, err
}

func (st *streams) TargetPositions() map[string]connector.RecordID { return st.targetPositions }

func (st *streams) Send(ctx context.Context, records []connector.Record, through connector.RecordID) ([]error, error) {
	defer st.closeOnCancel(ctx)()
	st.sending.Lock()
	defer st.sending.Unlock()

	outcomes := connector.Unsent(len(records))
	err := st.client.Watch(ctx, func(tx *redis.Tx) error {
		if err := st.check(ctx, tx, records, outcomes); err != nil || slices.ContainsFunc(outcomes, connector.Refused) {
			return err
		}
		return st.commit(ctx, tx, records, outcomes, through)
	}, st.bridge.ID())
	if errors.Is(err, redis.TxFailedErr) {
		err = errFenced
	}
	return outcomes, err
}

// watchToken returns an error once Redis no longer has this connection's token. The library replaces
// broken sockets by itself, so an idle bridge would not notice a restart otherwise.
func (st *streams) watchToken(ctx context.Context) error {
	for pace.Sleep(ctx, blockTime) {
		if err := st.checkToken(ctx); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (st *streams) checkToken(ctx context.Context) error {
	if !st.sending.TryLock() {
		return nil // Send checks it
	}
	defer st.sending.Unlock()
	return st.compareToken(st.client.HGet(ctx, st.bridge.ID(), ownerField))
}

func (st *streams) compareToken(owner *redis.StringCmd) error {
	if err := owner.Err(); err != nil && !errors.Is(err, redis.Nil) {
		return err
	}
	if owner.Val() != st.token {
		return errFenced
	}
	return nil
}

// check makes sure that this is the newest connection, and refuses records whose target key cannot
// be a stream. It must run before the transaction, because Redis does not roll back a transaction
// in which a command fails.
func (st *streams) check(ctx context.Context, tx *redis.Tx, records []connector.Record, outcomes []error) error {
	pipe := tx.Pipeline()
	owner := pipe.HGet(ctx, st.bridge.ID(), ownerField)
	probes := map[string]*redis.IntCmd{}
	for i := range records {
		if target := records[i].Target; probes[target] == nil {
			probes[target] = pipe.XLen(ctx, target)
		}
	}
	_, _ = pipe.Exec(ctx) // errors are read from each command below
	if err := st.compareToken(owner); err != nil {
		return err
	}
	for i := range records {
		if err := outcome(probes[records[i].Target].Err()); connector.Refused(err) {
			outcomes[i] = err
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (st *streams) commit(
	ctx context.Context,
	tx *redis.Tx,
	records []connector.Record,
	outcomes []error,
	through connector.RecordID,
) error {
	pipe := tx.TxPipeline()
	for i := range records {
		r := &records[i]
		fields := []any{connector.PayloadField, r.Body(st.bridge)}
		r.Headers(st.bridge.Cluster, func(name, value string) { fields = append(fields, name, value) })
		pipe.XAdd(ctx, &redis.XAddArgs{Stream: r.Target, MaxLen: st.settings.MaxLength, Approx: true, Values: fields})
	}
	positions := map[string]string{positionField: through.String()}
	if through == (connector.RecordID{}) {
		clear(positions)
		rules := " " + st.bridge.RulesHash()
		for i := range records {
			positions[targetPositionField+records[i].Target] = records[i].ID.String() + rules
		}
	}
	token := rand.Text()
	store := []any{"HSET", st.bridge.ID(), ownerField, token}
	for field, position := range positions {
		store = append(store, field, position)
	}
	stored := pipe.Do(ctx, store...)
	added, err := pipe.Exec(ctx)
	if err != nil && stored.Val() == nil {
		for i := range records { // check cannot detect a key that the user may read but not write
			refusal := outcome(added[i].Err())
			if connector.Refused(refusal) && !connector.Refused(outcome(stored.Err())) {
				outcomes[i] = refusal
			}
		}
		if slices.ContainsFunc(outcomes, connector.Refused) {
			return nil
		}
		return whyAborted(added, err)
	}

	st.token = token
	for i := range records {
		outcomes[i] = added[i].Err()
		if outcomes[i] != nil {
			// The key changed after check; the stored position is past the record, so no retry.
			outcomes[i] = &connector.Refusal{Reason: outcomes[i].Error()}
		}
	}
	return nil
}
