package side

import (
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// The user properties or headers that a bridge adds to every message.
const (
	IDMark  = "foxmq-id"  // the Place
	ViaMark = "foxmq-via" // the clusters that the message has passed, separated by commas
)

// maxViaBytes bounds the list of clusters, which a publisher may have written itself.
const maxViaBytes = 4096

// Forwarded returns the message's properties without marks, and the clusters that it has passed when it leaves this one.
func (m *Message) Forwarded(cluster string) (f mqtt.Forwarded, via string) {
	f, _ = mqtt.ParseForward(m.Properties) // checked before the message was ordered
	all := f.UserProperties
	f.UserProperties = nil
	for name, value := range all.All() {
		switch {
		case name != IDMark && name != ViaMark:
			f.UserProperties = f.UserProperties.Add(name, value)
		case name == ViaMark && len(via)+len(value) < maxViaBytes:
			via += value + ","
		}
	}
	return f, via + cluster
}

// Passed reports whether a message with these properties has been in the cluster before.
func Passed(properties []byte, cluster string) bool {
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
