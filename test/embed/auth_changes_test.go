package embed

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/xdg-go/scram"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/test/kit"
)

// scramUsers runs a node whose users "file" and "cluster" have the password "x". The function set
// gives one of them a password.
func scramUsers(t *testing.T, hooks ...foxmq.Hooks) (s *foxmq.Server, set func(user, password string)) {
	dir := t.TempDir()
	s, _ = run(t, foxmq.Options{Dir: dir, Hooks: hooks})
	set = func(user, password string) {
		if user == "file" {
			put(t, dir, "users.toml", users.Record(user, passwords.NewSCRAM([]byte(password))))
			s.Reload()
			return
		}
		rules := []foxmq.Rule{{Allow: true, Subscribe: true, Filter: "own"}}
		kit.Must(t, s.SetUser(kit.Context(t), foxmq.User{Name: user, Password: password, SCRAM: true, Rules: rules}))
	}
	set("cluster", "x")
	set("file", "x")
	return s, set
}

func TestAPasswordIsSetDuringSCRAM(t *testing.T) {
	t.Parallel()
	s, set := scramUsers(t)
	for _, c := range []struct {
		user, password string
		want           mqtt.ReasonCode
	}{
		{"cluster", "x", mqtt.Success},
		{"cluster", "y", mqtt.BadUserNameOrPassword},
		// 0x87 would come after the CONNECT was ordered, and had ended the session.
		{"file", "y", mqtt.BadUserNameOrPassword},
	} {
		client, err := scram.SHA256.NewClient(c.user, "x", "")
		kit.Must(t, err)
		talk := client.NewConversation()
		connectBy(t, dialTCP(t, s), "SCRAM-SHA-256", func(challenge string) string {
			if challenge != "" {
				set(c.user, c.password)
			}
			answer, _ := talk.Step(challenge)
			return answer
		}, c.want)
	}
}

func TestSCRAMStaysRevocableIfAHookAccepts(t *testing.T) {
	t.Parallel()
	for _, grant := range []*foxmq.Grant{nil, {Open: true}, {User: "guest"}} {
		s, set := scramUsers(t, foxmq.Hooks{
			Authenticate: func(context.Context, *foxmq.Login) (*foxmq.Grant, error) { return grant, nil },
		})
		for _, user := range []string{"cluster", "file"} {
			c := byScram(t, dialTCP(t, s), user, "x", mqtt.Success)
			if !c.subscribes("own") || c.subscribes("other") != (user == "file" || grant != nil) {
				t.Fatalf("%s has the wrong permissions with the grant %v", user, grant)
			}
			set(user, "y")
			expect(t, c.events, "DISCONNECT 87")
		}
	}
}

func TestSCRAMUsersWaitForTheLevel(t *testing.T) {
	t.Parallel()
	s, _ := run(t, foxmq.Options{HoldLevel: true})
	err := s.SetUser(kit.Context(t), foxmq.User{Name: "ann", Password: "x", SCRAM: true})
	if !strings.Contains(fmt.Sprint(err), "machine level 7") {
		t.Error(err)
	}
}

func TestARenewalWithFewerRights(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	source := fmt.Sprintf("[[source]]\ntype = 'jwt'\nsecret = { file = '%s' }\nclaims = { email = '${username}' }\n",
		put(t, dir, "hmac", doorKey))
	s, _ := run(t, foxmq.Options{Dir: dir, SourcesFile: put(t, dir, "foxmq.toml", source)})
	ready(t, s)
	token := func(filters ...string) []byte {
		claims := jwt.MapClaims{"sub": "17", "email": "ann@example.org", "acl": map[string]any{"all": filters}}
		text, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(doorKey))
		kit.Must(t, err)
		return []byte(text)
	}
	own, err := s.Client("program")
	kit.Must(t, err)
	defer own.Close()
	const method, claim = "OAUTH2-JWT", "$foxmq/claim/job"
	c := kit.TryConnectThrough(t, dialTCP(t, s), mqtt.Connect{
		ClientID:      "c",
		SessionExpiry: 60,
		KeepAlive:     30,
		Username:      "ann@example.org",
		AuthMethod:    method,
		AuthData:      token("#"),
	})
	renew := func(filters ...string) {
		c.MustSend(&mqtt.Auth{Code: mqtt.ReAuthenticate, AuthMethod: method, AuthData: token(filters...)})
	}
	for _, filter := range []string{"old", "$share/g/old", "new"} {
		c.Subscribe(filter, 1)
	}
	renew("new", claim)
	if p := c.MustNext(); p.Type() != mqtt.TypeAuth {
		t.Fatalf("the renewal is answered %+v", p)
	}
	if _, err := s.PublishAs(kit.Context(t), "c", foxmq.Message{Topic: "old"}); !reflect.DeepEqual(err,
		&foxmq.ReasonError{Code: 0x87}) {
		t.Error("PublishAs has the old rights")
	}
	for _, topic := range []string{"old", "new"} {
		_, err = own.Publish(kit.Context(t), foxmq.Message{Topic: topic, QoS: 1})
		kit.Must(t, err)
	}
	if p := c.MustNext().(*mqtt.Publish); p.Topic != "new" {
		t.Fatalf("got a message on %s", p.Topic)
	}
	c.Subscribe(claim, 0)
	renew("new")
	for {
		if p, ok := c.MustNext().(*mqtt.Disconnect); ok && p.Code == mqtt.NotAuthorized {
			return
		}
	}
}
