package side

import (
	"bytes"
	"cmp"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// The user properties or headers that a bridge adds to every message.
const (
	IDMark  = "foxmq-id"  // the Place
	ViaMark = "foxmq-via" // the clusters that the message has passed, separated by commas
)

// OriginMark is the user property for the first IDMark that a message has had. It shows repetitions of earlier bridges.
const OriginMark = "foxmq-origin"

// maxViaBytes bounds the list of clusters, which a publisher may have written itself.
const maxViaBytes = 4096

// Forwarded returns the message's properties without marks, and the clusters that it has passed when it leaves this one.
func (m *Message) Forwarded(cluster string) (f mqtt.Forwarded, via string) {
	f, _ = mqtt.ParseForward(m.Properties) // checked before the message was ordered
	all, origin := f.UserProperties, ""
	f.UserProperties = nil
	for name, value := range all.All() {
		switch {
		case name == OriginMark:
			origin = value
		case name == IDMark:
			origin = cmp.Or(origin, value)
		case name != ViaMark:
			f.UserProperties = f.UserProperties.Add(name, value)
		case len(via)+len(value) < maxViaBytes:
			via += value + ","
		}
	}
	if origin != "" {
		f.UserProperties = f.UserProperties.Add(OriginMark, origin)
	}
	return f, via + cluster
}

// Identify gives a message an IDMark unless it has one.
func (m *Message) Identify(id string) {
	f, _ := mqtt.ParseForward(m.Properties) // the inbox refuses invalid ones
	for name := range f.UserProperties.All() {
		if name == IDMark {
			return
		}
	}
	m.Properties = mqtt.UserProperties(m.Properties).Add(IDMark, id)
}

// Passed reports whether a message with these properties has been in the cluster before.
func Passed(properties []byte, cluster string) bool {
	if !bytes.Contains(properties, []byte(ViaMark)) { // every publish comes through here
		return false
	}
	f, _ := mqtt.ParseForward(properties) // invalid properties list no cluster
	for name, value := range f.UserProperties.All() {
		if name != ViaMark {
			continue
		}
		for passed := range strings.SplitSeq(value, ",") {
			if strings.TrimSpace(passed) == cluster {
				return true
			}
		}
	}
	return false
}
