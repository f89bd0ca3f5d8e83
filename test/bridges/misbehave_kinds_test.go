package bridges_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/redis/go-redis/v9"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

// otherSide is the server of a row, and what the table has to know about its kind. Bridges log in
// as "bridge".
type otherSide struct {
	relay    *remotes.Relay
	settings string                       // the bridge's table; NAME stands for the bridge's name
	arrived  func() []string              // the payloads so far
	put      func(source, payload string) // nil: nothing comes in
	revoke   func()                       // has the server take newPassword instead of oldPassword
	exact    bool                         // nothing is repeated
	lossy    bool                         // nothing is promised of what comes in
	replies  bool                         // what comes in has no rule

	version mqtt.Version
	kafka   *remotes.KafkaServer
	redis   *remotes.RedisServer
}

const (
	oldPassword = "old-password"
	newPassword = "new-password"
	bridgeLogin = `username = "bridge", password.file = "password"`
)

var otherSides = map[string]func(*rowRun) otherSide{
	"mqtt5":         func(r *rowRun) otherSide { return r.mosquittoSide(mqtt.V5, "5") },
	"mqtt3":         func(r *rowRun) otherSide { return r.mosquittoSide(mqtt.V311, "3.1.1") },
	"kafka":         func(r *rowRun) otherSide { return r.kafkaSide(true) },
	"plain-kafka":   func(r *rowRun) otherSide { return r.kafkaSide(false) },
	"streams":       func(r *rowRun) otherSide { return r.redisSide("streams") },
	"channels":      (*rowRun).channelsSide,
	"requests":      (*rowRun).requestsSide,
	"webhook":       func(r *rowRun) otherSide { return r.webhookSide(false) },
	"batch-webhook": func(r *rowRun) otherSide { return r.webhookSide(true) },
}

func payloadsAt(s remotes.Server) func() []string {
	return func() (payloads []string) {
		for _, got := range s.Read() {
			payloads = append(payloads, got.Payload)
		}
		return payloads
	}
}

func (r *rowRun) mosquittoSide(v mqtt.Version, name string) otherSide {
	s := remotes.Mosquitto(r.t)
	refusal := (&mqtt.Connack{Code: mqtt.BadUserNameOrPassword}).Append(nil, v)
	return otherSide{
		relay:   s.Relay,
		version: v,
		arrived: payloadsAt(s),
		put:     func(source, payload string) { s.Put(source, payload) },
		settings: fmt.Sprintf(
			`mqtt = { url = "mqtt://%s", version = %q, client-id = "NAME", keep-alive = "2s", timeout = "1s", %s }`,
			s.Addr, name, bridgeLogin),
		revoke: func() { s.Misbehave(remotes.Fault{At: oldPassword, Answer: string(refusal)}) },
	}
}

// kafkaSide answers the logins itself. kfake's passwords cannot change, and it closes the
// connection where Kafka names the error.
func (r *rowRun) kafkaSide(transactions bool) otherSide {
	s := remotes.Kafka(r.t)
	var password atomic.Value
	password.Store(oldPassword)
	login := func(request kmsg.Request) (kmsg.Response, error, bool) {
		s.Cluster.KeepControl()
		response := request.ResponseKind()
		q, ok := request.(*kmsg.SASLAuthenticateRequest)
		if ok && !strings.HasSuffix(string(q.SASLAuthBytes), password.Load().(string)) {
			response.(*kmsg.SASLAuthenticateResponse).ErrorCode = kerr.SaslAuthenticationFailed.Code
		}
		return response, nil, true
	}
	s.Cluster.ControlKey(kmsg.SASLHandshake.Int16(), login)
	s.Cluster.ControlKey(kmsg.SASLAuthenticate.Int16(), login)
	id := ""
	if transactions {
		id = `transactional-id = "NAME",`
	}
	return otherSide{
		relay:   s.Relay,
		kafka:   s,
		exact:   transactions,
		arrived: payloadsAt(s),
		put:     func(source, payload string) { s.Put(source, payload) },
		// Without compression the relay sees the payloads.
		settings: fmt.Sprintf(
			`kafka = { brokers = [%q], transactions = %t, %s compression = "none", timeout = "2s", %s }`,
			s.Addr, transactions, id, bridgeLogin),
		revoke: func() { password.Store(newPassword) },
	}
}

func (r *rowRun) redisSide(mode string) otherSide {
	r.redis = remotes.Redis(r.t)
	s := r.redis
	r.allow("on", ">"+oldPassword, "+@all", "allkeys", "allchannels")
	return otherSide{
		relay:    s.Relay,
		redis:    s,
		exact:    mode == "streams",
		arrived:  payloadsAt(s),
		put:      func(source, payload string) { s.Put(source, payload) },
		settings: fmt.Sprintf(`redis = { server = %q, mode = %q, timeout = "1s", %s }`, s.Addr, mode, bridgeLogin),
		revoke:   func() { r.allow("resetpass", ">"+newPassword) },
	}
}

// allow changes the rights of the bridges in Redis.
func (r *rowRun) allow(rules ...string) {
	r.check(r.redis.Client.ACLSetUser(r.t.Context(), "bridge", rules...).Err())
}

func (r *rowRun) channelsSide() otherSide {
	s := r.redisSide("channels")
	s.lossy, s.arrived = true, r.overhear("o*", func(m *redis.Message) string { return m.Payload })
	s.put = func(source, payload string) { r.check(s.redis.Client.Publish(r.t.Context(), source, payload).Err()) }
	return s
}

// requestsSide has a worker that answers probes with their own payload.
func (r *rowRun) requestsSide() otherSide {
	s := r.redisSide("requests")
	s.lossy, s.replies = true, true
	s.arrived = r.overhear("mqttd:mcp:requests", func(m *redis.Message) string {
		var request struct {
			Payload []byte `json:"payload_b64"`
		}
		if json.Unmarshal([]byte(m.Payload), &request) == nil && strings.HasPrefix(string(request.Payload), "probe") {
			s.redis.Client.Publish(r.t.Context(), "mqttd:mcp:responses", m.Payload) // a lost probe is repeated
		}
		return string(request.Payload)
	})
	s.put = func(_, payload string) { r.send("out/probe", payload) }
	return s
}

// overhear collects what is published on some channels of Redis.
func (r *rowRun) overhear(pattern string, payload func(*redis.Message) string) func() []string {
	var heard payloadList
	var listening sync.WaitGroup
	subscription := r.redis.Client.PSubscribe(r.t.Context(), pattern)
	r.t.Cleanup(func() { _ = subscription.Close(); listening.Wait() })
	_, err := subscription.Receive(kit.Context(r.t))
	r.check(err)
	listening.Go(func() {
		for m := range subscription.Channel() {
			heard.add(payload(m))
		}
	})
	return heard.all
}

func (r *rowRun) webhookSide(batch bool) otherSide {
	s := remotes.Webhook(r.t)
	return otherSide{
		relay: s.Relay, arrived: payloadsAt(s),
		settings: fmt.Sprintf(
			`webhook = { url = "http://%s", batch = %t, secret-headers.Authorization.file = "password", timeout = "1s" }`,
			s.Addr, batch),
		revoke: func() { s.Misbehave(remotes.Fault{At: oldPassword, Answer: httpAnswer("401 Unauthorized")}) },
	}
}

func httpAnswer(status string) string {
	return "HTTP/1.1 " + status + "\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
}
