package main

import (
	"strings"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
)

func TestSettingsWithoutEffectAreNamed(t *testing.T) {
	t.Chdir(t.TempDir())
	token := newOperator(t).run("invite", "--token-only")
	expectTyped(t, "check -C 127.0.0.1:0 --join "+token, exit.OK, "a follower ignores --cluster-addr")
	expectTyped(t, "check -C 0.0.0.0:19793 --join "+token, exit.OK, "a follower ignores --cluster-addr")
	expectTyped(t, "check --mqtts-addr 0.0.0.0:8883", exit.OK, "ignores --mqtts-addr without --mqtts")
	expectTyped(t, "check --admin-tls=false --admin-tls-cert-file a --admin-tls-key-file a",
		exit.Failed, "turns TLS on")

	for _, name := range []string{"FOXMQ_JOIN", "FOXMQ_DATA_DIR", "FOXMQ_TLS_CLIENT_CA_FILE"} {
		t.Setenv(name, "")
		expectTyped(t, "check", exit.OK, name+" is empty")
	}

	writeTree(t, map[string]string{"foxmq.d/foxmq.toml": "backup-every = '24h'"})
	expectTyped(t, "check", exit.OK, "ignores --backup-every without --backup-dir")

	writeTree(t, map[string]string{"foxmq.d/foxmq.toml": "join = ''"})
	expectTyped(t, "check", exit.OK, "joins no cluster")
}

func TestCheckWarnsOfLostPermissions(t *testing.T) {
	t.Chdir(t.TempDir())
	writeTree(t, map[string]string{"foxmq.d/foxmq.toml": "", "var/permission-entries.json": `["door"]`})
	expectTyped(t, "check --data-dir var", exit.OK, "had permissions, but now everything is allowed")
}

func TestCheckFindsTheDataOfTheService(t *testing.T) {
	t.Chdir(t.TempDir())
	before := remote.Service
	t.Cleanup(func() { remote.Service = before })
	remote.Service.Dir = "etc"
	remote.Service.DataDir = "var"

	writeTree(t, map[string]string{"etc/foxmq.toml": "", "var/user-rules.json": "{"})
	expectTyped(t, "check etc", exit.Failed, "user-rules.json")
	expectTyped(t, "check etc --data-dir other", exit.OK, "no errors")
	expectTyped(t, "check", exit.OK, "the service reads etc")

	writeTree(t, map[string]string{"etc/foxmq.toml": "data-dir = 'large'"})
	expectTyped(t, "check etc", exit.OK, "var is not checked")
	expectTyped(t, "check etc --data-dir other", exit.OK, "ignores data-dir, since a flag or variable names other")
	if _, said := typed(t, "check etc --data-dir ./large"); strings.Contains(said, "data-dir") {
		t.Errorf("a needless warning:\n%s", said)
	}
}

func TestTooManyNamesAreRefusedAtOnce(t *testing.T) {
	t.Chdir(t.TempDir())
	writeTree(t, map[string]string{
		"huge":   strings.Repeat("a\n", 2_000_000),
		"eleven": strings.Join(strings.Split("abcdefghijk", ""), "\n"),
	})
	expectTyped(t, "user add --names-file huge", exit.Failed, "too many names")

	o := newOperator(t, func(o *foxmq.Options) { o.Limits = "users=10" })
	o.awaitOutput(`(?m)^users +cluster +0 +0% +10 `, "limits") // the column VALUE: FLOOR is always 10
	add := "user add --cluster --admin-addr " + o.admin + " --admin-token " + operatorToken
	expectTyped(t, add+" --names-file huge", exit.Failed, "too many names")
	expectTyped(t, add+" --names-file eleven", exit.Failed, "none was added")
	o.expect("[]", "user", "list", "--cluster", "--json")
}
