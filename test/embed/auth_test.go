package embed

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"
	"github.com/golang-jwt/jwt/v5"
	"github.com/xdg-go/scram"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/test/kit"
)

// device is Paho's client. It reports the topics of its messages, and the code of the
// server's DISCONNECT.
type device struct {
	*paho.Client
	t      *testing.T
	method string
	answer func(challenge string) string // gets "" for the first message
	ack    *paho.Connack
	events chan string
}

type responder struct{ *device }

func (a responder) Authenticate(p *paho.Auth) *paho.Auth {
	return a.auth(0x18, a.answer(string(p.Properties.AuthData)))
}
func (responder) Authenticated() {}

func (d *device) auth(code byte, data string) *paho.Auth {
	return &paho.Auth{ReasonCode: code, Properties: &paho.AuthProperties{AuthMethod: d.method, AuthData: []byte(data)}}
}

func connectBy(t *testing.T, conn net.Conn, method string, answer func(string) string, want mqtt.ReasonCode) *device {
	t.Helper()
	d := &device{t: t, method: method, answer: answer, events: make(chan string, 16)}
	d.Client = paho.NewClient(paho.ClientConfig{
		Conn: packets.NewThreadSafeConn(conn), AuthHandler: responder{d}, PacketTimeout: kit.Patience,
		OnServerDisconnect: func(p *paho.Disconnect) { d.events <- fmt.Sprintf("DISCONNECT %x", p.ReasonCode) },
		OnPublishReceived: []func(paho.PublishReceived) (bool, error){
			func(p paho.PublishReceived) (bool, error) { d.events <- p.Packet.Topic; return true, nil },
		},
	})
	t.Cleanup(func() { conn.Close() })
	var err error
	d.ack, err = d.Connect(kit.Context(t), &paho.Connect{
		CleanStart: true, Properties: &paho.ConnectProperties{AuthMethod: method, AuthData: []byte(answer(""))},
	})
	if d.ack == nil || d.ack.ReasonCode != byte(want) {
		t.Fatalf("%s is answered %+v, %v; want %v", method, d.ack, err, want)
	}
	return d
}

func (d *device) renews(data string) bool {
	r, err := d.Authenticate(kit.Context(d.t), d.auth(0x19, data))
	return err == nil && r.Success
}

func (d *device) subscribes(filter string) bool {
	_, err := d.Subscribe(kit.Context(d.t), &paho.Subscribe{Subscriptions: []paho.SubscribeOptions{{Topic: filter}}})
	return err == nil
}

