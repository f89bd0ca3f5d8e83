package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit"
)

// TestUserMay asks files about their users, and a node about all others.
func TestUserMay(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"foxmq.d/users.toml": "[users.alice]\n" +
			"password-hash = '$argon2id$v=19$m=8,t=1,p=1$c2FsdHNhbHQ$AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA'\n",
		"foxmq.d/permissions.toml": "default = 'deny'\n[permissions.alice]\ntopic = [\n" +
			"{ filter = 'a/b', denied = ['subscribe', 'publish'], qos = [2] },\n" +
			"{ filter = 'a/%c', allowed = ['publish', 'subscribe'] },\n" +
			"{ filter = '$queue/jobs', allowed = ['subscribe'] },\n" +
			"{ filter = '$queue/mail', denied = ['subscribe'] },\n" +
			"{ filter = '$SYS/receipts/+', denied = ['subscribe'] }\n]\n",
		"foxmq.d/foxmq.toml": "[[source]]\ntype = 'mosquitto'\npassword-file = 'passwords'\nacl-file = 'acl'\n",
		"passwords": "bob:$7$101$2Voip+mhjOYPj7xD$" +
			"AIYsjRoQjuyB+p/v56RbKdpzVMh5+LjZDLVq7xMqoqZY+2QgtSjAUraIByTVc1tZCy7yimhUloV8Dxe0lz3xkw==\n",
		"acl": "user bob\ntopic read news/#\n",
	} {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	start := func(settings string) string {
		node := foxmqtest.Start(t, 1, func(o *foxmq.Options) {
			o.AdminAddr, o.SourcesFile, o.AllowAnonymousLogin = "127.0.0.1:0", settings, false
		})
		return node.Server(0).Addr("admin").String()
	}
	err := os.WriteFile("jwt.toml", []byte("[[source]]\ntype = 'jwt'\nsecret = { file = 'acl' }\n"), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	node, tokens := start("foxmq.d/foxmq.toml"), start("jwt.toml")
	t.Setenv("FOXMQ_ADMIN_ADDR", node) // never ask another node on this machine
	for _, test := range []struct{ args, want string }{
		{"alice publish a/b --client-id b", "yes: foxmq.d/permissions.toml:5"},
		{"alice publish a/b --client-id b --qos 2", "no: foxmq.d/permissions.toml:4 [exit 1]"},
		{
			"alice subscribe a/# --client-id b",
			"yes: foxmq.d/permissions.toml:5; but some matching topics are withheld: foxmq.d/permissions.toml:1",
		},
		{"alice subscribe $share/g/a/# --client-id b", "no: foxmq.d/permissions.toml:1 [exit 1]"},
		{"alice publish $SYS/x", "no: topics below $SYS are read-only [exit 1]"},
		{"alice publish $foxmq/x", "no: topics below $foxmq/ are read-only [exit 1]"},
		{"alice subscribe $queue/jobs --admin-addr " + node, "yes: foxmq.d/permissions.toml:6"},
		{"alice subscribe $queue/jobs/#", "yes: foxmq.d/permissions.toml:6; it may join the queue, but not create it"},
		{"alice subscribe $queue/mail --admin-addr " + node, "no: foxmq.d/permissions.toml:7 [exit 1]"},
		{"alice subscribe $SYS/receipts/7", "no: foxmq.d/permissions.toml:8 [exit 1]"},
		{
			"alice subscribe $SYS/receipts/7/detached",
			"yes: no rule names $SYS/receipts/; only for messages that the client has published or may read",
		},
		{
			"bob subscribe news/today --admin-addr " + node,
			`yes: rule 1 in source "mosquitto": {"allow":true,"subscribe":true,"filter":"news/#"}`,
		},
		{"bob publish news/today --admin-addr " + node, `no: no rule matches in source "mosquitto" [exit 1]`},
		{"carol publish a --admin-addr " + node, "no: there is no such user [exit 1]"},
		{"carol publish a --admin-addr " + tokens, `foxmq: error: "carol" is not in foxmq.d/users.toml: ask ` + tokens +
			`: source "jwt" reports a user's permissions only during a login [exit 3]`},
		{
			"bob publish a/# --admin-addr " + node,
			`foxmq: error: "a/#" is not a topic name foxmq: hint: see foxmq user may --help [exit 2]`,
		},
		{
			"bob read a",
			`foxmq: error: "read": want publish, subscribe or first foxmq: hint: see foxmq user may --help [exit 2]`,
		},
	} {
		var out bytes.Buffer
		code := run(t.Context(), append([]string{"user", "may"}, strings.Fields(test.args)...),
			stdio{strings.NewReader(""), &out, &out})
		got := strings.Join(strings.Fields(out.String()), " ")
		if code != 0 {
			got += fmt.Sprintf(" [exit %d]", code)
		}
		if got != test.want {
			t.Errorf("%s\n\tgives %s\n\twant  %s", test.args, got, test.want)
		}
	}
}

func TestRightsOfEveryoneAreReportedAsTheyApply(t *testing.T) {
	o := newWarnedOperator(t, map[string]string{"foxmq.toml": ""})
	o.startNode()
	o.prints("may do: nothing", "user add --cluster carol secret")

	o.prints("may do: everything", "user permit --cluster * --superuser")
	carol := kit.Dial(t, o.mqttAddr, client.Options{Username: "carol", Password: "secret"})
	kit.Publish(t, carol, "a", "1", 1, false)
	o.prints("yes: superuser", "user may carol publish a")
	o.prints("carol  the same as others", "user list --cluster")

	// The answer to a change must not depend on the rights before it.
	if said := o.prints("may do: nothing", "user permit --cluster *"); strings.Contains(said, "warning") {
		t.Errorf("the default is deny, but: %s", said)
	}
	if said := o.run("user", "permit", "--cluster", "carol", "deny all #"); strings.Contains(said, "warning") {
		t.Errorf("the default is deny, but: %s", said)
	}
}

func TestPermitWarnsOfWhatTheDefaultAllows(t *testing.T) {
	o := newWarnedOperator(t, map[string]string{"foxmq.toml": "[[source]]\ntype = 'cluster'\ndefault = 'allow'\n"})
	o.startNode()
	o.prints("added", "user add --cluster carol secret")
	o.prints(`set default = "deny"`, "user permit --cluster *")

	o.prints("foxmq ban add user carol", "user permit --cluster carol")

	for rules, warns := range map[string]bool{
		"deny all #": true, "all a,deny all #": true, "deny all a/#": false, "all #": false,
	} {
		said := o.run(append([]string{"user", "permit", "--cluster", "carol"}, strings.Split(rules, ",")...)...)
		if strings.Contains(said, `set default = "deny"`) != warns {
			t.Errorf("%s: %s", rules, said)
		}
		o.prints("yes:", "user may carol publish $x/y")
	}
}

func TestUserMayKnowsThatARuleTrustsAnonymousClients(t *testing.T) {
	t.Chdir(t.TempDir())
	node := foxmqtest.Start(t, 1, func(o *foxmq.Options) {
		o.AdminAddr, o.AllowAnonymousLogin = "127.0.0.1:0", false
		const rule = "[[access]]\naction = 'trust'\nusers = ['']\nlisteners = ['mqtt']\n"
		if err := os.WriteFile(filepath.Join(o.Dir, "users.toml"), []byte(rule), 0o600); err != nil {
			t.Fatal(err)
		}
	})

	var out bytes.Buffer
	args := []string{"user", "may", "", "publish", "a", "--admin-addr", node.Server(0).Addr("admin").String()}
	if code := run(t.Context(), args, stdio{strings.NewReader(""), &out, &out}); code != 0 {
		t.Errorf("exit %d: %s", code, &out)
	}
}
