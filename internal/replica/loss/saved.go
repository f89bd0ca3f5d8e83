package loss

import (
	"encoding/json"
	"maps"
	"slices"
)

// Change says how important the changes of a Ledger are that are not saved yet.
type Change uint8

// The changes, the least important first.
const (
	Unchanged Change = iota
	Minor            // refusals, or losses that a client or operator has asked for
	Major            // losses by a fault
)

// saved is the stored form of a Ledger. Reasons are stored by name, since their numbers change.
type saved struct {
	Counted  Position      `json:"counted"`
	Totals   []savedTotal  `json:"totals"`
	Sessions sessionCounts `json:"sessions"`
}

type savedTotal struct {
	Total
	Logged uint64 `json:"logged"`
}

// noteChange records that the ledger must be saved. The caller holds l.mu.
func (l *Ledger) noteChange(c Change) { l.unsaved = max(l.unsaved, c) }

// Unsaved returns what has changed since the last Save that has succeeded.
func (l *Ledger) Unsaved() Change {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.unsaved
}

// Save passes the ledger's stored form to write, unless nothing has changed. The ledger can be used
// during the write, but Save must not be called concurrently.
func (l *Ledger) Save(write func(data []byte) error) error {
	s, change := l.takeChanges()
	if change == Unchanged {
		return nil
	}

	data, err := json.Marshal(s)
	if err == nil {
		err = write(data)
	}
	if err != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.noteChange(change)
	}
	return err
}

// takeChanges returns a copy of the ledger if it has changed, and marks it as saved.
func (l *Ledger) takeChanges() (s saved, change Change) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.unsaved == Unchanged {
		return s, Unchanged
	}

	s.Counted = l.counted
	s.Sessions = sessionCounts{Newer: maps.Clone(l.sessions.Newer), Older: maps.Clone(l.sessions.Older)}
	for _, reason := range Reasons() {
		if t := l.total(reason); t.Count > 0 {
			s.Totals = append(s.Totals, savedTotal{Total: t, Logged: l.logged[reason]})
		}
	}

	change = l.unsaved
	l.unsaved = Unchanged
	return s, change
}

// Load fills a new ledger with what Save has written in an earlier run. It leaves out the reasons
// that only a later release knows. After an error, the ledger is still empty.
func (l *Ledger) Load(data []byte) error {
	var s saved
	if err := json.Unmarshal(data, &s); err != nil {
		return err
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.counted = s.Counted
	l.sessions = s.Sessions
	for _, t := range s.Totals {
		reason, known := Named(t.Reason)
		if !known {
			continue
		}

		t.Owners = slices.Clip(t.Owners[:min(len(t.Owners), MaxOwners)])
		for i := range t.Owners {
			t.Owners[i].Earlier = true
		}
		l.totals[reason] = t.Total
		l.logged[reason] = min(t.Logged, t.Count)
	}
	return nil
}

// MarkUnsaved makes the next Save write the ledger, as when the stored form is gone or outdated.
func (l *Ledger) MarkUnsaved() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.noteChange(Major)
}

// Unlogged is the part of a Total that the log does not have yet.
type Unlogged struct {
	Reason Reason
	Count  uint64
	Total  Total
}

// TakeUnlogged returns the losses that no earlier call has returned, in this run or before the ledger
// was saved. Refusals are no losses.
func (l *Ledger) TakeUnlogged() (all []Unlogged) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for i := range l.totals {
		reason := Reason(i)
		count := l.totals[reason].Count - l.logged[reason]
		if count == 0 || reason.Describe().Refusal {
			continue
		}

		all = append(all, Unlogged{Reason: reason, Count: count, Total: l.total(reason)})
		l.logged[reason] += count
		l.noteChange(Minor)
	}
	return all
}
