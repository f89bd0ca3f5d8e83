package layers

import "testing"

// The clients for Kafka, Redis and SQL slow down the linking of every test program that has them.
func TestOnlyTheServerLinksTheClientsOfBridges(t *testing.T) {
	importers := map[string]string{
		"internal/bridge/kafka/kafkaconn":   "internal/bridge/builtin",
		"internal/bridge/redis/redisconn":   "internal/bridge/builtin",
		"internal/bridge/sqlbridge/sqlconn": "internal/bridge/builtin",
		"internal/bridge/builtin":           "internal/server",
	}

	for name, imported := range imports(t) {
		for _, other := range imported {
			if only, limited := importers[other]; limited && name != only {
				t.Errorf("%s may not import %q; take a connector.Loader instead", name, other)
			}
		}
	}
}
