package history

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/util/codec"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/merkle"
)

// Maximum sizes of the settings and of a segment in an export, in bytes. A segment's last entry can
// make it larger than MaxSegment.
const maxSettings, maxExported = 1 << 20, 1 << 30

// Restore builds the history for a state that is restored from a backup. It combines the backup's
// export with the history that was on the disk, and takes only entries that it can verify against
// the state's Merkle tree.
type Restore struct {
	machine  *replica.Machine
	verifier verifier
	old, new *Store // a store without a directory is empty, and nothing is written to it
	settings Settings
	contents Contents
}

// NewRestore begins to build the history for a restored state in dir. The argument old is the
// directory of the previous history, which is not changed. If both are empty strings, the Restore
// only verifies an export.
func NewRestore(m *replica.Machine, old, dir string) *Restore {
	r := &Restore{machine: m, verifier: newVerifier(m), new: Open(Config{Dir: dir})}
	if old != "" {
		r.settings, _ = LoadSettings(old) // unreadable settings are ignored, as when a node starts
	}
	r.old = r.settings.open(old)
	m.Entries(r.old.noteErasure)
	r.contents = Contents{Index: m.Index(), Bridges: m.Bridges()}
	return r
}

// open opens a store without limits on age or size. It excludes the same topics as a node with
// these settings.
func (s Settings) open(dir string) *Store {
	cfg := Config{
		Dir:     dir,
		Except:  s.Except,
		Held:    func(m *replica.Machine) uint64 { return m.Bridges().Held },
		Bridged: (*replica.Machine).Bridged,
	}
	if s.Keep != "" {
		cfg.Age = math.MaxInt64
	}
	return Open(cfg)
}

// Read adds the segments that Export.Write wrote. It fails if one is not part of the
// state's stream.
func (r *Restore) Read(in *bufio.Reader) error {
	text, err := codec.ReadBlock(in, maxSettings)
	if err != nil {
		return err
	}
	var settings *Settings
	if err := json.Unmarshal(text, &settings); err != nil {
		return fmt.Errorf("settings of the history: %w", err)
	}
	r.contents.Whole = settings != nil
	if r.contents.Whole && r.settings.Keep == "" {
		r.settings = *settings // otherwise a start without keep-stream would remove the history
	}
	for {
		g, err := readSegment(in)
		if g == nil {
			return err
		}
		if err := r.keep(r.old, g.last+1); err != nil {
			return err
		}
		switch made, err := r.take(g, g.first); {
		case err != nil:
			return err
		case made == nil || made.last != g.last:
			return fmt.Errorf("indexes %d to %d of the history do not match the signed checkpoint", g.first, g.last)
		}
	}
}

// readSegment returns the next segment of an export, or nil at its end.
func readSegment(in *bufio.Reader) (g *segment, err error) {
	g = &segment{}
	g.first, err = binary.ReadUvarint(in)
	if err != nil || g.first == 0 {
		return nil, err
	}
	g.last, err = binary.ReadUvarint(in)
	if err != nil {
		return nil, err
	}
	g.data, err = codec.ReadBlock(in, maxExported)
	if err != nil {
		return nil, err
	}
	return g, nil
}

// keep copies a store's segments to the new history, starting at the given index, as far as they
// can be verified.
func (r *Restore) keep(s *Store, from uint64) error {
	for i := min(s.search(r.verifier.next), len(s.segments)-1); i >= 0 && s.segments[i].last >= from; i-- {
		g := *s.segments[i]
		if last, _ := r.verifier.reach(g.last); last < max(from, g.first) || s.read(&g) != nil {
			continue
		}
		if _, err := r.take(&g, from); err != nil {
			return err
		}
	}
	return nil
}

// take verifies a segment from the given index on, adds the verified part to the new history, and
// returns that part, or nil. A payload that was erased on the disk stays erased, even if the backup
// is older than the erasure.
func (r *Restore) take(g *segment, from uint64) (*segment, error) {
	gone, erased := r.erasedOnDisk(g), map[uint64]bool{}
	made := r.verifier.prove(g, from, func(p MessageID, item *leaf.Item) {
		content, found := gone[p]
		if !found || item.Erased && r.old.LeavesOut(item.Topic) {
			return
		}
		stub := *item
		stub.Erase()
		if stub.Content == content {
			*item = stub
			if !r.old.Erased(p) {
				erased[p.Index] = true
			}
		}
	})
	if made == nil {
		return nil, nil
	}
	r.contents.Erased = slices.AppendSeq(r.contents.Erased, maps.Keys(erased))
	r.contents.Ranges = prepend(r.contents.Ranges, Range{made.first, made.last})
	if r.new.cfg.Dir == "" || r.link(g, made) {
		return made, nil
	}
	return made, r.new.write(made)
}

