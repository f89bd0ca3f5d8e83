package sources

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// quoting is a source whose server repeats the query in its error.
type quoting struct{}

func (quoting) Ask(_ context.Context, l *Login) (*Grant, error) {
	return nil, fmt.Errorf("invalid input syntax: %q and %q", l.User, l.Password)
}

func TestAnErrorDoesNotQuoteCredentials(t *testing.T) {
	s := mustLoad(t, "[[source]]\ntype = 'cluster'\n")
	core, logs := observer.New(zap.InfoLevel)
	m := s.all()[0]
	m.source, m.log = quoting{}, zap.New(core)
	l := alice("my secret")
	l.User = "x7Kq9Lm2Zp4RwT8bN3vY"
	_, err := s.Authenticate(t.Context(), l, nobody)
	for _, text := range []string{fmt.Sprint(logs.All()[0].ContextMap()), m.status().Problem, err.Error()} {
		if !strings.Contains(text, `invalid input syntax: "***" and "***"`) {
			t.Error(text)
		}
	}
}

func TestANameThatIsSentAsATokenIsMarked(t *testing.T) {
	for _, answer := range []http.HandlerFunc{answering(200, `{"result": "allow"}`), answering(204, "")} {
		server := serve(t, answer)
		for field, want := range map[string]bool{
			"username": false, "token_owner": false, "token": true, "accessToken": true, "password": true,
		} {
			s := mustLoad(t, fmt.Sprintf("[[source]]\ntype = 'http'\nurl = '%s'\nbody = { %s = '${username}' }\n",
				server.URL, field))
			if g, err := s.Authenticate(t.Context(), alice(""), nobody); err != nil || g.NameIsToken != want {
				t.Errorf("%s: %+v, %v", field, g, err)
			}
		}
	}
}

func TestARuleThatIsNotUnderstoodIsNoFailureOfTheSource(t *testing.T) {
	const token = "x7Kq9Lm2Zp4RwT8bN3vY"
	for _, rule := range []string{
		`"topic": "${what}"`, `"topic": "a", "listener": "tcp"`, `"topic": "a/#/` + token + `"`,
	} {
		server := serve(t, answering(200, `{"result": "allow", "acl": [{"permission": "deny", `+rule+`}]}`))
		s := mustLoad(t, "[[source]]\ntype = 'http'\nurl = '"+server.URL+"'\n")
		core, logs := observer.New(zap.WarnLevel)
		s.all()[0].log = zap.New(core)
		g, err := s.Authenticate(t.Context(), alice(token), nobody)
		status := s.Status()[0]
		if g != nil || err == nil || status.Failing || status.Unanswered != 0 || status.Refused != 1 {
			t.Errorf("%s: %+v, %v, %+v", rule, g, err, status)
		}
		if logs.Len() != 1 || !strings.Contains(logs.All()[0].Message, "not understood") ||
			strings.Contains(fmt.Sprint(logs.All()[0].ContextMap()), token) {
			t.Errorf("%s: the log is %v", rule, logs.All())
		}
	}
}

func TestAnUnreadableUserIsNoFailureOfTheSource(t *testing.T) {
	for field, value := range map[string]string{
		"password_hash": "2bb80d53", "is_superuser": "maybe", "allow": "maybe",
	} {
		s := mustLoad(t, "[[source]]\ntype = 'cluster'\n")
		s.all()[0].source = &stored{database: &shelf{alice: fields{field: value}}, log: zap.NewNop()}
		l := alice("secret")
		l.Certified = field != "password_hash" // a certificate leads past the password to the other fields
		g, err := s.Authenticate(t.Context(), l, nobody)
		status := s.Status()[0]
		if g != nil || err == nil || status.Failing || status.Unanswered != 0 || status.Refused != 1 {
			t.Errorf("%s: %+v, %v, %+v", field, g, err, status)
		}
	}
}

func TestADSNIsRefusedWithoutBeingQuoted(t *testing.T) {
	for _, dsn := range []string{
		"postgres://u:hunter22@localhost/db", "u:hunter22@tcp(localhost:1)/db", "host=localhost password=hunter22",
	} {
		_, err := load(t, "[[source]]\ntype = 'postgresql'\npreset = 'emqx'\nserver = '"+dsn+"'\n")
		if err == nil || !strings.HasSuffix(err.Error(), "want HOST or HOST:PORT") ||
			strings.Contains(err.Error(), "hunter22") {
			t.Errorf("%s: %v", dsn, err)
		}
	}
}