func expect(t *testing.T, events <-chan string, all ...string) {
	t.Helper()
	for _, want := range all {
		if got := next(t, events); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
}

func byScram(t *testing.T, conn net.Conn, user, password string, want mqtt.ReasonCode) *device {
	t.Helper()
	c, err := scram.SHA256.NewClient(user, password, "")
	kit.Must(t, err)
	var talk *scram.ClientConversation
	d := connectBy(t, conn, "SCRAM-SHA-256", func(challenge string) string {
		if challenge == "" {
			talk = c.NewConversation()
		}
		answer, _ := talk.Step(challenge)
		return answer
	}, want)
	if want == mqtt.Success {
		_, err = talk.Step(string(d.ack.Properties.AuthData))
		kit.Must(t, err)
	}
	return d
}

func says(data string) func(string) string { return func(string) string { return data } }

func (d *door) admin(method, path, body string) {
	d.t.Helper()
	request, _ := http.NewRequest(method, "http://"+d.Addr("admin").String()+path, strings.NewReader(body))
	request.Header.Set("Authorization", "Bearer "+adminToken)
	response, err := http.DefaultClient.Do(request)
	kit.Must(d.t, err)
	if response.Body.Close(); response.StatusCode/100 != 2 {
		d.t.Fatal(path, response.Status)
	}
}

func TestSCRAM(t *testing.T) {
	t.Parallel()
	const name, password = "jörg,=", "pässword"
	hash := passwords.NewSCRAM([]byte(password))
	d := newDoor(t, users.Record(name, hash)+"[[access]]\naction = 'deny'\nnetworks = ['198.51.100.0/24']\n")
	d.admin("PATCH", "/v1/users/cluster", `{"hash": "`+hash+`"}`)
	dial := func() net.Conn { return d.dial("mqtt", "192.0.2.1") }
	var all []*device
	for _, user := range []string{name, "cluster"} {
		enter(t, dial(), "plain", user, password, mqtt.Success) // and must not replace the hash
		byScram(t, dial(), user, "wrong", mqtt.BadUserNameOrPassword)
		byScram(t, d.dial("mqtt", "198.51.100.1"), user, "wrong", mqtt.NotAuthorized)

		// The certificate names another user.
		byScram(t, d.dial("mqtts", "192.0.2.1"), user, password, mqtt.NotAuthorized)
		c := byScram(t, dial(), user, password, mqtt.Success)
		if !c.subscribes("own") || !c.renews(c.answer("")) || c.subscribes("other") != (user == name) {
			t.Errorf("%s does not have its permissions, or cannot log in again", user)
		}
		all = append(all, c)
	}
	byScram(t, dial(), "nobody", password, mqtt.BadUserNameOrPassword)
	byScram(t, dial(), "file", d.passwords["file"], mqtt.BadUserNameOrPassword) // has no SCRAM hash

	d.write("")
	d.Reload()
	d.admin("PATCH", "/v1/users/cluster", `{"hash": "`+passwords.NewSCRAM([]byte("new"))+`"}`)
	for _, c := range all {
		expect(t, c.events, "DISCONNECT 87")
	}
	d.admin("POST", "/v1/bans", `{"kind": "user", "value": "cluster"}`)
	byScram(t, dial(), "cluster", "new", mqtt.Banned)
}

func TestASilentNodeChallengesOnlyItsUsers(t *testing.T) {
	t.Parallel()
	d := newDoor(t, users.Record("ann", passwords.NewSCRAM([]byte("x")))+"[auth]\nsilent-connect-errors = true\n")
	byScram(t, d.dial("mqtt", "192.0.2.1"), "ann", "x", mqtt.Success)
	conn := d.dial("mqtt", "192.0.2.1")
	defer conn.Close()
	conn.Write((&mqtt.Connect{
		Version: mqtt.V5, AuthMethod: "SCRAM-SHA-256", AuthData: []byte("n,,n=bob,r=a"),
	}).Append(nil, mqtt.V5))
	if n, _ := conn.Read(make([]byte, 1)); n > 0 {
		t.Error("a stranger gets an answer")
	}
}

func TestATokenIsRenewed(t *testing.T) {
	t.Parallel()
	d := newDoor(t, "")
	token := func(user, filter string, lasts time.Duration) string {
		text, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{
			"sub": user, "exp": time.Now().Add(lasts).Unix(), "acl": map[string]any{"all": []string{filter}},
		}).SignedString([]byte(doorKey))
		kit.Must(t, err)
		return text
	}
	connect := func(token string, want mqtt.ReasonCode) *device {
		return connectBy(t, d.dial("mqtt", "192.0.2.1"), "OAUTH2-JWT", says(token), want)
	}
	first := token("ann", "old", time.Hour)
	c := connect(first, mqtt.Success)
	if !c.subscribes("old") || c.subscribes("new") ||
		!c.renews(token("ann", "new", time.Hour)) || !c.subscribes("new") {
		t.Fatal("the rules are not those of the latest token")
	}
	own, err := d.Client("program")
	kit.Must(t, err)
	defer own.Close()
	for _, topic := range []string{"old", "new"} {
		_, err = own.Publish(kit.Context(t), foxmq.Message{Topic: topic})
		kit.Must(t, err)
	}
	expect(t, c.events, "new")
	connect("forged", mqtt.BadUserNameOrPassword)
	for _, bad := range []string{"", "forged", token("bob", "old", time.Hour), token("ann", "old", -time.Hour)} {
		c := connect(first, mqtt.Success)
		c.renews(bad)
		expect(t, c.events, "DISCONNECT 87")
	}
}

