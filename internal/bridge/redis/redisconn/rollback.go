//go:build !foxmq_light

package redisconn

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// A stream that the bridge reads may return from a snapshot, or be made anew. Its IDs do not show
// that, since producers may choose them. So the bridge remembers two entries of each stream, and
// checks that they are unchanged.

// noteInterval is the least time between two updates of the note while nothing goes back.
const noteInterval = time.Second

// streamNote is what the replicated state keeps about a stream (connector.Note).
type streamNote struct {
	First  sample `json:"first,omitzero"`  // the stream's oldest entry when the bridge first saw it
	Latest sample `json:"latest,omitzero"` // the entry that was read last, or up to noteInterval before
	Gone   bool   `json:"gone,omitzero"`   // the stream does not exist, and that has been reported

	// The cluster imports only rising offsets. So the offset of an entry is its ID, with this added
	// to the milliseconds. It is 0 until an ID has been too low.
	Shift uint64 `json:"shift,omitzero"`

	// While the cluster's offset is At, reading continues after From. Both are zero if the stream has
	// never gone back.
	At   connector.Offset `json:"at,omitzero"`
	From connector.Offset `json:"from,omitzero"`
}

// sample identifies an entry and its content. The zero value is no entry.
type sample struct {
	ID   connector.Offset `json:"id"`
	Hash string           `json:"hash"`
}

// sampleOf returns the sample of an entry in a reply.
func sampleOf(entry any) sample {
	id, fields := named(entry)
	parsed, _ := parseID(id) // zero for a malformed reply, which read refuses

	hash := sha256.New()
	for _, field := range fields {
		fmt.Fprintf(hash, "%d:%s", len(text(field)), text(field))
	}
	return sample{ID: parsed, Hash: fmt.Sprintf("%.6x", hash.Sum(nil))}
}

func below(a, b connector.Offset) bool { return slices.Compare(a[:], b[:]) < 0 }

// previousID returns the highest ID below one that is not zero.
func previousID(id connector.Offset) connector.Offset {
	if id[1] > 0 {
		return connector.Offset{id[0], id[1] - 1}
	}
	return connector.Offset{id[0] - 1, math.MaxUint64}
}

// resume sets a cursor to the offset that the cluster has stored.
func (s *streamCursor) resume(stored connector.Offset) {
	s.stored = stored
	s.begun = true
	if stored == s.At {
		s.last = s.From
	} else {
		s.last = connector.Offset{stored[0] - min(s.Shift, stored[0]), stored[1]}
	}
}

// offsetOf returns the offset with which an entry is imported, and raises Shift if that is needed.
func (s *streamCursor) offsetOf(id connector.Offset) (connector.Offset, error) {
	offset := connector.Offset{id[0] + s.Shift, id[1]}
	if offset[0] >= id[0] && !below(s.stored, offset) {
		offset[0] = s.stored[0] + 1
	}
	if offset[0] < id[0] || !below(s.stored, offset) {
		return offset, fmt.Errorf("stream %s: its IDs are used up; remove the bridge and apply it again", s.name)
	}

	s.Shift = offset[0] - id[0]
	s.stored = offset
	return offset, nil
}

// streamState is what Redis has of a stream and its samples.
type streamState struct {
	missing               bool
	info                  redis.XInfoStream
	oldest, first, latest sample
}

// state looks a stream up. It returns nil if Redis does not tell.
func (st *streams) state(ctx context.Context, s *streamCursor) *streamState {
	pipe := st.client.Pipeline()
	lookUp := func(from, to string) *redis.Cmd { return pipe.Do(ctx, "XRANGE", s.name, from, to, "COUNT", 1) }

	// In this order, the later answers explain an entry that is deleted meanwhile.
	entries := []*redis.Cmd{
		lookUp(entryID(s.First.ID), entryID(s.First.ID)),
		lookUp(entryID(s.Latest.ID), entryID(s.Latest.ID)),
		lookUp("-", "+"),
	}
	info := pipe.XInfoStream(ctx, s.name)
	_, _ = pipe.Exec(ctx) // errors are read from each command below

	if redis.HasErrorPrefix(info.Err(), "no such key") {
		return &streamState{missing: true}
	}
	if info.Err() != nil { // the user may not be allowed to run XINFO; any other error will also hit the next read
		return nil
	}

	state := streamState{info: *info.Val()}
	for i, to := range []*sample{&state.first, &state.latest, &state.oldest} {
		found, err := entries[i].Slice()
		if err != nil { // without XRANGE, only a lower last ID shows a rollback
			return &streamState{info: state.info, first: s.First, latest: s.Latest}
		}
		if len(found) > 0 {
			*to = sampleOf(found[0])
		}
	}
	return &state
}

