package bridges_test

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

// misbehaviour is a row of the table.
type misbehaviour struct {
	name    string
	kinds   string        // those of otherSides to which it applies
	hits    func(*rowRun) // whom it hits, and so what is expected
	fault   rowFault
	cause   string   // a regular expression for what `foxmq bridge list` says
	target  string   // of the one message; default: "odd"
	padding int      // bytes added to the one message
	flags   []string // of the node
}

// rowFault begins a fault.
type rowFault func(*rowRun) (end func())

const (
	brokerKinds  = "mqtt5 mqtt3 "
	kafkaKinds   = "kafka plain-kafka "
	redisKinds   = "streams channels requests "
	webhookKinds = "webhook batch-webhook "
	allKinds     = brokerKinds + kafkaKinds + redisKinds + webhookKinds

	saysClosed   = "closed|closes|EOF|reset|broken pipe"
	saysSilent   = "no answer|timeout|timed out|keep.alive"
	saysNonsense = "not MQTT|malformed|invalid|can't parse"
)

var misbehaviours = []misbehaviour{
	{name: "all/is away", kinds: allKinds, hits: hitsAll, fault: goesAway, cause: "connection refused"},
	{name: "all/closes", kinds: allKinds, hits: hitsAll, fault: closesAt(""), cause: saysClosed},
	{
		name:  "all/closes at each message",
		kinds: allKinds,
		hits:  hitsAllSent,
		fault: closesAt(anyMessage),
		cause: saysClosed,
	},
	{name: "all/hangs", kinds: allKinds, hits: hitsAll, fault: hangsAt(""), cause: saysSilent},
	{name: "all/answers nonsense", kinds: allKinds, hits: hitsAll, fault: answersNonsenseAt(""), cause: saysNonsense},
	{
		name:  "all/changes the password",
		kinds: allKinds,
		hits:  hitsAll,
		fault: changesPassword,
		cause: "password|SASL_AUTHENTICATION_FAILED|401",
	},
	{name: "all/refuses", kinds: brokerKinds, hits: hitsAll, fault: refusesConnect, cause: "server unavailable"},
	{
		name:  "all/refuses",
		kinds: kafkaKinds,
		hits:  hitsAllSent,
		fault: failsProduce("out", kerr.NotEnoughReplicas),
		cause: "NOT_ENOUGH_REPLICAS",
	},
	{name: "all/refuses", kinds: "streams requests", hits: hitsAllSent, fault: runsOutOfMemory, cause: "OOM"},
	{
		name:  "all/refuses",
		kinds: webhookKinds,
		hits:  hitsAll,
		fault: answersHTTP(anyMessage, "503 Service Unavailable"),
		cause: "503",
	},
	{
		name:  "all/is over quota",
		kinds: "mqtt5",
		hits:  hitsAllSent,
		fault: refusesPublish(anyMessage, mqtt.QuotaExceeded),
		cause: "quota exceeded",
	},
	{
		name:  "all/forbids",
		kinds: kafkaKinds,
		hits:  hitsAllSent,
		fault: failsProduce("out", kerr.TopicAuthorizationFailed),
		cause: "AUTHORIZATION_FAILED",
	},
	{name: "all/forbids", kinds: redisKinds, hits: hitsAllSent, fault: forbids("-xadd", "-publish"), cause: "NOPERM"},
	{
		name:  "all/forbids",
		kinds: webhookKinds,
		hits:  hitsAllSent,
		fault: answersHTTP(anyMessage, "403 Forbidden"),
		cause: "403",
	},
	{
		name:  "all/loses the session",
		kinds: brokerKinds,
		hits:  hitsSession,
		fault: losesSession,
		cause: "lost the session",
	},
	{name: "all/loses the session", kinds: kafkaKinds, hits: hitsSession, fault: losesProducer},
	{name: "all/loses the session", kinds: redisKinds, hits: hitsSession, fault: losesRedisState},

	{
		name:   "one/refuses",
		kinds:  "mqtt5 streams " + kafkaKinds + webhookKinds,
		hits:   hitsOne,
		fault:  noFault,
		target: remotes.Refused,
		cause:  "not authorized|WRONGTYPE|INVALID_RECORD|422",
	},
	{
		name:  "one/refuses for now",
		kinds: "mqtt5",
		hits:  hitsOne,
		fault: refusesPublish(oneMessage, mqtt.QuotaExceeded),
		cause: "quota exceeded",
	},
	{
		name:  "one/refuses for now",
		kinds: webhookKinds,
		hits:  hitsOne,
		fault: answersHTTP(oneMessage, "500 Internal Server Error"),
		cause: "500",
	},
	{
		name:  "one/is too large",
		kinds: "mqtt5",
		hits:  hitsOne,
		fault: refusesPublish(oneMessage, mqtt.PacketTooLarge),
		cause: "too large",
	},
	{
		name:  "one/forbids",
		kinds: "mqtt5",
		hits:  hitsOne,
		fault: disconnects(mqtt.NotAuthorized),
		cause: "not authorized",
	},
	{
		name:  "one/forbids",
		kinds: kafkaKinds,
		hits:  hitsOne,
		fault: failsProduce("odd", kerr.TopicAuthorizationFailed),
		cause: "AUTHORIZATION_FAILED",
	},
	{
		name:  "one/forbids",
		kinds: "streams",
		hits:  hitsOne,
		fault: forbids("resetkeys", "%R~*", "~out", "~foxmq-*"),
		cause: "NOPERM",
	},
	{
		name:  "one/forbids",
		kinds: "channels",
		hits:  hitsOne,
		fault: forbids("resetchannels", "&out", "&both"),
		cause: "NOPERM",
	},
	{
		name:  "one/forbids",
		kinds: webhookKinds,
		hits:  hitsOne,
		fault: answersHTTP(oneMessage, "403 Forbidden"),
		cause: "403",
	},
	{name: "one/lacks the topic", kinds: kafkaKinds, hits: hitsOne, fault: hidesTopic("odd"), cause: "UNKNOWN_TOPIC"},
	{name: "one/closes", kinds: allKinds, hits: hitsOne, fault: closesAt(oneMessage), cause: saysClosed},
	{name: "one/hangs", kinds: allKinds, hits: hitsOne, fault: hangsAt(oneMessage), cause: saysSilent},
	{
		name:  "one/answers nonsense",
		kinds: allKinds,
		hits:  hitsOne,
		fault: answersNonsenseAt(oneMessage),
		cause: saysNonsense,
	},
	{
		name:    "one/is too large",
		kinds:   "streams",
		hits:    hitsOne,
		fault:   limitsLength,
		padding: 1 << 20,
		cause:   saysClosed + "|bulk length",
	},
	{
		name:  "one/delivers too much",
		kinds: brokerKinds + kafkaKinds + "streams channels",
		hits:  hitsOneReceived,
		cause: "large|bytes",
		flags: []string{"--max-packet-size", "65536"},
	},

	{name: "source/refuses", kinds: brokerKinds, hits: hitsSource, fault: refusesFilter, cause: oneSource},
	{name: "source/refuses", kinds: kafkaKinds, hits: hitsSource, fault: hidesTopic(oneSource), cause: oneSource},
	{
		name:  "source/refuses",
		kinds: "streams",
		hits:  hitsSource,
		fault: forbids("resetkeys", "~out", "~both", "~foxmq-*"),
		cause: oneSource,
	},
	{
		name:  "source/refuses",
		kinds: "channels",
		hits:  hitsSource,
		fault: forbids("resetchannels", "&out", "&both"),
		cause: oneSource,
	},
}

