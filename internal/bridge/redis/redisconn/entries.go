//go:build !foxmq_light

package redisconn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// readCount bounds the number of entries read from one stream at once. Redis offers no way to bound
// their size in bytes.
const readCount = 256

func (st *streams) Receive(ctx context.Context, inbox connector.Inbox) error {
	group, ctx := errgroup.WithContext(ctx)
	defer st.closeOnCancel(ctx)()
	if st.bridge.Out {
		group.Go(st.bridge.Guarded(func() error { return st.watchToken(ctx) }))
	}
	if len(st.bridge.In) > 0 {
		group.Go(st.bridge.Guarded(func() error { return st.readStreams(ctx, inbox) }))
	}
	return group.Wait()
}

func (st *streams) readStreams(ctx context.Context, inbox connector.Inbox) error {
	offsets, err := inbox.Offsets(ctx)
	if err != nil {
		return err
	}
	notes := st.loadNotes()
	var all []*streamCursor
	for i, from := range st.bridge.In {
		s := &streamCursor{
			from:   i,
			name:   from.Name,
			source: fmt.Sprintf("%d/%s", st.settings.Database, from.Name),
			count:  -1,
		}
		if stored, begun := offsets[s.source]; begun {
			s.streamNote = notes[s.source]
			s.resume(stored)
		} else if st.settings.Since.UnixMilli() > 0 {
			s.last = connector.Offset{uint64(st.settings.Since.UnixMilli() - 1), math.MaxUint64}
		}

		// The first rule for a stream applies.
		if !slices.ContainsFunc(all, func(other *streamCursor) bool { return other.name == s.name }) {
			all = append(all, s)
		}
	}
	st.cursors = all

	var readable []*streamCursor
	for probed := (time.Time{}); err == nil; {
		if len(readable) < len(all) && time.Since(probed) >= blockTime {
			readable, err = st.probe(ctx, all)
			if err != nil {
				return err
			}
			probed = time.Now()
		}
		if readable == nil {
			pace.Sleep(ctx, blockTime)
			err = ctx.Err()
		} else if err = st.read(ctx, readable, inbox); connector.Refused(outcome(err)) {
			// Redis does not name the bad stream; probe again.
			readable, err = nil, nil
		}
	}
	return err
}

// streamCursor is the progress in one stream.
type streamCursor struct {
	from         int // index in Bridge.In
	name, source string
	last         connector.Offset
	begun        bool  // an entry has been read, and last is its ID
	count        int64 // how many entries the stream has had up to last, including deleted ones; -1: unknown

	// See rollback.go.
	streamNote
	stored  connector.Offset // the offset of the last imported entry
	taken   sample           // the last entry that is on its way to the inbox
	checked time.Time
}

func entryID(o connector.Offset) string { return fmt.Sprintf("%d-%d", o[0], o[1]) }

func parseID(id string) (o connector.Offset, err error) {
	_, err = fmt.Sscanf(id, "%d-%d", &o[0], &o[1])
	return o, err
}

// probe returns the streams that can be read, and reports the others as problems.
func (st *streams) probe(ctx context.Context, all []*streamCursor) (readable []*streamCursor, _ error) {
	for _, s := range all {
		err := st.client.Do(ctx, "XREAD", "STREAMS", s.name, "$").Err()
		if err == nil || errors.Is(err, redis.Nil) {
			readable, err = append(readable, s), nil
			st.findLoss(s, nil, st.state(ctx, s))
		} else if !connector.Refused(outcome(err)) {
			return nil, err
		}
		st.bridge.ReportProblem("stream "+s.name, err)
	}
	return readable, nil
}

// read passes the streams' next entries to the inbox. It avoids the library's XRead, which loses
// the order of an entry's fields.
func (st *streams) read(ctx context.Context, streams []*streamCursor, inbox connector.Inbox) error {
	command := []any{"XREAD", "COUNT", readCount, "BLOCK", blockTime.Milliseconds(), "STREAMS"}
	var ids []any
	for _, s := range streams {
		command, ids = append(command, s.name), append(ids, entryID(s.last))
	}
	reply, err := st.client.Do(ctx, append(command, ids...)...).Slice()
	if err != nil && !errors.Is(err, redis.Nil) {
		return err
	}
	found := map[string][]any{}
	for _, stream := range reply {
		name, entries := named(stream)
		found[name] = entries
	}

	var messages []connector.Incoming
	moved := false
	for _, s := range streams {
		before := s.streamNote
		if messages, err = st.appendMessages(ctx, messages, s, found[s.name]); err != nil {
			return err
		}
		moved = moved || s.Shift != before.Shift || s.At != before.At || s.From != before.From
	}

	// The next connection cannot interpret the new offsets without the note.
	if moved {
		if err := st.storeNotes(ctx); err != nil {
			return err
		}
	}
	if messages != nil {
		if err := inbox.Take(ctx, messages); err != nil {
			return err
		}
	}

	for _, s := range streams {
		s.Latest = cmp.Or(s.taken, s.Latest)
		s.taken = sample{}
	}
	if time.Since(st.noted) >= noteInterval {
		_ = st.storeNotes(ctx) // older samples only show less
	}
	return nil
}

