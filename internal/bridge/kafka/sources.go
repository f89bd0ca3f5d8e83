package kafka

import (
	"context"
	"encoding/json"
	"strings"
)

// noID is what brokers before Kafka 2.8 report as a topic's ID.
const noID = "00000000000000000000000000000000"

// identity tells a topic from an earlier one with its name. The offsets of its partitions are stored as NAME/LABEL/PARTITION.
// The bridge's note has the identities, by name.
type identity struct {
	ID    string `json:"id"`    // the last one that the brokers have reported
	Label string `json:"label"` // the ID when reading began
}

// identify returns the identity of a topic for which the brokers report id. That they begin or cease to report IDs keeps the label.
func (c *consumer) identify(name, id string) identity {
	known := c.topics[name].identity
	if known.ID == id || known.ID != "" && id == noID {
		return known
	}
	labels, label := map[string]bool{}, ""
	for source := range c.offsets {
		if rest, ok := strings.CutPrefix(source, name+"/"); ok {
			label, _, _ = strings.Cut(rest, "/")
			labels[label] = true
		}
	}
	switch {
	case known.ID != "" && known.ID != noID, len(labels) != 1: // it was created again
		return identity{id, id}
	case id == noID:
		return identity{label, label}
	case label == noID:
		return identity{id, label}
	}
	return identity{id, id}
}

// remember stores the identities if they have changed.
func (c *consumer) remember(ctx context.Context) error {
	known := map[string]identity{}
	for name, t := range c.topics {
		known[name] = t.identity
	}
	if note, _ := json.Marshal(known); string(note) != c.bridge.Note.Get() { // strings cannot fail
		return c.bridge.Note.Set(ctx, string(note))
	}
	return nil
}
