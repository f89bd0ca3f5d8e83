package client_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/client"
	"github.com/foxmq/foxmq/foxmqtest"
	mqttclient "github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/singlenode"
)

// expectError fails the test unless err has the reason code, where that is not 0, and all the
// words.
func expectError(t *testing.T, err error, code mqtt.ReasonCode, words ...string) {
	t.Helper()
	if err == nil {
		t.Errorf("no error; want one with %q", words)
		return
	}

	if refused, ok := errors.AsType[*client.ReasonError](err); code != 0 && (!ok || refused.Code != byte(code)) {
		t.Errorf("%q lacks the code %s", err, code)
	}
	for _, word := range words {
		if !strings.Contains(err.Error(), word) {
			t.Errorf("%q lacks %q", err, word)
		}
	}
	if strings.Count(err.Error(), "foxmq: ") > 1 {
		t.Errorf("%q repeats its prefix", err)
	}
	if errors.Is(err, client.ErrStopped) {
		t.Errorf("%q is ErrStopped", err)
	}
}

// grants lets users log in with the password "secret", and gives each its Grant.
func grants(byUser map[string]foxmq.Grant) func(*foxmq.Options) {
	authenticate := func(_ context.Context, l *foxmq.Login) (*foxmq.Grant, error) {
		grant, known := byUser[l.User]
		if !known || string(l.Password) != "secret" {
			return nil, &client.ReasonError{Code: byte(mqtt.BadUserNameOrPassword)}
		}
		return &grant, nil
	}
	return func(o *foxmq.Options) { o.Hooks = append(o.Hooks, foxmq.Hooks{Authenticate: authenticate}) }
}

func allow(filters ...string) (rules []foxmq.Rule) {
	for _, filter := range filters {
		rules = append(rules, foxmq.Rule{Allow: true, Publish: true, Subscribe: true, Filter: filter})
	}
	return rules
}

func dialAs(t *testing.T, cluster *foxmqtest.Cluster, user string) program {
	t.Helper()
	return dial(t, client.DialOptions{Servers: addresses(cluster, 0), User: user, Password: "secret"})
}

func echo(ctx context.Context, m *client.Delivery) error {
	return m.Reply(ctx, client.Message{Payload: m.Payload, QoS: 1})
}

func TestDialRefusesBadOptions(t *testing.T) {
	t.Parallel()
	nowhere := kit.FreeAddr(t, "tcp")
	servers := []string{nowhere}
	for want, o := range map[string]client.DialOptions{
		"Servers is empty":           {},
		"Servers[1]: unknown scheme": {Servers: []string{nowhere, "http://" + nowhere}},
		"move it to User":            {Servers: []string{"mqtt://bob:secret@" + nowhere}},
		"would not use it":           {Servers: servers, TLS: &tls.Config{}},
		"client name":                {Servers: servers, Name: "a#"},
		"set Prefix":                 {Servers: servers, User: "bob+secret"},
		"without +, #":               {Servers: servers, Prefix: "a/+/"},
		"a slash at its end":         {Servers: servers, Prefix: "bots"},
		"is reserved":                {Servers: servers, Prefix: "$foxmq/"},
	} {
		_, err := client.Dial(kit.Context(t), o)
		expectError(t, err, 0, want)
		if err != nil && strings.Contains(err.Error(), "secret") {
			t.Errorf("%q shows a secret", err)
		}
	}
}

func TestDialTriesEachServerOnce(t *testing.T) {
	t.Parallel()
	cluster, ctx := foxmqtest.Start(t, 1, grants(map[string]foxmq.Grant{"bob": {}, "": {}})), kit.Context(t)
	first, second := kit.FreeAddr(t, "tcp"), kit.FreeAddr(t, "tcp")

	_, err := client.Dial(ctx, client.DialOptions{Servers: []string{first, second}})
	expectError(t, err, 0, first, second)

	o := client.DialOptions{Servers: []string{first, second, cluster.Addr(0)}, User: "bob", Password: "guess"}
	_, err = client.Dial(ctx, o)
	expectError(t, err, mqtt.BadUserNameOrPassword, "check User and Password")

	o.Password = "secret"
	dial(t, o).mustPublish(t, "a", "")

	// One server's refusal does not speak for the others.
	o.Servers = append(addresses(foxmqtest.Start(t, 1, grants(nil)), 0), cluster.Addr(0))
	dial(t, o).mustPublish(t, "a", "")

	// A token is a password without a user.
	o.User = ""
	dial(t, o).mustPublish(t, "a", "")

	ended, cancel := context.WithCancel(ctx)
	cancel()
	if _, err := client.Dial(ended, o); !errors.Is(err, context.Canceled) {
		t.Errorf("with a context that has ended: %v", err)
	}
}