// lacks reports whether the stream lacks an entry that nobody has deleted. Only Redis 7 shows that.
func (state *streamState) lacks(wanted, found sample) bool {
	if wanted == (sample{}) || found != (sample{}) || state.info.EntriesAdded == 0 {
		return false
	}

	deleted, _ := parseID(state.info.MaxDeletedEntryID)
	whole := state.info.EntriesAdded == state.info.Length
	trimmed := state.oldest == sample{} || below(wanted.ID, state.oldest.ID)
	return whole || !trimmed && below(deleted, wanted.ID)
}

func differs(wanted, found sample) bool {
	return wanted != sample{} && found != sample{} && wanted != found
}

// checkRollback moves the cursor of a stream that has gone back, and reports whether it has done so.
// It returns to entries that may have been imported only if the stream was gone, and cannot be searched.
func (st *streams) checkRollback(s *streamCursor, state *streamState) bool {
	// The cursor stays, since a Redis that has started empty may yet get its backup.
	wasGone := s.Gone
	s.Gone = state.missing && s.begun
	if s.Gone && !wasGone {
		st.bridge.ReportRollback("stream " + s.name)
	}
	if s.Gone {
		return false
	}

	end, _ := parseID(state.info.LastGeneratedID)
	wentBack := s.begun && below(end, s.last) || differs(s.Latest, state.latest) || state.lacks(s.Latest, state.latest)
	if !wentBack {
		if s.First == (sample{}) || !s.begun {
			s.First = state.oldest
		}
		return false
	}

	anew := differs(s.First, state.first) || state.lacks(s.First, state.first) || below(end, s.First.ID)
	unknown := s.First == sample{} // the user may not run XRANGE
	switch {
	case anew, wasGone && unknown:
		s.last = connector.Offset{}
		s.First = state.oldest
	case differs(s.Latest, state.latest):
		s.last = previousID(s.Latest.ID)
	case below(end, s.last):
		s.last = end
	}

	s.Latest = sample{}
	s.At = s.stored
	s.From = s.last
	s.count = -1
	if !wasGone || s.last != (connector.Offset{}) {
		st.bridge.ReportRollback("stream " + s.name)
	}
	return true
}

// loadNotes returns the streams' notes, by source.
func (st *streams) loadNotes() (notes map[string]streamNote) {
	_ = json.Unmarshal([]byte(st.bridge.Note.Get()), &notes) // it may be empty, or from another connector
	return notes
}

// storeNotes stores the streams' notes if they have changed.
func (st *streams) storeNotes(ctx context.Context) error {
	// A stream that the rules have left out keeps its offset, and so needs its shift.
	notes := map[string]streamNote{}
	for source, note := range st.loadNotes() {
		if note.At != (connector.Offset{}) {
			notes[source] = note
		}
	}
	for _, s := range st.cursors {
		notes[s.source] = s.streamNote
	}

	st.noted = time.Now()
	note, _ := json.Marshal(notes) // none of these types can fail
	if string(note) == st.bridge.Note.Get() {
		return nil
	}
	return st.bridge.Note.Set(ctx, string(note))
}

// The search for the bridge's newest entry reads so many pages of so many entries.
const (
	searchPages = 100
	searchPage  = 100
)

// Newest implements connector.Inspector.
func (st *streams) Newest(
	ctx context.Context, stream string, own func(connector.RecordID) bool,
) (none connector.RecordID, _ error) {
	// A snapshot has the entries together with their position. But eviction may take the hash alone.
	if st.committed != none {
		return none, nil
	}
	defer st.closeOnCancel(ctx)()

	end := "+"
	for range searchPages {
		entries, err := st.client.XRevRangeN(ctx, stream, end, "-", searchPage).Result()
		if redis.HasErrorPrefix(err, "WRONGTYPE") {
			return none, nil
		} else if redis.HasErrorPrefix(err, "NOPERM") {
			return none, st.undecidedIfPresent(ctx, stream)
		} else if err != nil {
			return none, err
		}

		for _, e := range entries {
			id, ours := st.bridge.SentID(text(e.Values[connector.IDMark]), text(e.Values[connector.ViaMark]))
			if ours && own(id) {
				return id, nil
			}
		}
		if len(entries) < searchPage {
			return none, st.undecidedIfTrimmed(ctx, stream)
		}

		oldest, _ := parseID(entries[len(entries)-1].ID)
		end = entryID(previousID(oldest))
	}
	return none, connector.ErrUndecided
}

func (st *streams) undecidedIfPresent(ctx context.Context, stream string) error {
	if st.client.XLen(ctx, stream).Val() > 0 {
		return connector.ErrUndecided
	}
	return nil
}

func (st *streams) undecidedIfTrimmed(ctx context.Context, stream string) error {
	if info, err := st.client.XInfoStream(ctx, stream).Result(); err == nil && info.EntriesAdded > info.Length {
		return connector.ErrUndecided
	}
	return nil
}