// TestMisbehavingSides runs every kind of bridge against a side that misbehaves for all messages,
// for one, or for one source. All other messages arrive in order, and `foxmq bridge list` names
// the cause.
//
// It does not run beside the other tests. Their clusters would starve the servers in this process,
// which would then seem to hang on good messages too.
func TestMisbehavingSides(t *testing.T) {
	var rows errgroup.Group
	rows.SetLimit(16)                                    // more than t.Parallel allows, since rows wait for timeouts
	for _, row := range slices.Backward(misbehaviours) { // the slow ones first
		for _, kind := range row.kindsToRun() {
			rows.Go(func() error {
				t.Run(kind+"/"+row.name, func(t *testing.T) { runRow(t, kind, row) })
				return nil
			})
		}
	}
	_ = rows.Wait()
}

// kindsToRun returns the kinds of side that meet the row. The variants of a connector connect in
// the same way, so only long runs give an outage of the whole side to each of them.
func (m misbehaviour) kindsToRun() []string {
	isOutage := m.kinds == allKinds && strings.HasPrefix(m.name, "all/")
	if isOutage && os.Getenv("FOXMQ_LONG") == "" {
		return []string{"mqtt5", "kafka", "streams", "channels", "webhook"}
	}
	return strings.Fields(m.kinds)
}

func noFault(*rowRun) func() { return func() {} }

func relays(f remotes.Fault) rowFault {
	return func(r *rowRun) func() {
		f := f
		if r.replies { // requests have their payloads in Base64, where a multiple of three bytes always looks the same
			f.At = base64.StdEncoding.EncodeToString([]byte(f.At[:len(f.At)/3*3]))
		}
		return r.relay.Misbehave(f)
	}
}

func closesAt(at string) rowFault { return relays(remotes.Fault{At: at}) }

func hangsAt(at string) rowFault { return relays(remotes.Fault{At: at, Hang: true}) }

func answersNonsenseAt(at string) rowFault {
	return relays(remotes.Fault{At: at, Answer: "SSH-2.0-OpenSSH_9.6\r\n", Hang: true})
}