func TestDialNeedsItsLevel(t *testing.T) {
	if testing.Short() {
		t.Skip("Dial waits 5 seconds for the level to rise")
	}
	t.Parallel()

	_, err := client.Dial(kit.Context(t), client.DialOptions{Servers: []string{singlenode.Start(t).Addr}})
	expectError(t, err, 0, "needs machine level 7")
}

func TestDialWaitsForANewClustersLevel(t *testing.T) {
	t.Parallel()
	low, risen := singlenode.Start(t), singlenode.StartRisen(t)
	c := dial(t, client.DialOptions{Servers: []string{low.Addr, low.Addr, risen.Addr}})
	must(c.Get(kit.Context(t), "a"))
}

func TestDialWithTLS(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	certFile, keyFile := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	kit.WriteCertificate(t, certFile, keyFile)
	trust := &tls.Config{RootCAs: x509.NewCertPool()}
	trust.RootCAs.AppendCertsFromPEM(must(os.ReadFile(certFile)))

	cluster := foxmqtest.Start(t, 1, func(o *foxmq.Options) {
		o.TLSCertFile, o.TLSKeyFile = certFile, keyFile
		o.MQTTS, o.MQTTSAddr = true, "127.0.0.1:0"
		o.SecureWebSockets, o.SecureWebSocketsAddr = true, "127.0.0.1:0"
		o.QUIC, o.QUICAddr = true, "127.0.0.1:0"
	})
	url := func(scheme string) string { return scheme + "://" + cluster.Server(0).Addr(scheme).String() }

	for _, scheme := range []string{"mqtts", "wss", "quic"} {
		c, got := dial(t, client.DialOptions{Servers: []string{url(scheme)}, TLS: trust}), make(inbox, 9)
		c.mustSubscribe(t, scheme, got.handle)
		c.mustPublish(t, scheme, "1")
		got.expect(t, "1")

		_, err := client.Dial(kit.Context(t), client.DialOptions{Servers: []string{url(scheme)}})
		expectError(t, err, 0, "certificate")
	}

	// The failure of a QUIC handshake is a net.ErrClosed, which must not end the attempts.
	dial(t, client.DialOptions{Servers: []string{url("quic"), cluster.Addr(0)}}).mustPublish(t, "a", "")
}

func TestDialAFollower(t *testing.T) {
	t.Parallel()
	cluster, ctx := foxmqtest.Start(t, 1, admitUsers, func(o *foxmq.Options) { o.KeepStream = "1h" }), kit.Context(t)
	follower := cluster.AddFollower()
	c, got := dial(t, client.DialOptions{Servers: addresses(cluster, follower, 0), User: "bob"}), make(inbox, 9)
	s := c.mustSubscribe(t, "counter", got.handle, client.Durable("d"))

	claim := must(c.Claim(ctx, "lock"))
	at := must(c.Update(ctx, "counter", func(m *client.Message) error {
		m.If = []client.Condition{claim.IfHeld()}
		return increment(m)
	}))
	claim.Release()
	got.expect(t, "1")
	must(c.Receipt(ctx, at))

	onFollower := must(cluster.Client(0).Subscribe(ctx, "$foxmq/presence/foxmq%2Fbob%2Fdurable%2Fd", got.handle))
	if presence := got.next(t).Payload; strings.Contains(string(presence), `"node":0`) {
		t.Errorf("the client is on the member: %s", presence)
	}
	onFollower.Close()
	<-onFollower.Done()

	cluster.Stop(follower)
	must(c.Update(ctx, "counter", increment))
	got.expect(t, "2")
	s.Close()
	<-s.Done()
	kit.Must(t, c.Forget(ctx, "d"))
}

