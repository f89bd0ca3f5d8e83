package deploy

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"

	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// recordFile is in the host's configuration directory, so it goes when that is wiped.
const recordFile = ".deployed"

// record says what deploy has done on a host. It is written before the files, so that the next run
// can complete or undo whatever an interrupted one has begun.
type record struct {
	Site string `json:"site"`

	// Delivered has the digest of each file. During a change it has both the old and the new one.
	// It also has the files' past; see pastPrefix.
	Delivered map[string][]string `json:"delivered"`

	Pending *pending `json:"pending,omitempty"`
}

// pending is a change with which the node has not yet been seen to work.
type pending struct {
	First     bool                `json:"first"`     // the host had no settings, so there is no way back
	Earlier   map[string][]byte   `json:"earlier"`   // what the files had before; nil: there was no file
	Delivered map[string][]string `json:"delivered"` // the record before

	RestartOwed bool `json:"restart_owed"`
	Restarted   bool `json:"restarted"`
}

// settle makes the present files the way back. The node may have run with them for weeks since a run
// was interrupted.
func (r *record) settle() {
	if p := r.Pending; p != nil {
		*p = pending{Earlier: map[string][]byte{}, Delivered: maps.Clone(r.Delivered), RestartOwed: p.RestartOwed}
	}
}

// readRecord forgets what another site has delivered, so that this one neither replaces nor removes it unasked.
func (s *session) readRecord(site string) error {
	text, err := s.dir.read(recordFile)
	if err == nil && text != nil {
		err = json.Unmarshal(text, &s.record)
	}
	if err != nil {
		return hint.With(fmt.Errorf("%s: %w", filepath.Join(s.Dir, recordFile), err),
			"remove that file; deploy then treats the host like one that was copied by hand")
	}

	if s.record.Delivered == nil || s.record.Site != site {
		s.record.Site = site
		s.record.Delivered = map[string][]string{}
	}
	if p := s.record.Pending; p != nil && p.Earlier == nil {
		p.Earlier = map[string][]byte{}
	}
	if p := s.record.Pending; p != nil && p.Delivered == nil {
		p.Delivered = map[string][]string{}
	}
	return nil
}

func (s *session) writeRecord() error {
	text, err := json.Marshal(&s.record)
	if err != nil {
		return err
	}
	if err := files.UsersLimit.Check(recordFile, int64(len(text))); err != nil {
		return err
	}
	if old, _ := s.dir.read(recordFile); bytes.Equal(old, text) {
		return nil
	}
	return s.dir.write(recordFile, text)
}
