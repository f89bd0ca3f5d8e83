package topic

import "slices"

// StatisticsPrefix begins the topics on which a node publishes its statistics.
const StatisticsPrefix = "$SYS/broker/"

// statistics are the topics below StatisticsPrefix that every node publishes.
var statistics = []string{
	"version", "uptime", "heap/current",
	"clients/connected", "clients/total", "sessions/lasting", "retained/count",
	"messages/received", "messages/sent", "messages/dropped", "bytes/received", "bytes/sent",
	"subscriptions/local", "subscriptions/replicated",
	"cluster/node", "cluster/members", "cluster/peers", "cluster/quorum",
	"cluster/round", "cluster/index", "cluster/hash",
}

// mosquittoStatistics are those that Settings.Mosquitto adds.
var mosquittoStatistics = append(loadAverages(),
	"clients/active", "clients/disconnected", "clients/inactive", "clients/expired", "clients/maximum",
	"connections/socket/count", "heap/maximum",
	"messages/stored", "store/messages/count", "store/messages/bytes", "retained messages/count",
	"subscriptions/count", "shared_subscriptions/count", "packet/out/count", "packet/out/bytes",
	"publish/messages/received", "publish/messages/sent", "publish/messages/dropped",
	"publish/bytes/received", "publish/bytes/sent",
)

func loadAverages() (names []string) {
	for _, counter := range []string{
		"messages/received", "messages/sent", "publish/received", "publish/sent", "publish/dropped",
		"bytes/received", "bytes/sent", "sockets", "connections",
	} {
		names = append(names, "load/"+counter+"/1min", "load/"+counter+"/5min", "load/"+counter+"/15min")
	}
	return names
}

// matchesStatistics reports whether a filter matches one of the names below StatisticsPrefix.
func matchesStatistics(filter string, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return Overlaps(filter, StatisticsPrefix+name) })
}