func TestDialUnderRestrictivePermissions(t *testing.T) {
	t.Parallel()
	unretained := foxmq.Rule{Allow: true, Publish: true, Subscribe: true, Unretained: true, Filter: "foxmq/%u/#"}
	cluster := foxmqtest.Start(t, 1, grants(map[string]foxmq.Grant{
		"whole":      {Rules: allow("a", "foxmq/%u/durable/#", "foxmq/%u/client/#", "$foxmq/claim/lock")},
		"responder":  {Rules: allow("a", "foxmq/+/client/#", "$foxmq/client/#")},
		"bare":       {Rules: allow("a")},
		"reader":     {Rules: append(allow("a"), foxmq.Rule{Allow: true, Subscribe: true, Filter: "foxmq/%u/#"})},
		"unretained": {Rules: append(allow("a"), unretained)},
	}))
	ctx, got := kit.Context(t), make(inbox, 9)
	request := client.Message{Topic: "a", Payload: []byte("1"), QoS: 1}

	for _, user := range []string{"bare", "reader", "unretained"} {
		c, election := dialAs(t, cluster, user), "foxmq/"+user+"/durable/d"
		_, err := c.Subscribe(ctx, "a", got.handle, client.Durable("d"))
		expectError(t, err, mqtt.NotAuthorized, "needs a rule", election)
		expectError(t, c.Forget(ctx, "d"), mqtt.NotAuthorized, "needs a rule", election)
	}

	// What is refused does not keep the client from doing the rest.
	bare := dialAs(t, cluster, "bare")
	expectError(t, errorOf(bare.Request(ctx, request)), mqtt.NotAuthorized, "needs a rule", "foxmq/bare/client/#")
	expectError(t, errorOf(bare.Publish(ctx, client.Message{Topic: "b", QoS: 1})), mqtt.NotAuthorized)
	expectError(t, errorOf(bare.Subscribe(ctx, "b", got.handle)), mqtt.NotAuthorized)
	expectError(t, errorOf(bare.Get(ctx, "b")), mqtt.NotAuthorized)
	expectError(t, errorOf(bare.Claim(ctx, "lock")), mqtt.NotAuthorized)
	bare.mustSubscribe(t, "a", got.handle)
	must(bare.Update(ctx, "a", increment))
	got.expect(t, "1")

	whole := dialAs(t, cluster, "whole")
	durable := make(inbox, 9)
	whole.mustSubscribe(t, "a", durable.handle, client.Durable("d"))
	durable.expect(t, "1")
	must(whole.Claim(ctx, "lock")).Release()

	// Only a rule that names $foxmq/client/ lets a reply reach an embedding program.
	dialAs(t, cluster, "responder").mustSubscribe(t, "a", echo, client.SkipRetained())
	for _, requester := range []*client.Client{cluster.Client(0), whole.Client} {
		if reply := must(requester.Request(ctx, request)); string(reply.Payload) != "1" {
			t.Errorf("the reply is %q", reply.Payload)
		}
		expectError(t, echo(ctx, got.next(t)), mqtt.NotAuthorized)
	}
}

func TestADialledClientIsToldOfDenialsThatDevicesAreNot(t *testing.T) {
	t.Parallel()
	rights := grants(map[string]foxmq.Grant{"bob": {Rules: allow("a")}})
	cluster := foxmqtest.Start(t, 1, rights, func(o *foxmq.Options) {
		o.DeniedPublish = "drop"
		o.DeniedSubscribe = "ignore"
	})
	c, ctx := dialAs(t, cluster, "bob"), kit.Context(t)

	expectError(t, errorOf(c.Publish(ctx, client.Message{Topic: "b", QoS: 1})), mqtt.NotAuthorized)
	expectError(t, errorOf(c.Subscribe(ctx, "b", inbox(nil).handle)), mqtt.NotAuthorized)
	expectError(t, errorOf(c.Get(ctx, "b")), mqtt.NotAuthorized)
}

func TestAnyMQTTClientCanReplyToAProgram(t *testing.T) {
	t.Parallel()
	n := singlenode.StartRisen(t)
	requests := make(chan mqtt.Forwarded, 1)
	responder := kit.Dial(t, n.Addr, mqttclient.Options{OnMessage: func(p *mqtt.Publish) {
		requests <- must(mqtt.ParseForward(append([]byte(nil), p.Forward...)))
	}})
	kit.Subscribe(t, responder, "price/get", 1)

	go func() {
		request := <-requests
		properties := mqtt.Forwarded{CorrelationData: request.CorrelationData}
		for _, retain := range []bool{true, false} {
			payload := map[bool]string{true: "retained", false: "100"}[retain]
			responder.Send(&mqtt.Publish{
				Topic: request.ResponseTopic, Payload: []byte(payload), Retain: retain, Forward: properties.Append(nil),
			}, nil)
		}
	}()

	reply, err := join(t, n, "p").Request(kit.Context(t), client.Message{Topic: "price/get"})
	if err != nil || string(reply.Payload) != "100" {
		t.Errorf("got %+v, %v", reply, err)
	}
}

func TestAReplyIsAsSafeAsItsRequest(t *testing.T) {
	t.Parallel()
	n, ctx := singlenode.StartRisen(t), kit.Context(t)
	must(join(t, n, "replier").Subscribe(ctx, "ask", func(ctx context.Context, m *client.Delivery) error {
		return m.Reply(ctx, client.Message{})
	}))

	requester := join(t, n, "requester")
	for qos, want := range []byte{0, 1, 1} {
		reply, err := requester.Request(ctx, client.Message{Topic: "ask", QoS: byte(qos)})
		if err != nil || reply.QoS != want {
			t.Errorf("a request at QoS %d got %+v, %v", qos, reply, err)
		}
	}
}

