package replica

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// UnorderedKey is the key of the entry that lists the unordered topics, from level.Unordered on. It
// has no name space, so no entry that was stored unchecked at an early level can have it.
const UnorderedKey = "unordered"

// Limits of the list of unordered topics.
const (
	MaxUnorderedFilters = 64
	MaxUnorderedBytes   = MaxEntryValue // of all filters, with a separator between them
)

// unorderedSeparator separates the filters in the entry's value. No filter can contain it.
const unorderedSeparator = "\x00"

// Unordered lists the topics whose messages may bypass the ordered stream. It is immutable, and safe
// for concurrent use. The empty list is nil.
type Unordered struct {
	filters []string
	trie    topic.Trie[struct{}, struct{}] // with so few filters, matching only reads it
}

// NewUnordered returns the list of the given filters without repeats, or an error for operators.
func NewUnordered(filters ...string) (*Unordered, error) {
	if len(filters) > MaxUnorderedFilters {
		return nil, fmt.Errorf("%d filters are too many: at most %d can be unordered; combine them with + or #",
			len(filters), MaxUnorderedFilters)
	}

	var u *Unordered
	for _, filter := range filters {
		if err := checkUnordered(filter); err != nil {
			return nil, fmt.Errorf("filter %.100q: %w", filter, err)
		}

		if u == nil {
			u = &Unordered{}
		}
		if u.trie.Subscribe(filter, struct{}{}, struct{}{}) {
			u.filters = append(u.filters, filter)
		}
	}

	if size := len(u.Put().Value); size > MaxUnorderedBytes {
		return nil, fmt.Errorf("the filters have %d bytes, and may have %d; shorten them with + or #",
			size, MaxUnorderedBytes)
	}
	return u, nil
}

func checkUnordered(filter string) error {
	switch {
	case strings.HasPrefix(filter, topic.SharePrefix):
		return errors.New("the list names topics, not subscriptions; leave out $share/GROUP/")
	case strings.HasPrefix(filter, "$"):
		return errors.New("topics that begin with $ are always ordered; leave it out")
	case filter == "":
		return errors.New("a topic filter cannot be empty")
	case !topic.ValidFilter(filter):
		return fmt.Errorf("invalid topic filter: use UTF-8 text of at most %d levels, "+
			"with + only as a whole level and # only as the last", topic.MaxLevels)
	}
	return nil
}

// parseUnordered decodes the value of the entry UnorderedKey.
func parseUnordered(value []byte) (*Unordered, error) {
	if len(value) == 0 {
		return NewUnordered()
	}
	return NewUnordered(strings.SplitN(string(value), unorderedSeparator, MaxUnorderedFilters+1)...)
}

// Put returns the command that makes u the cluster's list.
func (u *Unordered) Put() *Put {
	value := strings.Join(u.Filters(), unorderedSeparator)
	return &Put{Key: UnorderedKey, Value: []byte(value), If: Always}
}

// Empty reports whether all topics are ordered.
func (u *Unordered) Empty() bool { return u == nil }

// Filters returns a copy of the filters, in the order in which they were given.
func (u *Unordered) Filters() []string {
	if u == nil {
		return []string{}
	}
	return slices.Clone(u.filters)
}

// Matches reports whether a filter of the list matches a valid topic name. None matches a name that
// begins with $. Matches does not allocate.
func (u *Unordered) Matches(name string) bool {
	if u == nil {
		return false
	}

	found := false
	u.trie.Match(name, func(_, _ struct{}) { found = true })
	return found
}

// Overlaps reports whether some topic matches both the list and a valid filter, which comes without
// $share/GROUP/.
func (u *Unordered) Overlaps(filter string) bool {
	if u == nil {
		return false
	}
	return slices.ContainsFunc(u.filters, func(listed string) bool { return topic.Overlaps(listed, filter) })
}

// Unordered returns the list of unordered topics. The pointer changes only with the filters, which
// has an effect of the kind Changed.
func (m *Machine) Unordered() *Unordered { return m.keyValues.unordered }

// putUnordered replaces the list of unordered topics. An entry without a value empties it.
func (m *Machine) putUnordered(e *KeyValue, condition uint64, res *Result) Outcome {
	m.meter.count(MaxUnorderedFilters, recordPrice)
	m.meter.count(len(e.Value), parsePrice)

	list, err := parseUnordered(e.Value)
	old := m.keyValues.byKey[UnorderedKey]
	switch {
	case err != nil:
		return Invalid
	case old == nil && condition != 0 && condition != Always:
		return Unknown
	case old != nil && condition != old.Index && condition != Always:
		return Stale
	case !list.Empty() && !m.entryFitsMemory(e, old):
		m.counts.EntriesRefused++
		return Full
	}

	// A new pointer makes every node index its subscriptions again.
	if !slices.Equal(list.Filters(), m.Unordered().Filters()) {
		m.keyValues.unordered = list
	}
	if !list.Empty() {
		m.keyValues.put(e, &m.limits)
		res.Effects = append(res.Effects, Effect{Kind: Changed, KeyValue: e})
	} else if old != nil {
		m.removeEntry(old, res)
	}
	return Applied
}
