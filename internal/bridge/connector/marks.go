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

// OriginMark is the user property that keeps the IDMark from the first bridge that a message
// passed. It lets receivers detect duplicates that were created by an earlier bridge on the
// message's route.
const OriginMark = "foxmq-origin"

// FetchedMark is the user property that lists the clusters from and into which a bridge has
// imported a message. It is merged into the ViaMark when a bridge sends the message on. Imports do
// not use ViaMark itself, because a client may copy a message's properties into its reply, and a
// publish whose ViaMark names this cluster is dropped as a loop.
const FetchedMark = "foxmq-fetched"

// ClusterProperty is the user property of a CONNACK in which a cluster tells its ID to the bridge
// of another cluster.
const ClusterProperty = "foxmq-cluster"

// RestoreProperty is the user property of a CONNACK that names the cluster's last restore, if it has
// had one.
const RestoreProperty = "foxmq-restore"

// MaxRoute is the most clusters that a message may pass. The marks are never shortened to make
// room, since the message could then loop.
const MaxRoute = 240

// maxClusterName bounds the length of a cluster ID in a mark, since any publisher can write marks.
// Longer IDs are ignored.
const maxClusterName = 64

// Route returns the cluster IDs that the named marks list in a message's properties: at most
// MaxRoute, without duplicates.
func Route(properties []byte, marks ...string) (route []string) {
	if !bytes.Contains(properties, []byte("foxmq-")) { // fast path, since this runs for every publish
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

// Fetched returns the properties with clusters added to their FetchedMark. Empty names are
// left out.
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

// ClusterOf returns the cluster in a bridge's default client ID (see Bridge.ID), or "" for any
// other client ID.
func ClusterOf(clientID string) string {
	rest, ours := strings.CutPrefix(clientID, "foxmq-")
	cluster, name, _ := strings.Cut(rest, "-")
	if ours && name != "" && len(cluster) == 16 && strings.Trim(cluster, "0123456789abcdef") == "" {
		return cluster
	}
	return ""
}

// Forwarded returns the properties to send on, with only OriginMark among the marks, and the new
// ViaMark value, which includes cluster.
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
	if f.UserProperties.Get(IDMark) == "" {
		m.Properties = mqtt.UserProperties(m.Properties).Add(IDMark, id)
	}
}