// A handler that returned the refusal would get the same request for ever, and no later one.
func TestADialledClientsReplyAtQoS0WaitsForNoAnswer(t *testing.T) {
	t.Parallel()
	cluster := foxmqtest.Start(t, 1, grants(map[string]foxmq.Grant{"bob": {Rules: allow("ask", "allowed")}}))
	c, ctx, got := dialAs(t, cluster, "bob"), kit.Context(t), make(inbox, 9)
	c.mustSubscribe(t, "ask", got.handle)
	c.mustSubscribe(t, "allowed", got.handle)

	for _, to := range []string{"denied", "allowed"} {
		must(c.Publish(ctx, client.Message{Topic: "ask", QoS: 1, ResponseTopic: to}))
		kit.Must(t, got.next(t).Reply(ctx, client.Message{}))
	}
	if reply := got.next(t); reply.Topic != "allowed" || reply.QoS != 1 {
		t.Errorf("got %+v", reply.Message)
	}
}

func TestADialledClientIsToldOfItsQuota(t *testing.T) {
	t.Parallel()
	cluster := foxmqtest.Start(t, 1, grants(map[string]foxmq.Grant{"bob": {Open: true, MaxConnections: 1}}))
	c, ctx := dialAs(t, cluster, "bob"), kit.Context(t)

	expectError(t, errorOf(c.Subscribe(ctx, "a", inbox(nil).handle)), mqtt.QuotaExceeded)
	expectError(t, errorOf(c.Subscribe(ctx, "a", inbox(nil).handle, client.Durable("d"))), mqtt.QuotaExceeded)
	expectError(t, errorOf(c.Get(ctx, "a")), mqtt.QuotaExceeded)
	expectError(t, errorOf(c.Claim(ctx, "a")), mqtt.QuotaExceeded)
	c.mustPublish(t, "a", "")
}

func TestADialledClientRefusesInstructionsAtQoS0(t *testing.T) {
	t.Parallel()
	c := dialled.join(t, singlenode.StartRisen(t), "p")
	for _, m := range []client.Message{
		{Topic: "a", Once: "x"},
		{Topic: "a", Delay: time.Second},
		{Topic: "a", Until: time.Second},
		{Topic: "a", Properties: []client.Property{{Name: "foxmq-if", Value: "absent b"}}},
		{Topic: "$foxmq/first/a"},
	} {
		m.Payload = []byte("x")
		expectError(t, errorOf(c.Publish(kit.Context(t), m)), 0, "needs QoS 1 or 2")
	}
}

func TestADialledClientOwnsAValue(t *testing.T) {
	t.Parallel()
	c, got := dialled.join(t, singlenode.StartRisen(t), "p"), make(inbox, 9)
	c.mustSubscribe(t, "a", got.handle)

	m := client.Message{Topic: "a", Payload: []byte("here"), QoS: 1, Until: 50 * time.Millisecond}
	must(c.Publish(kit.Context(t), m))
	got.expect(t, "here")
	got.expect(t, "")
}

func TestAPrefixHasItsOwnDurableSubscriptions(t *testing.T) {
	t.Parallel()
	n := singlenode.StartRisen(t)
	all := make(inbox, 9)
	program := join(t, n, "p")
	program.mustSubscribe(t, "#", all.handle)

	var inboxes []inbox
	for _, c := range []*client.Client{
		program.Client,
		dial(t, client.DialOptions{Servers: []string{n.Addr}, Prefix: "$red/"}).Client,
		dial(t, client.DialOptions{Servers: []string{n.Addr}, Prefix: "$blue/"}).Client,
	} {
		got := make(inbox, 9)
		must(c.Subscribe(kit.Context(t), "a", got.handle, client.Durable("d")))
		inboxes = append(inboxes, got)
	}

	// The subscription to # has seen nothing of the elections.
	program.mustPublish(t, "a", "1")
	for _, got := range append(inboxes, all) {
		got.expect(t, "1")
	}
}

func TestADialledClientLeavesNoSessionsBehind(t *testing.T) {
	t.Parallel()
	cluster, ctx := foxmqtest.Start(t, 1, grants(map[string]foxmq.Grant{"bob": {Rules: allow("a")}})), kit.Context(t)
	c := dialAs(t, cluster, "bob")
	c.mustSubscribe(t, "a", make(inbox, 9).handle)
	expectError(t, errorOf(c.Subscribe(ctx, "b", inbox(nil).handle)), mqtt.NotAuthorized)

	// Sooner than they would expire.
	awaitSessions := func(want int) {
		t.Helper()
		sessions := func() int { return must(cluster.Server(0).Stats(ctx)).Sessions }
		if !kit.Comes(kit.Patience/2, func() bool { return sessions() == want }) {
			t.Errorf("the cluster has %d sessions, want %d", sessions(), want)
		}
	}
	awaitSessions(2)
	c.Close()
	awaitSessions(0)
}