func goesAway(r *rowRun) func() {
	r.relay.Stop()
	return r.relay.Start
}

// changesPassword ends when the node has the new one.
func changesPassword(r *rowRun) func() {
	r.revoke()
	goesAway(r)()
	return func() { r.write("secrets/password", newPassword) }
}

func answersHTTP(at, status string) rowFault {
	return relays(remotes.Fault{At: at, Answer: httpAnswer(status)})
}

func refusesConnect(r *rowRun) func() {
	defer goesAway(r)()
	return r.relay.Misbehave(remotes.Fault{
		At: "MQTT", Answer: string((&mqtt.Connack{Code: mqtt.ServerUnavailable}).Append(nil, r.version)),
	})
}

// answerMQTT returns a fault that keeps MQTT packets containing the given text from the broker, and
// replies to each with answer(packet).
func answerMQTT(v mqtt.Version, at string, answer func(mqtt.Packet) mqtt.Packet) remotes.Fault {
	return remotes.Fault{At: at, Reply: func(data []byte) (answers, rest []byte) {
		for packets := mqtt.NewReader(bufio.NewReader(bytes.NewReader(data)), v, len(data)); ; {
			p, err := packets.Next()
			if err != nil {
				return answers, rest
			}
			if encoded := p.Append(nil, v); bytes.Contains(encoded, []byte(at)) {
				answers = answer(p).Append(answers, v)
			} else {
				rest = append(rest, encoded...)
			}
		}
	}}
}

func refusesPublish(at string, code mqtt.ReasonCode) rowFault {
	return relays(answerMQTT(mqtt.V5, at, func(p mqtt.Packet) mqtt.Packet {
		return &mqtt.Puback{PacketID: p.(*mqtt.Publish).PacketID, Code: code}
	}))
}

func refusesFilter(r *rowRun) func() {
	return r.relay.Misbehave(answerMQTT(r.version, oneSource, func(p mqtt.Packet) mqtt.Packet {
		return &mqtt.Suback{PacketID: p.(*mqtt.Subscribe).PacketID, Codes: []mqtt.ReasonCode{mqtt.NotAuthorized}}
	}))
}

func disconnects(code mqtt.ReasonCode) rowFault {
	return relays(remotes.Fault{At: oneMessage, Answer: string((&mqtt.Disconnect{Code: code}).Append(nil, mqtt.V5))})
}

// losesSession connects with the bridge's client ID and a clean start.
func losesSession(r *rowRun) func() {
	end := goesAway(r)
	kit.Dial(r.t, r.relay.Direct, client.Options{ClientID: "both"}).Disconnect()
	return end
}

func failsProduce(topic string, err *kerr.Error) rowFault {
	return func(r *rowRun) func() {
		return r.kafka.Cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Topic: topic, Err: err, Count: -1}).
			Remove
	}
}

func hidesTopic(topic string) rowFault {
	return func(r *rowRun) func() { return r.kafka.Hide(topic).Remove }
}

// losesProducer has Kafka forget the bridge's producer, its transactional ID and its fetch session.
func losesProducer(r *rowRun) func() {
	r.kafka.Cluster.Fault(
		kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Topic: "out", Err: kerr.UnknownProducerID},
		kfake.Fault{Keys: []kmsg.Key{kmsg.AddPartitionsToTxn}, Err: kerr.InvalidProducerIDMapping},
		kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, TopLevel: true, Err: kerr.FetchSessionIDNotFound},
	)
	return func() {}
}

func forbids(rules ...string) rowFault {
	return func(r *rowRun) func() {
		r.allow(rules...)
		return func() { r.allow("+@all", "allkeys", "allchannels") }
	}
}

func (r *rowRun) setInRedis(key, value string) {
	r.check(r.redis.Client.ConfigSet(r.t.Context(), key, value).Err())
}

func runsOutOfMemory(r *rowRun) func() {
	r.lossy = true // the test cannot add entries either
	r.setInRedis("maxmemory", "1")
	return func() { r.setInRedis("maxmemory", "0") }
}

// limitsLength has Redis close the connection at a value of more than 1 MiB.
func limitsLength(r *rowRun) func() {
	r.setInRedis("proto-max-bulk-len", "1mb")
	return func() { r.setInRedis("proto-max-bulk-len", "512mb") }
}

// losesRedisState removes the bridge's hash and its subscriptions, as a restart without
// persistence does.
func losesRedisState(r *rowRun) func() {
	c, ctx := r.redis.Client, r.t.Context()
	keys, err := c.Keys(ctx, "foxmq-*").Result()
	r.check(err)
	for _, key := range keys {
		r.check(c.Del(ctx, key).Err())
	}
	r.check(c.ClientKillByFilter(ctx, "USER", "bridge", "TYPE", "pubsub").Err())
	return func() {}
}
