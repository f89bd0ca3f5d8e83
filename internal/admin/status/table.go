package status

import "slices"

// metrics are the metrics of the node. Every limit that can refuse something has a counter.
var metrics = slices.Concat(
	nodeMetrics,
	machineMetrics,
	brokerMetrics,
	accessMetrics,
	storageMetrics,
	unorderedMetrics,
)
