package connector

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// The marks are user properties or headers that a bridge adds to every message.
const (
	IDMark  = "foxmq-id"  // the RecordID
	ViaMark = "foxmq-via" // the clusters that the message has passed, separated by commas
)

// OriginMark is the user property with the first IDMark that a message had. With it, receivers detect duplicates that an earlier bridge on
// the message's way has made.
const OriginMark = "foxmq-origin"

// FetchedMark is the user property that lists the clusters from and into which a bridge has imported a message. It becomes part of the
// ViaMark when the message is sent on. It is separate since a client may copy properties into a reply, and a reply with a copied ViaMark
// would be dropped as a loop.
const FetchedMark = "foxmq-fetched"

// ClusterProperty is the user property of a CONNACK in which a cluster tells its ID to the bridge of another cluster.
const ClusterProperty = "foxmq-cluster"

// MaxRoute is the most clusters that a message may pass. Removing older clusters from the marks instead could let the message loop.
const MaxRoute = 240

// maxClusterName bounds a name in a mark, which a publisher may have written itself. Longer names are ignored.
const maxClusterName = 64

// Route returns the first MaxRoute distinct clusters that the given marks list.
func Route(properties []byte, marks ...string) (route []string) {
	if !bytes.Contains(properties, []byte("foxmq-")) { // every publish comes through here
		return nil
	}
	f, _ := mqtt.ParseForward(properties) // invalid properties list no cluster
	for name, value := range f.UserProperties.All() {
		if !slices.Contains(marks, name) {
			continue
		}
		for cluster := range strings.SplitSeq(value, ",") {
			route = extend(route, strings.TrimSpace(cluster))
			if len(route) == MaxRoute {
				return route
			}
		}
	}
	return route
}

func extend(route []string, cluster string) []string {
	if cluster == "" || len(cluster) > maxClusterName || slices.Contains(route, cluster) {
		return route
	}
	return append(route, cluster)
}

// Passed reports whether a message with these properties has been in the cluster before.
func Passed(properties []byte, cluster string) bool {
	return slices.Contains(Route(properties, ViaMark, FetchedMark), cluster)
}

// Fetched returns the properties with clusters added to their FetchedMark. Empty names are left out.
func Fetched(properties []byte, clusters ...string) []byte {
	var route []string
	for _, cluster := range clusters {
		route = extend(route, cluster)
	}
	if route == nil {
		return properties
	}
	return mqtt.UserProperties(slices.Clip(properties)).Add(FetchedMark, strings.Join(route, ","))
}

// ClusterOf returns the cluster in a bridge's default client ID (see Bridge.ID), or "" for any other client ID.
func ClusterOf(clientID string) string {
	rest, ours := strings.CutPrefix(clientID, "foxmq-")
	if cluster, name, _ := strings.Cut(rest, "-"); ours && name != "" && len(cluster) == 16 && strings.Trim(cluster, "0123456789abcdef") == "" {
		return cluster
	}
	return ""
}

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
		case name != ViaMark && name != FetchedMark:
			f.UserProperties = f.UserProperties.Add(name, value)
		}
	}
	if origin != "" {
		f.UserProperties = f.UserProperties.Add(OriginMark, origin)
	}
	return f, strings.Join(extend(Route(m.Properties, ViaMark, FetchedMark), cluster), ",")
}

// Identify gives a message an IDMark unless it has one.
func (m *Message) Identify(id string) {
	f, _ := mqtt.ParseForward(m.Properties) // the inbox refuses invalid properties
	for name := range f.UserProperties.All() {
		if name == IDMark {
			return
		}
	}
	m.Properties = mqtt.UserProperties(m.Properties).Add(IDMark, id)
}
