package sources

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/users"
)

func TestWhatHTTPAnswersMean(t *testing.T) {
	for name, test := range map[string]struct {
		status int
		body   string
		want   string
	}{
		"allow":             {200, `{"result": "allow", "client_attrs": {"a": "b"}}`, "in"},
		"deny":              {200, `{"result": "deny"}`, "wrong"},
		"ignore":            {200, `{"result": "ignore"}`, "unknown"},
		"no content":        {204, ``, "in"},
		"not found":         {404, `{"result": "allow"}`, "unknown"},
		"forbidden":         {403, ``, "unknown"},
		"too many requests": {429, ``, "no answer"},
		"broken":            {500, `{"result": "allow"}`, "no answer"},
		"no result":         {200, `{}`, "no answer"},
		"other result":      {200, `{"result": "yes"}`, "no answer"},
		"no JSON":           {200, `allow`, "no answer"},
		"half":              {200, `{"result": "allow"`, "no answer"},
		"expired":           {200, `{"result": "allow", "expire_at": 1}`, "wrong"},
		"huge":              {200, `{"result": "allow", "x": "` + strings.Repeat("x", maxAnswer) + `"}`, "no answer"},
		"bad list":          {200, `{"result": "allow", "acl": [{"permission": "maybe", "topic": "a"}]}`, "no answer"},
		"bad filter": {
			200, `{"result": "allow", "acl": [{"permission": "allow", "topic": "a/#/b"}]}`, "no answer",
		},
		"unknown condition": {
			200,
			`{"result": "allow", "acl": [{"permission": "allow", "topic": "a", "country": "fr"}]}`,
			"no answer",
		},
		"milliseconds":      {200, `{"result": "allow", "expire_at": 4100000000000}`, "in"},
		"past milliseconds": {200, `{"result": "allow", "expire_at": 1600000000000}`, "wrong"},
		"never":             {200, `{"result": "allow", "expire_at": 9223372036854775807}`, "in"},
		"fraction":          {200, `{"result": "allow", "expire_at": 4100000000.5}`, "no answer"},
		"two values":        {200, `{"result": "allow"} {}`, "no answer"},
		"no attributes":     {200, `{"result": "allow", "client_attrs": []}`, "in"},
	} {
		t.Run(name, func(t *testing.T) {
			s := mustLoad(t,
				fmt.Sprintf("[[source]]\ntype = 'http'\nurl = '%s'\n", serve(t, answering(test.status, test.body)).URL))
			if _, err := s.Authenticate(t.Context(), alice("secret"), nobody); outcome(err) != test.want {
				t.Errorf("got %v, want %s", err, test.want)
			}
		})
	}
}

func TestSpellingsOfSuperuser(t *testing.T) {
	for value, want := range map[string]bool{
		`true`: true, `"true"`: true, `1`: true, `"1"`: true, `2`: true,
		`false`: false, `"false"`: false, `0`: false, `"0"`: false, `-1`: false,
		`""`: false, `null`: false, `"yes"`: false, `[1]`: false,
	} {
		r, err := readReply(jsonType, []byte(`{"result": "allow", "is_superuser": `+value+`}`))
		if err != nil {
			t.Fatal(err)
		}
		if g, err := r.grant(alice("")); err != nil || g.Superuser != want {
			t.Errorf("%s: %+v, %v", value, g, err)
		}
	}
}

func TestServiceMayUseForms(t *testing.T) {
	server := serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", formType)
		if r.PostFormValue("password") == "a&b c" && len(r.PostForm) == 3 && r.FormValue("tenant") == "7" {
			_, _ = io.WriteString(w, "result=allow&is_superuser=true")
		} else {
			_, _ = io.WriteString(w, "result=deny")
		}
	})
	s := mustLoad(t, "[[source]]\ntype = 'http'\nurl = '"+server.URL+
		"?tenant=7'\nheaders = { content-type = '"+formType+"; charset=utf-8' }\n")
	if g, err := s.Authenticate(t.Context(), alice("a&b c"), nobody); err != nil || !g.Superuser {
		t.Errorf("with the right password: %+v, %v", g, err)
	}
	if _, err := s.Authenticate(t.Context(), alice("a"), nobody); outcome(err) != "wrong" {
		t.Errorf("with a wrong password: %v", err)
	}
}