// appendMessages appends the entries that were read from a stream, unless that has gone back.
func (st *streams) appendMessages(
	ctx context.Context, messages []connector.Incoming, s *streamCursor, entries []any,
) ([]connector.Incoming, error) {
	if len(entries) == 0 && time.Since(s.checked) < blockTime {
		return messages, nil
	}

	s.checked = time.Now()
	state := st.state(ctx, s)
	if state != nil && st.checkRollback(s, state) || len(entries) == 0 {
		return messages, nil
	}

	read := make([]connector.Offset, len(entries))
	for i, entry := range entries {
		id, fields := named(entry)
		var err error
		if read[i], err = parseID(id); err != nil {
			return nil, fmt.Errorf("stream %s: not the ID of an entry: %.60q", s.name, id)
		}

		m := connector.Incoming{From: s.from, Name: s.name, Source: s.source}
		m.Message = message(st.bridge.In[s.from], fields)
		if connector.Passed(m.Properties, st.bridge.Cluster) {
			continue
		}
		if m.Offset, err = s.offsetOf(read[i]); err != nil {
			return nil, err
		}
		messages = append(messages, m)
	}

	s.taken = sampleOf(entries[len(entries)-1])
	st.findLoss(s, read, state)
	return messages, nil
}

// message converts the fields of a stream entry to a message. Without a field "payload", the
// payload is all fields as a JSON object.
func message(from connector.From, fields []any) connector.Message {
	m := connector.Message{Topic: from.Name, QoS: from.QoS}
	var headers [][2]string
	for ; len(fields) >= 2; fields = fields[2:] {
		if name, value := text(fields[0]), text(fields[1]); name == connector.PayloadField {
			m.Payload = []byte(value)
		} else {
			headers = append(headers, [2]string{name, value})
		}
	}
	all := func(yield func(name, value string) bool) {
		for _, h := range headers {
			if !yield(h[0], h[1]) {
				return
			}
		}
	}
	if m.Payload == nil {
		m.Payload = connector.FieldsObject(all)
	}
	m.SetHeaders(all)
	return m
}

// named splits a reply of the form [name, [items]]. For any other form it returns zero values.
func named(reply any) (name string, items []any) {
	if pair, _ := reply.([]any); len(pair) == 2 {
		items, _ = pair[1].([]any)
		name = text(pair[0])
	}
	return name, items
}

func text(reply any) string {
	s, _ := reply.(string)
	return s
}

// findLoss advances the cursor past the entries just read, and reports a loss if earlier ones were
// deleted unread. Entry IDs do not reveal gaps, so it uses Redis 7's count of all entries ever
// added. Without that count, it presumes a loss if the last entry read before is gone.
func (st *streams) findLoss(s *streamCursor, read []connector.Offset, state *streamState) {
	begun := s.begun && s.last != connector.Offset{} // zero if the stream was made anew
	counted := s.count >= 0
	n := int64(len(read))
	if n > 0 {
		s.last, s.begun = read[n-1], true
	}
	if counted {
		s.count += n
	}
	if state == nil {
		return
	}

	info := &state.info
	count := s.count
	first, _ := parseID(info.FirstEntry.ID) // zero if the stream is empty
	switch {
	case info.EntriesAdded == 0:
	case info.LastGeneratedID == entryID(s.last):
		count = info.EntriesAdded
	case n > 0 && first == read[0]:
		count = info.EntriesAdded - info.Length + n
	}
	if counted && count > s.count {
		st.bridge.ReportLoss("stream "+s.name, uint64(count-s.count))
	} else if !counted && begun && n > 0 && slices.Compare(first[:], read[0][:]) >= 0 {
		st.bridge.ReportLoss("stream "+s.name, 0)
	}
	s.count = count
}