// erasedOnDisk returns the hashes of the payloads in a segment's range that the old history lacks
// although its settings say to keep them. An operator must have erased these payloads.
func (r *Restore) erasedOnDisk(g *segment) map[MessageID]merkle.Hash {
	gone := map[MessageID]merkle.Hash{}
	var e leaf.Entry
	for _, stored := range r.old.segments[r.old.search(g.first):] {
		old := *stored
		if old.first > g.last {
			break
		}
		if r.old.read(&old) != nil {
			continue
		}
		for c := old.seek(old.first); c.next(&e); {
			for i := range e.Items {
				item := &e.Items[i]
				if p := (MessageID{c.index - 1, item.Number}); item.Erased && r.old.serves(r.machine, p, item.Topic) {
					gone[p] = item.Content
				}
			}
		}
	}
	return gone
}

// link hard-links an unchanged segment's file into the new history, so that a restore needs no room
// for a second copy. It reports whether that worked. Sharing the file is safe, because segment
// files are never modified.
func (r *Restore) link(g, made *segment) bool {
	return g.file == made.name() && bytes.Equal(g.data, made.data) && os.MkdirAll(r.new.cfg.Dir, 0o700) == nil &&
		os.Link(filepath.Join(r.old.cfg.Dir, g.file), filepath.Join(r.new.cfg.Dir, g.file)) == nil
}

// Keep adds the segments that Record has written to a directory.
func (r *Restore) Keep(dir string) error { return r.keep(Open(Config{Dir: dir}), 1) }

// Finish adds the rest of the old history, and describes the new one.
func (r *Restore) Finish() (*Contents, error) {
	err := r.keep(r.old, 1)
	if dir := r.new.cfg.Dir; err == nil && dir != "" {
		err = r.settings.Save(dir)
		files.SyncDir(dir) // makes the hard links durable
	}
	c := &r.contents
	slices.Sort(c.Erased)
	for _, old := range r.old.Ranges() {
		c.Dropped = append(c.Dropped, c.Missing(old)...)
	}
	return c, err
}

// Record creates a store in dir with the settings of the history in the directory old, and calls
// the function replay to fill it. It is used after a node was killed: the newest entries are then
// missing from the history files, and a replay of the node's log recovers them.
func Record(old, dir string, replay func(*Store) error) error {
	settings, _ := LoadSettings(old) // unreadable settings are ignored, as when a node starts
	s := settings.open(dir)
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	running.Go(func() { s.Run(ctx) })
	return replay(s)
}

// Contents describes the history that was restored or verified for a state.
type Contents struct {
	Index   uint64        // the state's last index
	Bridges *bridges.View // the state's bridges
	Whole   bool          // the export has history for clients, not only what bridges had yet to send
	Ranges  []Range       // the ranges of indexes in the history, ascending
	Dropped []Range       // ranges that were on the disk, but are newer than the state or could not be proven

	// Indexes, ascending, with a payload that was erased on the disk but not yet in the
	// restored state.
	Erased []uint64
}

// Missing returns the parts of a range that the history lacks.
func (c *Contents) Missing(want Range) (missing []Range) {
	for _, have := range c.Ranges {
		if have.Last < want.First || have.First > want.Last {
			continue
		}
		if have.First > want.First {
			missing = append(missing, Range{want.First, have.First - 1})
		}
		want.First = have.Last + 1
	}
	if want.First <= want.Last {
		missing = append(missing, want)
	}
	return missing
}

// prepend adds a range that lies below all others.
func prepend(ranges []Range, r Range) []Range {
	if len(ranges) > 0 && ranges[0].First == r.Last+1 {
		ranges[0].First = r.First
		return ranges
	}
	return slices.Insert(ranges, 0, r)
}