func TestHTMLIsNoAnswer(t *testing.T) {
	server := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		_, _ = io.WriteString(w, `{"result": "allow"}`)
	})
	s := mustLoad(t, "[[source]]\ntype = 'http'\nurl = '"+server.URL+"'\n")
	if _, err := s.Authenticate(t.Context(), alice("secret"), nobody); outcome(err) != "no answer" {
		t.Errorf("got %v", err)
	}
}

func TestRedirectsAreNotFollowed(t *testing.T) {
	var asked atomic.Bool
	other := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		asked.Store(true)
		w.WriteHeader(http.StatusNoContent)
	})
	server := serve(t, func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, other.URL, http.StatusTemporaryRedirect)
	})
	s := mustLoad(t, "[[source]]\ntype = 'http'\nurl = '"+server.URL+"'\n")
	if _, err := s.Authenticate(t.Context(), alice("secret"), nobody); outcome(err) != "no answer" || asked.Load() {
		t.Errorf("got %v; the other server was asked: %v", err, asked.Load())
	}
}

func TestCertificatesAreChecked(t *testing.T) {
	server := httptest.NewUnstartedServer(answering(204, ""))
	server.Config.ErrorLog = log.New(io.Discard, "", 0) // it would tell of the client that hangs up
	server.StartTLS()
	defer server.Close()
	trusted := write(t, "ca", string(pem.EncodeToMemory(&pem.Block{
		Type: "CERTIFICATE", Bytes: server.Certificate().Raw,
	})))
	for keys, want := range map[string]string{"": "no answer", "ca-file = '" + trusted + "'\n": "in"} {
		s := mustLoad(t, "[[source]]\ntype = 'http'\nurl = '"+server.URL+"'\n"+keys)
		if _, err := s.Authenticate(t.Context(), alice("secret"), nobody); outcome(err) != want {
			t.Errorf("with %q: %v, want %s", keys, err, want)
		}
	}
}

func TestSlowAndGoneServersGiveNoAnswer(t *testing.T) {
	end := make(chan struct{})
	slow := serve(t, func(http.ResponseWriter, *http.Request) { <-end })
	defer close(end)
	gone := serve(t, answering(204, ""))
	gone.Close()
	for name, url := range map[string]string{"slow": slow.URL, "gone": gone.URL} {
		s := mustLoad(t, "[[source]]\ntype = 'http'\nmethod = 'get'\ntimeout = '100ms'\nurl = '"+url+"'\n")
		_, err := s.Authenticate(t.Context(), alice("secret"), nobody)
		if outcome(err) != "no answer" || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", name, err)
		}
		if got := s.Status()[0]; got.Unanswered != 1 || !got.Failing || got.Problem == "" {
			t.Errorf("%s: the status is %+v", name, got)
		}
	}
}

// request is what a server was asked.
type request struct {
	method, uri string
	body        map[string]string
	header      http.Header
}

// recorder records requests and allows every login.
func recorder(t *testing.T, got *request) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		*got = request{method: r.Method, uri: r.RequestURI, header: r.Header}
		if body, _ := io.ReadAll(r.Body); len(body) > 0 {
			if err := json.Unmarshal(body, &got.body); err != nil {
				t.Error(err)
			}
		}
		w.WriteHeader(http.StatusNoContent)
	}
}

func TestRequests(t *testing.T) {
	var got request
	server := serve(t, recorder(t, &got))
	t.Setenv("TOKEN_OF_A_TEST", "Bearer 1234")
	text := `[[source]]
type = "http"
url = "` + server.URL + `/mqtt?tenant=7"
headers = { X-Site = "a" }
secret-headers = { Authorization = { variable = "TOKEN_OF_A_TEST" }, X-Key = { file = "` +
		write(t, "key", "5678\n") + `" } }
body = { user = "${username}", pass = "<${password}>", from = "${peerhost}", ` +
		`id = "${clientid}", cert = "${cert_common_name}" }
`
	login := alice("a&b=${username}")
	if _, err := mustLoad(t, text).Authenticate(t.Context(), login, nobody); err != nil {
		t.Fatal(err)
	}
	want := map[string]string{"user": "alice", "pass": "<a&b=${username}>", "from": "192.0.2.1", "id": "c1", "cert": ""}
	if got.method != "POST" || got.uri != "/mqtt?tenant=7" || !reflect.DeepEqual(got.body, want) {
		t.Errorf("the request is %+v", got)
	}
	if h := got.header; h.Get("X-Site") != "a" || h.Get("X-Key") != "5678" || h.Get("Authorization") != "Bearer 1234" ||
		h.Get("Content-Type") != "application/json" {
		t.Errorf("the header is %v", h)
	}
	login.Certified = true
	if _, err := mustLoad(t, text+"method = 'get'\n").Authenticate(t.Context(), login, nobody); err != nil {
		t.Fatal(err)
	}
	if got.method != "GET" || got.body != nil ||
		got.uri != "/mqtt?cert=alice&from=192.0.2.1&id=c1&pass=%3Ca%26b%3D%24%7Busername%7D%3E&tenant=7&user=alice" {
		t.Errorf("the request is %+v", got)
	}
}

