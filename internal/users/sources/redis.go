//go:build !foxmq_light

package sources

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/foxmq/foxmq/internal/tlsutil"
)

type redisTable struct {
	Common
	Server
	Database      int           `toml:"database"`   // the number of the Redis database
	Preset        string        `toml:"preset"`     // the broker whose key layout the database uses: emqx or comqtt
	UserKey       template      `toml:"user-key"`   // overrides the preset's key for a user
	RightsKey     template      `toml:"rights-key"` // overrides the preset's key for a user's rights
	HashAlgorithm HashAlgorithm `toml:"password-hash-algorithm"`
}

// layouts describes, for each preset, how that broker stores users in Redis.
var layouts = map[string]layout{
	"emqx":   {"mqtt_user:${username}", "mqtt_acl:${username}", emqxUser, emqxRight},
	"comqtt": {"comqtt-auth", "comqtt-acl:${username}", comqttUser, comqttRight},
}

type layout struct {
	userKey, rightsKey template // rightsKey names a Redis hash with a field for each topic
	user               func(ctx context.Context, db *redis.Client, key string, l *Login) (fields, error)
	right              func(value string) (fields, error)
}

// redisDatabase is a database in Redis. A client's input is only ever an argument of a command.
type redisDatabase struct {
	layout
	client *redis.Client
	table  *table
}

func newRedis(t *table, c *redisTable) (_ Source, err error) {
	r := &redisDatabase{table: t}
	r.layout = layouts[c.Preset]
	if r.layout.user == nil {
		return nil, t.fail("preset", "want emqx or comqtt")
	}
	for key, own := range map[string]struct{ given, into *template }{
		"user-key": {&c.UserKey, &r.userKey}, "rights-key": {&c.RightsKey, &r.rightsKey},
	} {
		if err := own.given.check(); err != nil {
			return nil, t.fail(key, "%w", err)
		}
		*own.into = cmp.Or(*own.given, *own.into)
	}
	algorithm, err := c.HashAlgorithm.read(t)
	if err != nil {
		return nil, t.fail("password-hash-algorithm", "%w", err)
	}
	at, err := t.endpoint(&c.Server, "6379")
	if err != nil {
		return nil, err
	}
	if c.Database < 0 {
		return nil, t.fail("database", "want a number from 0")
	}
	most := cmp.Or(c.MaxRequests, defaultRequests)
	options := &redis.Options{
		Addr:           at.address(),
		Username:       c.Username,
		Password:       at.password,
		DB:             c.Database,
		TLSConfig:      at.tls,
		PoolSize:       most,
		MaxActiveConns: most,
		// Firewalls silently drop idle connections.
		ConnMaxIdleTime: 30 * time.Second,
		// Retry at once, since all idle connections may be dead.
		MaxRetries:               most,
		MinRetryBackoff:          -1,
		MaxRetryBackoff:          -1,
		DialTimeout:              maxTimeout,
		DialerRetries:            1,
		ContextTimeoutEnabled:    true,
		Protocol:                 2,
		DisableIdentity:          true,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	}
	dial := redis.NewDialer(options)
	options.Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return &limitedConn{Conn: conn}, nil
	}
	r.client = redis.NewClient(options)

	byClientID := r.userKey.hasClientID() || r.rightsKey.hasClientID()
	return &stored{database: r, algorithm: algorithm, log: t.log, byClientID: byClientID}, nil
}

// limitedConn is a connection on which no answer may be longer than maxAnswer.
type limitedConn struct {
	net.Conn
	read int // bytes read since the last request
}

func (c *limitedConn) Write(p []byte) (int, error) {
	c.read = 0
	return c.Conn.Write(p)
}

func (c *limitedConn) Read(p []byte) (int, error) {
	if c.read > maxAnswer {
		return 0, errTooLong
	}
	n, err := c.Conn.Read(p)
	c.read += n
	return n, err
}

func (r *redisDatabase) Close() { _ = r.client.Close() }

func (r *redisDatabase) user(ctx context.Context, l *Login) (fields, error) {
	if l.Certified && !strings.Contains(string(r.userKey+r.rightsKey), certificateName) {
		return nil, nil
	}
	u, err := r.layout.user(ctx, r.client, r.userKey.fill(l), l)
	if err != nil {
		return nil, r.table.fail("server", "%w", tlsutil.WithSetting(err))
	}
	return u, nil
}

func (r *redisDatabase) rights(ctx context.Context, l *Login) ([]fields, error) {
	found, err := r.client.HGetAll(ctx, r.rightsKey.fill(l)).Result()
	if err != nil {
		return nil, r.table.fail("server", "%w", tlsutil.WithSetting(err))
	}

	// A hash has no order, and a wider rule must not hide one that allows only bids.
	var bids, others []fields
	for _, topic := range slices.Sorted(maps.Keys(found)) {
		right, err := r.right(found[topic])
		if err != nil {
			return nil, badEntry{fmt.Errorf("rule for %q: %w", topic, err)}
		}
		right["topic"] = topic
		if right["action"] == "first" {
			bids = append(bids, right)
		} else {
			others = append(others, right)
		}
	}
	return append(bids, others...), nil
}

// emqxUser reads a user in EMQX's layout: a Redis hash with the user's fields.
func emqxUser(ctx context.Context, db *redis.Client, key string, _ *Login) (fields, error) {
	names := []string{"password_hash", "salt", "is_superuser"}
	values, err := db.HMGet(ctx, key, names...).Result()
	var u fields
	for i, v := range values {
		if text, ok := v.(string); ok {
			if u == nil {
				u = fields{}
			}
			u[names[i]] = text
		}
	}
	return u, err
}

// emqxRight parses a rule in EMQX's layout: either the name of the allowed action, or a JSON object
// with the action and its conditions.
func emqxRight(value string) (fields, error) {
	if !strings.HasPrefix(value, "{") {
		return fields{"permission": "allow", "action": value}, nil
	}
	var r struct {
		Action      string
		QoS, Retain any
	}
	err := decodeStrictly([]byte(value), &r)
	return fields{"permission": "allow", "action": r.Action, "qos": asField(r.QoS), "retain": asField(r.Retain)}, err
}

// comqttUser reads a user in Comqtt's layout: a JSON object, stored under the user's name in one
// Redis hash for all users.
func comqttUser(ctx context.Context, db *redis.Client, key string, l *Login) (fields, error) {
	text, err := db.HGet(ctx, key, l.User).Result()
	if errors.Is(err, redis.Nil) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var u struct {
		Password string
		Allow    bool
	}
	if err := json.Unmarshal([]byte(text), &u); err != nil {
		return nil, badEntry{fmt.Errorf("user %q: %w", l.User, err)}
	}
	return fields{"password_hash": u.Password, "allow": strconv.FormatBool(u.Allow)}, nil
}

func comqttRight(value string) (fields, error) { return fields{"access": value}, nil }
