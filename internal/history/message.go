package history

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/leaf"
)

// MessageID identifies a message in the stream.
type Place struct {
	Index  uint64
	Number uint32 // within the index
}

// String returns the form that ParsePlace reads.
func (p Place) String() string {
	if p.Number == 0 {
		return strconv.FormatUint(p.Index, 10)
	}
	return fmt.Sprintf("%d.%d", p.Index, p.Number)
}

// ParsePlace reads an index, which a dot and a number may follow.
func ParsePlace(text string) (p Place, ok bool) {
	whole, part, dotted := strings.Cut(text, ".")
	index, err := strconv.ParseUint(whole, 10, 63)
	var number uint64
	if dotted && err == nil {
		number, err = strconv.ParseUint(part, 10, 32)
	}
	return Place{index, uint32(number)}, err == nil
}

// MayExist reports whether the message may exist. It returns true if this node lacks the index and so cannot tell.
func (s *Store) MayExist(p Place) bool {
	e, err := s.Entry(p.Index)
	if err != nil {
		return !errors.Is(err, ErrNotYet)
	}
	return slices.ContainsFunc(e.Items, func(i leaf.Item) bool { return i.Kind == leaf.Message && i.Number == p.Number })
}

// Message returns a copy of an item's message, or nil if it was erased or left out.
func Message(item *leaf.Item) *replica.Message {
	if item.Erased {
		return nil
	}
	return &replica.Message{
		Topic: item.Topic, Payload: bytes.Clone(item.Payload), Properties: bytes.Clone(item.Properties),
		Expiry: item.Expiry, HasExpiry: item.HasExpiry, QoS: item.QoS, Retain: item.Retain,
	}
}