func TestAuthHookImplementsAMethod(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	put(t, dir, "users.toml", users.Record("ann", passwords.NewSCRAM([]byte("x"))))
	s, _ := run(t, foxmq.Options{Dir: dir, Hooks: []foxmq.Hooks{{
		Authenticate: func(context.Context, *foxmq.Login) (*foxmq.Grant, error) {
			return nil, &foxmq.ReasonError{Code: 0x8A}
		},
		Auth: func(_ context.Context, x *foxmq.Exchange) (*foxmq.Grant, error) {
			switch data := string(x.Data); {
			case x.Method != "ECHO":
				return nil, foxmq.ErrPass
			case data == "panic":
				panic("oops")
			case x.State == nil, data == "again":
				x.State, x.Reply = "nonce!", []byte("nonce")
				return nil, foxmq.ErrContinue
			case x.State != data:
				return nil, errors.New("wrong")
			}
			x.Reply = []byte("welcome")
			return &foxmq.Grant{User: "echo", Rules: []foxmq.Rule{{Allow: true, Subscribe: true, Filter: "%u"}}}, nil
		},
	}}})
	ready(t, s)
	dial := func() net.Conn {
		conn, err := s.Dial(kit.Context(t))
		kit.Must(t, err)
		return conn
	}
	c := connectBy(t, dial(), "ECHO", func(challenge string) string { return challenge + "!" }, mqtt.Success)
	if string(c.ack.Properties.AuthData) != "welcome" || !c.renews("") ||
		!c.subscribes("echo") || c.subscribes("other") {
		t.Errorf("the grant or the reply is lost: %+v", c.ack)
	}
	connectBy(t, dial(), "ECHO", says("wrong"), mqtt.BadUserNameOrPassword)
	connectBy(t, dial(), "ECHO", says("again"), mqtt.ProtocolError)
	connectBy(t, dial(), "ECHO", says("panic"), mqtt.ImplementationSpecificError)
	connectBy(t, dial(), "OTHER", says(""), mqtt.BadAuthenticationMethod)

	// The built-in methods do not get round Authenticate.
	connectBy(t, dial(), "OAUTH2-JWT", says("token"), mqtt.Banned)
	byScram(t, dial(), "ann", "x", mqtt.Banned)
}

// A Mosquitto source with allow-anonymous admits every client without a user name, whatever its
// password is.
func TestATokenNeverLeadsToAnAnonymousLogin(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{
		"sub": "ann", "acl": map[string]any{"all": []string{"own"}},
	}).
		SignedString([]byte(doorKey))
	kit.Must(t, err)
	s, _ := run(t, foxmq.Options{Dir: dir, SourcesFile: put(t, dir, "foxmq.toml", fmt.Sprintf(
		"[[source]]\ntype = 'mosquitto'\npassword-file = '%s'\nallow-anonymous = true\n[[source]]\ntype = 'jwt'\nsecret = { file = '%s' }\n",
		put(t, dir, "passwords", ""), put(t, dir, "hmac", doorKey)))})
	ready(t, s)
	dial := func() net.Conn {
		conn, err := s.Dial(kit.Context(t))
		kit.Must(t, err)
		return conn
	}
	c := connectBy(t, dial(), "OAUTH2-JWT", says(token), mqtt.Success)
	if !c.subscribes("own") || c.subscribes("other") {
		t.Error("the rules are not those of the token")
	}
	connectBy(t, dial(), "OAUTH2-JWT", says("forged"), mqtt.BadUserNameOrPassword)
	connectBy(t, dial(), "OAUTH2-JWT", says(""), mqtt.BadUserNameOrPassword)
	enter(t, dial(), "guest", "", "", mqtt.Success)
}

func TestAnotherSpellingEvadesNoBanOrLimit(t *testing.T) {
	t.Parallel()
	const name, respelled = "Kim", "\u212aim" // in Unicode's normal form, the Kelvin sign is a K
	secret, hash := users.NewSecret()
	d := newDoor(t, users.Record(name, hash)+"max-connections = 1\n")
	enter(t, d.dial("mqtt", "192.0.2.1"), "1", name, secret, mqtt.Success)
	enter(t, d.dial("mqtt", "192.0.2.1"), "2", respelled, secret, mqtt.QuotaExceeded)
	d.admin("POST", "/v1/bans", `{"kind": "user", "value": "Kim"}`)
	enter(t, d.dial("mqtt", "192.0.2.1"), "3", respelled, secret, mqtt.Banned)
}
