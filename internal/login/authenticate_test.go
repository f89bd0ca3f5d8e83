package login_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/xdg-go/scram"
	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/login"
	"github.com/foxmq/foxmq/internal/login/removed"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/internal/users/replicated"
	"github.com/foxmq/foxmq/internal/users/sources"
)

// Every user in these tests has this password.
const password = "secret"

// mosquittoUser is a line that mosquitto_passwd has written.
const mosquittoUser = "mia:$7$101$2Voip+mhjOYPj7xD$" +
	"AIYsjRoQjuyB+p/v56RbKdpzVMh5+LjZDLVq7xMqoqZY+2QgtSjAUraIByTVc1tZCy7yimhUloV8Dxe0lz3xkw==\n"

// The access rule in users.toml trusts the address inside.
var inside = netip.MustParseAddr("192.0.2.1")

func write(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// open opens logins without a node. It completes the config.
func open(t *testing.T, c login.Config) *login.Logins {
	t.Helper()
	write(t, c.Dir, removed.File, "{}")
	return reopen(t, c)
}

// reopen is open for a directory that may have the data of an earlier run.
func reopen(t *testing.T, c login.Config) *login.Logins {
	t.Helper()
	c.Log = cmp.Or(c.Log, zap.NewNop())
	c.SourcesTimeout = time.Minute

	logins, err := login.Open(c)
	if err == nil {
		err = logins.OpenRemoved(removed.Config{DataDir: c.Dir, Log: c.Log})
	}
	if err != nil {
		t.Fatal(err)
	}
	return logins
}

// openAll opens logins with one user in each store: fay in users.toml, cleo in the cluster, mia in
// Mosquitto's files, and hal behind HTTP. Each store allows only the topic that is named after it.
func openAll(t *testing.T, c login.Config) *login.Logins {
	t.Helper()
	c.Dir = t.TempDir()
	hash := passwords.NewSCRAM([]byte(password))
	write(t, c.Dir, config.UsersFile,
		users.Record("fay", hash)+"\n[[access]]\naction = 'trust'\nnetworks = ['192.0.2.0/24']\n")
	write(t, c.Dir, config.PermissionsFile,
		"default = 'deny'\n[[permissions.'*'.topic]]\nfilter = 'file'\nallowed = ['publish']\n")
	c.Sources = openSources(t, c.Dir)
	logins := open(t, c)

	cleo, err := json.Marshal(replicated.User{
		Hash:  hash,
		Rules: []users.Rule{{Allow: true, Publish: true, Filter: "cluster"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	logins.EntryChanged(&effect.KeyValue{Key: replicated.Space + "cleo", Value: cleo, Index: 1})
	return logins
}

func openSources(t *testing.T, dir string) *sources.Sources {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(answerLogin))
	t.Cleanup(server.Close)

	settings := fmt.Sprintf("[[source]]\ntype = 'mosquitto'\npassword-file = '%s'\nacl-file = '%s'\n"+
		"[[source]]\ntype = 'http'\nurl = '%s'\n",
		write(t, dir, "passwords", mosquittoUser), write(t, dir, "acl", "user mia\ntopic mosquitto\n"), server.URL)
	found, err := sources.Load(write(t, dir, config.SettingsFile, settings), zap.NewNop())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(found.Close)
	return found
}

// answerLogin is the HTTP source. It knows hal, lets in nina by her name, and fails for otto.
func answerLogin(w http.ResponseWriter, r *http.Request) {
	var asked struct{ Username, Password string }
	if json.NewDecoder(r.Body).Decode(&asked) != nil || asked.Username == "otto" {
		w.WriteHeader(http.StatusInternalServerError)
		return
	}

	result := "ignore"
	switch {
	case asked.Username == "nina", asked.Username == "hal" && asked.Password == password:
		result = "allow"
	case asked.Username == "hal":
		result = "deny"
	}
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"result": %q, "acl": [{"permission": "allow", "action": "publish", "topic": "http"}]}`, result)
}

func as(user, password string) broker.Attempt {
	return broker.Attempt{
		ClientInfo: broker.ClientInfo{ID: "c", User: user},
		Password:   []byte(password),
		Patience:   time.Minute,
	}
}

func certified(user string) broker.Attempt {
	a := as(user, "")
	a.Certified = true
	return a
}

func fromInside(a broker.Attempt) broker.Attempt {
	a.Address = inside
	return a
}

func asToken(a broker.Attempt) broker.Attempt {
	a.Method = "OAUTH2-JWT"
	return a
}

// logIn describes the result of a login.
func logIn(t *testing.T, logins *login.Logins, a broker.Attempt) string {
	g, err := logins.Authenticate(t.Context(), &a)
	return describe(logins, &a, g, err)
}

// describe returns why a login is refused, or who the client is and where it may publish.
func describe(logins *login.Logins, a *broker.Attempt, g *broker.Grant, err error) string {
	refusal, hasCode := errors.AsType[*mqtt.Error](err)
	switch {
	case errors.Is(err, broker.ErrAnonymous):
		return "needs a name"
	case errors.Is(err, users.ErrWrong), hasCode && refusal.Code == mqtt.BadUserNameOrPassword:
		return "wrong"
	case hasCode && refusal.Code == mqtt.ServerUnavailable:
		return "unavailable"
	case err != nil:
		return err.Error()
	}

	rights := logins.Permissions()
	if g.Account != nil {
		rights = g.Account
	}
	text := a.User
	if g.Anonymous {
		text = "anonymous"
	}
	if a.Trusted {
		text += ", trusted"
	}
	for _, topic := range []string{"file", "cluster", "mosquitto", "http"} {
		if rights.MayPublish(a.User, a.ID, topic, 0, false) {
			text += ": " + topic
		}
	}
	return text
}

func TestEachStoreLetsItsUsersInWithItsRules(t *testing.T) {
	logins := openAll(t, login.Config{})
	for name, test := range map[string]struct {
		attempt broker.Attempt
		want    string
	}{
		"users.toml":                   {as("fay", password), "fay: file"},
		"users.toml, wrong":            {as("fay", "guess"), "wrong"},
		"cluster":                      {as("cleo", password), "cleo: cluster"},
		"cluster, wrong":               {as("cleo", "guess"), "wrong"},
		"Mosquitto":                    {as("mia", password), "mia: mosquitto"},
		"Mosquitto, wrong":             {as("mia", "guess"), "wrong"},
		"HTTP":                         {as("hal", password), "hal: http"},
		"HTTP, wrong":                  {as("hal", "guess"), "wrong"},
		"HTTP, by name":                {as("nina", ""), "nina: http"},
		"HTTP fails":                   {as("otto", password), "unavailable"},
		"unknown":                      {as("eve", password), "wrong"},
		"no name":                      {as("", ""), "needs a name"},
		"certificate, no account":      {certified("eve"), "eve: file"},
		"certificate, users.toml":      {certified("fay"), "fay: file"},
		"certificate, cluster":         {certified("cleo"), "cleo: cluster"},
		"certificate, Mosquitto":       {certified("mia"), "mia: mosquitto"},
		"certificate, trusted network": {fromInside(certified("fay")), "fay: file"},
		"trusted":                      {fromInside(as("cleo", "")), "cleo, trusted: cluster"},
		"trusted, no name":             {fromInside(as("", "")), "anonymous, trusted: file"},
		"trusted, wrong password":      {fromInside(as("fay", "guess")), "wrong"},
		"trusted, empty token":         {fromInside(asToken(as("fay", ""))), "wrong"},
	} {
		if got := logIn(t, logins, test.attempt); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

// loseMarks makes logins wait for members that never answer.
func loseMarks(t *testing.T, logins *login.Logins) {
	if err := logins.OpenRemoved(removed.Config{DataDir: t.TempDir(), Log: zap.NewNop()}); err != nil {
		t.Fatal(err)
	}
}

func TestOnlyLoginsByNameWaitForRemovedUsers(t *testing.T) {
	logins := openAll(t, login.Config{AllowAnonymous: true})
	loseMarks(t, logins)

	for _, a := range []broker.Attempt{certified("eve"), certified("cleo"), fromInside(as("fay", "")), as("nina", "")} {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		g, err := logins.Authenticate(ctx, &a)
		cancel()
		if got := describe(logins, &a, g, err); got != "unavailable" {
			t.Errorf("%s shows only a name, and gets %q", a.User, got)
		}
	}
	for _, user := range []string{"fay", "cleo", "mia", "hal", ""} {
		a := as(user, password)
		if _, err := logins.Authenticate(t.Context(), &a); err != nil {
			t.Errorf("%q is refused: %v", user, err)
		}
	}
}

func TestNamesAreIgnoredUntilThereIsAUser(t *testing.T) {
	logins := open(t, login.Config{Dir: t.TempDir(), AllowAnonymous: true})
	nameless, err := logins.Authenticate(t.Context(), new(as("", "ignored")))
	if err != nil || !nameless.Anonymous {
		t.Fatalf("a client without a name gets %+v, %v", nameless, err)
	}
	named, err := logins.Authenticate(t.Context(), new(as("eve", "ignored")))
	if err != nil || !named.Anonymous || !named.Login.Stands() {
		t.Fatalf("a client with a name gets %+v, %v", named, err)
	}
	if got := logIn(t, logins, asToken(as("", "token"))); got != "wrong" {
		t.Errorf("a token that nobody knows gets %q", got)
	}

	if !logins.EntryChanged(&effect.KeyValue{Key: replicated.Space + "cleo", Value: []byte("{}"), Index: 1}) {
		t.Error("the first user does not count as a change")
	}
	if named.Login.Stands() || !nameless.Login.Stands() {
		t.Error("the first user must end the login with a name, and only that one")
	}
}

func TestSCRAMServesUsersOfTheFileAndOfTheCluster(t *testing.T) {
	logins := openAll(t, login.Config{})
	for _, test := range []struct{ user, password, want string }{
		{"fay", password, "fay: file"},
		{"cleo", password, "cleo: cluster"},
		{"fay", "guess", "wrong"},
		{"mia", password, "wrong"},
	} {
		client, err := scram.SHA256.NewClient(test.user, test.password, "")
		if err != nil {
			t.Fatal(err)
		}
		conversation := client.NewConversation()

		var g *broker.Grant
		a := &broker.Attempt{Method: "SCRAM-SHA-256"}
		for err = broker.ErrContinue; errors.Is(err, broker.ErrContinue); {
			message, stepErr := conversation.Step(string(a.Reply))
			if stepErr != nil {
				t.Fatal(stepErr)
			}
			a.Data = []byte(message)
			g, err = logins.SCRAM(t.Context(), a)
		}
		if got := describe(logins, a, g, err); got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

func TestAUserOfTheClusterMayWaitLongerThanTheSources(t *testing.T) {
	logins := openAll(t, login.Config{})
	for user, want := range map[string]time.Duration{"cleo": time.Hour, "eve": time.Minute} {
		a := certified(user)
		a.Patience = time.Hour
		if left := logins.TimeForSources(&a); left <= want/2 || left > want {
			t.Errorf("%s may wait for %v, want %v", user, left, want)
		}
	}
}
