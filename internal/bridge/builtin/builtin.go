// Package builtin chooses the connector for a bridge's settings. It links the clients for Kafka,
// Redis and SQL, which are large, so only package server imports it.
package builtin

import (
	"fmt"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/bridge/kafka"
	"github.com/foxmq/foxmq/internal/bridge/kafka/kafkaconn"
	"github.com/foxmq/foxmq/internal/bridge/mqttbridge"
	"github.com/foxmq/foxmq/internal/bridge/redis"
	"github.com/foxmq/foxmq/internal/bridge/redis/redisconn"
	"github.com/foxmq/foxmq/internal/bridge/sqlbridge"
	"github.com/foxmq/foxmq/internal/bridge/sqlbridge/sqlconn"
	"github.com/foxmq/foxmq/internal/bridge/webhook"
)

// Load is the connector.Loader for every kind of bridge.
func Load(settings connector.Settings, b connector.Bridge) (connector.Dial, error) {
	switch s := settings.(type) {
	case *kafka.Settings:
		return kafkaconn.Load(s, b)
	case *redis.Settings:
		return redisconn.Load(s, b)
	case *sqlbridge.Settings:
		return sqlconn.Load(s, b)
	case *mqttbridge.Settings:
		return s.Load(b)
	case *webhook.Settings:
		return s.Load(b)
	}
	return nil, fmt.Errorf("no connector takes %T", settings)
}