func TestHTTPIsNotAskedAboutUnsuitableLogins(t *testing.T) {
	var got request
	s := mustLoad(t, "[[source]]\ntype = 'http'\nurl = '"+serve(t, recorder(t, &got)).URL+"'\n")
	for name, test := range map[string]struct {
		login Login
		want  string
	}{
		"without a name":     {Login{Password: []byte("x")}, "unknown"},
		"with a certificate": {Login{User: "alice", Certified: true}, "unknown"},
		"not UTF-8":          {Login{User: "alice", Password: []byte{0xff}}, "wrong"},
	} {
		if _, err := s.Authenticate(t.Context(), &test.login, nobody); outcome(err) != test.want || got.method != "" {
			t.Errorf("%s: %v, asked %+v", name, err, got)
		}
	}
}

func TestAProxyIsUsedOnlyIfSet(t *testing.T) {
	var got request
	proxy := serve(t, recorder(t, &got))
	s := mustLoad(t, "[[source]]\ntype = 'http'\nurl = 'http://users.invalid/a'\nproxy = '"+proxy.URL+"'\n")
	if _, err := s.Authenticate(t.Context(), alice("x"), nobody); err != nil || got.uri != "http://users.invalid/a" {
		t.Errorf("%v, the proxy was asked for %q", err, got.uri)
	}
	s = mustLoad(t, "[[source]]\ntype = 'http'\nurl = '"+proxy.URL+"'\n")
	if s.all()[0].source.(*httpSource).http.Transport.(*http.Transport).Proxy != nil {
		t.Error("a proxy of the environment would be used")
	}
}

func TestRightsAndExpiry(t *testing.T) {
	at := time.Now().Add(time.Hour).Truncate(time.Second)
	server := serve(t, answering(200, fmt.Sprintf(`{"result": "allow", "expire_at": %d, "acl": [
		{"permission": "deny", "action": "publish", "topic": "a/secret"},
		{"permission": "allow", "topic": "a/${username}/${clientid}"}]}`, at.Unix())))
	want := []users.Rule{
		{Publish: true, Filter: "a/secret"},
		{Allow: true, Publish: true, Subscribe: true, Filter: "a/%u/%c"},
	}
	for given, closed := range map[string]bool{"deny": true, "allow": false} {
		s := mustLoad(t, fmt.Sprintf("[[source]]\ntype = 'http'\nurl = '%s'\ndefault = '%s'\n", server.URL, given))
		g, err := s.Authenticate(t.Context(), alice("x"), nobody)
		if err != nil || !g.Expires.Equal(at) || !reflect.DeepEqual(g.Rules, want) || g.Closed != closed {
			t.Errorf("default %s: %+v, %v", given, g, err)
		}
	}
}

func TestAGrantSaysWhetherItDependsOnTheClientID(t *testing.T) {
	const onlyName = "body = { name = '${username}' }"
	for _, c := range []struct {
		body, condition string
		want            bool
	}{
		{"", "", true},
		{onlyName, "", false},
		{onlyName, `, "clientid_re": "^other$"`, true},
	} {
		answer := `{"result": "allow", "acl": [{"permission": "allow", "topic": "a"` + c.condition + `}]}`
		service := serve(t, answering(http.StatusOK, answer))
		s := mustLoad(t, "[[source]]\ntype = 'http'\nurl = '"+service.URL+"'\n"+c.body)

		if g, err := s.Authenticate(t.Context(), alice("secret"), nobody); err != nil || g.ByClientID != c.want {
			t.Errorf("%+v: got %+v, %v", c, g, err)
		}
	}
}
